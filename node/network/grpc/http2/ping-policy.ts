// Enforces the keepalive policy as a Go server does: more than two early pings close the connection.
// Clients also ping once per round trip while they receive a large response, to estimate the bandwidth-delay product.
// These pings are accepted, because sending a response to the client resets the count of early pings.

const strikesMax = 2;
/** The minimum interval between pings of a client without active calls. */
const idleIntervalMs = 2 * 60 * 60 * 1000;

export class PingPolicy {
  readonly #minIntervalMs: number;
  #strikes = 0;
  #lastMs = Number.NEGATIVE_INFINITY;

  constructor(minIntervalMs: number) {
    this.#minIntervalMs = minIntervalMs;
  }

  /**
   * Returns false when the client pings too often. `hadResponse` is true if headers or data were sent to it since its
   * last ping.
   */
  onPing(nowMs: number, client: { readonly hasCalls: boolean; readonly hadResponse: boolean }): boolean {
    const intervalMs = nowMs - this.#lastMs;
    this.#lastMs = nowMs;
    if (client.hadResponse) this.#strikes = 0;
    else if (intervalMs < (client.hasCalls ? this.#minIntervalMs : idleIntervalMs)) this.#strikes += 1;
    return this.#strikes <= strikesMax;
  }
}
