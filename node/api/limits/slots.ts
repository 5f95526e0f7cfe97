// Limits how many expensive requests of one kind run concurrently. Further requests wait in a bounded FIFO queue.

import type { Call } from "../call.ts";
import { apiError } from "../errors.ts";

export class Slots {
  #freeCount: number;
  readonly #waitingMax: number;
  readonly #waiting = new Set<() => void>();

  constructor({ runningMax, waitingMax }: { readonly runningMax: number; readonly waitingMax: number }) {
    this.#freeCount = runningMax;
    this.#waitingMax = waitingMax;
  }

  get hasWaiting(): boolean {
    return this.#waiting.size > 0;
  }

  /**
   * Waits for a slot, and returns the function that frees it, which must be called once. Rejects with an ApiError when the
   * queue is full or the call is cancelled.
   */
  take(call?: Pick<Call, "onCancel">): Promise<() => void> {
    if (this.#freeCount > 0) {
      this.#freeCount--;
      return Promise.resolve(this.#release);
    }
    if (this.#waiting.size >= this.#waitingMax) return Promise.reject(apiError("tooManyRequests"));
    return new Promise((resolve, reject) => {
      const start = (): void => resolve(this.#release);
      this.#waiting.add(start);
      call?.onCancel(() => {
        if (this.#waiting.delete(start)) reject(apiError("canceled"));
      });
    });
  }

  readonly #release = (): void => {
    const [next] = this.#waiting;
    if (next === undefined) this.#freeCount++;
    else {
      this.#waiting.delete(next);
      next();
    }
  };
}
