// Keeps a voter out of the client Service while its certificate is from a CA that clients may not have loaded yet. That happens to
// a member that is added while a lost client CA is replaced. The voter's Pod then has the role label `standby`.

import { hasEarlyClientCa } from "../../../model/trust.ts";
import type { Action } from "../../base/action.ts";
import { act, type Step } from "../../base/decision.ts";
import type { MemberView, View } from "../../base/view.ts";
import { lacksCertificate, leavesOf } from "./leaves.ts";
import { reloadMs, writtenMsOf } from "./loading.ts";

/** Moves the Pods of voters out of and into the client Service. */
export function* stepsToStandby(view: View): Generator<Step> {
  for (const one of view.members) {
    const { name, pod } = one;
    if (pod?.role !== "voter" || pod.isTerminating) continue;
    const isStandby = needsStandby(view, one);
    if (isStandby === (pod.isStandby === true)) continue;
    const why = isStandby ? "clients may not trust its certificate yet" : "it can serve clients now";
    yield act({ kind: "UpdatePod", name, role: isStandby ? "standby" : "voter", why });
  }
}

/** Changes a step that would add such a voter to the client Service. */
export function withStandby(view: View, step: Step): Step {
  if (step.kind !== "Act") return step;
  const corrected = (action: Action): Action => {
    if (action.kind !== "UpdatePod" || action.role !== "voter") return action;
    const one = view.members.find(({ name }) => name === action.name);
    return one !== undefined && needsStandby(view, one) ? { ...action, role: "standby" } : action;
  };
  return {
    ...step,
    action: corrected(step.action),
    ...(step.others && { others: step.others.map(corrected) }),
  };
}

/** A Service without endpoints would also fail the clients that have loaded the new CA, so some other voter must serve. */
function needsStandby(view: View, one: MemberView): boolean {
  const newness = newnessOf(view, one);
  if (newness === 0) return false;
  const { type = "", member: leaving } = view.observation.cluster.status?.operation ?? {};
  return view.members.some((other) => {
    const { name, pod, entry } = other;
    if (pod?.role !== "voter" || pod.isTerminating || newnessOf(view, other) >= newness) return false;
    if (name === leaving && ["Replace", "Remove", "Update", "Restore"].includes(type)) return false;
    // Without a quorum no Pod is Ready, and none is moved.
    return view.hasQuorum
      ? entry !== undefined && (pod.isReady || other.health === "Healthy")
      : pod.isReady || !one.pod?.isReady;
  });
}

/**
 * Returns 0 if all clients trust the member's certificate, and otherwise the position of its CA among the pending ones, from 1. There
 * are several if a CA is lost again while it replaces a lost one. Clients load them in that order.
 */
function newnessOf({ observation }: View, { name, pod }: MemberView): number {
  if (!hasEarlyClientCa(observation.trust, observation.secrets) || pod?.isPlaintext) return 0;
  const leaf = leavesOf(observation, "client").find(({ member }) => member === name);
  if (leaf === undefined) return 0;
  const pending = observation.trust?.client?.record?.pending ?? [];
  const position = pending.indexOf(leaf.fact?.signer ?? "") + 1;
  if (position > 0 || pod === undefined || (pod.role === "voter" && !pod.isStandby)) return position;
  // The member's certificate is unknown while its Secret is missing, or was written after the Pod had mounted it.
  if (lacksCertificate(observation, leaf)) return 1;
  const writtenMs = writtenMsOf(leaf.fact);
  const isRewritten = pod.isStandby === true || writtenMs > (pod.createdMs ?? 0);
  return isRewritten && observation.nowMs < writtenMs + reloadMs ? 1 : 0;
}
