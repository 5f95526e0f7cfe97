// Runs the periodic work for clients: catching up unsynced watchers, progress notifications, and counting keys and usage.

import type { Clock } from "../../lib/clock.ts";
import type { Metrics } from "../../lib/metrics.ts";
import type { Store } from "../mvcc/store.ts";
import type { RecentUsage } from "../usage/recent-usage.ts";
import type { WatchHub } from "../watch/watch-hub.ts";

export interface BackgroundOptions {
  readonly clock: Clock;
  readonly store: Store;
  readonly hub: WatchHub;
  readonly usage: RecentUsage;
  /** See `Replica.limitsHistory`. */
  readonly limitsHistory?: () => boolean;
  readonly metrics: Metrics;
}

const tickIntervalMs = 100;
/** The delay before the next catch-up round for unsynced watchers. */
const watchSyncDelayMs = 10;

export class Background {
  readonly #options: BackgroundOptions;
  #isStopped = false;
  #isCounting = false;
  #isSyncing = false;
  /** The watch hub's event count when the metrics were last updated. */
  #eventsReported = 0;

  constructor(options: BackgroundOptions) {
    this.#options = options;
  }

  start(): void {
    this.#tickLater();
    this.#countKeys();
  }

  stop(): void {
    this.#isStopped = true;
  }

  /** Schedules a catch-up round for unsynced watchers. The watch hub may call this at any time. */
  onSyncWanted(): void {
    this.#options.clock.after(watchSyncDelayMs, () => this.#syncWatchers());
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
