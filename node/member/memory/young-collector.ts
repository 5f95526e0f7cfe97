// Collects the young generation earlier than V8 would. V8 waits until it is full, which may be 128 MiB, and the buffers of
// dead objects wait as long. When these have grown by some tens of megabytes it collects the whole heap instead, at about
// fifty times the cost: a third of the processor time of a member that answers lists.

import type { Clock } from "../../lib/clock.ts";
import { mebibyte } from "../../lib/memory/memory-limit.ts";
import { PacedChecks } from "./paced-checks.ts";

/** The collector's access to the heap; tests replace it. */
export interface YoungHeap {
  /** Returns the memory of buffers outside the heap, used or not. */
  readonly bufferBytes: () => number;
  /** Returns the bytes of objects in the young generation, alive or not. */
  readonly youngBytes: () => number;
  /** Says whether the main thread had no time to spare since the last call. */
  readonly isBusy: () => boolean;
  /** `isForBuffers` says that buffers are dropped faster than objects. */
  readonly collect: (isForBuffers: boolean) => void;
}

const newBufferBytesMax = 8 * mebibyte;
/** This bound saves memory and no time, so it holds only while there is time to spare. */
const youngBytesMax = 4 * mebibyte;
/** A member that allocates less than this between two checks is idle. */
const idleBytesMax = 256 * 1024;
/** The time between two checks, by how fast buffers are made. */
const checkMs = { fast: 4, slow: 50, idle: 200 } as const;

export class YoungCollector {
  readonly #heap: YoungHeap;
  readonly #checks: PacedChecks;
  /** The memory of buffers after the last check, and the least since the last collection. */
  #lastBytes = 0;
  #leastBytes = 0;
  #lastObjectBytes = 0;

  constructor(clock: Clock, heap: YoungHeap) {
    this.#heap = heap;
    this.#checks = new PacedChecks(clock, checkMs.slow, () => this.#check());
  }

  stop(): void {
    this.#checks.stop();
  }

  /** Returns the most milliseconds until the next check. */
  #check(): number {
    const { bufferBytes, youngBytes, isBusy, collect } = this.#heap;
    const bytes = bufferBytes();
    const objectBytes = youngBytes();
    const grownBytes = bytes - this.#lastBytes;
    const isIdle = Math.abs(grownBytes) + Math.abs(objectBytes - this.#lastObjectBytes) < idleBytesMax;
    this.#lastBytes = bytes;
    this.#lastObjectBytes = objectBytes;
    this.#leastBytes = Math.min(this.#leastBytes, bytes);
    // Where objects come faster than buffers, V8 collects soon enough, and more of them are dead by then.
    const isForBuffers = bytes - this.#leastBytes > Math.max(newBufferBytesMax, objectBytes);
    if (isForBuffers || (!isBusy() && objectBytes > youngBytesMax)) {
      collect(isForBuffers);
      this.#lastBytes = this.#leastBytes = bufferBytes();
      this.#lastObjectBytes = 0;
    }
    if (grownBytes > newBufferBytesMax / 4) return checkMs.fast;
    return isIdle ? checkMs.idle : checkMs.slow;
  }
}
