// Removes the records of scheduled compactions in slices, at the pace that the situation calls for, and decides how long
// readers may delay that.

import type { Job, SliceLimits } from "../../../lib/job.ts";
import {
  compactionBehindMs,
  compactionDebt,
  compactionQuickMs,
  type Demand,
  readerDemands,
} from "../../../lib/maintenance-limits.ts";
import { formatDuration } from "../../../lib/text/duration.ts";
import type { Overlay } from "../../mvcc/overlay/overlay.ts";
import type { Store } from "../../mvcc/store.ts";
import type { ApplyLoop } from "../apply-loop.ts";
import type { Flusher } from "../flusher.ts";
import type { ReplicaOptions } from "../options.ts";
import type { Pace, Scheduler } from "../scheduler.ts";
import { sizeFields } from "../size-fields.ts";
import { ColdRemovals } from "./cold-removals.ts";
import { RewrittenPages } from "./rewritten-pages.ts";
import type { Space } from "./space.ts";

export interface CompactorParts {
  readonly store: Store;
  readonly overlay: Overlay;
  readonly flusher: Pick<Flusher, "isFull" | "flushAll" | "flushIfIdle">;
  readonly applyLoop: Pick<ApplyLoop, "pause" | "endPause">;
  readonly scheduler: Scheduler;
  readonly space: Space;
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
  readonly #removals: ColdRemovals;
  #isStopped = false;
  #isRunning = false;
  #isFlushing = false;
  /** The fixed pause after the last slice, if there is one instead of the pace. */
  #pauseMs: number | undefined;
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
  /** See `compactionDebt`. It is negative while the compaction is ahead of the writes. */
  #debt = 0;
  #chargedWrites = 0;

  constructor(options: ReplicaOptions, parts: CompactorParts) {
    this.#options = options;
    this.#parts = parts;
    this.#pages = new RewrittenPages(options, parts.overlay);
    this.#removals = new ColdRemovals(options.engine.readAhead, this.#pages);
    this.#flushedRevision = parts.store.compaction.finishedRevision;
  }

  /** True while a compaction has yet to show in the store's size. */
  get isPending(): boolean {
    return this.#parts.store.compactRevision > this.#flushedRevision;
  }

