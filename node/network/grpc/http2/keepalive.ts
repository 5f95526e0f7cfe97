// Enforces the timeouts of one connection: pings idle clients, and closes the connection if the client is too slow.

export interface KeepaliveOptions {
  /** A connection that was idle this long is pinged. Zero turns pings off. */
  readonly intervalMs: number;
  /** A client that does not acknowledge a ping within this time is considered dead. */
  readonly timeoutMs: number;
  /** The minimum interval between a client's pings while it has active calls. */
  readonly minIntervalMs: number;
}

/** The first settings of a client must arrive within this time after its connection was accepted. */
const handshakeMsMax = 10_000;
/** The time limit for receiving the rest of a frame or header block after it has started. */
const frameMsMax = 30_000;
/** A client that reads nothing for this long is considered dead, and its connection is closed. */
const stallMsMax = 60_000;

export type Verdict = "fine" | "ping" | "slow" | "gone";

export class Keepalive {
  readonly #options: KeepaliveOptions;
  readonly #startedMs: number;
  #frameBeganMs = 0;
  #congestedMs = 0;
  #lastActiveMs: number;
  #hadBytes = false;
  #pingedMs: number | undefined;

  constructor(options: KeepaliveOptions, nowMs: number) {
    this.#options = options;
    this.#startedMs = nowMs;
    this.#lastActiveMs = nowMs;
  }

  /** This runs for every received chunk, so it does not read the clock. */
  onBytes(): void {
    this.#hadBytes = true;
  }

  onFrameBegins(nowMs: number): void {
    this.#frameBeganMs = nowMs;
  }

  onCongested(nowMs: number): void {
    this.#congestedMs = nowMs;
  }

  sweep(
    nowMs: number,
    state: { readonly isHandshakeOpen: boolean; readonly isFrameOpen: boolean; readonly isStalled: boolean },
  ): Verdict {
    if (state.isHandshakeOpen && nowMs - this.#startedMs > handshakeMsMax) return "slow";
    if (state.isFrameOpen && nowMs - this.#frameBeganMs > frameMsMax) return "slow";
    if (state.isStalled) return nowMs - this.#congestedMs > stallMsMax ? "gone" : "fine";
    if (this.#hadBytes) {
      this.#hadBytes = false;
      this.#pingedMs = undefined;
      this.#lastActiveMs = nowMs;
      return "fine";
    }
    const { intervalMs, timeoutMs } = this.#options;
    if (this.#pingedMs !== undefined) return nowMs - this.#pingedMs > timeoutMs ? "gone" : "fine";
    if (intervalMs <= 0 || nowMs - this.#lastActiveMs < intervalMs) return "fine";
    this.#pingedMs = nowMs;
    return "ping";
  }
}
