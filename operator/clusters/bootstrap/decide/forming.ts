// The steps by which a first member forms a new cluster: create the PVC and the Pod, record the cluster ID, create the users, and
// add the Pod to the client Service.
import type { Operation } from "../../../api/cluster-status.ts";
import { must } from "../../../lib/assert.ts";
import { canonical } from "../../../lib/canonical.ts";
import { amountOf } from "../../../lib/quantity.ts";
import { isUsable } from "../../../model/volumes.ts";
import { originOf } from "../../../render/restore-source.ts";
import { stepBeforeServing, stepToRootPassword } from "../../accounts/decide/auth.ts";
import { act, type Step, wait } from "../../decide/decision.ts";
import { adviceOn, waitForQuorum } from "../../decide/outage.ts";
import { findMember, type MemberView, nameWithNode, type View } from "../../decide/view.ts";
import { memberSpecOf, stepToDeletePodAndVolume } from "../../members/decide/joining.ts";
import { stepOnLostSeed } from "./lost-seed.ts";

/** Returns the first member's next bootstrap step, or undefined when done. `isFormed`: the cluster ID is recorded. */
export function stepToFormCluster(
  view: View,
  seed: MemberView,
  { isFormed, why }: { readonly isFormed: boolean; readonly why: string },
): Step | undefined {
  const { name } = seed;
  if (seed.volume === undefined && !isFormed) return act({ kind: "CreateVolume", member: name, why });
  if (seed.pod === undefined) {
    return act({ kind: "CreatePod", member: name, initialClusterState: isFormed ? "existing" : "new", why });
  }
  if (seed.pod.phase === "Failed" && !seed.pod.isTerminating && (!isFormed || isUsable(seed.volume)))
    return act({ kind: "DeletePod", name, uid: seed.pod.uid, why: "its Pod terminated with phase Failed" });
  if (!isFormed) {
    if (seed.probe?.isParticipating !== true) return stepToWaitFor(view, seed);
    const { clusterToken } = must(seed.member, "the seed has an object").spec;
    return { kind: "RecordClusterId", clusterId: seed.probe.clusterId, clusterToken };
  }
  if (seed.pod.role === "voter") return undefined;
  const clusterId = must(
    view.observation.cluster.status?.clusterId,
    "the id of a formed cluster is on record",
  );
  return (
    stepToRecordClusterId(view, seed, clusterId) ??
    stepBeforeServing(view) ??
    act({ kind: "UpdatePod", name, role: "voter", why: "the cluster is formed and its ID is recorded" })
  );
}

function stepToWaitFor(view: View, seed: MemberView): Step {
  const error = seed.pod?.restoreError;
  if (error !== undefined)
    return wait(`${seed.name} cannot restore the snapshot: ${error}`, "RestoreRefused");
  return wait(adviceOn(view, seed, `${nameWithNode(seed)} has not formed the cluster yet: ${seed.reason}`));
}

/** Records the cluster ID on the member and its PVC, and sets its Pod's initial cluster state to "existing". */
function stepToRecordClusterId(view: View, seed: MemberView, clusterId: string): Step | undefined {
  const why = "recording the cluster ID so that the member cannot bootstrap a second cluster";
  const member = must(seed.member, "the seed has an object");
  if (member.spec.clusterId === undefined) {
    return act({ kind: "UpdateMember", name: seed.name, clusterId, why });
  }
  if (seed.volume !== undefined && seed.volume.clusterId === undefined) {
    return act({ kind: "LatchVolume", name: seed.volume.name, clusterId, why });
  }
  if (seed.pod !== undefined && seed.pod.initialClusterState !== "existing" && !seed.pod.isTerminating) {
    return act({ kind: "UpdatePod", name: seed.name, initialClusterState: "existing", why });
  }
  return view.hasQuorum ? undefined : waitForQuorum(view);
}

export function stepOfBootstrap(view: View, operation: Operation): Step {
  const { observation } = view;
  const { member: name, reason: why } = operation;
  const lost = stepOnLostSeed(view, operation);
  if (lost !== undefined) return lost;
  const seed = findMember(view, name);
  const found = originOf(observation);
  if (seed?.member === undefined) {
    // The member was deleted, but another finalizer holds its object. A new operation picks another name.
    if (observation.finalizedMemberNames.includes(name)) return { kind: "Finish" };
    if (!found.ok) return wait(found.message, "RestoreRefused");
    // The spec now asks to adopt PVCs instead, so the bootstrap is decided again.
    if (observation.cluster.spec.bootstrap?.adoptFrom !== undefined) return { kind: "Finish" };
    const spec = memberSpecOf(observation, name, 0, "Seed");
    const origin = found.origin === undefined ? {} : { restoreFrom: found.origin };
    return act({ kind: "CreateMember", name, spec: { ...spec, ...origin }, why });
  }
  const isFormed = observation.cluster.status?.clusterId !== undefined;
  const { spec } = seed.member;
  const isOutdated =
    (found.ok && canonical(found.origin ?? {}) !== canonical(spec.restoreFrom ?? {})) ||
    spec.storage.storageClassName !== observation.cluster.spec.storage.storageClassName ||
    amountOf(spec.storage.size) !== amountOf(observation.cluster.spec.storage.size);
  if (!isFormed && isOutdated && seed.probe === undefined) return stepToRollBackSeed(seed);
  const isAboutToRestore = !isFormed && spec.restoreFrom !== undefined && seed.pod === undefined;
  const password = isAboutToRestore ? stepToRootPassword(view) : undefined;
  return password ?? stepToFormCluster(view, seed, { isFormed, why }) ?? { kind: "Finish" };
}

/** Deletes a first member that was created from an outdated spec, with its PVC, so that it is created again. */
export function stepToRollBackSeed(seed: MemberView): Step {
  const why = "the spec was changed before the cluster was formed";
  return stepToDeletePodAndVolume(seed, why) ?? act({ kind: "DeleteMember", name: seed.name, why });
}
