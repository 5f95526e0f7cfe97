// Caches all objects of one kind with a paginated list followed by a watch, like client-go's Reflector. It resumes a broken
// watch, relists when the resourceVersion has expired, and retries forever. It knows nothing about the objects' meaning. Tested
// with a scripted API (reflector.test.ts) and against a real API server (test/k8s/reflector.test.ts).

import { backoffMs } from "../../node/common/lib.ts";
import { ApiError, apiErrorOf, isStatus, type KubeClient, type WatchEvent } from "../kube/client.ts";
import type { KubeObject } from "../kube/objects.ts";
import { type Clock, pause, type Random } from "../lib/clock.ts";
import { describeError, type Logger } from "../lib/log.ts";

export interface ReflectorOptions<T extends KubeObject> {
  readonly client: KubeClient;
  readonly path: string;
  readonly labelSelector?: string;
  readonly fieldSelector?: string;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
  /** Called after every change to the cache, with the old and the new object. */
  readonly onChange: (change: { readonly before?: T; readonly now?: T }) => void;
}

const pageSize = 500;
// The timeoutSeconds of a watch request. Jitter is added so that watches do not all end at the same time.
const watchTimeoutSeconds = 300;
// A watch without data for this long is presumed dead, since the server sends a bookmark about once a minute.
const silenceMaxMs = 90_000;
// The interval between full relists, which recover any change that a watch has missed.
const relistAfterMs = 10 * 60_000;
const backoffResetMs = 30_000;
const shortWatchMs = 1_000;
const backoff = { firstMs: 500, maxMs: 30_000 };

export class Reflector<T extends KubeObject> {
  readonly #options: ReflectorOptions<T>;
  readonly #objects = new Map<string, T>();
  #resourceVersion: string | undefined;
  #hasSynced = false;
  #listedAtMs = Number.NEGATIVE_INFINITY;
  #lastContactMs: number;
  #rejection: string | undefined;
  #wake = () => {};

  constructor(options: ReflectorOptions<T>) {
    this.#options = options;
    this.#lastContactMs = options.clock.nowMs();
  }

  /** True once all objects were listed completely. */
  get hasSynced(): boolean {
    return this.#hasSynced;
  }

  /** The message of the 403 error while the list or watch is forbidden. The cache may then be stale. */
  get rejection(): string | undefined {
    return this.#rejection;
  }

  /** How many milliseconds ago the server last sent anything. */
  get silenceMs(): number {
    return this.#options.clock.nowMs() - this.#lastContactMs;
  }

  /** Returns all objects, in no particular order. */
  all(): Iterable<T> {
    return this.#objects.values();
  }

  /** Called when the API server is reachable again. Ends the backoff, so that the next attempt starts immediately. */
  retryNow(): void {
    this.#wake();
  }

