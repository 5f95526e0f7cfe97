// Decides when a running member collects garbage and returns memory to the OS. V8, the C library and the kernel each
// keep spare memory for speed. That helps under full load, but gets a member OOM-killed under a low memory limit, and
// users size their machines by the RSS. One timer drives all decisions; it slows down while the member is idle.
//
// | every        | decision                                                                    |
// |--------------|-----------------------------------------------------------------------------|
// | 4 to 500 ms  | minor GC before V8 would run it; under a low limit, a cap on dead buffers   |
// | 500 ms       | how far the old and the young generation may grow                           |
// | 20 ms to 1 s | drop mapped pages of the store from the resident set                        |
// | 3 to 48 s    | return freed memory of the C library, unless busy                           |
// | 10 s         | shrink the heap after a load has ended                                      |
// | new thread   | under a tight limit, shrink the heap to free memory for it                  |
//
// The policy acts through the port `ProcessMemory`, and is tested on a simulated heap. `npm run bench -- memory-limit` runs it under a
// real cgroup limit.

import type { Clock, Timer } from "../../lib/clock.ts";
import { fullGcHeapBytesMax } from "../../lib/memory/garbage.ts";
import { mebibyte } from "../../lib/memory-limit.ts";
import { Period } from "../thread-load.ts";
import type { ProcessMemory } from "./process-memory.ts";

/** The memory limit below which the member caps unreferenced buffers itself, because V8's GCs may run too late. */
const lowMemoryLimitBytes = 1024 * mebibyte;
/** The memory limit below which the member runs a full GC to free memory for each new worker thread. */
const veryLowMemoryLimitBytes = 256 * mebibyte;
/** At or above this memory limit, the heap may hold tens of megabytes of garbage in exchange for fewer full GCs. */
const heapGrowthLimitBytes = 512 * mebibyte;
/** The event loop utilization at or above which the main thread counts as busy. */
const busyUtilization = 0.75;

/**
 * The thresholds for running a minor GC early. V8 waits until the young generation (up to 128 MiB) is full. If
 * unreferenced buffers reach tens of megabytes before that, V8 runs a full GC instead, at about 50 times the cost.
 */
const earlyGc = {
  newBufferBytesMax: 8 * mebibyte,
  /** The young generation size that triggers a minor GC. This saves memory but not CPU, so a busy member skips it. */
  youngBytesMax: 4 * mebibyte,
  /** The member counts as idle if it allocates fewer bytes than this between two memory checks. */
  idleBytesMax: 256 * 1024,
  checkMs: { fast: 4, busy: 50, light: 100, idle: 500 },
} as const;

/** The idle threshold and polling intervals under a low memory limit. A busy member discards megabytes per interval. */
const garbageCap = { idleBytesMax: 128 * 1024, checkMs: { busy: 10, idle: 50 } } as const;

const growthCheckMs = 500;
/** The number of minor GCs for buffers between two growth checks that counts as a flood: about 50 MB a second. */
const floodGcsMin = 3;
/** The new buffers between two growth checks that count as a steady load, such as a megabyte of writes a second. */
const steadyBytesMin = 2 * mebibyte;
/** The intervals of dropping store pages from the RSS. `urgent` applies while random writes map pages very fast. */
const pageDropMs = { usual: 1_000, urgent: 20 } as const;
/**
 * The intervals of malloc_trim. The allocator would otherwise keep tens of megabytes from JIT compilation and peak load.
 * One call makes hundreds of system calls, so without a low limit, the interval doubles until the next load. A steady load
 * would take the memory again at once, so it has the last interval.
 */
const trimIntervalMs = { first: 3_000, last: 48_000 } as const;

