// Keeps the memory of a running member near what it uses. V8, the C library and the kernel each hold on to memory in order
// to be faster. That is worth it under full load, and where memory is short it gets the member killed.

import {
  boundYoungGeneration,
  bufferBytes,
  collectYoungGarbage,
  GarbageLimit,
  spaceFullCollections,
  youngGeneration,
} from "../../lib/memory/garbage.ts";
import { mebibyte, memoryLimitBytes } from "../../lib/memory/memory-limit.ts";
import { realClock } from "../../observe/real-clock.ts";
import { returnFreedMemory, returnLargeBuffersAtOnce } from "./allocator.ts";
import { busyShareMeter, HeapShrinker } from "./heap-shrinker.ts";
import { MappedPages } from "./mapped-pages.ts";
import { PacedChecks } from "./paced-checks.ts";
import { dropProgramPages } from "./program-pages.ts";
import { YoungCollector } from "./young-collector.ts";

/** With less memory than this, V8's own collections may come too late. */
const shortMemoryBytes = 1024 * mebibyte;
/** From this limit on, some tens of megabytes of dead objects are worth the collections that they save. */
const spacedMemoryBytes = 512 * mebibyte;
/** A busy member drops a few megabytes of buffers between two checks. One that was idle has room for a late first check. */
const garbageCheckMs = { busy: 10, idle: 50 } as const;
/** A member whose buffers change by less than this between two checks is idle. */
const idleBufferBytesMax = 128 * 1024;
const spacingCheckMs = 500;
const pagesCheckMs = 1_000;
/** Writes to keys in no order map hundreds of megabytes a second. */
const urgentPagesCheckMs = 20;
/** The C library would keep what the compiler and the busiest moment have left, which is tens of megabytes. */
const returnFreedMs = 3_000;
/** The pages of the program that are in use come back at a cost, so this is seldom done. */
const programPagesMs = 60_000;
/** A main thread that is busy for more of the time has none to spare. */
const busyShareMax = 0.75;

/** `storePath` returns the file of the live store. Call the returned function before that store is closed. */
export function keepMemoryLow(storePath: () => string): () => void {
  const pages = new MappedPages();
  const isBusy = busyMeter();
  const afterStart = setTimeout(dropProgramPages, pagesCheckMs).unref();
  const parts: readonly Stoppable[] = [
    { stop: () => clearTimeout(afterStart) },
    unlessBusy(programPagesMs, dropProgramPages),
    new HeapShrinker(realClock),
    new PacedChecks(realClock, pagesCheckMs, () =>
      pages.step(storePath(), isBusy() ? "busy" : "idle") ? urgentPagesCheckMs : pagesCheckMs,
    ),
    unlessBusy(returnFreedMs, returnFreedMemory),
    ...(memoryLimitBytes() < shortMemoryBytes ? limitGarbage() : collectEarly()),
  ];
  return () => {
    for (const part of parts) part.stop();
  };
}

interface Stoppable {
  stop(): void;
}

function limitGarbage(): readonly Stoppable[] {
  returnLargeBuffersAtOnce();
  const limit = new GarbageLimit();
  let lastBytes = 0;
  const limiting = new PacedChecks(realClock, garbageCheckMs.busy, () => {
    const bytes = bufferBytes();
    const isIdle = Math.abs(bytes - lastBytes) < idleBufferBytesMax;
    lastBytes = bytes;
    if (limit.check()) returnFreedMemory();
    return isIdle ? garbageCheckMs.idle : garbageCheckMs.busy;
  });
  if (memoryLimitBytes() < spacedMemoryBytes) return [limiting];
  return [limiting, every(spacingCheckMs, () => spaceFullCollections("light"))];
}

function collectEarly(): readonly Stoppable[] {
  const isBusy = busyMeter();
  let dropsBuffersFast = false;
  const collector = new YoungCollector(realClock, {
    bufferBytes,
    youngBytes: () => youngGeneration().usedBytes,
    isBusy: busyMeter(),
    collect(isForBuffers) {
      collectYoungGarbage();
      dropsBuffersFast ||= isForBuffers;
    },
  });
  const spacing = every(spacingCheckMs, () => {
    const load = isBusy() ? "full" : "light";
    spaceFullCollections(dropsBuffersFast ? "buffers" : load);
    dropsBuffersFast = false;
    boundYoungGeneration();
  });
  return [collector, spacing];
}

function unlessBusy(intervalMs: number, work: () => void): Stoppable {
  const isBusy = busyMeter();
  return every(intervalMs, () => {
    if (!isBusy()) work();
  });
}

function busyMeter(): () => boolean {
  const busyShare = busyShareMeter();
  return () => busyShare() >= busyShareMax;
}

function every(intervalMs: number, work: () => void): Stoppable {
  const timer = setInterval(work, intervalMs).unref();
  return { stop: () => clearInterval(timer) };
}
