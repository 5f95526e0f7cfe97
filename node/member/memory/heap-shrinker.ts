// Gives memory back to the system after a load. The young generation of V8's heap grows to 50 MB and more while many
// calls arrive, and V8 leaves it at that size when they end. It also leaves buffers that nobody uses any more until new
// ones are made, for example those of a long log that was read at the start. People and their container limits see both.

import { performance } from "node:perf_hooks";
import { getHeapStatistics } from "node:v8";
import type { Clock, Timer } from "../../lib/clock.ts";
import {
  bufferBytes,
  collectAllGarbage,
  quickHeapBytesMax,
  youngGeneration,
} from "../../lib/memory/garbage.ts";
import { returnFreedMemory } from "./allocator.ts";

/** The shrinker's access to the heap; tests replace it. */
export interface Heap {
  /** Returns the share of the time since the last call in which the main thread was busy, from 0 to 1. */
  readonly busyShare: () => number;
  /** Returns the memory of the young generation in bytes, used or not. */
  readonly youngBytes: () => number;
  /** Returns the memory of buffers outside the heap, used or not. */
  readonly bufferBytes: () => number;
  /** Returns the bytes of the heap that are in use or not collected yet. */
  readonly usedBytes: () => number;
  readonly shrink: () => void;
}

const checkMs = 10_000;
/** Shrinking stops the main thread for tens of milliseconds, so it waits until this many checks in a row were quiet. */
const quietChecks = 2;
const quietShare = 0.05;
/** A smaller young generation is left alone: it will be needed again. */
const youngBytesKept = 8 * 1024 * 1024;
/** Buffers of this size may have come since the last time. */
const newBufferBytesMax = 64 * 1024 * 1024;
/** After shrinking, this many checks pass before the next time. */
const restingChecks = 30;

export class HeapShrinker {
  readonly #clock: Clock;
  readonly #heap: Heap;
  #timer: Timer;
  #quiet = 0;
  #resting = 0;
  /** The memory of buffers that were in use the last time. */
  #bufferBytes = 0;

  constructor(clock: Clock, heap: Heap = ownHeap()) {
    this.#clock = clock;
    this.#heap = heap;
    this.#timer = this.#next();
  }

  stop(): void {
    this.#timer.cancel();
  }

  #next(): Timer {
    return this.#clock.after(checkMs, () => {
      this.#check();
      this.#timer = this.#next();
    });
  }

  #check(): void {
    this.#quiet = this.#heap.busyShare() < quietShare ? this.#quiet + 1 : 0;
    if (this.#resting > 0) this.#resting--;
    if (this.#quiet < quietChecks || this.#resting > 0) return;
    const { youngBytes, bufferBytes, usedBytes, shrink } = this.#heap;
    const isLarge = youngBytes() > youngBytesKept || bufferBytes() - this.#bufferBytes > newBufferBytesMax;
    if (!isLarge || usedBytes() > quickHeapBytesMax) return;
    shrink();
    this.#bufferBytes = bufferBytes();
    this.#resting = restingChecks;
  }
}

/** Returns a function like `Heap.busyShare`. */
export function busyShareMeter(): () => number {
  let last = performance.eventLoopUtilization();
  return () => {
    const now = performance.eventLoopUtilization();
    const { utilization } = performance.eventLoopUtilization(now, last);
    last = now;
    return utilization;
  };
}

function ownHeap(): Heap {
  return {
    busyShare: busyShareMeter(),
    youngBytes: () => youngGeneration().residentBytes,
    bufferBytes,
    usedBytes: () => getHeapStatistics().used_heap_size,
    shrink() {
      collectAllGarbage();
      returnFreedMemory();
    },
  };
}
