// Runs the checker on this member's store: its pages, and then its index. That finds damage which no request reads, and
// lost writes, without the help of another member. Damage makes the member exit.

import type { Replica } from "../../core/replica/replica.ts";
import type { Clock, Timer } from "../../lib/clock.ts";
import type { Logger } from "../../lib/log.ts";
import { storeCheck } from "../../lib/maintenance-limits.ts";
import type { LmdbEngine } from "../../storage/lmdb/engine.ts";

export interface StoreCheckerOptions {
  readonly replica: Pick<Replica, "isInstalling" | "maintenance">;
  readonly engine: Pick<LmdbEngine, "checkPages" | "size" | "isChecked">;
  readonly clock: Clock;
  readonly log: Logger;
}

const sliceMs = 2;
const pollIntervalMs = 1000;

export class StoreChecker {
  readonly #options: StoreCheckerOptions;
  #pass: Generator<void, void> | undefined;
  #timer: Timer | undefined;
  #dueMs = 0;
  #last = { endedUnixMs: 0, tookMs: 0 };

  constructor(options: StoreCheckerOptions) {
    this.#options = options;
  }

  /** Call this before any entry is applied. It checks a small store at once, and throws a FatalError for damage. */
  start(): void {
    if (this.#options.engine.size().sizeInUseBytes <= storeCheck.atStartBytesMax)
      for (const _ of this.#check());
    this.#runAfter(pollIntervalMs);
  }

  stop(): void {
    this.#timer?.cancel();
  }

  /** The last complete pass. */
  get last(): { readonly endedUnixMs: number; readonly tookMs: number } {
    return this.#last;
  }

  #runAfter(delayMs: number): void {
    this.#timer = this.#options.clock.after(delayMs, () => this.#runAfter(this.#slice()));
  }

  /** Returns the time until the next slice. */
  #slice(): number {
    const { clock, engine, replica } = this.#options;
    const startedMs = clock.nowMs();
    if (startedMs >= this.#dueMs || !engine.isChecked) this.#pass ??= this.#check();
    if (this.#pass === undefined || replica.isInstalling) return pollIntervalMs;
    do {
      if (this.#pass.next().done === true) this.#pass = undefined;
    } while (this.#pass !== undefined && clock.nowMs() - startedMs < sliceMs);
    return replica.maintenance.budget.pauseAfter("check", clock.nowMs() - startedMs);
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
