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
const handshakeTimeoutMs = 10_000;
/** The time limit for receiving the rest of a frame or header block after it has started. */
const frameTimeoutMs = 30_000;
/** A client that reads nothing for this long is considered dead, and its connection is closed. */
const stallTimeoutMs = 60_000;

export type KeepaliveVerdict = "fine" | "ping" | "slow" | "gone";

export class Keepalive {
  readonly #options: KeepaliveOptions;
  readonly #startedMs: number;
  #frameStartMs = 0;
  #congestedAtMs = 0;
  #lastActiveMs: number;
  #hasReceivedBytes = false;
  #pingSentAtMs: number | undefined;

  constructor(options: KeepaliveOptions, nowMs: number) {
    this.#options = options;
    this.#startedMs = nowMs;
    this.#lastActiveMs = nowMs;
  }

  /** Records that the client is active. This runs for every received chunk, so it does not read the clock. */
  onBytes(): void {
    this.#hasReceivedBytes = true;
  }

  onFrameBegins(nowMs: number): void {
    this.#frameStartMs = nowMs;
  }

  onCongested(nowMs: number): void {
    this.#congestedAtMs = nowMs;
  }

  sweep(
    nowMs: number,
    state: { readonly isInHandshake: boolean; readonly isMidFrame: boolean; readonly isStalled: boolean },
  ): KeepaliveVerdict {
    if (state.isInHandshake && nowMs - this.#startedMs > handshakeTimeoutMs) return "slow";
    if (state.isMidFrame && nowMs - this.#frameStartMs > frameTimeoutMs) return "slow";
    if (state.isStalled) return nowMs - this.#congestedAtMs > stallTimeoutMs ? "gone" : "fine";
    if (this.#hasReceivedBytes) {
      this.#hasReceivedBytes = false;
      this.#pingSentAtMs = undefined;
      this.#lastActiveMs = nowMs;
      return "fine";
    }
    const { intervalMs, timeoutMs } = this.#options;
    if (this.#pingSentAtMs !== undefined) return nowMs - this.#pingSentAtMs > timeoutMs ? "gone" : "fine";
    if (intervalMs <= 0 || nowMs - this.#lastActiveMs < intervalMs) return "fine";
    this.#pingSentAtMs = nowMs;
    return "ping";
  }
}
