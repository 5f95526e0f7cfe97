// Checks the preconditions for creating a member's Pod, and for stopping a running Pod to replace it.

import type { WaitReason } from "../../../model/causes.ts";
import type { Observation } from "../../../model/observation.ts";
import { serviceAccountError } from "../../../render/artifact.ts";
import { imageError } from "../../../render/image.ts";
import { problemOfPod } from "../../../render/pod.ts";
import type { Action } from "../../base/action.ts";
import { actionsOf, type Step, wait } from "../../base/decision.ts";
import type { View } from "../../base/view.ts";
import { secretProblemOf } from "../../tls/decide/certificates.ts";
import { peersLoadingOf } from "../../tls/decide/loading.ts";

/** Replaces the step with a Wait if it would create, or stop a member for, a Pod whose preconditions are not met. */
export function withPodPreconditions({ observation }: View, step: Step): Step {
  return (
    actionsOf(step)
      .map((action) => stepBefore(action, observation))
      .find(Boolean) ?? step
  );
}

function stepBefore(action: Action, observation: Observation): Step | undefined {
  const started = startedBy(action, observation);
  if (started === undefined) return undefined;
  const { member, isFirst } = started;
  const obstacle = podBlockerOf(observation, member);
  if (obstacle !== undefined) return wait(`not starting ${member}: ${obstacle.message}`, obstacle.reason);
  const loading = peersLoadingOf(observation, member);
  if (loading !== undefined) return wait(`not starting ${member}: ${loading}`);
  if (!isFirst) return undefined;
  const source = observation.members.find(({ metadata }) => metadata.name === member)?.spec.restoreFrom
    ?.source;
  const identity = source === undefined ? undefined : serviceAccountError(source, observation.settings);
  const problem = identity ?? observation.brokenReference?.message;
  return problem === undefined ? undefined : wait(`not starting ${member}: ${problem}`, "RestoreRefused");
}

/** Returns the member whose new Pod the action creates or prepares for. `isFirst`: that member forms a new cluster. */
function startedBy(
  action: Action,
  { cluster }: Observation,
): { readonly member: string; readonly isFirst: boolean } | undefined {
  switch (action.kind) {
    case "CreatePod":
      return { member: action.member, isFirst: action.initialClusterState === "new" };
    case "RestorePod":
      return { member: action.member, isFirst: false };
    case "DeletePod":
      return action.isReplaced === true
        ? { member: action.successor ?? action.name, isFirst: false }
        : undefined;
    case "DeletePods": {
      const { member } = cluster.status?.operation ?? {};
      return member === undefined ? undefined : { member, isFirst: true };
    }
    default:
      return undefined;
  }
}

/** Returns why the member's desired Pod cannot be created. */
export function podBlockerOf(
  observation: Observation,
  member: string,
): { readonly reason: WaitReason; readonly message: string } | undefined {
  const image = imageError(observation.cluster, observation.settings);
  if (image !== undefined) return { reason: "ImageNotAllowed", message: image };
  const template = problemOfPod(observation, member);
  if (template !== undefined) return { reason: "TemplateRefused", message: template };
  const { jwtProblem } = observation;
  if (jwtProblem !== undefined) return { reason: "CredentialsMissing", message: jwtProblem };
  const certificate = secretProblemOf(observation, member);
  return certificate === undefined ? undefined : { reason: "CertificateProblem", message: certificate };
}
