// Keeps the memory of a running member near what it uses. V8, the C library and the kernel each hold on to memory in order
// to be faster. That is worth it under full load, and where memory is short it gets the member killed.

import { collectYoungGarbage, GarbageLimit, youngGeneration } from "../lib/garbage.ts";
import { mebibyte, memoryLimitBytes } from "../lib/memory-limit.ts";
import { realClock } from "../observe/real-clock.ts";
import { returnFreedMemory, returnLargeBuffersAtOnce } from "./allocator.ts";
import { busyShareMeter, HeapShrinker } from "./heap-shrinker.ts";
import { MappedPages } from "./mapped-pages.ts";

/** With less memory than this, V8's own collections may come too late. */
const shortMemoryBytes = 1024 * mebibyte;
/** A busy member drops a few megabytes of buffers in this time. */
const garbageCheckMs = 10;
const youngCheckMs = 50;
/** V8 would fill up to 128 MiB before it collects, and the buffers of these objects would wait as long. */
const youngBytesMax = 4 * mebibyte;
const pagesCheckMs = 1_000;
/** A main thread that is busy for more of the time has none to spare. */
const busyShareMax = 0.75;

/** `storePath` returns the file of the live store. Call the returned function before that store is closed. */
export function keepMemoryLow(storePath: () => string): () => void {
  const shrinker = new HeapShrinker(realClock);
  const pages = new MappedPages();
  const timers = [
    unlessBusy(pagesCheckMs, () => pages.step(storePath())),
    memoryLimitBytes() < shortMemoryBytes ? limitGarbage() : unlessBusy(youngCheckMs, collectEarly),
  ];
  return () => {
    shrinker.stop();
    for (const timer of timers) clearInterval(timer);
  };
}

function limitGarbage(): NodeJS.Timeout {
  returnLargeBuffersAtOnce();
  const limit = new GarbageLimit();
  return setInterval(() => {
    if (limit.check()) returnFreedMemory();
  }, garbageCheckMs).unref();
}

function collectEarly(): void {
  if (youngGeneration().usedBytes > youngBytesMax) collectYoungGarbage();
}

function unlessBusy(intervalMs: number, work: () => void): NodeJS.Timeout {
  const busyShare = busyShareMeter();
  return setInterval(() => {
    if (busyShare() < busyShareMax) work();
  }, intervalMs).unref();
}
