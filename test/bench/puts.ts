// Small puts beside something large, and how long they waited for it.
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

/** Writers that put one key after the other until they are stopped. */
export class Puts {
  readonly #clients: readonly TestClient[];
  readonly #lanes: readonly Promise<void>[];
  readonly #tookMs: number[] = [];
  #lastMs = performance.now();
  #stallMs = 0;
  #refused = 0;
  #isStopped = false;

  constructor(member: Member) {
    this.#clients = Array.from({ length: writers }, () => new TestClient(member.endpoint));
    this.#lanes = this.#clients.map((client, lane) => this.#write(client, lane));
  }

  /** The number of puts that were acknowledged. */
  get count(): number {
    return this.#tookMs.length;
  }

  /** Forgets the puts so far, which were a warm-up. */
  restart(): void {
    this.#tookMs.length = 0;
    this.#stallMs = 0;
  }

  async #write(client: TestClient, lane: number): Promise<void> {
    while (!this.#isStopped) {
      const startedMs = performance.now();
      const outcome = await client.call("Put", { key: `during/${lane}`, value: "x".repeat(100) });
      if (!outcome.ok) {
        this.#refused++;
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
    await Promise.all(this.#lanes);
    for (const client of this.#clients) client.close();
    this.#tookMs.sort((a, b) => a - b);
    return {
      "no put answered, ms": this.#stallMs,
      "put p99 ms": quantile(this.#tookMs, 0.99),
      "puts refused": this.#refused,
    };
  }
}
