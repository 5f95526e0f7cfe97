// The steps by which the first members, the founders, form a cluster. An empty cluster starts all its members in one wave, as etcd's
// static bootstrap does. A cluster from a backup has one founder, and the others join it.
//
// A founder's Pod starts with the cluster state "new", in which a member with an empty volume would form the cluster again. So
// founders get PVCs only before the first Pod exists, and no client is routed to them until all have the state "existing".

import { must } from "../../../../node/common/lib.ts";
import type { Operation } from "../../../api/cluster-status.ts";
import { operationFlagsRevision } from "../../../api/group.ts";
import { definedOf } from "../../../model/defined.ts";
import { damagedFilesOf } from "../../../model/history.ts";
import { foundersOf, peerUrlOf } from "../../../model/names.ts";
import { isUsable } from "../../../model/volumes.ts";
import { originOf } from "../../../render/restore-source.ts";
import { stepBeforeServing, stepToRootPassword } from "../../accounts/decide/auth.ts";
import type { Action } from "../../decide/action.ts";
import { act, actTogether, type Step, wait } from "../../decide/decision.ts";
import { adviceOn, isStarting, waitForQuorum } from "../../decide/outage.ts";
import {
  findMember,
  isVoter,
  type MemberView,
  mayRemove,
  mayServe,
  nameWithNode,
  needsReplacement,
  type View,
} from "../../decide/view.ts";
import { memberSpecOf, stepToRollBackJoin } from "../../members/decide/joining.ts";
import { foundersIn, stepToStartOver } from "./lost-seed.ts";
import { volumeRecordOf } from "./record.ts";

export function stepOfBootstrap(view: View, operation: Operation): Step {
  const { observation } = view;
  const { cluster } = observation;
  const { member: name, reason: why, isPreparing } = operation;
  const isFormed = cluster.status?.clusterId !== undefined;
  const restart = isFormed ? undefined : stepToStartOver(view, operation);
  if (restart !== undefined) return restart;
  const founders = foundersIn(view, operation);
  if (!isFormed && (founders.length === 0 || isPreparing === true)) {
    const creating = stepToCreateFounders(view, operation);
    if (creating !== undefined) return creating;
  }
  const seed = findMember(view, name);
  const isAboutToRestore =
    !isFormed && seed?.member?.spec.restoreFrom !== undefined && seed.pod === undefined;
  const password = isAboutToRestore ? stepToRootPassword(view) : undefined;
  const mayCreateVolumes = isPreparing === true || foundersOf(founders[0]?.member).length === 1;
  return (
    password ??
    stepToFormCluster(view, founders, { isFormed, mayCreateVolumes, why }) ??
    stepToRemoveLateFounder(view) ?? { kind: "Finish" }
  );
}

