// Fits the sizes of buffers and batches to the memory that the process may use, so that a member in a small container
// works in smaller steps instead of being killed.

import { totalmem } from "node:os";

export const mebibyte = 1024 * 1024;

/** From this much memory on, everything has its full size. */
const roomyBytes = 2048 * mebibyte;
/** Nothing shrinks any further below this: most of it is Node's own. */
const tightBytes = 128 * mebibyte;

/** Returns the limit of the control group in bytes, or the machine's memory where that is less. */
export function memoryLimitBytes(): number {
  // Node answers 0, or a huge number, where there is no limit.
  return Math.min(process.constrainedMemory() || Number.POSITIVE_INFINITY, totalmem());
}

/** Returns `fullBytes` with 2 GiB of memory or more, and as much less as there is less memory, down to a sixteenth. */
export function fitToMemory(fullBytes: number, limitBytes = memoryLimitBytes()): number {
  return Math.floor((fullBytes * Math.min(roomyBytes, Math.max(tightBytes, limitBytes))) / roomyBytes);
}