  /** Starts removing compacted records, including any left over from before a restart, unless that is under way. */
  run(): void {
    const { store, space, scheduler } = this.#parts;
    if (this.#isStopped) return;
    this.#flushFinished();
    if (this.#isRunning || store.compaction.finishedRevision >= store.compactRevision) return;
    this.#isRunning = true;
    this.#progressAtMs = this.#options.clock.nowMs();
    this.#start = { atMs: this.#progressAtMs, revision: store.compactRevision };
    this.#usedBytesAtStart = space.usedBytes;
    this.#pauseMs = undefined;
    this.#charge();
    this.#debt = 0;
    const job: Job = {
      oldestRevision: Infinity,
      upcoming: (countMax) => (this.#awaitsFlush() ? undefined : store.compaction.upcoming(countMax)),
      step: (limits) => this.#slice(limits),
    };
    const pace = () => this.#pauseMs ?? this.#pace;
    scheduler.run(job, { pace, limits: () => this.#limits, waitsFirst: true }, () => {
      this.#isRunning = false;
    });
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

  get #limits(): SliceLimits {
    const coldMax = this.#parts.scheduler.isCold ? coldEntriesMax : Infinity;
    return { recordsMax: Math.min(this.#options.compactionBatchRecords, coldMax), bytesMax: batchBytesMax };
  }

  /** Adds the debt for the writes since the last call. */
  #charge(): void {
    const { counters } = this.#parts.store;
    const writes = counters.puts + counters.deletes;
    const perWrite = compactionDebt.perWrite * (this.#isNextQueued ? 2 : 1);
    this.#debt = Math.min(this.#debt + (writes - this.#chargedWrites) * perWrite, compactionDebt.max);
    this.#chargedWrites = writes;
  }

  get #pace(): Pace {
    const { space, scheduler } = this.#parts;
    // Faster reads from the disk would push the key index, which every write needs, out of the page cache.
    const ageMs = scheduler.isCold ? undefined : this.#options.clock.nowMs() - this.#start.atMs;
    const isNew = ageMs !== undefined && ageMs < compactionQuickMs;
    if (isNew || this.#debt > 0 || this.#callers.length > 0 || space.isNearlyFull) return "awaited";
    const isLate = ageMs !== undefined && ageMs > compactionBehindMs;
    return isLate || this.#isNextQueued || space.hasInUse("compactAt") ? "behind" : "usual";
  }

  #awaitsFlush(): boolean {
    this.#pages.refresh();
    return this.#parts.flusher.isFull || this.#pages.isReached;
  }

  /** Runs one batch, or in urgent debt as many as fit into a slice. Returns true when no compaction is left. */
  #slice(limits: SliceLimits): boolean {
    const { clock } = this.#options;
    const { applyLoop } = this.#parts;
    const endMs = clock.nowMs() + compactionDebt.sliceMs;
    this.#charge();
    let isDone = this.#batch(limits);
    while (!isDone && this.#isUrgent && !this.#needsLoad && clock.nowMs() < endMs)
      isDone = this.#batch(this.#limits);
    // The scheduler loads the next records in the background. Only under churn may that cost writes more than a slice would.
    const waitMs = this.#isNextQueued ? compactionDebt.behindMs : compactionDebt.sliceMs;
    if (!isDone && this.#isUrgent && this.#needsLoad) applyLoop.pause(waitMs);
    else applyLoop.endPause();
    return isDone;
  }

  get #isNextQueued(): boolean {
    return this.#parts.store.compactRevision > this.#start.revision;
  }

  get #isUrgent(): boolean {
    return this.#debt > compactionDebt.urgent && this.#pauseMs === undefined;
  }

  /** True if the records of the next batch must be loaded first. Otherwise the flush would read them one at a time. */
  get #needsLoad(): boolean {
    const { scheduler, store } = this.#parts;
    return store.compaction.isRemovingRecords && scheduler.isCold;
  }

  #batch(limits: SliceLimits): boolean {
    const { clock, metrics, compactionPauseMs, failpoints } = this.#options;
    const { store, flusher } = this.#parts;
    const { compaction } = store;
    if (this.#awaitsFlush()) {
      flusher.flushIfIdle();
      this.#pauseMs = flushPollMs;
      return false;
    }
    const { removed, finishedRevision } = compaction;
    const startedMs = clock.nowMs();
    failpoints?.beforeCompactionSlice();
    this.#removals.beginBatch();
    const progress = compaction.runBatch(limits, this.#removals);
    if (progress === "idle") return true;
    if (progress === "waiting for readers") {
      this.#pressReaders(startedMs);
      this.#debt = Math.min(this.#debt, 0);
      this.#pauseMs = readerPollMs;
      return false;
    }
    this.#progressAtMs = clock.nowMs();
    const tookMs = this.#progressAtMs - startedMs;
    this.#debt -= compaction.removed - removed || limits.recordsMax * compactionDebt.perRead;
    metrics.compactedKeys.increment(compaction.removed - removed);
    metrics.compactionPauseMs.observe(tookMs);
    this.#longestSliceMs = Math.max(this.#longestSliceMs, tookMs);
    if (compaction.finishedRevision > finishedRevision) this.#onFinished();
    // A configured pause applies in full after work on records, because it is meant to limit disk load.
    this.#pauseMs = progress === "removing" ? compactionPauseMs : undefined;
    return compaction.finishedRevision >= compaction.revision;
  }

  #pressReaders(nowMs: number): void {
    const { store, space } = this.#parts;
    const leftBytes = space.quotaBytes - this.#usedBytesAtStart;
    const delayedMsSince = (ms: number) => nowMs - Math.max(ms, this.#progressAtMs);
    for (const demand of ["wanted", "needed", "critical"] as const) {
      const { callerMs, spaceShare, graceMs } = readerDemands[demand];
      if (!space.blocksWrites && space.usedBytes - this.#usedBytesAtStart < spaceShare * leftBytes)
        this.#hadSpaceAtMs.set(demand, nowMs);
      const needsSpace = delayedMsSince(this.#hadSpaceAtMs.get(demand) ?? 0) > graceMs;
      if (!needsSpace && delayedMsSince(this.#callers[0]?.sinceMs ?? nowMs) < callerMs) continue;
      store.pins.demand(demand, store.compactRevision);
    }
  }

  #onFinished(): void {
    const { engine, logger, metrics } = this.#options;
    const { compaction } = this.#parts.store;
    const tookMs = this.#progressAtMs - this.#start.atMs;
    // Restart the timing now, because a queued compaction may follow immediately.
    this.#start = { atMs: this.#progressAtMs, revision: compaction.revision };
    this.#debt = Math.max(this.#debt, 0);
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
