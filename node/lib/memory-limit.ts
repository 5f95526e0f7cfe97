// Scales the sizes of buffers and batches to the process's memory limit, so that a member in a small container uses
// smaller batches instead of being OOM-killed.

import { totalmem } from "node:os";
import { cgroupMemoryLimit } from "./memory/cgroup.ts";

export const mebibyte = 1024 * 1024;

/** The memory limit at which buffers and batches reach their full size. */
const fullScaleBytes = 2048 * mebibyte;
/** The memory limit below which buffers and batches shrink no further, since Node itself uses most of the memory. */
const minScaleBytes = 128 * mebibyte;

export interface MemoryLimit {
  readonly bytes: number;
  /** The cgroup file that sets the limit, or "physical memory". */
  readonly source: string;
}

let limit: MemoryLimit | undefined;

/** Returns the lowest limit up the cgroup tree, or the machine's memory where that is less. Each thread reads it once. */
export function memoryLimit(): MemoryLimit {
  if (limit !== undefined) return limit;
  const machine = { bytes: totalmem(), source: "physical memory" };
  const cgroup = cgroupMemoryLimit();
  limit = cgroup !== undefined && cgroup.bytes < machine.bytes ? cgroup : machine;
  return limit;
}

export function memoryLimitBytes(): number {
  return memoryLimit().bytes;
}

/** True if the file exceeds the memory limit, which includes the page cache. Most reads then hit the disk. */
export function exceedsMemory(fileBytes: number): boolean {
  return fileBytes > memoryLimitBytes();
}

/** Scales `fullBytes` linearly with the memory limit: from all of it at 2 GiB or more, down to 1/16 at 128 MiB. */
export function fitToMemory(fullBytes: number, limitBytes = memoryLimitBytes()): number {
  return Math.floor(
    (fullBytes * Math.min(fullScaleBytes, Math.max(minScaleBytes, limitBytes))) / fullScaleBytes,
  );
}
