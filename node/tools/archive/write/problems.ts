// Tracks the parts of an archiver that are failing, logs their failures, and retries requests to the storage.

import { backoffMs } from "../../../lib/backoff.ts";
import type { Logger } from "../../../lib/log.ts";
import { isRejectedCredentials } from "../../object-store/store.ts";
import { UnknownEntryError } from "../etcd/errors.ts";
import { sleep, type Time } from "../time.ts";

export const backoff = { firstMs: 250, maxMs: 5_000 };
const warningIntervalMs = 60_000;

export type Component =
  | "cluster"
  | "timeline"
  | "member"
  | "clock"
  | "storage"
  | "range"
  | "base snapshot"
  | "read-back"
  | "retention";

export interface ProblemsOptions {
  readonly log: Logger;
  readonly time: Time;
  /** Called when the members or the storage reject the credentials. Only a restart can pick up new credentials. */
  readonly onRejected: (error: Error) => void;
}

export class Problems {
  readonly #options: ProblemsOptions;
  readonly #problems = new Map<Component, { readonly text: string; readonly loggedMs: number }>();
  #hasUnknownEntry = false;
  /** The number of requests that `withRetry` is repeating. */
  #retryingCount = 0;

  constructor(options: ProblemsOptions) {
    this.#options = options;
  }

  /** The error messages of the failures that are being retried. */
  get texts(): readonly string[] {
    return [...this.#problems.values()].map(({ text }) => text);
  }

  /** Whether the archiver has stopped at an entry that it does not understand. */
  get hasUnknownEntry(): boolean {
    return this.#hasUnknownEntry;
  }

  has(part: Component): boolean {
    return this.#problems.has(part);
  }

  /** Reports that a part has failed or, if `error` is undefined, has recovered. */
  report(part: Component, error: Error | undefined): void {
    const { log, time, onRejected } = this.#options;
    const known = this.#problems.get(part);
    if (error === undefined) {
      if (this.#problems.delete(part)) log.info("recovered from a failure", { part });
      return;
    }
    // Object Lock may reject deletions and overwrites even with valid credentials.
    if (part !== "retention" && isRejectedCredentials(error)) onRejected(error);
    const isLogged = known !== undefined && time.nowMs() - known.loggedMs < warningIntervalMs;
    if (error instanceof UnknownEntryError) {
      if (!this.#hasUnknownEntry) log.error("stopped at an unknown entry", { error: error.message });
      this.#hasUnknownEntry = true;
    } else if (!isLogged) log.warn("failed; retrying", { part, error: error.message });
    this.#problems.set(part, { text: error.message, loggedMs: isLogged ? known.loggedMs : time.nowMs() });
  }

  /** Repeats a request to the storage until it succeeds. Rejects when `stop` is aborted. */
  async withRetry<T>(request: () => Promise<T>, stop: AbortSignal): Promise<T> {
    const result = await request().catch((error: Error) => this.#retry(request, error, stop));
    // A listing that succeeds must not hide a write that still fails.
    if (this.#retryingCount === 0) this.report("storage", undefined);
    return result;
  }

  async #retry<T>(request: () => Promise<T>, firstError: Error, stop: AbortSignal): Promise<T> {
    this.#retryingCount++;
    try {
      for (let failures = 1, error = firstError; ; failures++) {
        this.report("storage", error);
        await sleep(this.#options.time, backoffMs(failures, backoff), stop);
        const [outcome] = await Promise.allSettled([request()]);
        if (outcome.status === "fulfilled") return outcome.value;
        error = outcome.reason;
      }
    } finally {
      this.#retryingCount--;
    }
  }
}
