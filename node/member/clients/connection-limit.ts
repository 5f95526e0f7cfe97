// Keeps connections from taking the file descriptors that the member needs for its own files. A member that cannot open
// its store has to exit. The connections of all listeners are counted together, and Node closes any excess.
// etcd leaves them waiting in the kernel's accept queue; Node's servers cannot stop accepting while they listen.
//
// Client connections also count against the member's memory (api/limits/client-memory.ts).
//
// A metrics listener accepts every connection, because a rejected probe gets a working member restarted. It closes an
// older connection instead. Metrics connections have a reserve, and beyond it borrow the slots that clients leave free.

import type { Server, Socket } from "node:net";
import type { ClientMemory } from "../../api/limits/client-memory.ts";
import type { Logger } from "../../lib/log.ts";

/** The kind of a listener's connections. Peer connections are still accepted after the client limit is reached. */
export type Caller = "client" | "member" | "metrics";

/** The file descriptors that clients cannot use, as in etcd. Clients still get at least a quarter of the limit. */
const reservedFromClients = 150;
/**
 * The file descriptors that neither clients nor peers can use. Together they still get at least half of the limit. An
 * idle member has 40 descriptors open, and 75 while it defragments and sends 4 snapshots. The rest of the reserve is
 * for outgoing peer connections.
 */
const reservedFromAll = 100;
/** The connections that are left for probes and scrapes when clients and peers have taken all others. */
const reservedForMetrics = 10;
/** The limit on metrics connections. It is below a listener's limit on TLS handshakes, which would reject a probe. */
const metricsMax = 500;
/** The fraction of the limit below which the connection count must fall before rejections are logged again. */
const lowWaterMark = 0.9;

/** The RSS of an idle connection, rounded up. With TLS, most of it is buffers, which grow with the first large messages. */
const connectionBytes = { plaintext: 12 * 1024, tls: 80 * 1024 } as const;

/** Where the connections of a client listener are counted. */
export interface ConnectionCost {
  readonly memory: Pick<ClientMemory, "connectionBytes" | "connectionBytesMax">;
  readonly kind: keyof typeof connectionBytes;
}

interface Listener {
  readonly cost: ConnectionCost | undefined;
  readonly server: Server;
  readonly caller: Exclude<Caller, "metrics">;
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
  readonly #metricsReserve: number;
  /** The metrics connections, oldest first. The other counts leave them out. */
  readonly #metrics = new Set<Socket>();
  readonly #listeners: Listener[] = [];
  readonly #counts: Record<Listener["caller"], number> = { client: 0, member: 0 };
  #isRejecting = false;

  constructor(options: ConnectionLimitOptions) {
    this.#options = options;
    const limit = options.descriptorLimit === 0 ? Number.POSITIVE_INFINITY : options.descriptorLimit;
    this.#clientsMax = Math.max(limit - reservedFromClients, Math.floor(limit / 4));
    const allMax = Math.max(limit - reservedFromAll, Math.floor(limit / 2));
    this.#metricsReserve = Math.min(reservedForMetrics, Math.floor(allMax / 6));
    this.#connectionsMax = allMax - this.#metricsReserve;
  }

  /** Counts the connections that the server accepts, and limits them. Call it before the server listens. */
  watch(server: Server, caller: Caller, cost?: ConnectionCost): void {
    if (caller === "metrics") {
      server.on("connection", (socket: Socket) => {
        this.#trimMetrics(1);
        this.#metrics.add(socket.once("close", () => this.#metrics.delete(socket)));
      });
      return;
    }
    const listener: Listener = { server, caller, cost, connectionCount: 0 };
    this.#listeners.push(listener);
    server.on("connection", (socket: Socket) => {
      this.#count(listener, 1);
      this.#trimMetrics(0);
      socket.once("close", () => this.#count(listener, -1));
    });
    server.on("drop", () => this.#onRejected(listener));
    this.#updateLimits();
  }

  get #connectionCount(): number {
    return this.#counts.client + this.#counts.member;
  }

  /** The number of further connections that clients may open. */
  get #clientSlots(): number {
    return Math.min(this.#connectionsMax - this.#connectionCount, this.#clientsMax - this.#counts.client);
  }

  /** Closes an old metrics connection if there is no slot for the others and `added` more. */
  #trimMetrics(added: 0 | 1): void {
    if (this.#metrics.size + added <= Math.min(metricsMax, this.#metricsReserve + this.#clientSlots)) return;
    const all = [...this.#metrics];
    // Spare a probe: it has sent its request or TLS handshake, and in plaintext it has not received anything yet.
    const silent = all.filter(({ bytesRead }) => bytesRead === 0);
    const candidates = silent.length > all.length / 2 ? silent : all;
    const closed = candidates.find((one) => one.bytesRead === 0 || one.bytesWritten > 0) ?? all[0];
    if (closed !== undefined) this.#metrics.delete(closed.destroy());
  }

  #count(listener: Listener, change: 1 | -1): void {
    listener.connectionCount += change;
    this.#counts[listener.caller] += change;
    const { cost } = listener;
    if (cost !== undefined) cost.memory.connectionBytes += change * connectionBytes[cost.kind];
    const isBelowLowWater =
      (cost === undefined || cost.memory.connectionBytes < cost.memory.connectionBytesMax * lowWaterMark) &&
      this.#counts.client < this.#clientsMax * lowWaterMark &&
      this.#connectionCount < this.#connectionsMax * lowWaterMark;
    if (isBelowLowWater) this.#isRejecting = false;
    this.#updateLimits();
  }

  /** Node applies `maxConnections` per server, so the connections of the other servers are subtracted. */
  #updateLimits(): void {
    for (const { server, caller, cost, connectionCount } of this.#listeners) {
      const freeSlots = this.#connectionsMax - this.#connectionCount;
      const ownSlots = caller === "client" ? this.#clientSlots : freeSlots;
      server.maxConnections = connectionCount + Math.max(0, Math.min(ownSlots, memorySlotsOf(cost)));
    }
  }

  #onRejected({ cost }: Listener): void {
    // Watchers and streams may have freed memory since a connection was last counted.
    this.#updateLimits();
    if (this.#isRejecting) return;
    this.#isRejecting = true;
    const { log, descriptorLimit: limit } = this.#options;
    const connections = this.#connectionCount;
    if (cost !== undefined && this.#clientSlots > 0)
      log.warn("rejecting connections: memory limit of the process is too low", { connections });
    else
      log.warn("rejecting connections: file descriptor limit of the process is too low", {
        limit,
        connections,
      });
  }
}

function memorySlotsOf(cost: ConnectionCost | undefined): number {
  if (cost === undefined) return Number.POSITIVE_INFINITY;
  const { memory, kind } = cost;
  return Math.floor((memory.connectionBytesMax - memory.connectionBytes) / connectionBytes[kind]);
}
