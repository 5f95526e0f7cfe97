// Computes what a member's volume has to hold: the store up to its quota, a copy of it while it is defragmented or sent
// as a snapshot, and the log. All members fill their disks together, so the quota has to stop writes before the disk
// does.

const mebibyte = 2 ** 20;
/** etcd's default quota, which clusters have whose spec and status name none. */
export const etcdDefaultQuotaBytes = 2 * 2 ** 30;
/** The room for a member's log: entries for others to catch up, its segments and what comes before the next snapshot. */
const walBytesMax = 256 * mebibyte;
/** File systems and Kubernetes' own limits take their part. */
const usableShare = 0.9;

function walBytesOf(volumeBytes: number): number {
  return Math.min(walBytesMax, Math.floor(volumeBytes / 4));
}

/** The quota of members whose cluster declares none. */
export function quotaBytesFor(volumeBytes: number): number {
  const capacityBytes = volumeBytes * usableShare - walBytesOf(volumeBytes);
  const quotaBytes = Math.floor(capacityBytes / 2 / mebibyte) * mebibyte;
  return Math.max(mebibyte, quotaBytes);
}

/** A store of this size and the log just fit. */
export function quotaBytesMaxOf(volumeBytes: number): number {
  return Math.floor(volumeBytes) - walBytesOf(volumeBytes);
}

export type Fit = "Fits" | "NoRoomForCopy" | "TooLarge";

/** `TooLarge`: the disk is full before the store is. */
export function fitOf(quotaBytes: number, volumeBytes: number): Fit {
  const capacityBytes = quotaBytesMaxOf(volumeBytes);
  if (quotaBytes > capacityBytes) return "TooLarge";
  return quotaBytes * 2 > capacityBytes ? "NoRoomForCopy" : "Fits";
}
