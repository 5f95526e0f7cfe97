// Keeps the memory of a running archiver near what it uses. It allocates buffers of all sizes at the rate of the cluster's
// writes, and neither V8 nor malloc would return them before a small container is full.

import { returnFreedMemory, unmapLargeBuffers } from "../../../lib/memory/allocator.ts";
import { GarbageLimit } from "../../../lib/memory/garbage.ts";

const checkIntervalMs = 250;
const checksPerTrim = 20;

/** Starts a timer that does not keep the process alive. */
export function limitMemory(): void {
  unmapLargeBuffers();
  const garbage = new GarbageLimit();
  let count = 0;
  setInterval(() => {
    if (garbage.check() || ++count % checksPerTrim === 0) returnFreedMemory();
  }, checkIntervalMs).unref();
}
