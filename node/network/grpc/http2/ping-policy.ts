// Enforces the keepalive policy as grpc-go does: the third ping that violates the minimum interval closes the
// connection. Clients also ping once per round trip during a large response, to estimate the bandwidth-delay product.
// Those pings are accepted, because sending a response resets the count of violations.

const strikesMax = 2;
/** The minimum interval between pings of a client without active calls. */
const idleIntervalMs = 2 * 60 * 60 * 1000;

export class PingPolicy {
  readonly #minIntervalMs: number;
  #strikes = 0;
  #lastPingMs = Number.NEGATIVE_INFINITY;

  constructor(minIntervalMs: number) {
    this.#minIntervalMs = minIntervalMs;
  }

  /**
   * Returns false when the client pings too often. `hadResponse` is true if headers or data were sent to it since its
   * last ping.
   */
  onPing(nowMs: number, client: { readonly hasCalls: boolean; readonly hadResponse: boolean }): boolean {
    const intervalMs = nowMs - this.#lastPingMs;
    this.#lastPingMs = nowMs;
    if (client.hadResponse) this.#strikes = 0;
    else if (intervalMs < (client.hasCalls ? this.#minIntervalMs : idleIntervalMs)) this.#strikes += 1;
    return this.#strikes <= strikesMax;
  }
}