/** Creates the EtcdLikeMembers. The first one that exists fixes the names of the others. */
function stepToCreateFounders(view: View, operation: Operation): Step | undefined {
  const { observation } = view;
  const { cluster, finalizedMemberNames, crdRevision = operationFlagsRevision } = observation;
  const [first] = foundersIn(view, operation);
  const found = originOf(observation);
  if (!found.ok) return first === undefined ? wait(found.message, "RestoreRefused") : undefined;
  const isWave =
    found.origin === undefined && operation.isPreparing === true && crdRevision >= operationFlagsRevision;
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

/** Returns the next step until the founders serve clients. `isFormed`: the cluster ID is recorded. */
export function stepToFormCluster(
  view: View,
  founders: readonly MemberView[],
  {
    isFormed,
    mayCreateVolumes,
    why,
  }: { readonly isFormed: boolean; readonly mayCreateVolumes: boolean; readonly why: string },
): Step | undefined {
  const forAll = (actionOf: (one: MemberView) => Action | false) =>
    actTogether(founders.flatMap((one) => actionOf(one) || []));
  const volumes = forAll(
    ({ name, volume }) =>
      !isFormed && mayCreateVolumes && !volume && { kind: "CreateVolume", member: name, why },
  );
  const { type, isPreparing } = view.observation.cluster.status?.operation ?? {};
  const isFirst = type === "Bootstrap" && isPreparing === true;
  const initialClusterState = isFormed ? "existing" : "new";
  const pods = forAll(({ name, pod, volume }) => {
    if (pod === undefined)
      return isUsable(volume) && { kind: "CreatePod", member: name, initialClusterState, isFirst, why };
    const hasFailed = pod.phase === "Failed" && !pod.isTerminating && (!isFormed || isUsable(volume));
    return (
      hasFailed && { kind: "DeletePod", name, uid: pod.uid, why: "its Pod terminated with phase Failed" }
    );
  });
  if (!isFormed) {
    const step = volumes ?? stepToRecordClusterId(view, founders) ?? pods;
    return step ?? stepToSkipDamage(view, founders) ?? stepToWaitFor(view, founders);
  }
  if (!view.hasQuorum)
    return founders.some(({ pod }) => pod?.role === "voter") ? undefined : (pods ?? waitForQuorum(view));
  const labels = forAll(
    ({ name, pod }) =>
      pod !== undefined &&
      pod.role !== "voter" && {
        kind: "UpdatePod",
        name,
        role: "voter",
        why: "the cluster is formed and its ID is recorded",
      },
  );
  // The operator's own step to latch is postponed if it is rejected, but here it must come first.
  return labels && (stepToLatch(view) ?? stepBeforeServing(view) ?? labels);
}

/** Records the cluster ID once a quorum serves, and no other founder is about to start. */
function stepToRecordClusterId(view: View, founders: readonly MemberView[]): Step | undefined {
  const { probe, member } = founders.find((one) => one.probe?.isParticipating) ?? {};
  const isComing = (one: MemberView) => one.probe?.isParticipating !== true && isStarting(view, one);
  if (probe === undefined || founders.some(isComing)) return undefined;
  return {
    kind: "RecordClusterId",
    clusterId: probe.clusterId,
    clusterToken: must(member, "a founder has an object").spec.clusterToken,
  };
}

/** Recreates a Pod whose `latest` has failed on a file that a new Pod would skip. The file's manifest may be read-only. */
function stepToSkipDamage({ observation }: View, [seed]: readonly MemberView[]): Step | undefined {
  const { member, pod } = seed ?? {};
  if (member?.spec.restoreFrom?.latest === undefined || pod?.restoreError === undefined || pod.isTerminating)
    return undefined;
  const { cluster, restores, snapshots } = observation;
  const skipped = damagedFilesOf(snapshots, [cluster, ...restores]);
  const file = pod.restoreResult?.damaged?.find((one) => skipped.includes(one));
  if (file === undefined) return undefined;
  return act({
    kind: "DeletePod",
    name: pod.name,
    uid: pod.uid,
    why: `the restore must skip the damaged ${file}`,
  });
}

function stepToWaitFor(view: View, founders: readonly MemberView[]): Step {
  // A quorum can form without a founder that is lost, so the others are reported first.
  const silent = founders.filter(({ probe }) => probe === undefined);
  const isLost = (one: MemberView) =>
    needsReplacement(one) || !isUsable(one.volume) || one.pod?.isTerminating;
  const one = must(
    silent.find((each) => !isLost(each)) ?? silent[0] ?? founders[0],
    "a bootstrap has a founder",
  );
  const error = one.pod?.restoreError;
  if (error !== undefined) return wait(`${one.name} cannot restore the snapshot: ${error}`, "RestoreRefused");
  return wait(adviceOn(view, one, `${nameWithNode(one)} has not formed the cluster yet: ${one.reason}`));
}

/** Records the cluster ID on the founders and their PVCs, and sets their Pods' initial cluster state to "existing". */
export function stepToLatch({ observation, members }: View): Step | undefined {
  const { clusterId, clusterToken } = observation.cluster.status ?? {};
  const why = "recording the cluster ID so that the member cannot bootstrap a second cluster";
  const actions: Action[] = [];
  for (const { name, member, volume, pod } of members) {
    if (clusterId === undefined || member?.spec.role !== "Seed" || member.spec.clusterToken !== clusterToken)
      continue;
    if (member.spec.clusterId === undefined) actions.push({ kind: "UpdateMember", name, clusterId, why });
    if (isUsable(volume) && volume.clusterId === undefined)
      actions.push({
        kind: "LatchVolume",
        name: volume.name,
        clusterId,
        record: volumeRecordOf(observation),
        why,
      });
    if (pod?.initialClusterState === "new" && !pod.isTerminating)
      actions.push({ kind: "UpdatePod", name, initialClusterState: "existing", why });
  }
  return actTogether(actions);
}

/** Removes a founder that has never served. It could not start in the state "existing", so another member joins as a learner. */
function stepToRemoveLateFounder(view: View): Step | undefined {
  const late = view.members.find(
    (one) => !isVoter(one) || (one.entry?.clientUrls?.length === 0 && !mayServe(one)),
  );
  if (late === undefined || !mayRemove(view, late)) return undefined;
  return stepToRollBackJoin(view, late.name, "it did not start with the other members");
}
