// Runs the periodic work for clients: catching up unsynced watchers, progress notifications, and counting keys and usage.

import { shortSlice } from "../../lib/job.ts";
import type { StateMachines } from "./machines.ts";
import type { Maintenance } from "./maintenance/maintenance.ts";
import type { Loop, ReplicaPorts } from "./options.ts";
import type { Pace, Scheduler } from "./scheduler.ts";

interface Parts extends Pick<StateMachines, "store" | "hub" | "usage"> {
  readonly maintenance: Pick<Maintenance, "limitsHistory">;
  readonly scheduler: Scheduler;
  readonly loop: Pick<Loop, "isRunning">;
}

const tickIntervalMs = 100;
/** The delay before the next catch-up round for unsynced watchers. */
const watchSyncDelayMs = 10;

export class Background {
  readonly #ports: Pick<ReplicaPorts, "clock" | "metrics">;
  readonly #parts: Parts;
  readonly #running = new Set<"watchers" | "keys">();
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
    clock.after(
      tickIntervalMs,
      () => {
        if (!this.#parts.loop.isRunning) return;
        usage.tick(clock.nowMs(), hub.streams, store.currentRevision);
        hub.tick(clock.nowMs());
        metrics.events.increment(hub.eventCount - this.#eventsReported);
        this.#eventsReported = hub.eventCount;
        this.#syncWatchers();
        this.#countKeys();
        this.#tickLater();
      },
      "periodic",
    );
  }

  /** Counts the store's keys and prefixes, if that is due. After a transaction, the next tick resumes the count. */
  #countKeys(): void {
    const { store, maintenance } = this.#parts;
    this.#run("keys", "behind", () => store.stepCounts());
    const count = store.prefixes.startCount(maintenance.limitsHistory);
    if (count !== undefined)
      this.#parts.scheduler.run(count, { pace: "behind", limits: () => shortSlice }, () => {});
  }

  /** Catches up unsynced watchers, which pin what they need themselves. A catch-up may last for many ticks. */
  #syncWatchers(): void {
    this.#run("watchers", "awaited", () => this.#parts.hub.syncStep());
  }

  /** Repeats `step` until it returns true, unless that is under way. Mostly there is nothing to do, which needs no job. */
  #run(name: "watchers" | "keys", pace: Pace, step: () => boolean): void {
    if (this.#running.has(name) || !this.#parts.loop.isRunning || step()) return;
    this.#running.add(name);
    const job = { oldestRevision: Infinity, step };
    this.#parts.scheduler.run(job, { pace, waitsFirst: true }, () => this.#running.delete(name));
  }
}
