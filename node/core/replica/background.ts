// Runs the periodic work for clients: catching up unsynced watchers, progress notifications, and counting keys and usage.

import type { StateMachines } from "./machines.ts";
import type { Maintenance } from "./maintenance/maintenance.ts";
import type { Loop, ReplicaPorts } from "./options.ts";

interface Parts extends Pick<StateMachines, "store" | "hub" | "usage"> {
  readonly maintenance: Pick<Maintenance, "limitsHistory">;
  readonly loop: Pick<Loop, "isRunning">;
}

const tickIntervalMs = 100;
/** The delay before the next catch-up round for unsynced watchers. */
const watchSyncDelayMs = 10;

export class Background {
  readonly #ports: Pick<ReplicaPorts, "clock" | "metrics">;
  readonly #parts: Parts;
  #isCounting = false;
  #isSyncing = false;
  /** The watch hub's event count when the metrics were last updated. */
  #eventsReported = 0;

  constructor(ports: Pick<ReplicaPorts, "clock" | "metrics">, parts: Parts) {
    this.#ports = ports;
    this.#parts = parts;
  }

  start(): void {
    this.#tickLater();
    this.#countKeys();
  }

  /** Schedules a catch-up round for unsynced watchers. The watch hub may call this at any time. */
  onSyncWanted(): void {
    this.#ports.clock.after(watchSyncDelayMs, () => this.#syncWatchers());
  }

  #tickLater(): void {
    const { clock, metrics } = this.#ports;
    const { hub, store, usage } = this.#parts;
    clock.after(tickIntervalMs, () => {
      if (!this.#parts.loop.isRunning) return;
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
    const { store, maintenance } = this.#parts;
    if (!this.#parts.loop.isRunning || this.#isCounting) return;
    if (!store.prefixes.step(maintenance.limitsHistory) && !store.stepCounts()) return;
    this.#isCounting = true;
    this.#ports.clock.defer(() => {
      this.#isCounting = false;
      this.#countKeys();
    });
  }

  /** Catches up unsynced watchers, unless a catch-up is already running. A catch-up may last for many ticks. */
  #syncWatchers(): void {
    if (!this.#parts.loop.isRunning || this.#isSyncing || !this.#parts.hub.syncStep()) return;
    this.#isSyncing = true;
    this.#ports.clock.defer(() => {
      this.#isSyncing = false;
      this.#syncWatchers();
    });
  }
}
