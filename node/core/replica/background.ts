// Runs background work in slices (bounded batches) with pauses: removing compacted records, catching up unsynced
// watchers, and sending periodic watch progress notifications.

import type { EngineSize, ReadAhead, RecordJob } from "../../lib/backend.ts";
import type { Clock } from "../../lib/clock.ts";
import type { Logger } from "../../lib/log.ts";
import type { Metrics } from "../../lib/metrics.ts";
import { formatDuration } from "../../lib/text/duration.ts";
import type { CompactionProgress } from "../mvcc/compaction.ts";
import type { Store } from "../mvcc/store.ts";
import type { RecentUsage } from "../usage/recent-usage.ts";
import type { WatchHub } from "../watch/watch-hub.ts";
import { sizeFields } from "./size-fields.ts";

export interface BackgroundOptions {
  readonly clock: Clock;
  readonly store: Store;
  readonly readAhead?: ReadAhead | undefined;
  readonly hub: WatchHub;
  readonly usage: RecentUsage;
  /** `--compaction-batch-limit` and `--compaction-sleep-interval`. By default, a pause scales with the batch's duration. */
  readonly compactionBatchRecords: number;
  readonly compactionPauseMs: number | undefined;
  /** True while the write buffer is full. */
  readonly isStoreFull: () => boolean;
  /** True while compactions must not fall behind, because the store is near its quota. */
  readonly isNearQuota?: () => boolean;
  /** See `Replica.limitsHistory`. */
  readonly limitsHistory?: () => boolean;
  readonly sizes: () => EngineSize;
  readonly logger: Logger;
  readonly metrics: Metrics;
  /** A failpoint that runs before each compaction batch. */
  readonly beforeCompactionSlice?: (() => void) | undefined;
}

const compactionBatchBytesMax = 4 * 1024 * 1024;
/** The pause while a compaction waits for readers or for a flush. */
const waitingPauseMs = 10;
/**
 * The pause after a compaction batch, as a multiple of its duration. Writes lose 1/32 of the main thread, unless
 * the compaction is behind: it has run for `behindAfterMs`, or the history has grown by `behindGrowth` meanwhile.
 */
const pauseFactors = { noWrites: 1 / 4, behind: 1, writes: 31 } as const;
const behindAfterMs = 30_000;
const behindGrowth = 1 / 2;
const scaledPauseMsMax = 200;
/** The most records that a job is asked for in advance. */
const upcomingCountMax = 128;
const tickIntervalMs = 100;
/** The delay before the next catch-up round for unsynced watchers. */
const watchSyncDelayMs = 10;

export class Background {
  readonly #options: BackgroundOptions;
  #isStopped = false;
  #isCompacting = false;
  #isCounting = false;
  #isSyncing = false;
  #compactionStart = { atMs: 0, revision: 0 };
  /** The store's revision at the last compaction batch, used to detect client writes. */
  #lastSliceRevision = 0;
  /** The duration of the longest batch of the running compaction. */
  #longestSliceMs = 0;
  /** The watch hub's event count when the metrics were last updated. */
  #eventsReported = 0;

  constructor(options: BackgroundOptions) {
    this.#options = options;
  }

  start(): void {
    this.#tickLater();
    this.runCompaction();
    this.#countKeys();
  }

  stop(): void {
    this.#isStopped = true;
  }

  /** Schedules a catch-up round for unsynced watchers. The watch hub may call this at any time. */
  onSyncWanted(): void {
    this.#options.clock.after(watchSyncDelayMs, () => this.#syncWatchers());
  }

