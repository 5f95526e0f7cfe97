// Collects the young generation earlier than V8 would. V8 waits until it is full, which may be 128 MiB, and the buffers of
// dead objects wait as long. When these have grown by some tens of megabytes it collects the whole heap instead, at about
// fifty times the cost: a third of the processor time of a member that answers lists.

import type { Clock, Timer } from "../lib/clock.ts";
import { mebibyte } from "../lib/memory-limit.ts";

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
const checkMsMin = 4;
const checkMsMax = 50;

export class YoungCollector {
  readonly #clock: Clock;
  readonly #heap: YoungHeap;
  #timer: Timer;
  /** The memory of buffers after the last check, and the least since the last collection. */
  #lastBytes = 0;
  #leastBytes = 0;

  constructor(clock: Clock, heap: YoungHeap) {
    this.#clock = clock;
    this.#heap = heap;
    this.#timer = this.#checkAfter(checkMsMax);
  }

  stop(): void {
    this.#timer.cancel();
  }

  /** Checks the more often, the faster buffers are made. */
  #checkAfter(delayMs: number): Timer {
    return this.#clock.after(delayMs, () => {
      const isFast = this.#check() > newBufferBytesMax / 4;
      this.#timer = this.#checkAfter(isFast ? checkMsMin : Math.min(2 * delayMs, checkMsMax));
    });
  }

  /** Returns by how much buffers have grown since the last check. */
  #check(): number {
    const { bufferBytes, youngBytes, isBusy, collect } = this.#heap;
    const bytes = bufferBytes();
    const grownBytes = bytes - this.#lastBytes;
    this.#lastBytes = bytes;
    this.#leastBytes = Math.min(this.#leastBytes, bytes);
    const objectBytes = youngBytes();
    // Where objects come faster than buffers, V8 collects soon enough, and more of them are dead by then.
    const isForBuffers = bytes - this.#leastBytes > Math.max(newBufferBytesMax, objectBytes);
    if (isForBuffers || (!isBusy() && objectBytes > youngBytesMax)) {
      collect(isForBuffers);
      this.#lastBytes = this.#leastBytes = bufferBytes();
    }
    return grownBytes;
  }
}
