// Caches members' KV hashes. Hashing reads the whole database and may outlast a reconcile, so a result is reused for a minute.
import { LongCalls } from "./long-calls.ts";

const waitMs = 5_000;
const cacheTtlMs = 60_000;
const resultsMax = 1_000;

export class KvHashes<T = string> {
  readonly #nowMs: () => number;
  readonly #calls: LongCalls;
  readonly #results = new Map<string, { readonly atMs: number; readonly hash: T | undefined }>();

  constructor(nowMs: () => number = () => performance.now(), callWaitMs: number = waitMs) {
    this.#nowMs = nowMs;
    this.#calls = new LongCalls(callWaitMs);
  }

  /** Resolves to undefined while the request is running, or if it failed. */
  async of(member: string, requestHash: () => Promise<T>): Promise<T | undefined> {
    const cached = this.#results.get(member);
    if (cached !== undefined && this.#nowMs() - cached.atMs < cacheTtlMs) return cached.hash;
    this.#results.delete(member);
    await this.#calls.joinOrStart(member, async () => {
      const hash = await requestHash().catch(() => undefined);
      this.#results.set(member, { atMs: this.#nowMs(), hash });
      const [oldest] = this.#results.keys();
      if (this.#results.size > resultsMax && oldest !== undefined) this.#results.delete(oldest);
    });
    return this.#results.get(member)?.hash;
  }
}
