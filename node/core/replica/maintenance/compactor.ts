// Removes the records of scheduled compactions in slices, at the pace that the situation calls for, and decides how long
// readers may delay that.

import { compactionBehindMs, readerDemands } from "../../../lib/maintenance-limits.ts";
import { formatDuration } from "../../../lib/text/duration.ts";
import type { Overlay } from "../../mvcc/overlay/overlay.ts";
import type { Store } from "../../mvcc/store.ts";
import type { WatchHub } from "../../watch/watch-hub.ts";
import type { Flusher } from "../flusher.ts";
import type { ReplicaOptions } from "../options.ts";
import { sizeFields } from "../size-fields.ts";
import type { Budget, Pace } from "./budget.ts";
import type { Demand, Readers } from "./readers.ts";
import { RewrittenPages } from "./rewritten-pages.ts";
import type { Space } from "./space.ts";

export interface CompactorParts {
  readonly store: Store;
  readonly overlay: Overlay;
  readonly hub: Pick<WatchHub, "endHolds">;
  readonly flusher: Pick<Flusher, "isFull" | "flushAll" | "flushIfIdle">;
  readonly budget: Budget;
  readonly space: Space;
  readonly readers: Readers;
}

const batchBytesMax = 4 * 1024 * 1024;
/** Nothing loads the index ahead, so a slice may wait for the disk once for every few dozen entries. */
const coldEntriesMax = 256;
const flushPollMs = 2;
const readerPollMs = 10;

export class Compactor {
  readonly #options: ReplicaOptions;
  readonly #parts: CompactorParts;
  readonly #pages: RewrittenPages;
  #isStopped = false;
  #isRunning = false;
  #isFlushing = false;
  /** The compact revision whose removals are durable, and show in the store's size. */
  #flushedRevision: number;
  #callers: { revision: number; sinceMs: number; done: (isFinished: boolean) => void }[] = [];
  #start = { atMs: 0, revision: 0 };
  #usedBytesAtStart = 0;
  /** The end of the last slice that did not wait for readers. */
  #progressAtMs = 0;
  /** For each demand, the last time at which writes had not taken its share of the space. */
  readonly #hadSpaceAtMs = new Map<Demand, number>();
  #longestSliceMs = 0;

  constructor(options: ReplicaOptions, parts: CompactorParts) {
    this.#options = options;
    this.#parts = parts;
    this.#pages = new RewrittenPages(options, parts.overlay);
    this.#flushedRevision = parts.store.compaction.finishedRevision;
  }

  /** True while a compaction has yet to show in the store's size. */
  get isPending(): boolean {
    return this.#parts.store.compactRevision > this.#flushedRevision;
  }

