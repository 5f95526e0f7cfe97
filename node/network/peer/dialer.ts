// Opens connections to other members, always at the URLs that they advertise.

import type { ClientRequest, Agent as HttpAgent } from "node:http";
import type { Socket } from "node:net";
import { Agent, request } from "../../lib/net/node-http.ts";
import { invalidScheme } from "../../lib/net/peer-url.ts";
import { watchForStall } from "./stall.ts";

/** A custom function that connects to a peer URL. It replaces the plain TCP dial in order to add TLS. */
export type Connect = (url: URL) => Socket;

/**
 * Selects the connection pool. Each stream has a dedicated connection, because streams are long-lived and must not
 * block each other. Requests share a small keep-alive pool.
 */
export type PoolKind = "stream" | "request";

export interface PeerRequest {
  readonly url: URL;
  readonly path: string;
  readonly method: "GET" | "POST";
  readonly headers: Readonly<Record<string, string | number>>;
  readonly pool: PoolKind;
  /** The connection must be open within this time. */
  readonly dialTimeoutMs: number;
  /** The request fails when no byte is sent or received for this long. A function is re-evaluated for every check. */
  readonly idleTimeoutMs: number | (() => number);
}

/**
 * How long an idle connection stays in the pool. It is below the peer's idle timeout of 5 s, so that no request races
 * with the peer's close.
 */
const poolIdleTimeoutMs = 4500;

export class Dialer {
  readonly #agents: Readonly<Record<PoolKind, HttpAgent>>;
  readonly #connect: Connect | undefined;

  constructor(options: { readonly connect?: Connect; readonly connectionsMax?: number } = {}) {
    this.#connect = options.connect;
    const maxSockets = options.connectionsMax ?? 8;
    // Node closes an idle connection this long before the timeout that the peer announces. With its default of 1 s, every
    // probe would come just too late, and need a new TLS handshake.
    const pool = {
      keepAlive: true,
      maxSockets,
      timeout: poolIdleTimeoutMs,
      agentKeepAliveTimeoutBuffer: 500,
    };
    this.#agents = {
      stream: new Agent({ keepAlive: false }),
      request: new Agent(pool),
    };
    const { connect } = options;
    if (connect === undefined) return;
    for (const agent of Object.values(this.#agents)) {
      agent.createConnection = (spec) => connect((spec as unknown as { readonly peerUrl: URL }).peerUrl);
    }
  }

  /**
   * Opens a request. The caller writes the body, ends the request and listens for "response" and "error". Throws only
   * for a URL that could not be parsed, or one other than http when no `connect` was given.
   */
  open(spec: PeerRequest): ClientRequest {
    const { url, path, method, headers, dialTimeoutMs, idleTimeoutMs } = spec;
    if (url.protocol === invalidScheme) throw new Error(`cannot use the peer URL ${url.pathname}`);
    if (url.protocol !== "http:" && this.#connect === undefined) {
      throw new Error(`cannot reach ${url.href}: only http is set up`);
    }
    const options = {
      agent: this.#agents[spec.pool],
      host: bareHost(url),
      port: url.port === "" ? defaultPort(url) : Number(url.port),
      path,
      method,
      headers,
      // The agent pools connections by this option, because host and port do not include the path of a unix socket.
      ...(url.protocol.startsWith("unix") ? { socketPath: url.href } : {}),
      // The agent passes this on to `createConnection`.
      peerUrl: url,
    };
    const outgoing = request(options);
    const deadline = setTimeout(
      () => outgoing.destroy(new Error(`no connection to ${url.host} within ${dialTimeoutMs} ms`)),
      dialTimeoutMs,
    );
    const onConnected = (): void => clearTimeout(deadline);
    outgoing.on("socket", (socket) => {
      if (socket.connecting) socket.once("connect", onConnected);
      else onConnected();
    });
    outgoing.on("close", onConnected);
    const timeoutMs = typeof idleTimeoutMs === "number" ? () => idleTimeoutMs : idleTimeoutMs;
    watchForStall(outgoing, {
      timeoutMs,
      onStalled: () => outgoing.destroy(new Error(`${url.host} was silent for ${timeoutMs()} ms`)),
    });
    outgoing.setNoDelay(true);
    return outgoing;
  }

  /** Closes every connection, including those in use. */
  close(): void {
    for (const agent of Object.values(this.#agents)) agent.destroy();
  }
}

function bareHost(url: URL): string {
  return url.hostname.startsWith("[") ? url.hostname.slice(1, -1) : url.hostname;
}

function defaultPort(url: URL): number {
  return url.protocol === "https:" ? 443 : 80;
}
