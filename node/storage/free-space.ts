// Checks the free disk space for snapshot files. They may fill the disk except for a reserve for the WAL.

import { statfsSync } from "node:fs";
import { statfs } from "../lib/thread-pool.ts";

/** The disk space that must stay free. It covers a store file's page overhead, and WAL growth during the write. */
export const diskReserveBytes = 64 * 1024 * 1024;

const threeSegmentsBytes = 3 * 64 * 1024 * 1024;

/** Returns the size of the file system that holds `dir`, without the blocks that only root may use. */
export function capacityBytesOf(dir: string): number {
  const { blocks, bfree, bavail, bsize } = statfsSync(dir);
  return (blocks - (bfree - bavail)) * bsize;
}

/** True if three WAL segments fit beside a store at its quota and the copy that a defragmentation writes. */
export function hasSpaceForThirdSegment(capacityBytes: number, quotaBytes: number | undefined): boolean {
  return quotaBytes !== undefined && 2 * quotaBytes + diskReserveBytes + threeSegmentsBytes <= capacityBytes;
}

export type GetFreeBytes = (dir: string) => Promise<number>;

export async function freeDiskBytes(dir: string): Promise<number> {
  const { bavail, bsize } = await statfs(dir);
  return bavail * bsize;
}

/** Rejects with ENOSPC unless `wantedBytes` plus a reserve are free. `what` names the file in the error message. */
export async function checkFreeSpace(
  dir: string,
  { what, wantedBytes }: { readonly what: string; readonly wantedBytes: number },
  getFreeBytes: GetFreeBytes = freeDiskBytes,
): Promise<void> {
  const freeBytes = await getFreeBytes(dir);
  if (freeBytes >= wantedBytes + diskReserveBytes) return;
  const text =
    `${what} needs ${wantedBytes} bytes and a reserve of ${diskReserveBytes}, ` +
    `but only ${freeBytes} bytes are free in ${dir}`;
  throw Object.assign(new Error(text), { code: "ENOSPC", syscall: "statfs" });
}
