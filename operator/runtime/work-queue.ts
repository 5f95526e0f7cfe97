// A deduplicating work queue, like client-go's. A key that is added while a worker processes it is queued again afterwards, so no
// change is missed, and no two workers ever process the same key.

import { backoffMs } from "../../node/common/lib.ts";
import type { Clock, Random } from "../lib/clock.ts";

export interface WorkQueueOptions {
  readonly clock: Clock;
  readonly random: Random;
}

const backoff = { firstMs: 200, maxMs: 60_000 };

export class WorkQueue {
  readonly #options: WorkQueueOptions;
  readonly #waiting = new Set<string>();
  readonly #processing = new Set<string>();
  readonly #dirty = new Set<string>();
  readonly #delayed = new Map<string, { readonly atMs: number; readonly cancel: () => void }>();
  readonly #failures = new Map<string, number>();
  readonly #consumers: ((key: string | undefined) => void)[] = [];
  #isClosed = false;
  adds = 0;
  retries = 0;

  constructor(options: WorkQueueOptions) {
    this.#options = options;
  }

  /** The number of queued keys, excluding delayed ones. */
  get depth(): number {
    return this.#waiting.size;
  }

  add(key: string): void {
    if (this.#isClosed) return;
    this.#dropDelay(key);
    if (this.#processing.has(key)) {
      this.#dirty.add(key);
      return;
    }
    if (this.#waiting.has(key)) return;
    this.adds++;
    const consumer = this.#consumers.shift();
    if (consumer === undefined) {
      this.#waiting.add(key);
      return;
    }
    this.#processing.add(key);
    consumer(key);
  }

  /** Adds a key after a delay. If the key is already scheduled, the earlier time wins. */
  addAfter(key: string, delayMs: number): void {
    if (this.#isClosed) return;
    const atMs = this.#options.clock.nowMs() + delayMs;
    const planned = this.#delayed.get(key);
    if (planned !== undefined && planned.atMs <= atMs) return;
    this.#dropDelay(key);
    const cancel = this.#options.clock.after(delayMs, () => this.add(key));
    this.#delayed.set(key, { atMs, cancel });
  }

  /** Adds a key with exponential backoff, and returns the delay. */
  addAfterFailure(key: string): number {
    const failures = (this.#failures.get(key) ?? 0) + 1;
    this.#failures.set(key, failures);
    this.retries++;
    const delayMs = backoffMs(failures, { ...backoff, random: this.#options.random });
    this.addAfter(key, delayMs);
    return delayMs;
  }

  /** Resets all backoffs and immediately queues the failed keys, for example after an API server outage. */
  retryNow(): void {
    const failed = [...this.#failures.keys()];
    this.#failures.clear();
    for (const key of failed) if (this.#delayed.has(key)) this.add(key);
  }

  /** Resets the backoff of a key. */
  forget(key: string): void {
    this.#failures.delete(key);
  }

  /**
   * Resolves with the next key, or with undefined once the queue is closed. The caller must call `done` with the key
   * afterwards.
   */
  take(): Promise<string | undefined> {
    if (this.#isClosed) return Promise.resolve(undefined);
    for (const key of this.#waiting) {
      this.#waiting.delete(key);
      this.#processing.add(key);
      return Promise.resolve(key);
    }
    return new Promise((resolve) => this.#consumers.push(resolve));
  }

  done(key: string): void {
    this.#processing.delete(key);
    if (this.#dirty.delete(key)) this.add(key);
  }

  /** Closes the queue. Pending `take` calls resolve to undefined, and queued keys are dropped. */
  close(): void {
    this.#isClosed = true;
    for (const key of [...this.#delayed.keys()]) this.#dropDelay(key);
    this.#waiting.clear();
    this.#dirty.clear();
    for (const consumer of this.#consumers.splice(0)) consumer(undefined);
  }

  #dropDelay(key: string): void {
    this.#delayed.get(key)?.cancel();
    this.#delayed.delete(key);
  }
}
