// Runs background work in slices (bounded batches) with pauses: removing compacted records, catching up unsynced
// watchers, and sending periodic watch progress notifications.

import type { EngineSize } from "../../lib/backend.ts";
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
  readonly hub: WatchHub;
  readonly usage: RecentUsage;
  /** `--compaction-batch-limit` and `--compaction-sleep-interval`. By default, a pause scales with the batch's duration. */
  readonly compactionBatchRecords: number;
  readonly compactionPauseMs: number | undefined;
  /** True while the write buffer is full. */
  readonly isStoreFull: () => boolean;
  readonly sizes: () => EngineSize;
  readonly logger: Logger;
  readonly metrics: Metrics;
  /** A failpoint that runs before each compaction batch. */
  readonly beforeCompactionSlice?: (() => void) | undefined;
}

const compactionBatchBytesMax = 4 * 1024 * 1024;
/** The longest default pause between compaction batches. It equals etcd's default. */
const compactionPauseMsMax = 10;
/** The pause between compaction batches while there are no writes, as a fraction of the last batch's duration. */
const idlePauseFraction = 1 / 4;
const tickIntervalMs = 100;
/** The delay before the next catch-up round for unsynced watchers. */
const watchSyncDelayMs = 10;

export class Background {
  readonly #options: BackgroundOptions;
  #isStopped = false;
  #isCompacting = false;
  #isCounting = false;
  #isSyncing = false;
  #compactionStartMs = 0;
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
    this.#compactionStartMs = clock.nowMs();
    clock.defer(() => this.#compactSlice());
  }

  #compactSlice(): void {
    if (this.#isStopped) return;
    const { clock, store, compactionBatchRecords, isStoreFull, metrics } = this.#options;
    const limits = { recordsMax: compactionBatchRecords, bytesMax: compactionBatchBytesMax };
    const { removed: removedBefore, finishedRevision: finishedBefore } = store.compaction;
    const startedMs = clock.nowMs();
    this.#options.beforeCompactionSlice?.();
    const progress = isStoreFull() ? "store full" : store.compaction.step(limits);
    const tookMs = clock.nowMs() - startedMs;
    metrics.compactedKeys.increment(store.compaction.removed - removedBefore);
    if (progress === "hashing" || progress === "removing") metrics.compactionPauseMs.observe(tookMs);
    this.#longestSliceMs = Math.max(this.#longestSliceMs, tookMs);
    if (store.compaction.finishedRevision > finishedBefore) this.#reportFinished();
    if (progress === "idle") {
      this.#isCompacting = false;
      return;
    }
    clock.after(this.#pauseAfter(progress, tookMs), () => this.#compactSlice());
    this.#lastSliceRevision = store.currentRevision;
  }

  /**
   * Returns the pause after a compaction batch. By default it is at most as long as the batch, which leaves half of the
   * time to client writes. A configured pause applies in full after removals, because it is meant to limit disk load.
   */
  #pauseAfter(progress: CompactionProgress | "store full", tookMs: number): number {
    const { store, compactionPauseMs } = this.#options;
    const longestMs = compactionPauseMs ?? compactionPauseMsMax;
    const scalesWithSlice =
      progress === "hashing" || (progress === "removing" && compactionPauseMs === undefined);
    if (!scalesWithSlice) return longestMs;
    const isQuiet = store.currentRevision === this.#lastSliceRevision;
    return Math.min(isQuiet ? tookMs * idlePauseFraction : tookMs, longestMs);
  }

  #reportFinished(): void {
    const { clock, store, logger, sizes, metrics } = this.#options;
    const { finishedRevision } = store.compaction;
    const nowMs = clock.nowMs();
    const tookMs = nowMs - this.#compactionStartMs;
    // Restart the timing now, because a queued compaction may follow immediately.
    this.#compactionStartMs = nowMs;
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

  /** Counts the store's keys in batches, unless a count is running. After a transaction, the next tick resumes it. */
  #countKeys(): void {
    if (this.#isStopped || this.#isCounting || !this.#options.store.stepCounts()) return;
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