  /** Starts removing compacted records, including any left over from before a restart. */
  runCompaction(): void {
    const { clock, store } = this.#options;
    if (this.#isCompacting || store.compaction.finishedRevision >= store.compaction.revision) return;
    this.#isCompacting = true;
    this.#compactionStart = { atMs: clock.nowMs(), revision: store.currentRevision };
    clock.defer(() => this.#prepareSlice());
  }

  /**
   * Loads the next records of a job, if they may miss the page cache. `done` gets the number of records that its next
   * slice may use, and is called immediately with infinity if nothing is loaded. An urgent job does not pause for writes.
   */
  readAhead(job: RecordJob, done: (recordsMax: number) => void, isUrgent = false): void {
    const { clock, store, readAhead } = this.#options;
    const records = readAhead?.isNeeded === true ? job.upcoming(upcomingCountMax) : undefined;
    if (records === undefined || records.keys.length === 0) {
      done(Infinity);
      return;
    }
    const [startedMs, revision] = [clock.nowMs(), store.currentRevision];
    readAhead?.load(records, (count) => {
      // A range also spends its slice on deleted keys, which have no record.
      const recordsMax = count < records.keys.length ? count : upcomingCountMax;
      // The WAL's syncs wait behind these reads, so writes get the disk for as long.
      const pauseMs = Math.min(clock.nowMs() - startedMs, scaledPauseMsMax);
      if (isUrgent || store.currentRevision === revision || pauseMs < 1) done(recordsMax);
      else clock.after(pauseMs, () => done(recordsMax));
    });
  }

  #prepareSlice(): void {
    if (!this.#isStopped)
      this.readAhead(this.#options.store.compaction, (count) => this.#compactSlice(count), this.#isBehind());
  }

  #isBehind(): boolean {
    const { clock, store } = this.#options;
    const { atMs, revision } = this.#compactionStart;
    return (
      this.#options.isNearQuota?.() === true ||
      clock.nowMs() - atMs > behindAfterMs ||
      store.currentRevision - revision > (revision - store.compaction.finishedRevision) * behindGrowth
    );
  }

  #compactSlice(loadedCount: number): void {
    if (this.#isStopped) return;
    const { clock, store, compactionBatchRecords, isStoreFull, metrics } = this.#options;
    const limits = {
      recordsMax: Math.min(compactionBatchRecords, loadedCount),
      bytesMax: compactionBatchBytesMax,
    };
    const { removed: removedBefore, finishedRevision: finishedBefore } = store.compaction;
    const startedMs = clock.nowMs();
    this.#options.beforeCompactionSlice?.();
    const progress = isStoreFull() ? "store full" : store.compaction.step(limits);
    const tookMs = clock.nowMs() - startedMs;
    metrics.compactedKeys.increment(store.compaction.removed - removedBefore);
    if (progress === "reading" || progress === "removing") metrics.compactionPauseMs.observe(tookMs);
    this.#longestSliceMs = Math.max(this.#longestSliceMs, tookMs);
    if (store.compaction.finishedRevision > finishedBefore) this.#reportFinished();
    if (progress === "idle") {
      this.#isCompacting = false;
      return;
    }
    clock.after(this.#pauseAfter(progress, tookMs), () => this.#prepareSlice());
    this.#lastSliceRevision = store.currentRevision;
  }

  /** A configured pause applies in full after work on records, because it is meant to limit disk load. */
  #pauseAfter(progress: CompactionProgress | "store full", tookMs: number): number {
    const { store, compactionPauseMs } = this.#options;
    if (progress !== "reading" && compactionPauseMs !== undefined) return compactionPauseMs;
    if (progress !== "reading" && progress !== "removing") return waitingPauseMs;
    const load =
      store.currentRevision === this.#lastSliceRevision ? "noWrites" : this.#isBehind() ? "behind" : "writes";
    return Math.min(tookMs * pauseFactors[load], scaledPauseMsMax);
  }

  #reportFinished(): void {
    const { clock, store, logger, sizes, metrics } = this.#options;
    const { finishedRevision } = store.compaction;
    const nowMs = clock.nowMs();
    const tookMs = nowMs - this.#compactionStart.atMs;
    // Restart the timing now, because a queued compaction may follow immediately.
    this.#compactionStart = { atMs: nowMs, revision: store.currentRevision };
    metrics.compactionEnded();
    metrics.compactionTotalMs.observe(tookMs);
    metrics.indexCompactionPauseMs.observe(this.#longestSliceMs);
    this.#longestSliceMs = 0;
    logger.info("finished scheduled compaction", {
      "compact-revision": finishedRevision,
      took: formatDuration(tookMs),
      hash: store.compaction.hashAt(finishedRevision)?.hash,
      ...sizeFields(sizes()),
    });
  }

  #tickLater(): void {
    const { clock, hub, metrics, store, usage } = this.#options;
    clock.after(tickIntervalMs, () => {
      if (this.#isStopped) return;
      usage.tick(clock.nowMs(), hub.streams, store.currentRevision);
      hub.tick(clock.nowMs());
      metrics.events.increment(hub.eventCount - this.#eventsReported);
      this.#eventsReported = hub.eventCount;
      this.#syncWatchers();
      this.#countKeys();
      this.#tickLater();
    });
  }

  /** Counts the store's keys and prefixes in batches, unless a count is running. After a transaction, the next tick resumes it. */
  #countKeys(): void {
    const { store, limitsHistory } = this.#options;
    if (this.#isStopped || this.#isCounting) return;
    if (!store.prefixes.step(limitsHistory?.() === true) && !store.stepCounts()) return;
    this.#isCounting = true;
    this.#options.clock.defer(() => {
      this.#isCounting = false;
      this.#countKeys();
    });
  }

  /** Catches up unsynced watchers, unless a catch-up is already running. A catch-up may last for many ticks. */
  #syncWatchers(): void {
    if (this.#isStopped || this.#isSyncing || !this.#options.hub.syncStep()) return;
    this.#isSyncing = true;
    this.#options.clock.defer(() => {
      this.#isSyncing = false;
      this.#syncWatchers();
    });
  }
}
