// The body of an answer, whose pieces are made when the client has room for them.

import { Readable } from "node:stream";
import type { Delivery } from "../../../api/call.ts";

/** After this much the next piece waits for another turn of the event loop. A quick client would get all in one turn. */
const turnBytesMax = 256 * 1024;

export interface PulledBodyOptions {
  /** Returns the next piece, or undefined after the last. */
  readonly next: () => Promise<Uint8Array | undefined>;
  /** Called once, when the body is complete or nobody reads it any more. */
  readonly onGone: () => void;
  /** A client that reads nothing for this long loses the rest. Undefined means that there is no limit. */
  readonly stallMs: number | undefined;
  /** Aborted when the client is gone, which may happen before anybody reads the body. */
  readonly signal: AbortSignal;
}

/** Lets admission control watch the body of a call, and evict it. */
export class BodyDelivery implements Delivery {
  readonly remote: string;
  /** Undefined until the response has begun. */
  body: PulledBody | undefined;
  #bytesBefore = 0;

  constructor(remote: string) {
    this.remote = remote;
  }

  takeReadBytes(): number {
    const bytes = (this.body?.givenBytes ?? 0) - this.#bytesBefore;
    this.#bytesBefore += bytes;
    return bytes;
  }

  evict(): void {
    this.body?.destroy(new Error("the client does not read its response"));
  }
}

export class PulledBody extends Readable {
  /** The bytes that were handed out so far. */
  givenBytes = 0;
  /** Dropped with the body, so that a connection that lingers does not keep the response in memory. */
  #options: PulledBodyOptions | undefined;
  readonly #onSignal = (): void => {
    this.destroy();
  };
  #stall: NodeJS.Timeout | undefined;
  /** The bytes that were handed out since the last wait. */
  #turnBytes = 0;

  constructor(options: PulledBodyOptions) {
    super();
    this.#options = options;
    if (options.signal.aborted) this.destroy();
    else options.signal.addEventListener("abort", this.#onSignal);
  }

  override _read(): void {
    clearTimeout(this.#stall);
    if (this.#turnBytes < turnBytesMax) {
      this.#pull();
      return;
    }
    this.#turnBytes = 0;
    setImmediate(() => this.#pull());
  }

  #pull(): void {
    this.#options?.next().then(
      (piece) => this.#give(piece),
      (error) => this.destroy(error),
    );
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    clearTimeout(this.#stall);
    this.#options?.signal.removeEventListener("abort", this.#onSignal);
    this.#options?.onGone();
    this.#options = undefined;
    done(error);
  }

  #give(piece: Uint8Array | undefined): void {
    if (this.#options === undefined) return;
    const { stallMs } = this.#options;
    if (stallMs !== undefined) {
      this.#stall = setTimeout(() => this.destroy(new Error("the client takes nothing")), stallMs);
    }
    this.#turnBytes += piece?.length ?? 0;
    this.givenBytes += piece?.length ?? 0;
    this.push(piece ?? null);
  }
}
