// Collects the garbage of this thread on request. V8 collects it when its own heap needs it. It hardly considers the
// buffers that belong to objects there, and it keeps the young generation as large as the busiest moment needed it.

import { getHeapSpaceStatistics, getHeapStatistics, type HeapSpaceInfo, setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { fitToMemory, mebibyte } from "../memory-limit.ts";
import { addressSpaceLimitBytes } from "./address-space.ts";

interface Collection {
  readonly type: "minor" | "major";
  /** "last-resort" collects until nothing more is found, and gives unused memory of the heap back to the system. */
  readonly flavor?: "last-resort";
}

/** With more than this in use, a full collection takes so long that heartbeats would be late. */
export const quickHeapBytesMax = 64 * mebibyte;

/**
 * The `resourceLimits` that every thread needs. V8 reserves 512 MiB of address space for a thread's code, and aborts the
 * process when a limit does not allow that.
 */
const smallCodeRange = addressSpaceLimitBytes() === undefined ? {} : { codeRangeSizeMb: 32 };

/**
 * The `resourceLimits` of a thread whose objects die at once. V8 would let its young generation grow to 50 MB and more,
 * which saves no time, since collecting costs only what is alive.
 */
export const smallYoungGeneration = { ...smallCodeRange, maxYoungGenerationSizeMb: 3 } as const;

/** This is above what a small heap grows to between two full collections. */
const smallHeapBytes = 64 * mebibyte;
const exposeAttempts = 8;

let growingPercent = 0;
let isYoungBounded = false;
let collector: ((options: Collection) => void) | undefined;

/**
 * Collects the young generation. The time that this takes depends on what is alive there, not on what is dead. So the
 * best moment is when little is alive.
 */
export function collectYoungGarbage(): void {
  collect({ type: "minor" });
}

/** Collects both generations once. */
export function collectGarbage(): void {
  collect({ type: "major" });
}

/** Collects everything and gives back what the heap does not need. Takes tens of milliseconds. */
export function collectAllGarbage(): void {
  collect({ type: "major", flavor: "last-resort" });
}

/**
 * Bounds the memory of dropped buffers. Left alone, V8 lets 64 MiB of them pile up in every thread, however little memory
 * the process has.
 */
export class GarbageLimit {
  readonly #bytesMax: number;
  /** The least memory that buffers took since the last full collection, and since the last one of any kind. */
  #bytesAfterFull = 0;
  #bytesAfterAny = 0;

  constructor(bytesMax = fitToMemory(128 * mebibyte)) {
    this.#bytesMax = bytesMax;
  }

  /** Collects when buffers have grown by too much; call it often. Returns true after a full collection. */
  check(): boolean {
    const { external_memory: bytes, used_heap_size: heapBytes } = getHeapStatistics();
    this.#bytesAfterAny = Math.min(this.#bytesAfterAny, bytes);
    this.#bytesAfterFull = Math.min(this.#bytesAfterFull, bytes);
    if (bytes - this.#bytesAfterAny < this.#bytesMax / 4) return false;
    collectYoungGarbage();
    const isFull = bufferBytes() - this.#bytesAfterFull > this.#bytesMax && heapBytes <= quickHeapBytesMax;
    if (isFull) collectGarbage();
    this.#bytesAfterAny = bufferBytes();
    if (isFull) this.#bytesAfterFull = this.#bytesAfterAny;
    return isFull;
  }
}

/**
 * By how many percent a small old generation may grow until the next full collection; 0 leaves that to V8. Under a light load V8
 * allows it 8 MiB and counts new buffers against them, also young ones, so a thousand writes of 3 kB a second would be enough for a
 * full collection every second. It is worse where buffers are dropped faster than objects. Under full load V8 allows enough.
 */
const growingPercents = { light: 100, buffers: 200, full: 0 } as const;

/** Lets a small old generation grow as suits the load. A large one is left to V8. */
export function spaceFullCollections(load: keyof typeof growingPercents): void {
  const isSmall = getHeapStatistics().used_heap_size - youngGeneration().usedBytes < smallHeapBytes;
  const percent = isSmall ? growingPercents[load] : 0;
  if (percent !== growingPercent) setFlagsFromString(`--heap-growing-percent=${percent}`);
  growingPercent = percent;
}

/**
 * V8 doubles the young generation up to 64 MiB for objects, and as much again to copy them to. It begins a full collection when
 * the old generation could not take them all, so beside a small old generation it then collects everything five times a second.
 */
const youngCapacityBytesMax = 16 * mebibyte;

/** Keeps the young generation from growing beyond a size, and lets it grow again after it has shrunk. Call it often. */
export function boundYoungGeneration(): void {
  const space = youngSpace();
  const capacityBytes = (space?.space_used_size ?? 0) + (space?.space_available_size ?? 0);
  // The heads of its pages do not count as capacity.
  const isLargest = capacityBytes > youngCapacityBytesMax / 2;
  if (isLargest !== isYoungBounded) setFlagsFromString(`--semi-space-growth-factor=${isLargest ? 1 : 2}`);
  isYoungBounded = isLargest;
}

function youngSpace(): HeapSpaceInfo | undefined {
  return getHeapSpaceStatistics().find(({ space_name }) => space_name === "new_space");
}

/** Returns the memory of the young generation, and how much of it holds objects, alive or not. */
export function youngGeneration(): { readonly residentBytes: number; readonly usedBytes: number } {
  const space = youngSpace();
  return { residentBytes: space?.physical_space_size ?? 0, usedBytes: space?.space_used_size ?? 0 };
}

/** Returns the memory of buffers outside the heap, used or not. */
export function bufferBytes(): number {
  return getHeapStatistics().external_memory;
}

/** Sets how every thread collects garbage. Call it before other threads are started. */
export function configureCollector(): void {
  // Little is alive in the young generation, so waking V8's helper threads costs more than their share of the work.
  setFlagsFromString("--no-parallel-scavenge");
  setFlagsFromString("--no-concurrent-array-buffer-sweeping");
  // Where it has seen objects survive, V8 would make later ones in the old generation, which only a full collection frees.
  // Transactions take about a fifth less processor time without that.
  setFlagsFromString("--no-allocation-site-pretenuring");
}

function collect(options: Collection): void {
  collector ??= exposeCollector();
  collector?.(options);
}

/**
 * The flag adds the function to contexts that are created while it is set. It is taken back, because threads that start
 * with other flags cannot use cached code. Another thread may take it back too early, so this tries some times.
 */
function exposeCollector(): typeof collector {
  for (let attempt = 0; attempt < exposeAttempts; attempt++) {
    setFlagsFromString("--expose-gc");
    const exposed = runInNewContext("globalThis.gc") as typeof collector;
    setFlagsFromString("--no-expose-gc");
    if (exposed !== undefined) return exposed;
  }
  return undefined;
}
