// Triggers GC in this thread on demand. V8 runs a GC when its own heap needs one. It largely ignores off-heap buffers,
// and it keeps the young generation at its peak size.

import { getHeapSpaceStatistics, getHeapStatistics, type HeapSpaceInfo, setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { fitToMemory, mebibyte } from "../memory-limit.ts";
import { addressSpaceLimitBytes } from "./address-space.ts";

interface GcOptions {
  readonly type: "minor" | "major";
  /** "last-resort" collects until no more garbage is found, and returns unused heap memory to the OS. */
  readonly flavor?: "last-resort";
}

/** The largest heap for which a full GC is triggered on demand. With more, the GC pause would delay heartbeats. */
export const fullGcHeapBytesMax = 64 * mebibyte;

/**
 * The `resourceLimits` that every thread needs. V8 reserves 512 MiB of address space for a thread's code, and aborts the
 * process when a limit does not allow that.
 */
const smallCodeRange = addressSpaceLimitBytes() === undefined ? {} : { codeRangeSizeMb: 32 };

/**
 * The `resourceLimits` of a thread whose objects are short-lived. V8 would let its young generation grow to 50 MB and
 * more, which saves no time, since the cost of a minor GC depends only on live objects.
 */
export const smallYoungGeneration = { ...smallCodeRange, maxYoungGenerationSizeMb: 3 } as const;

/** The old generation size up to which `setHeapGrowth` overrides V8. It allows for growth between two full GCs. */
const smallHeapBytes = 64 * mebibyte;
const exposeGcAttemptsMax = 8;

let growingPercent = 0;
let isYoungGenCapped = false;
let collector: ((options: GcOptions) => void) | undefined;

/**
 * Runs a minor GC. Its duration depends on the live objects in the young generation, not on the dead ones, so it is
 * best called when few objects are live.
 */
export function minorGc(): void {
  collect({ type: "minor" });
}

/** Runs one full GC. */
export function majorGc(): void {
  collect({ type: "major" });
}

/** Runs an aggressive full GC and returns unused heap memory to the OS. Takes tens of milliseconds. */
export function aggressiveGc(): void {
  collect({ type: "major", flavor: "last-resort" });
}

/**
 * Bounds the memory of unreferenced buffers. By itself, V8 lets 64 MiB of them accumulate in every thread, however
 * little memory the process has.
 */
export class GarbageLimit {
  readonly #bytesMax: number;
  /** The lowest buffer memory seen since the last full GC, and since the last GC of any kind. */
  #bytesAfterFullGc = 0;
  #bytesAfterAnyGc = 0;

  constructor(bytesMax = fitToMemory(128 * mebibyte)) {
    this.#bytesMax = bytesMax;
  }

  /** Runs a GC if buffers have grown too much; call it often. Returns true after a full GC. */
  check(): boolean {
    const { external_memory: bytes, used_heap_size: heapBytes } = getHeapStatistics();
    this.#bytesAfterAnyGc = Math.min(this.#bytesAfterAnyGc, bytes);
    this.#bytesAfterFullGc = Math.min(this.#bytesAfterFullGc, bytes);
    if (bytes - this.#bytesAfterAnyGc < this.#bytesMax / 4) return false;
    minorGc();
    const isFull = bufferBytes() - this.#bytesAfterFullGc > this.#bytesMax && heapBytes <= fullGcHeapBytesMax;
    if (isFull) majorGc();
    this.#bytesAfterAnyGc = bufferBytes();
    if (isFull) this.#bytesAfterFullGc = this.#bytesAfterAnyGc;
    return isFull;
  }
}

/**
 * The percentage by which a small old generation may grow before the next full GC, by type of load; 0 lets V8 decide.
 * Under light load V8 allows only 8 MiB, new buffers included, so 1,000 writes of 3 kB per second would cause a full GC
 * every second. A load that discards mostly buffers needs more headroom, and a flood of them would otherwise spend a
 * tenth of its CPU time on full GCs. Under full load V8's default is enough.
 */
const growingPercents = { light: 100, buffers: 200, flood: 600, full: 0 } as const;

/** Sets how far a small old generation may grow under the given load. V8 decides for a large old generation. */
export function setHeapGrowth(load: keyof typeof growingPercents): void {
  const isSmall = getHeapStatistics().used_heap_size - youngGeneration().usedBytes < smallHeapBytes;
  const percent = isSmall ? growingPercents[load] : 0;
  if (percent !== growingPercent) setFlagsFromString(`--heap-growing-percent=${percent}`);
  growingPercent = percent;
}

/**
 * The size limit of a semi-space, which V8 would double up to 64 MiB. V8 starts a full GC when the old generation could
 * not absorb a whole semi-space, so with a small old generation it would run 5 full GCs per second.
 */
const semiSpaceBytesMax = 16 * mebibyte;

/** Stops V8's young generation from growing at its size limit, and lets it grow again once it shrinks. Call it often. */
export function boundYoungGeneration(): void {
  const space = youngSpace();
  const capacityBytes = (space?.space_used_size ?? 0) + (space?.space_available_size ?? 0);
  // Page headers do not count as capacity, so the capacity never quite reaches the limit.
  const isAtLimit = capacityBytes > semiSpaceBytesMax / 2;
  if (isAtLimit !== isYoungGenCapped) setFlagsFromString(`--semi-space-growth-factor=${isAtLimit ? 1 : 2}`);
  isYoungGenCapped = isAtLimit;
}

function youngSpace(): HeapSpaceInfo | undefined {
  return getHeapSpaceStatistics().find(({ space_name }) => space_name === "new_space");
}

/** Returns the memory of the young generation, and how much of it holds objects, alive or not. */
export function youngGeneration(): { readonly residentBytes: number; readonly usedBytes: number } {
  const space = youngSpace();
  return { residentBytes: space?.physical_space_size ?? 0, usedBytes: space?.space_used_size ?? 0 };
}

/** Returns the memory of off-heap buffers, live or dead. */
export function bufferBytes(): number {
  return getHeapStatistics().external_memory;
}

/** Sets how every thread collects garbage, and when it compiles. Call it before other threads are started. */
export function configureCollector(): void {
  // The young generation has few live objects, so waking V8's helper threads costs more than it saves.
  setFlagsFromString("--no-parallel-scavenge");
  setFlagsFromString("--no-concurrent-array-buffer-sweeping");
  // With pretenuring, V8 would allocate in the old generation at sites whose objects have survived before, and only a
  // full GC frees those. Transactions use about 20% less CPU without it.
  setFlagsFromString("--no-allocation-site-pretenuring");
  // At V8's default of 3,000 calls, the top-tier compiler takes 7% of the CPU time in a busy member's first minute.
  setFlagsFromString("--invocation-count-for-turbofan=15000");
}

function collect(options: GcOptions): void {
  collector ??= exposeCollector();
  collector?.(options);
}

/**
 * Returns V8's `gc` function, which `--expose-gc` adds to new contexts. The flag is reset afterwards, because threads
 * that start with other flags cannot use the code cache. Another thread may reset it too early, so this retries.
 */
function exposeCollector(): typeof collector {
  for (let attempt = 0; attempt < exposeGcAttemptsMax; attempt++) {
    setFlagsFromString("--expose-gc");
    const exposed = runInNewContext("globalThis.gc") as typeof collector;
    setFlagsFromString("--no-expose-gc");
    if (exposed !== undefined) return exposed;
  }
  return undefined;
}
