// Work that nobody waits for, in slices with pauses: scrubbing what a compaction freed, feeding watchers that lag,
// periodic progress of watches.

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
  /** `--compaction-batch-limit` and `--compaction-sleep-interval`; without the latter, pauses follow the work. */
  readonly compactionBatchRecords: number;
  readonly compactionPauseMs: number | undefined;
  /** True while nothing may be written to the store. */
  readonly isStoreFull: () => boolean;
  readonly sizes: () => EngineSize;
  readonly logger: Logger;
  readonly metrics: Metrics;
  /** A failpoint. */
  readonly beforeCompactionSlice?: (() => void) | undefined;
}

const compactionBatchBytesMax = 4 * 1024 * 1024;
/** etcd's default pause. */
const compactionPauseMsMax = 10;
/** While nobody writes, a pause takes this part of the time of the slice before it. */
const quietPauseShare = 1 / 4;
const hubIntervalMs = 100;
/** How long a lagging watcher waits for the next round of catching up. */
const watchSyncDelayMs = 10;

export class Background {
  readonly #options: BackgroundOptions;
  #isStopped = false;
  #isScrubbing = false;
  #isCounting = false;
  #isSyncing = false;
  #scrubStartedMs = 0;
  /** The revision of the store at the last slice of a compaction. */
  #revisionAtSlice = 0;
  /** The longest slice of the compaction under way. */
  #longestSliceMs = 0;
  /** The hub's count of events when the metrics were last updated. */
  #eventsReported = 0;

  constructor(options: BackgroundOptions) {
    this.#options = options;
  }

  start(): void {
    this.#tickLater();
    this.scrub();
  }

  stop(): void {
    this.#isStopped = true;
  }

  /** Lagging watchers wait; called by the hub, at any time. */
  onSyncWanted(): void {
    this.#options.clock.after(watchSyncDelayMs, () => this.#syncWatchers());
  }

  /** Removes what compactions have freed, also what an earlier run of the member left over. */
  scrub(): void {
    const { clock, store } = this.#options;
    if (this.#isScrubbing || store.compaction.finishedRevision >= store.compaction.revision) return;
    this.#isScrubbing = true;
    this.#scrubStartedMs = clock.nowMs();
    clock.defer(() => this.#scrubSlice());
  }

  #scrubSlice(): void {
    if (this.#isStopped) return;
    const { clock, store, compactionBatchRecords, isStoreFull, metrics } = this.#options;
    const limits = { recordsMax: compactionBatchRecords, bytesMax: compactionBatchBytesMax };
    const { removed: removedBefore, finishedRevision: finishedBefore } = store.compaction;
    const startedMs = clock.nowMs();
    this.#options.beforeCompactionSlice?.();
    const progress = isStoreFull() ? "waiting for room" : store.compaction.step(limits);
    const tookMs = clock.nowMs() - startedMs;
    metrics.compactedKeys.increment(store.compaction.removed - removedBefore);
    if (progress === "hashing" || progress === "removing") metrics.compactionPauseMs.observe(tookMs);
    this.#longestSliceMs = Math.max(this.#longestSliceMs, tookMs);
    if (store.compaction.finishedRevision > finishedBefore) this.#tellFinished();
    if (progress === "idle") {
      this.#isScrubbing = false;
      return;
    }
    clock.after(this.#pauseAfter(progress, tookMs), () => this.#scrubSlice());
    this.#revisionAtSlice = store.currentRevision;
  }

  /**
   * A compaction leaves half of the time to clients that write. A pause that the user has set is kept after removals,
   * because it is meant to spare the disk.
   */
  #pauseAfter(progress: CompactionProgress | "waiting for room", tookMs: number): number {
    const { store, compactionPauseMs } = this.#options;
    const longestMs = compactionPauseMs ?? compactionPauseMsMax;
    const followsWork =
      progress === "hashing" || (progress === "removing" && compactionPauseMs === undefined);
    if (!followsWork) return longestMs;
    const isQuiet = store.currentRevision === this.#revisionAtSlice;
    return Math.min(isQuiet ? tookMs * quietPauseShare : tookMs, longestMs);
  }

  #tellFinished(): void {
    const { clock, store, logger, sizes, metrics } = this.#options;
    const { finishedRevision } = store.compaction;
    const nowMs = clock.nowMs();
    const tookMs = nowMs - this.#scrubStartedMs;
    // Another compaction may follow at once.
    this.#scrubStartedMs = nowMs;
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
    clock.after(hubIntervalMs, () => {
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

  /** One chain at a time: what is left when a transaction comes in between waits for the next tick. */
  #countKeys(): void {
    if (this.#isStopped || this.#isCounting || !this.#options.store.stepCounts()) return;
    this.#isCounting = true;
    this.#options.clock.defer(() => {
      this.#isCounting = false;
      this.#countKeys();
    });
  }

  /** One chain at a time: it may last for minutes, and every tick would begin a further one, until they fill each turn. */
  #syncWatchers(): void {
    if (this.#isStopped || this.#isSyncing || !this.#options.hub.syncStep()) return;
    this.#isSyncing = true;
    this.#options.clock.defer(() => {
      this.#isSyncing = false;
      this.#syncWatchers();
    });
  }
}
