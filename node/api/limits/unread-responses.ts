// Tracks the finished responses that hold memory until their clients have read them, and detects stalled responses. It
// counts timer ticks instead of reading the clock, so a pause of the member does not count as a stall of its clients.

import type { Clock } from "../../lib/clock.ts";
import type { Logger } from "../../lib/log.ts";
import { slowReader } from "../../lib/maintenance-limits.ts";
import type { Call } from "../call.ts";

export interface UnreadResponsesOptions {
  readonly clock: Clock;
  readonly log: Logger;
  /** Called once a second while there are unread responses. */
  readonly onTick: () => void;
}

export interface StalledResponse<Client> {
  readonly client: Client;
  readonly stalledSeconds: number;
  /** Drops the rest of the response, which fails its request and frees its memory. */
  readonly evict: () => void;
}

interface UnreadResponse<Client> {
  readonly client: Client;
  readonly call: Call;
  readonly bytes: number;
  /** The time since the client last made progress in reading this response, and the bytes that it has read since. */
  stalledSeconds: number;
  readBytes: number;
}

/** The least that a client must read to reset its stall timer, so that a very slow reader cannot hold memory forever. */
const progressMin = { bytes: 64 * 1024, share: slowReader.share } as const;

export class UnreadResponses<Client> {
  readonly #options: UnreadResponsesOptions;
  /** The unread responses, oldest first. */
  readonly #responses = new Set<UnreadResponse<Client>>();
  readonly #bytesByClient = new Map<Client, number>();
  #isTicking = false;

  constructor(options: UnreadResponsesOptions) {
    this.#options = options;
  }

  /** Returns an idempotent function that stops tracking the response. */
  add(client: Client, call: Call, bytes: number): () => void {
    const unread = { client, call, bytes, stalledSeconds: 0, readBytes: 0 };
    this.#responses.add(unread);
    this.#count(client, bytes);
    this.#tickSoon();
    return () => {
      if (this.#responses.delete(unread)) this.#count(client, -bytes);
    };
  }

  bytesOf(client: Client): number {
    return this.#bytesByClient.get(client) ?? 0;
  }

  /** Yields the responses whose clients have stalled for at least `seconds`, oldest first. */
  *stalledFor(seconds: number): Generator<StalledResponse<Client>> {
    for (const unread of this.#responses) {
      const { client, stalledSeconds } = unread;
      if (stalledSeconds >= seconds) yield { client, stalledSeconds, evict: () => this.#evict(unread) };
    }
  }

  #evict({ call, bytes, stalledSeconds }: UnreadResponse<Client>): void {
    const { delivery } = call;
    if (delivery === undefined) return;
    this.#options.log.warn("evicted a response that its client does not read, because other requests wait", {
      remote: delivery.remote,
      "response-bytes": bytes,
      "stalled-seconds": stalledSeconds,
    });
    delivery.evict();
  }

  #count(client: Client, change: number): void {
    const bytes = this.bytesOf(client) + change;
    if (bytes === 0) this.#bytesByClient.delete(client);
    else this.#bytesByClient.set(client, bytes);
  }

  #tickSoon(): void {
    if (this.#isTicking || this.#responses.size === 0) return;
    this.#isTicking = true;
    this.#options.clock.after(1000, () => this.#tick());
  }

  #tick(): void {
    this.#isTicking = false;
    for (const unread of this.#responses) {
      unread.readBytes += unread.call.delivery?.takeReadBytes() ?? 0;
      if (unread.readBytes < Math.max(progressMin.bytes, progressMin.share * unread.bytes)) {
        unread.stalledSeconds++;
      } else unread.stalledSeconds = unread.readBytes = 0;
    }
    this.#options.onTick();
    this.#tickSoon();
  }
}
