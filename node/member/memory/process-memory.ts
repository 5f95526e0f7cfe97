// The memory policy's access to V8, the C library and the kernel. All sizes are in bytes.

import { performance } from "node:perf_hooks";
import { getHeapStatistics } from "node:v8";
import {
  aggressiveGc,
  boundYoungGeneration,
  bufferBytes,
  GarbageLimit,
  minorGc,
  setHeapGrowth,
  youngGeneration,
} from "../../lib/memory/garbage.ts";
import { memoryLimitBytes } from "../../lib/memory-limit.ts";
import { returnFreedMemory, unmapLargeBuffers } from "./allocator.ts";
import { MappedPages } from "./mapped-pages.ts";

export type ProcessMemory = ReturnType<typeof processMemory>;

/** `storePath` returns the file of the live store. */
export function processMemory(storePath: () => string) {
  const garbage = new GarbageLimit();
  const pages = new MappedPages();
  return {
    limitBytes: memoryLimitBytes(),
    /** The milliseconds that the main thread has been busy since it started. */
    busyMs: () => performance.eventLoopUtilization().active,
    heapBytes: () => getHeapStatistics().used_heap_size,
    bufferBytes,
    young: youngGeneration,
    minorGc: minorGc,
    aggressiveGc: aggressiveGc,
    /** Returns true after a full GC. */
    capGarbage: () => garbage.check(),
    setHeapGrowth,
    boundYoung: boundYoungGeneration,
    returnFreed: returnFreedMemory,
    unmapLargeBuffers,
    /** Calls `listener` after each new worker thread is created. Returns a function that unsubscribes. */
    onThreadStart(listener: () => void): () => void {
      process.on("worker", listener);
      return () => process.off("worker", listener);
    },
    /** Returns true while pages are mapped so fast that the next call should follow soon. */
    dropStorePages: (load: "busy" | "idle") => pages.step(storePath(), load),
  };
}
