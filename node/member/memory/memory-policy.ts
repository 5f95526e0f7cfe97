// Decides when a running member collects garbage and returns memory to the OS. V8, the C library and the kernel each
// keep spare memory for speed. That helps under full load, but gets a member OOM-killed under a low memory limit, and
// users size their machines by the RSS. One timer drives all decisions; it slows down while the member is idle.
//
// | every        | decision                                                                    |
// |--------------|-----------------------------------------------------------------------------|
// | 4 to 200 ms  | minor GC before V8 would run it; under a low limit, a cap on dead buffers   |
// | 500 ms       | how far the old and the young generation may grow                           |
// | 20 ms to 1 s | drop mapped pages of the store from the resident set                        |
// | 3 s          | return freed memory of the C library, unless busy                           |
// | 10 s         | shrink the heap after a load has ended                                      |
// | new thread   | under a tight limit, shrink the heap to free memory for it                  |
//
// The policy acts through the port `ProcessMemory`, and is tested on a simulated heap. `npm run bench:limit` runs it under a
// real cgroup limit.

import type { Clock, Timer } from "../../lib/clock.ts";
import { quickHeapBytesMax } from "../../lib/memory/garbage.ts";
import { mebibyte } from "../../lib/memory-limit.ts";
import type { ProcessMemory } from "./process-memory.ts";

/** Below this memory limit, V8's own GCs may run too late. */
const lowLimitBytes = 1024 * mebibyte;
/** Below this limit, freeing memory for a new thread is worth a pause of the main thread. */
const tightLimitBytes = 256 * mebibyte;
/** At or above this memory limit, the heap may hold tens of megabytes of garbage in exchange for fewer full GCs. */
const heapGrowthLimitBytes = 512 * mebibyte;
/** The main thread counts as busy from this utilization on. */
const busyShareMin = 0.75;

/**
 * V8 runs a minor GC only when the young generation (up to 128 MiB) is full, so dead buffers stay until then. Once
 * buffers have grown by tens of megabytes, V8 runs a full GC instead, at about 50 times the cost.
 */
const early = {
  newBufferBytesMax: 8 * mebibyte,
  /** A minor GC at this young generation size saves memory but not CPU, so it runs only while the member is not busy. */
  youngBytesMax: 4 * mebibyte,
  /** A member that allocates less than this between two checks is idle. */
  idleBytesMax: 256 * 1024,
  checkMs: { fast: 4, slow: 50, idle: 200 },
} as const;

/** A busy member discards a few megabytes of buffers between two checks. An idle member can afford slower checks. */
const capped = { idleBytesMax: 128 * 1024, checkMs: { busy: 10, idle: 50 } } as const;

const growthCheckMs = 500;
/** Writes to random keys map hundreds of megabytes of store pages per second. The urgent interval applies then. */
const pagesCheckMs = { usual: 1_000, urgent: 20 } as const;
/** The interval of malloc_trim. The allocator would otherwise keep tens of megabytes from JIT compilation and peak load. */
const trimMs = 3_000;

/** After a load, V8 keeps the young generation at its peak size, and frees dead buffers only when it allocates more. */
const shrinking = {
  checkMs: 10_000,
  /** Shrinking blocks the main thread for tens of milliseconds, so it waits for this many quiet checks in a row. */
  quietChecks: 2,
  quietShare: 0.05,
  /** A smaller young generation is left alone, because it will be needed again. */
  youngBytesKept: 8 * mebibyte,
  newBufferBytesMax: 64 * mebibyte,
  pauseMs: 300_000,
} as const;

export class MemoryPolicy {
  readonly #clock: Clock;
  readonly #memory: ProcessMemory;
  readonly #periods: Record<"check" | "growth" | "pages" | "trim" | "shrink", Period>;
  readonly #stopListening: () => void;
  #timer: Timer;
  #lastBufferBytes = 0;
  #lastYoungBytes = 0;
  /** The lowest total size of buffers since the last minor GC. */
  #leastBufferBytes = 0;
  /** True if buffers have triggered a minor GC since the heap growth was last set. */
  #dropsBuffersFast = false;
  #pagesMs: number = pagesCheckMs.usual;
  #quietChecks = 0;
  #shrunk = { atMs: Number.NEGATIVE_INFINITY, bufferBytes: 0 };

