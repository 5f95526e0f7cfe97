// Fits the sizes of buffers and batches to the memory that the process may use, so that a member in a small container
// works in smaller steps instead of being killed.

import { totalmem } from "node:os";
import { cgroupMemoryLimit } from "./memory/cgroup.ts";

export const mebibyte = 1024 * 1024;

/** From this much memory on, everything has its full size. */
const roomyBytes = 2048 * mebibyte;
/** Nothing shrinks any further below this: most of it is Node's own. */
const tightBytes = 128 * mebibyte;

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

/** True for a file of which most reads must go to the disk, because the page cache counts towards the limit. */
export function exceedsMemory(fileBytes: number): boolean {
  return fileBytes > memoryLimitBytes();
}

/** Returns `fullBytes` with 2 GiB of memory or more, and as much less as there is less memory, down to a sixteenth. */
export function fitToMemory(fullBytes: number, limitBytes = memoryLimitBytes()): number {
  return Math.floor((fullBytes * Math.min(roomyBytes, Math.max(tightBytes, limitBytes))) / roomyBytes);
}