/** The settings for shrinking an idle member's heap. V8 itself keeps its peak young generation and dead buffers. */
const idleGc = {
  checkMs: 10_000,
  /** The number of consecutive idle checks before shrinking, which blocks the main thread for tens of milliseconds. */
  idleChecks: 2,
  idleUtilization: 0.05,
  /** The young generation size up to which the heap is not shrunk, because that memory will be needed again. */
  youngBytesKept: 8 * mebibyte,
  newBufferBytesMax: 64 * mebibyte,
  cooldownMs: 300_000,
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
  #minBufferBytes = 0;
  /** The number of minor GCs that buffer growth has triggered since V8's heap growth factor was last set. */
  #bufferGcCount = 0;
  /** The time until which freed memory is kept, because a flood of buffers needs it again at once. */
  #floodUntilMs = 0;
  /** The size of the buffers that were allocated since V8's heap growth factor was last set. */
  #newBufferBytes = 0;
  #steadyUntilMs = 0;
  #pageDropMs: number = pageDropMs.usual;
  #trimIntervalMs: number = trimIntervalMs.first;
  #idleChecks = 0;
  #lastShrink = { atMs: Number.NEGATIVE_INFINITY, bufferBytes: 0 };

  /** Starts the timer. Call `stop` before the store is closed. */
  constructor(clock: Clock, memory: ProcessMemory) {
    this.#clock = clock;
    this.#memory = memory;
    const period = (): Period => new Period(clock, () => memory.busyMs());
    this.#periods = { check: period(), growth: period(), pages: period(), trim: period(), shrink: period() };
    if (this.#hasLowLimit) memory.unmapLargeBuffers();
    // The worker thread of a snapshot or defragmentation needs 10 to 15 MiB, so garbage is collected first.
    this.#stopListening = memory.onThreadStart(() => {
      if (memory.limitBytes < veryLowMemoryLimitBytes) this.#shrink();
    });
    this.#timer = this.#checkAfter(this.#hasLowLimit ? garbageCap.checkMs.busy : earlyGc.checkMs.busy);
  }

  stop(): void {
    this.#timer.cancel();
    this.#stopListening();
  }

  get #isFlooded(): boolean {
    return this.#clock.nowMs() < this.#floodUntilMs;
  }

  get #hasSteadyLoad(): boolean {
    return this.#clock.nowMs() < this.#steadyUntilMs;
  }

  get #hasLowLimit(): boolean {
    return this.#memory.limitBytes < lowMemoryLimitBytes;
  }

  /** Schedules the next memory check. The delay at most doubles each time, so a burst after a short pause is noticed. */
  #checkAfter(delayMs: number): Timer {
    const check = (): void => {
      this.#timer = this.#checkAfter(Math.min(2 * delayMs, this.#check()));
    };
    return this.#clock.after(delayMs, check, delayMs >= earlyGc.checkMs.busy ? "periodic" : undefined);
  }

  /** Returns the maximum delay until the next check, in milliseconds. */
  #check(): number {
    const { growth, pages, trim, shrink } = this.#periods;
    const nextMs = this.#hasLowLimit ? this.#capGarbage() : this.#collectEarly();
    if (growth.hasElapsed(growthCheckMs)) this.#setGrowth(growth.end() >= busyUtilization);
    if (pages.hasElapsed(this.#pageDropMs)) {
      const isUrgent = this.#memory.dropStorePages(pages.end() >= busyUtilization ? "busy" : "idle");
      this.#pageDropMs = isUrgent ? pageDropMs.urgent : Math.min(2 * this.#pageDropMs, pageDropMs.usual);
    }
    const trimMs = this.#hasSteadyLoad ? trimIntervalMs.last : this.#trimIntervalMs;
    if (trim.hasElapsed(trimMs) && trim.end() < busyUtilization && !this.#isFlooded) {
      this.#memory.returnFreedMemory();
      if (!this.#hasLowLimit) this.#trimIntervalMs = Math.min(2 * this.#trimIntervalMs, trimIntervalMs.last);
    }
    if (shrink.hasElapsed(idleGc.checkMs)) this.#shrinkIfIdle(shrink.end());
    return Math.min(nextMs, this.#pageDropMs);
  }

  #capGarbage(): number {
    const bytes = this.#memory.bufferBytes();
    const isIdle = Math.abs(bytes - this.#lastBufferBytes) < garbageCap.idleBytesMax;
    this.#lastBufferBytes = bytes;
    if (this.#memory.capGarbage()) this.#memory.returnFreedMemory();
    return isIdle ? garbageCap.checkMs.idle : garbageCap.checkMs.busy;
  }

  #collectEarly(): number {
    const memory = this.#memory;
    const bytes = memory.bufferBytes();
    const youngBytes = memory.young().usedBytes;
    const grownBytes = bytes - this.#lastBufferBytes;
    const isIdle = Math.abs(grownBytes) + Math.abs(youngBytes - this.#lastYoungBytes) < earlyGc.idleBytesMax;
    const isBusy = this.#periods.check.end() >= busyUtilization;
    this.#lastBufferBytes = bytes;
    this.#lastYoungBytes = youngBytes;
    this.#newBufferBytes += Math.max(0, grownBytes);
    this.#minBufferBytes = Math.min(this.#minBufferBytes, bytes);
    // If objects are allocated faster than buffers, V8's own minor GC runs soon enough, and finds more dead objects.
    const hasBufferGrowth = bytes - this.#minBufferBytes > Math.max(earlyGc.newBufferBytesMax, youngBytes);
    if (hasBufferGrowth || (!isBusy && youngBytes > earlyGc.youngBytesMax)) {
      memory.minorGc();
      if (hasBufferGrowth) this.#bufferGcCount++;
      this.#lastBufferBytes = this.#minBufferBytes = memory.bufferBytes();
      this.#lastYoungBytes = 0;
    }
    if (grownBytes > earlyGc.newBufferBytesMax / 4) return earlyGc.checkMs.fast;
    return earlyGc.checkMs[isIdle ? "idle" : isBusy ? "busy" : "light"];
  }

  #setGrowth(isBusy: boolean): void {
    const memory = this.#memory;
    if (this.#hasLowLimit) {
      if (memory.limitBytes >= heapGrowthLimitBytes) memory.setHeapGrowth("light");
      return;
    }
    const untilMs = this.#clock.nowMs() + trimIntervalMs.first;
    if (this.#newBufferBytes >= steadyBytesMin) this.#steadyUntilMs = untilMs;
    if (this.#bufferGcCount >= floodGcsMin) this.#floodUntilMs = untilMs;
    if (isBusy || this.#hasSteadyLoad) this.#trimIntervalMs = trimIntervalMs.first;
    const load = isBusy ? "full" : this.#hasSteadyLoad ? "buffers" : "light";
    memory.setHeapGrowth(this.#isFlooded ? "flood" : this.#bufferGcCount > 0 ? "buffers" : load);
    this.#bufferGcCount = this.#newBufferBytes = 0;
    memory.limitYoungGeneration();
  }

  #shrinkIfIdle(utilization: number): void {
    const memory = this.#memory;
    const atMs = this.#clock.nowMs();
    this.#idleChecks = utilization < idleGc.idleUtilization ? this.#idleChecks + 1 : 0;
    if (this.#idleChecks < idleGc.idleChecks || atMs - this.#lastShrink.atMs < idleGc.cooldownMs) return;
    const isLarge =
      memory.young().residentBytes > idleGc.youngBytesKept ||
      memory.bufferBytes() - this.#lastShrink.bufferBytes > idleGc.newBufferBytesMax;
    if (isLarge) this.#shrink();
  }

  #shrink(): void {
    const memory = this.#memory;
    if (memory.heapBytes() > fullGcHeapBytesMax) return;
    memory.aggressiveGc();
    memory.returnFreedMemory();
    this.#lastShrink = { atMs: this.#clock.nowMs(), bufferBytes: memory.bufferBytes() };
  }
}
