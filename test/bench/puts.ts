// Sends small puts during a large operation, and measures how long they are delayed.
import { TestClient } from "../conformance/client.ts";
import type { Member } from "../tools/member.ts";
import { quantile } from "./load.ts";

const writers = 4;

export type PutFigures = {
  /** The longest time in which no put was acknowledged. */
  readonly "no put answered, ms": number;
  readonly "put p99 ms": number;
  readonly "puts refused": number;
};

/** Concurrent writers that each send puts sequentially until they are stopped. */
export class Puts {
  readonly #clients: readonly TestClient[];
  readonly #writers: readonly Promise<void>[];
  readonly #tookMs: number[] = [];
  #lastMs = performance.now();
  #stallMs = 0;
  #failedCount = 0;
  #isStopped = false;

  constructor(member: Member) {
    this.#clients = Array.from({ length: writers }, () => new TestClient(member.endpoint));
    this.#writers = this.#clients.map((client, worker) => this.#write(client, worker));
  }

  /** The number of puts that were acknowledged. */
  get count(): number {
    return this.#tookMs.length;
  }

  /** Discards the measurements so far, which were a warm-up. */
  restart(): void {
    this.#tookMs.length = 0;
    this.#stallMs = 0;
  }

  async #write(client: TestClient, worker: number): Promise<void> {
    while (!this.#isStopped) {
      const startedMs = performance.now();
      const outcome = await client.call("Put", { key: `during/${worker}`, value: "x".repeat(100) });
      if (!outcome.ok) {
        this.#failedCount++;
        continue;
      }
      const nowMs = performance.now();
      this.#tookMs.push(nowMs - startedMs);
      this.#stallMs = Math.max(this.#stallMs, nowMs - this.#lastMs);
      this.#lastMs = nowMs;
    }
  }

  async stop(): Promise<PutFigures> {
    this.#isStopped = true;
    await Promise.all(this.#writers);
    for (const client of this.#clients) client.close();
    this.#tookMs.sort((a, b) => a - b);
    return {
      "no put answered, ms": this.#stallMs,
      "put p99 ms": quantile(this.#tookMs, 0.99),
      "puts refused": this.#failedCount,
    };
  }
}