  /** Starts removing compacted records, including any left over from before a restart, unless that is under way. */
  run(): void {
    const { store, space } = this.#parts;
    if (this.#isStopped) return;
    this.#flushFinished();
    if (this.#isRunning || store.compaction.finishedRevision >= store.compactRevision) return;
    this.#isRunning = true;
    this.#progressAtMs = this.#options.clock.nowMs();
    this.#start = { atMs: this.#progressAtMs, revision: store.compactRevision };
    this.#usedBytesAtStart = space.usedBytes;
    this.#options.clock.defer(this.#prepareSlice);
  }

  /**
   * Runs at full speed until the removals up to `revision` are durable. `done` gets false if the member stops first.
   * Returns a function that withdraws the request.
   */
  finish(revision: number, done: (isFinished: boolean) => void): () => void {
    if (this.#isStopped || revision <= this.#flushedRevision) done(!this.#isStopped);
    else this.#callers.push({ revision, sinceMs: this.#options.clock.nowMs(), done });
    return () => {
      this.#callers = this.#callers.filter((caller) => caller.done !== done);
    };
  }

  stop(): void {
    this.#isStopped = true;
    for (const { done } of this.#callers.splice(0)) done(false);
  }

  get #pace(): Pace {
    const { store, space } = this.#parts;
    if (this.#callers.length > 0 || space.isNearlyFull) return "awaited";
    const { clock, engine } = this.#options;
    // Faster reads from the disk would push the key index, which every write needs, out of the page cache.
    const isLate = clock.nowMs() - this.#start.atMs > compactionBehindMs && !engine.readAhead?.isNeeded;
    return isLate || store.compactRevision > this.#start.revision || space.hasInUse("compactAt")
      ? "behind"
      : "usual";
  }

  readonly #prepareSlice = (): void => {
    const { store, budget, flusher } = this.#parts;
    if (this.#isStopped) return;
    this.#pages.refresh();
    if (flusher.isFull || this.#pages.isReached) {
      flusher.flushIfIdle();
      this.#options.clock.after(flushPollMs, this.#prepareSlice);
    } else budget.readAhead(store.compaction, (count) => this.#slice(count), this.#pace);
  };

  #slice(loadedCount: number): void {
    if (this.#isStopped) return;
    const { clock, engine, metrics, compactionBatchRecords, compactionPauseMs, failpoints } = this.#options;
    const { compaction } = this.#parts.store;
    const coldMax = engine.readAhead?.isNeeded === true ? coldEntriesMax : Infinity;
    const recordsMax = Math.min(compactionBatchRecords, loadedCount, coldMax);
    const { removed, finishedRevision } = compaction;
    const startedMs = clock.nowMs();
    failpoints?.beforeCompactionSlice();
    this.#pages.refresh();
    const progress = compaction.step({ recordsMax, bytesMax: batchBytesMax }, this.#pages);
    this.#isRunning = progress !== "idle";
    if (progress === "idle") return;
    if (progress === "waiting for readers") {
      this.#pressReaders(startedMs);
      clock.after(readerPollMs, this.#prepareSlice);
      return;
    }
    this.#progressAtMs = clock.nowMs();
    const tookMs = this.#progressAtMs - startedMs;
    metrics.compactedKeys.increment(compaction.removed - removed);
    metrics.compactionPauseMs.observe(tookMs);
    this.#longestSliceMs = Math.max(this.#longestSliceMs, tookMs);
    if (compaction.finishedRevision > finishedRevision) this.#onFinished();
    this.#isRunning = compaction.finishedRevision < compaction.revision;
    if (!this.#isRunning) return;
    // A configured pause applies in full after work on records, because it is meant to limit disk load.
    if (progress === "removing" && compactionPauseMs !== undefined)
      clock.after(compactionPauseMs, this.#prepareSlice);
    else this.#parts.budget.resume(this.#pace, tookMs, this.#prepareSlice);
  }

  #pressReaders(nowMs: number): void {
    const { store, space, readers, hub } = this.#parts;
    const leftBytes = space.quotaBytes - this.#usedBytesAtStart;
    const delayedMsSince = (ms: number) => nowMs - Math.max(ms, this.#progressAtMs);
    for (const demand of ["wanted", "needed", "critical"] as const) {
      const { callerMs, spaceShare, graceMs } = readerDemands[demand];
      if (!space.blocksWrites && space.usedBytes - this.#usedBytesAtStart < spaceShare * leftBytes)
        this.#hadSpaceAtMs.set(demand, nowMs);
      const needsSpace = delayedMsSince(this.#hadSpaceAtMs.get(demand) ?? 0) > graceMs;
      if (!needsSpace && delayedMsSince(this.#callers[0]?.sinceMs ?? nowMs) < callerMs) continue;
      readers.ask(demand, store.compactRevision);
      if (demand === "needed") hub.endHolds();
    }
  }

  #onFinished(): void {
    const { engine, logger, metrics } = this.#options;
    const { compaction } = this.#parts.store;
    const tookMs = this.#progressAtMs - this.#start.atMs;
    // Restart the timing now, because a queued compaction may follow immediately.
    this.#start = { atMs: this.#progressAtMs, revision: compaction.revision };
    metrics.compactionEnded();
    metrics.compactionTotalMs.observe(tookMs);
    metrics.indexCompactionPauseMs.observe(this.#longestSliceMs);
    this.#longestSliceMs = 0;
    logger.info("finished scheduled compaction", {
      "compact-revision": compaction.finishedRevision,
      took: formatDuration(tookMs),
      hash: compaction.hashAt(compaction.finishedRevision)?.hash,
      ...sizeFields(engine.size()),
    });
    this.#flushFinished();
  }

  /** A snapshot from the leader also changes the finished revision, in either direction. */
  #flushFinished(): void {
    const { finishedRevision } = this.#parts.store.compaction;
    if (finishedRevision === this.#flushedRevision || this.#isFlushing) return;
    this.#isFlushing = true;
    this.#parts.flusher.flushAll(() => {
      this.#isFlushing = false;
      this.#flushedRevision = finishedRevision;
      const due = this.#callers.filter(({ revision }) => revision <= finishedRevision);
      this.#callers = this.#callers.filter(({ revision }) => revision > finishedRevision);
      for (const { done } of due) done(true);
      this.run();
    });
  }
}
