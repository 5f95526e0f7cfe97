// A response body whose pieces are produced on demand, as the client reads them.

import { Readable } from "node:stream";
import type { Delivery } from "../../../api/call.ts";

/** How many bytes are sent before yielding to the event loop, so that a fast client cannot monopolize it. */
const turnBytesMax = 256 * 1024;

export interface PulledBodyOptions {
  /** Returns the next piece, or undefined after the last. */
  readonly next: () => Promise<Uint8Array | undefined>;
  /** Called once, when the body is complete or destroyed. */
  readonly onDone: () => void;
  /** The body is aborted if the client reads nothing for this long. Undefined means no limit. */
  readonly stallMs: number | undefined;
  /** Aborted when the client disconnects, which may happen before the body is first read. */
  readonly signal: AbortSignal;
}

/** Lets admission control monitor the progress of a response body, and evict it. */
export class BodyDelivery implements Delivery {
  readonly remote: string;
  /** The response body, or undefined until the response has started. */
  body: PulledBody | undefined;
  #reportedBytes = 0;

  constructor(remote: string) {
    this.remote = remote;
  }

  takeReadBytes(): number {
    const bytes = (this.body?.pushedBytes ?? 0) - this.#reportedBytes;
    this.#reportedBytes += bytes;
    return bytes;
  }

  evict(): void {
    this.body?.destroy(new Error("the client does not read its response"));
  }
}

export class PulledBody extends Readable {
  /** The bytes pushed to the reader so far. */
  pushedBytes = 0;
  /** The options are dropped on destroy, so that a lingering connection does not keep the response in memory. */
  #options: PulledBodyOptions | undefined;
  readonly #onSignal = (): void => {
    this.destroy();
  };
  #stallTimer: NodeJS.Timeout | undefined;
  /** The bytes pushed since the last yield to the event loop. */
  #turnBytes = 0;

  constructor(options: PulledBodyOptions) {
    super();
    this.#options = options;
    if (options.signal.aborted) this.destroy();
    else options.signal.addEventListener("abort", this.#onSignal);
  }

  override _read(): void {
    clearTimeout(this.#stallTimer);
    if (this.#turnBytes < turnBytesMax) {
      this.#pull();
      return;
    }
    this.#turnBytes = 0;
    setImmediate(() => this.#pull());
  }

  #pull(): void {
    this.#options?.next().then(
      (piece) => this.#pushChunk(piece),
      (error) => this.destroy(error),
    );
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    clearTimeout(this.#stallTimer);
    this.#options?.signal.removeEventListener("abort", this.#onSignal);
    this.#options?.onDone();
    this.#options = undefined;
    done(error);
  }

  #pushChunk(piece: Uint8Array | undefined): void {
    if (this.#options === undefined) return;
    const { stallMs } = this.#options;
    if (stallMs !== undefined) {
      this.#stallTimer = setTimeout(() => this.destroy(new Error("the client takes nothing")), stallMs);
    }
    this.#turnBytes += piece?.length ?? 0;
    this.pushedBytes += piece?.length ?? 0;
    this.push(piece ?? null);
  }
}
