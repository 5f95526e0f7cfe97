// Cancels the download of a snapshot that stalls or takes too long. The timers do not depend on the disk or the stream.

import type { Headers } from "../../common/etcd-client/channel.ts";
import { mebibyte } from "../../lib/memory-limit.ts";

/** The first response waits for a running defragmentation, and etcd holds nothing for the download until then. */
const firstResponseTimeoutMs = 5 * 60_000;
/** A disk or a network that does nothing for this long is not just busy. */
const stallTimeoutMs = 15_000;
/** By default, a download may take a minute, and a second for each MiB. */
const defaultTimeout = { baseMs: 60_000, msPerMebibyte: 1_000 };
/** etcd's deadline is later than the timer, whose error says what to change. */
const serverSlackMs = 5_000;
/** Node fires a timer with a longer delay at once. */
const timerMsMax = 2 ** 31 - 1;

interface DeadlineOptions {
  readonly endpoint: string;
  readonly scratchDir: string;
  readonly signal: AbortSignal;
  /** The time from the first response to the last. */
  readonly timeoutMs: number | undefined;
}

export class DownloadDeadline {
  /** It is aborted when a timeout expires, or the caller's signal is aborted. */
  readonly signal: AbortSignal;
  readonly #options: DeadlineOptions;
  readonly #expiry = new AbortController();
  #stallTimer: NodeJS.Timeout | undefined;
  #totalTimer: NodeJS.Timeout | undefined;
  #receivedBytes = 0;

  constructor(options: DeadlineOptions) {
    this.#options = options;
    this.signal = AbortSignal.any([options.signal, this.#expiry.signal]);
  }

  noteResponse({ receivedBytes, remainingBytes }: { receivedBytes: number; remainingBytes: number }): void {
    this.#receivedBytes = receivedBytes;
    this.#totalTimer ??= this.#startTotalTimer(receivedBytes + remainingBytes);
    this.#expectResponse();
  }

  /** Settles as `work` does, or rejects as soon as `signal` is aborted. The time after it counts for the stream. */
  async waitForDisk<T>(work: Promise<T>): Promise<T> {
    this.#expect(stallTimeoutMs, `the disk of ${this.#options.scratchDir} (--scratch-dir) did not respond`);
    const aborted = Promise.withResolvers<never>();
    const abort = () => aborted.reject(this.signal.reason);
    if (this.signal.aborted) abort();
    this.signal.addEventListener("abort", abort);
    try {
      return await Promise.race([aborted.promise, work]);
    } finally {
      this.signal.removeEventListener("abort", abort);
      this.#expectResponse();
    }
  }

  close(): void {
    clearTimeout(this.#stallTimer);
    clearTimeout(this.#totalTimer);
  }

  /** Returns the header with which etcd ends the stream by itself, because no timer runs in a suspended process. */
  headersFor(expectedBytes: number): Headers {
    const timeoutMs = Math.min(this.#timeoutMsFor(expectedBytes), timerMsMax) + serverSlackMs;
    return { "grpc-timeout": `${Math.ceil(timeoutMs / 1000)}S` };
  }

  #timeoutMsFor(sizeBytes: number): number {
    const { baseMs, msPerMebibyte } = defaultTimeout;
    return this.#options.timeoutMs ?? baseMs + Math.ceil(sizeBytes / mebibyte) * msPerMebibyte;
  }

  #startTotalTimer(sizeBytes: number): NodeJS.Timeout {
    const timeoutMs = this.#timeoutMsFor(sizeBytes);
    const slow = `the network or the disk of ${this.#options.scratchDir} (--scratch-dir) is too slow`;
    const reason = `${slow} for ${sizeBytes} bytes in ${timeoutMs / 1000} s`;
    return setTimeout(() => this.#expire(reason), Math.min(timeoutMs, timerMsMax));
  }

  #expectResponse(): void {
    this.#expect(this.#totalTimer === undefined ? firstResponseTimeoutMs : stallTimeoutMs, "it sent nothing");
  }

  #expect(timeoutMs: number, failure: string): void {
    clearTimeout(this.#stallTimer);
    this.#stallTimer = setTimeout(() => this.#expire(`${failure} for ${timeoutMs / 1000} s`), timeoutMs);
  }

  #expire(reason: string): void {
    const download = `the snapshot from ${this.#options.endpoint}`;
    this.#expiry.abort(new Error(`canceled ${download} after ${this.#receivedBytes} bytes: ${reason}`));
  }
}
