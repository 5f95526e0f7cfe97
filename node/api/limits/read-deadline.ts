// Detects a client that stops reading a response which is produced as it is read.

import type { Clock, Timer } from "../../lib/clock.ts";
import { slowReader } from "../../lib/maintenance-limits.ts";

export const stallText = `for ${slowReader.stallMs / 1000}s`;

export interface ReadDeadlineOptions {
  /** `readBytes` is what the client has taken in the time that it had. */
  readonly onStalled: (readBytes: number) => void;
  /** If given, the client must take `slowReader.share` of these bytes in time. Otherwise, any part is enough. */
  readonly responseBytes?: () => number;
}

/** Only the time between `offer` and `taken` counts, because the member produces the response in the other time. */
export class ReadDeadline {
  readonly #clock: Clock;
  readonly #options: ReadDeadlineOptions;
  #offered: { readonly bytes: number; readonly atMs: number; readonly timer: Timer } | undefined;
  #waitedMs = 0;
  #readBytes = 0;

  constructor(clock: Clock, options: ReadDeadlineOptions) {
    this.#clock = clock;
    this.#options = options;
  }

  /** Yields a message of a stream within the deadline. */
  *send<T>(message: T, bytes = 0): Generator<T> {
    this.offer(bytes);
    try {
      yield message;
    } finally {
      this.taken();
    }
  }

  offer(bytes: number): void {
    const leftMs = Math.max(0, slowReader.stallMs - this.#waitedMs);
    const timer = this.#clock.after(leftMs, () => this.#options.onStalled(this.#readBytes));
    this.#offered = { bytes, atMs: this.#clock.nowMs(), timer };
  }

  /** Ends the wait for the offered part, if there is one. */
  taken(): void {
    if (this.#offered === undefined) return;
    this.#offered.timer.cancel();
    this.#waitedMs += this.#clock.nowMs() - this.#offered.atMs;
    this.#readBytes += this.#offered.bytes;
    this.#offered = undefined;
    if (this.#readBytes >= slowReader.share * (this.#options.responseBytes?.() ?? 0))
      this.#waitedMs = this.#readBytes = 0;
  }
}
