// Learns from a test file whether the storage has conditional writes, and what its clock shows.

import type { Archive } from "../format/archive.ts";
import { type ClockOffset, clockLeadMs, clockToleranceMs, offsetOf, type Time } from "../time.ts";

export interface StorageProbeOptions {
  readonly archive: Archive;
  readonly time: Time;
  readonly newId: () => string;
}

export class StorageProbe {
  readonly #options: StorageProbeOptions;
  #result: { readonly isExclusive: boolean; readonly clock: ClockOffset } | undefined;

  constructor(options: StorageProbeOptions) {
    this.#options = options;
  }

  /** Whether the last probe has found conditional writes. */
  get isExclusive(): boolean {
    return this.#result?.isExclusive === true;
  }

  /** The offset of the storage's clock from the local monotonic clock, as of the last probe. */
  get clock(): ClockOffset | undefined {
    return this.#result?.clock;
  }

  /** The Unix time by the storage's clock. */
  get nowMs(): number {
    const { time } = this.#options;
    return this.clock === undefined ? time.wallMs() : time.nowMs() + this.clock[0];
  }

  /** Whether this host's clock differs from the storage's. */
  get hasOddClock(): boolean {
    const { time } = this.#options;
    const own = offsetOf(time, time.wallMs());
    return Math.abs(clockLeadMs(own, this.clock ?? own)) > clockToleranceMs;
  }

  /** Probes the storage once. Rejects with the storage's error. */
  async run(): Promise<void> {
    const { archive, time, newId } = this.#options;
    const sentMs = time.nowMs();
    const { isExclusive, modifiedMs } = await archive.at(`ranges/probe-${newId()}`).probe();
    this.#result = { isExclusive, clock: offsetOf(time, modifiedMs, sentMs) };
  }
}
