// Runs the checker on this member's store: its pages, and then its index. That finds damage which no request reads, and
// lost writes, without the help of another member. Damage makes the member exit.

import type { Replica } from "../../core/replica/replica.ts";
import type { Clock } from "../../lib/clock.ts";
import { GeneratorJob } from "../../lib/job.ts";
import type { Logger } from "../../lib/log.ts";
import { storeCheck } from "../../lib/maintenance-limits.ts";
import type { LmdbEngine } from "../../storage/lmdb/engine.ts";

export interface StoreCheckerOptions {
  readonly replica: Pick<Replica, "isInstalling" | "maintenance" | "scheduler">;
  readonly engine: Pick<LmdbEngine, "checkPages" | "size" | "isChecked">;
  readonly clock: Clock;
  readonly log: Logger;
}

const pollIntervalMs = 1000;

export class StoreChecker {
  readonly #options: StoreCheckerOptions;
  /** Cancels the timer or the pass, of which there is always one. */
  #cancel = (): void => {};
  #dueMs = 0;
  #last = { endedUnixMs: 0, tookMs: 0 };

  constructor(options: StoreCheckerOptions) {
    this.#options = options;
  }

  /** Call this before any entry is applied. It checks a small store at once, and throws a FatalError for damage. */
  start(): void {
    if (this.#options.engine.size().sizeInUseBytes <= storeCheck.atStartBytesMax)
      for (const _ of this.#check());
    this.#pollLater();
  }

  stop(): void {
    this.#cancel();
  }

  /** The last complete pass. */
  get last(): { readonly endedUnixMs: number; readonly tookMs: number } {
    return this.#last;
  }

  #pollLater(): void {
    const { clock, engine } = this.#options;
    const timer = clock.after(
      pollIntervalMs,
      () => {
        if (clock.nowMs() >= this.#dueMs || !engine.isChecked) this.#runPass();
        else this.#pollLater();
      },
      "periodic",
    );
    this.#cancel = () => timer.cancel();
  }

  /** The pass holds no transaction and pins nothing. It starts again if a snapshot replaces the store. */
  #runPass(): void {
    const { clock, replica } = this.#options;
    const pass = new GeneratorJob(this.#check(), () => clock.nowMs());
    const job = { oldestRevision: Infinity, step: () => !replica.isInstalling && pass.step() };
    const pace = () => (replica.isInstalling ? pollIntervalMs : "check");
    this.#cancel = replica.scheduler.run(job, { pace, waitsFirst: true }, (end) => {
      if (end === "finished" || end === "storeReplaced") this.#pollLater();
    });
  }

  *#check(): Generator<void, void> {
    const { clock, engine, log, replica } = this.#options;
    const startedMs = clock.nowMs();
    yield* engine.checkPages();
    for (const warning of yield* replica.maintenance.checkIndex())
      log.warn("the check of the store has a warning", { warning });
    this.#dueMs = clock.nowMs() + storeCheck.intervalMs;
    this.#last = { endedUnixMs: Date.now(), tookMs: clock.nowMs() - startedMs };
  }
}
