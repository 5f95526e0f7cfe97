// Keeps connections from taking the file descriptors that the member needs for its own files. A member that cannot open
// its store has to exit. The connections of all listeners are counted together, and Node closes any excess.
// etcd leaves them waiting in the kernel's accept queue; Node's servers cannot stop accepting while they listen.

import type { Server, Socket } from "node:net";
import type { Logger } from "../../lib/log.ts";

/** The kind of a listener's connections. Peer connections are still accepted after the client limit is reached. */
export type Caller = "client" | "member";

/** The file descriptors that clients cannot use, as in etcd. Clients still get at least a quarter of the limit. */
const reservedFromClients = 150;
/**
 * The file descriptors that neither clients nor peers can use. Together they still get at least half of the limit. An
 * idle member has 40 descriptors open, and 75 while it defragments and sends 4 snapshots. The rest of the reserve is
 * for outgoing peer connections.
 */
const reservedFromAll = 100;
/** The fraction of the limit below which the connection count must fall before rejections are logged again. */
const lowWaterMark = 0.9;

interface Listener {
  readonly server: Server;
  readonly caller: Caller;
  connectionCount: number;
}

export interface ConnectionLimitOptions {
  /** The process's file descriptor limit. Zero means that the limit is unknown, and connections are not limited. */
  readonly descriptorLimit: number;
  readonly log: Logger;
}

export class ConnectionLimit {
  readonly #options: ConnectionLimitOptions;
  readonly #clientsMax: number;
  readonly #connectionsMax: number;
  readonly #listeners: Listener[] = [];
  readonly #counts: Record<Caller, number> = { client: 0, member: 0 };
  #isRejecting = false;

  constructor(options: ConnectionLimitOptions) {
    this.#options = options;
    const limit = options.descriptorLimit === 0 ? Number.POSITIVE_INFINITY : options.descriptorLimit;
    this.#clientsMax = Math.max(limit - reservedFromClients, Math.floor(limit / 4));
    this.#connectionsMax = Math.max(limit - reservedFromAll, Math.floor(limit / 2));
  }

  /** Counts the connections that the server accepts, and limits them. Call it before the server listens. */
  watch(server: Server, caller: Caller): void {
    const listener: Listener = { server, caller, connectionCount: 0 };
    this.#listeners.push(listener);
    server.on("connection", (socket: Socket) => {
      this.#count(listener, 1);
      socket.once("close", () => this.#count(listener, -1));
    });
    server.on("drop", () => this.#onRejected());
    this.#updateLimits();
  }

  get #connectionCount(): number {
    return this.#counts.client + this.#counts.member;
  }

  #count(listener: Listener, change: 1 | -1): void {
    listener.connectionCount += change;
    this.#counts[listener.caller] += change;
    const isBelowLowWater =
      this.#counts.client < this.#clientsMax * lowWaterMark &&
      this.#connectionCount < this.#connectionsMax * lowWaterMark;
    if (isBelowLowWater) this.#isRejecting = false;
    this.#updateLimits();
  }

  /** Node applies `maxConnections` per server, so the connections of the other servers are subtracted. */
  #updateLimits(): void {
    for (const { server, caller, connectionCount } of this.#listeners) {
      const freeSlots = this.#connectionsMax - this.#connectionCount;
      const clientSlots = this.#clientsMax - this.#counts.client;
      const ownSlots = caller === "client" ? Math.min(freeSlots, clientSlots) : freeSlots;
      server.maxConnections = connectionCount + Math.max(0, ownSlots);
    }
  }

  #onRejected(): void {
    if (this.#isRejecting) return;
    this.#isRejecting = true;
    this.#options.log.warn("rejecting connections: file descriptor limit of the process is too low", {
      limit: this.#options.descriptorLimit,
      connections: this.#connectionCount,
    });
  }
}
