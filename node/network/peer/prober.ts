// Measures the round-trip time to a peer with a small request every few seconds. This also keeps a connection open.

import { textOf } from "../../lib/bytes.ts";
import type { Clock, Timer } from "../../lib/clock.ts";
import { hexId, type NodeId } from "../../lib/ids.ts";
import { type Call, call } from "./call.ts";
import { errorText } from "./peer-status.ts";
import type { PeerSettings } from "./settings.ts";
import type { UrlPicker } from "./url-picker.ts";

/** A warning is logged when the clocks of two members differ by more than this. */
const clockDriftMsMax = 1000;

export class Prober {
  readonly #settings: PeerSettings;
  readonly #peerId: NodeId;
  readonly #picker: UrlPicker;
  #timer: Timer | undefined;
  #inFlight: Call | undefined;
  #isStopped = false;

  constructor(settings: PeerSettings, peerId: NodeId, picker: UrlPicker) {
    this.#settings = settings;
    this.#peerId = peerId;
    this.#picker = picker;
  }

  start(): void {
    const { clock, limits } = this.#settings;
    this.#timer = clock.after(limits.probeIntervalMs, () => void this.#probe(clock), "periodic");
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
    this.#inFlight?.abort();
  }

  async #probe(clock: Clock): Promise<void> {
    const { dialer, limits, logger, metrics } = this.#settings;
    const startMs = clock.nowMs();
    const remote = hexId(this.#peerId);
    try {
      this.#inFlight = call(dialer, {
        url: this.#picker.get(),
        path: "/raft/probing",
        method: "GET",
        headers: {},
        pool: "request",
        dialTimeoutMs: limits.dialTimeoutMs,
        idleTimeoutMs: limits.readTimeoutMs,
      });
      const { status, body } = await this.#inFlight.response;
      const roundTripMs = clock.nowMs() - startMs;
      const peerNowMs = readHealth(status, textOf(body));
      metrics.roundTripSeconds(remote, roundTripMs / 1000);
      const driftMs = Date.now() - roundTripMs / 2 - peerNowMs;
      if (Math.abs(driftMs) > clockDriftMsMax) {
        logger.warn("prober found high clock drift", {
          "remote-peer-id": remote,
          "clock-drift": `${driftMs}ms`,
          rtt: `${roundTripMs}ms`,
        });
      }
    } catch (error) {
      if (!this.#isStopped) {
        const fields = { "remote-peer-id": remote, error: errorText(error) };
        logger.warn("prober detected unhealthy status", fields);
      }
    }
    if (!this.#isStopped) this.start();
  }
}

/** Returns the time on the peer's clock. Throws unless the response says that the peer is healthy. */
function readHealth(status: number, text: string): number {
  if (status !== 200) throw new Error(`got unexpected HTTP status code ${status}`);
  const health = JSON.parse(text) as { readonly OK?: unknown; readonly Now?: unknown };
  const nowMs = typeof health.Now === "string" ? Date.parse(health.Now) : Number.NaN;
  if (health.OK !== true || Number.isNaN(nowMs))
    throw new Error("the peer does not report that it is healthy");
  return nowMs;
}
