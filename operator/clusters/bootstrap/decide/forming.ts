// The steps by which the first members, the founders, form a cluster in a bootstrap or a restore.
//
// A founder's Pod starts with the cluster state "new", in which a member with an empty volume would form the cluster again. So
// founders get PVCs only before the first Pod exists, and no client is routed to them until all have the state "existing".

import { must } from "../../../../node/common/lib.ts";
import { damagedFilesOf } from "../../../model/damaged-snapshots.ts";
import { restoredDataText } from "../../../model/restored-data.ts";
import { isUsable } from "../../../model/volumes.ts";
import { stepBeforeServing } from "../../accounts/decide/auth.ts";
import type { Action } from "../../base/action.ts";
import { act, actTogether, type Step, wait } from "../../base/decision.ts";
import { causeOfFailure, isStarting, waitForQuorum } from "../../base/outage.ts";
import { type MemberView, nameWithNode, needsReplacement, type View } from "../../base/view.ts";
import { volumeRecordOf } from "./record.ts";

/** Returns the next step until the cluster ID is recorded. */
export function stepToStartFounders(
  view: View,
  founders: readonly MemberView[],
  { mayCreateVolumes, why }: { readonly mayCreateVolumes: boolean; readonly why: string },
): Step {
  const volumes = forEach(
    founders,
    ({ name, volume }) => mayCreateVolumes && !volume && { kind: "CreateVolume", member: name, why },
  );
  return (
    volumes ??
    stepToRecordClusterId(view, founders) ??
    stepToPods(founders, { isFormed: false, why }) ??
    stepToSkipDamage(view, founders) ??
    stepToWaitFor(view, founders)
  );
}

/** Once the cluster ID is recorded, returns the next step until the client Service selects the founders. */
export function stepToAdmitClients(
  view: View,
  founders: readonly MemberView[],
  why: string,
): Step | undefined {
  if (!view.hasQuorum) {
    if (founders.some(({ pod }) => pod?.role === "voter")) return undefined;
    return stepToPods(founders, { isFormed: true, why }) ?? waitForQuorum(view);
  }
  const labels = forEach(
    founders,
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

function forEach(founders: readonly MemberView[], actionOf: (one: MemberView) => Action | false) {
  return actTogether(founders.flatMap((one) => actionOf(one) || []));
}

/** Creates the missing Pods, and deletes those that have failed. */
function stepToPods(
  founders: readonly MemberView[],
  { isFormed, why }: { readonly isFormed: boolean; readonly why: string },
): Step | undefined {
  const initialClusterState = isFormed ? "existing" : "new";
  return forEach(founders, ({ name, pod, volume }) => {
    if (pod === undefined)
      return isUsable(volume) && { kind: "CreatePod", member: name, initialClusterState, why };
    const hasFailed = pod.phase === "Failed" && !pod.isTerminating && (!isFormed || isUsable(volume));
    return (
      hasFailed && { kind: "DeletePod", name, uid: pod.uid, why: "its Pod terminated with phase Failed" }
    );
  });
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
  const { isTooOld, backup = {} } = one.pod?.restoreResult ?? {};
  if (error !== undefined && isTooOld === true)
    return wait(
      `the backup is older than maxAgeSeconds allows. It has ${restoredDataText(backup)}`,
      "BackupTooOld",
    );
  if (error !== undefined) return wait(`${one.name} cannot restore the snapshot: ${error}`, "RestoreRefused");
  const message = `${nameWithNode(one)} has not formed the cluster yet: ${one.reason}`;
  return wait(message, "Waiting", causeOfFailure(view, one));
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