  /** Starts the timer. Call `stop` before the store is closed. */
  constructor(clock: Clock, memory: ProcessMemory) {
    this.#clock = clock;
    this.#memory = memory;
    const period = (): Period => new Period(clock, memory);
    this.#periods = { check: period(), growth: period(), pages: period(), trim: period(), shrink: period() };
    if (this.#hasLowLimit) memory.unmapLargeBuffers();
    // A snapshot or a defragmentation needs 10 to 15 MiB for its thread, which the garbage of the last load may occupy.
    this.#stopListening = memory.onThreadStart(() => {
      if (memory.limitBytes < tightLimitBytes) this.#shrink();
    });
    this.#timer = this.#checkAfter(this.#hasLowLimit ? capped.checkMs.busy : early.checkMs.slow);
  }

  stop(): void {
    this.#timer.cancel();
    this.#stopListening();
  }

  get #hasLowLimit(): boolean {
    return this.#memory.limitBytes < lowLimitBytes;
  }

  /** The delay at most doubles from check to check, so that a short idle period does not hide the next burst. */
  #checkAfter(delayMs: number): Timer {
    return this.#clock.after(delayMs, () => {
      this.#timer = this.#checkAfter(Math.min(2 * delayMs, this.#check()));
    });
  }

  /** Returns the maximum delay until the next check, in milliseconds. */
  #check(): number {
    const { growth, pages, trim, shrink } = this.#periods;
    const nextMs = this.#hasLowLimit ? this.#capGarbage() : this.#collectEarly();
    if (growth.hasLasted(growthCheckMs)) this.#setGrowth(growth.end() >= busyShareMin);
    if (pages.hasLasted(this.#pagesMs)) {
      const isUrgent = this.#memory.dropStorePages(pages.end() >= busyShareMin ? "busy" : "idle");
      this.#pagesMs = isUrgent ? pagesCheckMs.urgent : Math.min(2 * this.#pagesMs, pagesCheckMs.usual);
    }
    if (trim.hasLasted(trimMs) && trim.end() < busyShareMin) this.#memory.returnFreed();
    if (shrink.hasLasted(shrinking.checkMs)) this.#shrinkIfQuiet(shrink.end());
    return Math.min(nextMs, this.#pagesMs);
  }

  #capGarbage(): number {
    const bytes = this.#memory.bufferBytes();
    const isIdle = Math.abs(bytes - this.#lastBufferBytes) < capped.idleBytesMax;
    this.#lastBufferBytes = bytes;
    if (this.#memory.capGarbage()) this.#memory.returnFreed();
    return isIdle ? capped.checkMs.idle : capped.checkMs.busy;
  }

  #collectEarly(): number {
    const memory = this.#memory;
    const bytes = memory.bufferBytes();
    const youngBytes = memory.young().usedBytes;
    const grownBytes = bytes - this.#lastBufferBytes;
    const isIdle = Math.abs(grownBytes) + Math.abs(youngBytes - this.#lastYoungBytes) < early.idleBytesMax;
    const isBusy = this.#periods.check.end() >= busyShareMin;
    this.#lastBufferBytes = bytes;
    this.#lastYoungBytes = youngBytes;
    this.#leastBufferBytes = Math.min(this.#leastBufferBytes, bytes);
    // If objects are allocated faster than buffers, V8's own minor GC runs soon enough, and finds more dead objects.
    const isForBuffers = bytes - this.#leastBufferBytes > Math.max(early.newBufferBytesMax, youngBytes);
    if (isForBuffers || (!isBusy && youngBytes > early.youngBytesMax)) {
      memory.minorGc();
      this.#dropsBuffersFast ||= isForBuffers;
      this.#lastBufferBytes = this.#leastBufferBytes = memory.bufferBytes();
      this.#lastYoungBytes = 0;
    }
    if (grownBytes > early.newBufferBytesMax / 4) return early.checkMs.fast;
    return isIdle ? early.checkMs.idle : early.checkMs.slow;
  }

  #setGrowth(isBusy: boolean): void {
    const memory = this.#memory;
    if (this.#hasLowLimit) {
      if (memory.limitBytes >= heapGrowthLimitBytes) memory.setHeapGrowth("light");
      return;
    }
    const load = isBusy ? "full" : "light";
    memory.setHeapGrowth(this.#dropsBuffersFast ? "buffers" : load);
    this.#dropsBuffersFast = false;
    memory.boundYoung();
  }

  #shrinkIfQuiet(busyShare: number): void {
    const memory = this.#memory;
    const atMs = this.#clock.nowMs();
    this.#quietChecks = busyShare < shrinking.quietShare ? this.#quietChecks + 1 : 0;
    if (this.#quietChecks < shrinking.quietChecks || atMs - this.#shrunk.atMs < shrinking.pauseMs) return;
    const isLarge =
      memory.young().residentBytes > shrinking.youngBytesKept ||
      memory.bufferBytes() - this.#shrunk.bufferBytes > shrinking.newBufferBytesMax;
    if (isLarge) this.#shrink();
  }

  #shrink(): void {
    const memory = this.#memory;
    if (memory.heapBytes() > quickHeapBytesMax) return;
    memory.aggressiveGc();
    memory.returnFreed();
    this.#shrunk = { atMs: this.#clock.nowMs(), bufferBytes: memory.bufferBytes() };
  }
}

/** The time since a decision was last made. */
class Period {
  readonly #clock: Clock;
  readonly #memory: ProcessMemory;
  #startMs: number;
  #startBusyMs: number;

  constructor(clock: Clock, memory: ProcessMemory) {
    this.#clock = clock;
    this.#memory = memory;
    this.#startMs = clock.nowMs();
    this.#startBusyMs = memory.busyMs();
  }

  /** Timers have a resolution of a millisecond, so one may fire just before its time. */
  hasLasted(ms: number): boolean {
    return this.#clock.nowMs() - this.#startMs > ms - 1;
  }

  /** Starts the next period. Returns the main thread's utilization in the finished period, from 0 to 1. */
  end(): number {
    const [nowMs, busyMs] = [this.#clock.nowMs(), this.#memory.busyMs()];
    const share = (busyMs - this.#startBusyMs) / (nowMs - this.#startMs);
    this.#startMs = nowMs;
    this.#startBusyMs = busyMs;
    return share;
  }
}
