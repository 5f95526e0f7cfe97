import type { Cluster } from "./objects.ts";
import type { VolumeFact } from "./observation.ts";

/** Whether a member may start on this PVC. */
export function isUsable(volume: VolumeFact | undefined): volume is VolumeFact {
  return volume !== undefined && !volume.isTerminating && !volume.isQuarantined && !volume.isLost;
}

/** Whether data would outlive the cluster if it were deleted now. Accessing that data requires root's password. */
export function retainsData({ spec }: Cluster, volumes: readonly VolumeFact[]): boolean {
  const isKept = ({ clusterId, ownerUid, isTerminating }: VolumeFact) =>
    clusterId !== undefined && ownerUid === undefined && !isTerminating;
  return spec.storage.reclaimPolicy !== "Delete" || volumes.some(isKept);
}
