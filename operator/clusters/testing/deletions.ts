// The safety invariants that are checked before the operator deletes a Pod or an EtcdLikeMember.
import { volumeNameOf } from "../../model/names.ts";
import { pvcNameOf } from "./kubelet.ts";
import { hasData } from "./member-model.ts";
import type { SimulatedCluster } from "./simulated-cluster.ts";
import { Violation } from "./violation.ts";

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

/** Checks that the garbage collector does not delete the PVC of a founder that may have acknowledged a write. */
export function checkFounderDeletion(sim: SimulatedCluster, name: string): void {
  const pvc = sim.api.get("persistentvolumeclaims", volumeNameOf(name));
  const isOwned = pvc?.metadata.ownerReferences?.[0]?.name === name && !pvc.metadata.deletionTimestamp;
  const disk = sim.diskOf(name);
  if (isOwned && disk?.writes !== undefined && hasData(disk))
    throw new Violation(`volume ${pvc.metadata.name} is deleted with a founder that has served`);
}
