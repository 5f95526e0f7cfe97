// Compares two lists of peer URLs as etcd does: they are the same if the strings are equal, either literally or after
// DNS resolution. A host resolves to its first address; "localhost" and unix socket paths are not resolved. Failed
// lookups are retried until a deadline, because a name may resolve only once other members have started. All
// comparisons of one instance share this deadline.

import { setTimeout as sleep } from "node:timers/promises";
import type { Logger } from "../lib/log.ts";
import { hostLookups } from "../lib/net/host-lookups.ts";

export interface SameUrlsOptions {
  /** Returns the first address of a host. Rejects when the host cannot be resolved. */
  readonly addressOf: (host: string) => Promise<string>;
  readonly deadlineMs: number;
  readonly retryMs: number;
}

/** etcd waits 30 s in total, and 1 s between attempts. */
const optionsDefault: SameUrlsOptions = {
  addressOf: async (host) => (await hostLookups.addressesOf(host))[0] as string,
  deadlineMs: 30_000,
  retryMs: 1_000,
};

export class SameUrls {
  readonly #log: Pick<Logger, "warn">;
  readonly #options: SameUrlsOptions;
  readonly #addresses = new Map<string, Promise<string>>();
  /** The deadline for all DNS lookups. It starts with the first lookup. */
  #deadline: AbortSignal | undefined;
  readonly #closed = new AbortController();

  constructor(log: Pick<Logger, "warn">, options: SameUrlsOptions = optionsDefault) {
    this.#log = log;
    this.#options = options;
  }

  /** Returns how the two lists differ, or undefined when they are the same. */
  async difference(some: readonly string[], others: readonly string[]): Promise<string | undefined> {
    if (isSameList(some, others)) return undefined;
    if (some.length !== others.length) return `${some.length} URLs, not ${others.length}`;
    try {
      const [a, b] = await Promise.all([this.#resolveAll(some), this.#resolveAll(others)]);
      const at = a.findIndex((url, i) => url !== b[i]);
      return at < 0 ? undefined : `resolved urls: "${a[at]}" != "${b[at]}"`;
    } catch (error) {
      return error instanceof Error ? error.message : String(error);
    }
  }

  /** Stops retrying the lookups of comparisons that nobody waits for. */
  close(): void {
    this.#closed.abort();
  }

  async #resolveAll(urls: readonly string[]): Promise<string[]> {
    return (await Promise.all(urls.map((url) => this.#resolve(url)))).sort();
  }

  async #resolve(url: string): Promise<string> {
    const [, scheme, host, port] = /^(https?:\/\/)\[?(.+?)\]?:(\d+)$/.exec(url) ?? [];
    if (host === undefined || host === "localhost") return url;
    const address = this.#addresses.getOrInsertComputed(host, () => this.#find(host, url));
    return `${scheme}${await address}:${port}`;
  }

  async #find(host: string, url: string): Promise<string> {
    const { addressOf, deadlineMs, retryMs } = this.#options;
    this.#deadline ??= AbortSignal.timeout(deadlineMs);
    const deadline = AbortSignal.any([this.#deadline, this.#closed.signal]);
    const timeout = new Error(`DNS lookup timed out after ${deadlineMs} ms`);
    const timedOut = new Promise<never>((_, reject) => {
      deadline.addEventListener("abort", () => reject(timeout));
    });
    let cause: unknown = timeout;
    while (!deadline.aborted) {
      try {
        return await Promise.race([addressOf(host), timedOut]);
      } catch (error) {
        if (this.#closed.signal.aborted) break;
        if (error !== timeout) cause = error;
        this.#log.warn("failed to resolve URL Host", { url, host, error });
        await sleep(retryMs, undefined, { signal: deadline }).catch(() => {});
      }
    }
    throw new Error(`failed to resolve "${url}" (${String(cause)})`, { cause });
  }
}

export function isSameList(some: readonly string[], others: readonly string[]): boolean {
  return [...some].sort().join() === [...others].sort().join();
}
