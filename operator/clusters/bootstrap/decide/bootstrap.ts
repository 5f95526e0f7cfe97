// The Bootstrap operation. An empty cluster starts all its members in one wave, as etcd's static bootstrap does. A cluster from a
// backup has one founder, and the others join it. `bootstrapPhaseOf` names the phase, and each phase has one function.
// docs/internals/operator.md has the diagram.

import { definedOf } from "../../../model/defined.ts";
import { foundersOf, peerUrlOf } from "../../../model/names.ts";
import type { BootstrapOperation } from "../../../model/operation.ts";
import { originOf } from "../../../render/restore-source.ts";
import { stepToRootPassword } from "../../accounts/decide/auth.ts";
import { actTogether, type Step, wait } from "../../base/decision.ts";
import { findMember, isVoter, mayRemove, mayServe, type View } from "../../base/view.ts";
import { memberSpecOf, stepToRollBackJoin } from "../../members/decide/joining.ts";
import { stepToAdmitClients, stepToStartFounders } from "./forming.ts";
import { foundersIn, replacedFounderOf, stepToStartOver, whileDiscarding } from "./lost-seed.ts";

const phases = {
  Discarding: whileDiscarding,
  Preparing: whilePreparing,
  Forming: whileForming,
  AdmittingClients: whileAdmittingClients,
} as const;

export function stepOfBootstrap(view: View, operation: BootstrapOperation): Step {
  return phases[bootstrapPhaseOf(view, operation)](view, operation);
}

export function bootstrapPhaseOf(view: View, operation: BootstrapOperation): keyof typeof phases {
  if (view.observation.cluster.status?.clusterId !== undefined) return "AdmittingClients";
  if (replacedFounderOf(view, operation) !== undefined) return "Discarding";
  const hasFounders = foundersIn(view, operation).length > 0;
  return operation.isPreparing === true || !hasFounders ? "Preparing" : "Forming";
}

/** The founders get their EtcdLikeMembers and PVCs. The creation of the first Pod ends this phase. */
function whilePreparing(view: View, operation: BootstrapOperation): Step {
  return (
    stepToStartOver(view, operation) ?? stepToCreateFounders(view, operation) ?? stepToStart(view, operation)
  );
}

/** The founders start, and the cluster ID is recorded once a quorum of them serves. */
function whileForming(view: View, operation: BootstrapOperation): Step {
  return stepToStartOver(view, operation) ?? stepToStart(view, operation);
}

/** The founders are set to the cluster state "existing", and then the client Service selects them. */
function whileAdmittingClients(view: View, operation: BootstrapOperation): Step {
  return (
    stepToAdmitClients(view, foundersIn(view, operation), operation.reason) ??
    stepToRemoveLateFounder(view) ?? { kind: "Finish" }
  );
}

function stepToStart(view: View, operation: BootstrapOperation): Step {
  const founders = foundersIn(view, operation);
  const seed = findMember(view, operation.member);
  const isAboutToRestore = seed?.member?.spec.restoreFrom !== undefined && seed.pod === undefined;
  const mayCreateVolumes = operation.isPreparing === true || foundersOf(founders[0]?.member).length === 1;
  return (
    (isAboutToRestore ? stepToRootPassword(view) : undefined) ??
    stepToStartFounders(view, founders, { mayCreateVolumes, why: operation.reason })
  );
}

/** Creates the EtcdLikeMembers. The first one that exists fixes the names of the others. */
function stepToCreateFounders(view: View, operation: BootstrapOperation): Step | undefined {
  const { observation } = view;
  const { cluster, finalizedMemberNames } = observation;
  const [first] = foundersIn(view, operation);
  const found = originOf(observation);
  if (!found.ok) return first === undefined ? wait(found.message, "RestoreRefused") : undefined;
  const isWave = found.origin === undefined && operation.isPreparing === true;
  const names =
    first !== undefined
      ? foundersOf(first.member)
      : Array.from({ length: isWave ? Math.max(1, cluster.spec.replicas) : 1 }, (_, slot) =>
          operation.member.replace(/\d+(?=-\w+$)/, String(slot)),
        );
  // The spec now asks to adopt PVCs, or another finalizer holds a deleted member. The bootstrap is decided again.
  if (
    first === undefined &&
    (cluster.spec.bootstrap?.adoptFrom !== undefined ||
      names.some((name) => finalizedMemberNames.includes(name)))
  )
    return { kind: "Finish" };
  const initialCluster = names.map((name) => `${name}=${peerUrlOf(cluster, name)}`).join();
  return actTogether(
    names.flatMap((name, slot) => {
      const spec = {
        ...memberSpecOf(observation, name, slot, "Seed"),
        initialCluster,
        ...definedOf({ restoreFrom: found.origin }),
      };
      const exists = findMember(view, name) !== undefined || finalizedMemberNames.includes(name);
      return exists ? [] : { kind: "CreateMember", name, spec, why: operation.reason };
    }),
  );
}

/** Removes a founder that has never served. It could not start in the state "existing", so another member joins as a learner. */
function stepToRemoveLateFounder(view: View): Step | undefined {
  const late = view.members.find(
    (one) => !isVoter(one) || (one.entry?.clientUrls?.length === 0 && !mayServe(one)),
  );
  if (late === undefined || !mayRemove(view, late)) return undefined;
  return stepToRollBackJoin(view, late.name, "it did not start with the other members");
}
