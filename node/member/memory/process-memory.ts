// The memory policy's access to V8, the C library and the kernel. All sizes are in bytes.

import { getHeapStatistics } from "node:v8";
import { returnFreedMemory, unmapLargeBuffers } from "../../lib/memory/allocator.ts";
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
import { threadBusyMs } from "../thread-load.ts";
import { MappedPages } from "./mapped-pages.ts";

export type ProcessMemory = ReturnType<typeof processMemory>;

/** Creates the adapter for the real process. `storePath` returns the path of the current LMDB file. */
export function processMemory(storePath: () => string) {
  const garbage = new GarbageLimit();
  const pages = new MappedPages();
  return {
    limitBytes: memoryLimitBytes(),
    busyMs: threadBusyMs,
    heapBytes: () => getHeapStatistics().used_heap_size,
    bufferBytes,
    young: youngGeneration,
    minorGc: minorGc,
    aggressiveGc: aggressiveGc,
    /** Runs a GC if unreferenced buffers exceed their limit. Returns true if it ran a full GC. */
    capGarbage: () => garbage.check(),
    setHeapGrowth,
    limitYoungGeneration: boundYoungGeneration,
    returnFreedMemory,
    unmapLargeBuffers,
    /** Calls `listener` after each new worker thread is created. Returns a function that unsubscribes. */
    onThreadStart(listener: () => void): () => void {
      process.on("worker", listener);
      return () => process.off("worker", listener);
    },
    /** Drops some store pages from the RSS. Returns true if the RSS grows so fast that the next call should follow soon. */
    dropStorePages: (load: "busy" | "idle") => pages.dropSome(storePath(), load),
  };
}