  /** Runs until the signal is aborted. It does not reject. */
  async run(signal: AbortSignal): Promise<void> {
    const { clock, random, log, path } = this.#options;
    let failures = 0;
    while (!signal.aborted) {
      const startedMs = clock.nowMs();
      try {
        const isStale = clock.nowMs() - this.#listedAtMs >= relistAfterMs;
        if (this.#resourceVersion === undefined || isStale) await this.#list(signal);
        await this.#watch(signal);
        failures = 0;
        // This pause prevents a busy loop against a server that ends watches immediately.
        if (clock.nowMs() - startedMs < shortWatchMs) await pause(clock, shortWatchMs, signal);
      } catch (error) {
        if (signal.aborted) return;
        // 410 means that the resourceVersion has expired, which requires a relist. After a 403, a list shows when access is back.
        if (isStatus(error, 410, 403)) this.#resourceVersion = undefined;
        const isStillForbidden = isStatus(error, 403) && this.#rejection !== undefined;
        if (isStatus(error, 403)) this.#rejection = error.message;
        // A starting API server responds with 410 or 429 for a few seconds. It is reachable, so the backoff is reset.
        const isReachable = isStatus(error, 410, 429);
        failures = isReachable || clock.nowMs() - startedMs >= backoffResetMs ? 1 : failures + 1;
        const delayMs = Math.max(backoffMs(failures, { ...backoff, random }), retryAfterMs(error));
        const level = isStatus(error, 410) ? "info" : "warn";
        const fields = { path, error: describeError(error), failures, delayMs };
        if (!isStillForbidden) log[level]("a watch failed and will be retried", fields);
        const woken = new AbortController();
        this.#wake = () => woken.abort();
        await pause(clock, delayMs, AbortSignal.any([signal, woken.signal]));
        this.#wake = () => {};
      }
    }
  }

  async #list(signal: AbortSignal): Promise<void> {
    const { client, path, labelSelector, fieldSelector, clock } = this.#options;
    const found = new Map<string, T>();
    let continueToken = "";
    let resourceVersion = "";
    do {
      const page = (await client.request({
        method: "GET",
        path,
        query: {
          limit: String(pageSize),
          ...(labelSelector === undefined ? {} : { labelSelector }),
          ...(fieldSelector === undefined ? {} : { fieldSelector }),
          ...(continueToken === "" ? {} : { continue: continueToken }),
        },
        signal,
      })) as { metadata: { resourceVersion: string; continue?: string }; items: T[] };
      this.#lastContactMs = clock.nowMs();
      for (const item of page.items) found.set(keyOf(item), item);
      continueToken = page.metadata.continue ?? "";
      resourceVersion = page.metadata.resourceVersion;
    } while (continueToken !== "");

    this.#resourceVersion = resourceVersion;
    this.#listedAtMs = clock.nowMs();
    for (const [key, before] of [...this.#objects]) {
      if (!found.has(key)) this.#put(key, before, undefined);
    }
    for (const [key, now] of found) {
      const before = this.#objects.get(key);
      if (before?.metadata.resourceVersion !== now.metadata.resourceVersion) this.#put(key, before, now);
    }
    this.#hasSynced = true;
    this.#rejection = undefined;
  }

  async #watch(signal: AbortSignal): Promise<void> {
    const { client, path, labelSelector, fieldSelector, clock, random } = this.#options;
    const ended = new AbortController();
    const onAbort = () => ended.abort(signal.reason);
    signal.addEventListener("abort", onAbort, { once: true });
    let isSilent = false;
    let cancelWatchdog = () => {};
    const feedWatchdog = () => {
      this.#lastContactMs = clock.nowMs();
      cancelWatchdog();
      cancelWatchdog = clock.after(silenceMaxMs, () => {
        isSilent = true;
        ended.abort(new Error(`the API server sent nothing for ${silenceMaxMs} ms`));
      });
    };
    feedWatchdog();
    try {
      await client.watch({
        path,
        query: {
          resourceVersion: this.#resourceVersion ?? "",
          allowWatchBookmarks: "true",
          timeoutSeconds: String(watchTimeoutSeconds + Math.floor(random() * 60)),
          ...(labelSelector === undefined ? {} : { labelSelector }),
          ...(fieldSelector === undefined ? {} : { fieldSelector }),
        },
        signal: ended.signal,
        onBytes: feedWatchdog,
        onEvent: (event) => this.#handleEvent(event),
      });
    } catch (error) {
      // After a watchdog timeout, only the connection is presumed dead, so the watch resumes without backoff.
      if (!isSilent || signal.aborted) throw error;
      this.#options.log.warn("a watch received no data and was reopened", { path, silenceMaxMs });
    } finally {
      cancelWatchdog();
      signal.removeEventListener("abort", onAbort);
    }
  }

  #handleEvent(event: WatchEvent): void {
    if (event.type === "ERROR") throw apiErrorOf(event.object, 500);
    const object = event.object as T;
    const key = keyOf(object);
    if (event.type === "ADDED" || event.type === "MODIFIED") {
      this.#put(key, this.#objects.get(key), object);
    } else if (event.type === "DELETED") {
      this.#put(key, object, undefined);
    } else if (event.type !== "BOOKMARK") {
      throw new Error(`a watch event of unknown type ${JSON.stringify(event.type)}`);
    }
    this.#resourceVersion = object.metadata.resourceVersion;
  }

  #put(key: string, before: T | undefined, now: T | undefined): void {
    if (now === undefined) this.#objects.delete(key);
    else this.#objects.set(key, now);
    this.#options.onChange({
      ...(before === undefined ? {} : { before }),
      ...(now === undefined ? {} : { now }),
    });
  }
}

function keyOf(object: KubeObject): string {
  return `${object.metadata.namespace ?? ""}/${object.metadata.name}`;
}

function retryAfterMs(error: unknown): number {
  return error instanceof ApiError ? (error.retryAfterMs ?? 0) : 0;
}
