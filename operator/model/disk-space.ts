// Computes what a member's volume must hold: the database up to its quota, a copy of it during a defragmentation or a snapshot,
// and the WAL. All members fill their disks at the same time, so the quota must stop writes before the disk is full.

const mebibyte = 2 ** 20;
/** etcd's default quota, which applies if neither the spec nor the status sets one. */
export const etcdDefaultQuotaBytes = 2 * 2 ** 30;
/** The space reserved for the WAL: catch-up entries for peers, its segments, and the entries since the last Raft snapshot. */
const walBytesMax = 256 * mebibyte;
/** The usable fraction of a volume. The rest is left for file system overhead and Kubernetes' own limits. */
const usableFraction = 0.9;

function walBytesOf(volumeBytes: number): number {
  return Math.min(walBytesMax, Math.floor(volumeBytes / 4));
}

/** Returns the quota for a cluster whose spec sets none. */
export function quotaBytesFor(volumeBytes: number): number {
  const capacityBytes = volumeBytes * usableFraction - walBytesOf(volumeBytes);
  const quotaBytes = Math.floor(capacityBytes / 2 / mebibyte) * mebibyte;
  return Math.max(mebibyte, quotaBytes);
}

/** Returns the largest database size that fits on the volume together with the WAL. */
export function quotaBytesMaxOf(volumeBytes: number): number {
  return Math.floor(volumeBytes) - walBytesOf(volumeBytes);
}

export type QuotaFit = "Fits" | "NoRoomForCopy" | "TooLarge";

/** Classifies how a quota fits on a volume. `TooLarge` means that the disk would be full before the quota is reached. */
export function quotaFitOf(quotaBytes: number, volumeBytes: number): QuotaFit {
  const capacityBytes = quotaBytesMaxOf(volumeBytes);
  if (quotaBytes > capacityBytes) return "TooLarge";
  return quotaBytes * 2 > capacityBytes ? "NoRoomForCopy" : "Fits";
}
