// The safety invariants that are checked before the operator creates or deletes a Pod, or deletes an EtcdLikeMember.

import { annotations } from "../../api/group.ts";
import type { MemberSpec } from "../../api/member.ts";
import { volumeNameOf } from "../../model/names.ts";
import type { Cluster } from "../../model/objects.ts";
import { checkOnlyFounders } from "./former-clusters.ts";
import { isFirst, pvcNameOf } from "./kubelet.ts";
import { hasData } from "./member-model.ts";
import type { StoredObject } from "./memory-api.ts";
import type { SimulatedCluster } from "./simulated-cluster.ts";
import { Violation } from "./violation.ts";

/** Checks that all old members have stopped before a Pod bootstraps another cluster. */
export function checkPodCreation(sim: SimulatedCluster, pod: StoredObject): void {
  sim.source?.checkPodCreation(pod);
  if (isFirst(pod) && sim.formations > 0) checkOnlyFounders(sim.pods, pod);
}

/** Checks that the Pod holds no needed data, and that the cluster stays writable without it unless it is meant to stop. */
export function checkPodDeletion(
  sim: SimulatedCluster,
  name: string,
  purpose: "Hibernate" | "Discard" | "None",
): void {
  const pod = sim.api.get("pods", name);
  const voter = sim.voters.find((entry) => entry.name === name);
  if (pod === undefined || pod.metadata.deletionTimestamp !== undefined) return;
  if (voter === undefined || purpose === "Discard") return;
  const isDeleted = sim.api.get("persistentvolumeclaims", pvcNameOf(pod))?.metadata.deletionTimestamp;
  const disk = sim.diskOf(name);
  const copies = sim.voters.filter((entry) => sim.hasLastingCopy(entry)).length;
  if (isDeleted !== undefined && disk !== undefined && hasData(disk) && copies <= sim.voters.length / 2)
    throw new Violation(`deleting ${name} deletes its PVC, and leaves ${copies} lasting copies`);
  if (purpose === "None" && sim.voters.length > 1 && sim.runs(voter.id) && sim.tolerance === 0)
    throw new Violation(`deleting ${name} loses the quorum`);
}

/** Checks that a founder that has acknowledged writes is neither discarded unasked, nor loses its PVC to the garbage collector. */
export function checkFounderDeletion(sim: SimulatedCluster, name: string): void {
  const pvc = sim.api.get("persistentvolumeclaims", volumeNameOf(name));
  const isOwned = pvc?.metadata.ownerReferences?.[0]?.name === name && !pvc.metadata.deletionTimestamp;
  const disk = sim.diskOf(name);
  const hasWrites = disk?.writes !== undefined && hasData(disk);
  const { role } = (sim.api.get("etcdlikemembers", name)?.["spec"] ?? {}) as Partial<MemberSpec>;
  const isFounder = role === "Seed" && sim.voters.some(({ id }) => id === disk?.memberId);
  // A volume with the data of another cluster no longer has this one's.
  const isKept = pvc !== undefined && !pvc.metadata.deletionTimestamp && disk?.fault !== "CLUSTER_MISMATCH";
  if (hasWrites && isFounder && isKept && !isDiscardRequested(sim))
    throw new Violation(`the founder ${name} is discarded, although it has acknowledged writes`);
  if (isOwned && hasWrites)
    throw new Violation(`volume ${pvc.metadata.name} is deleted with a founder that has served`);
}

/** Whether a user has accepted the loss of the founders, or has deleted their restore. */
function isDiscardRequested({ api }: SimulatedCluster): boolean {
  const { metadata, status } = api.get("etcdlikeclusters", "c") as unknown as Cluster;
  const { type, runUid } = status?.operation ?? {};
  const isCanceled =
    type === "Restore" &&
    !api
      .all("etcdlikerestores")
      .some((one) => one.metadata.uid === runUid && !one.metadata.deletionTimestamp);
  return isCanceled || metadata.annotations?.[annotations.discardFounders] !== undefined;
}
