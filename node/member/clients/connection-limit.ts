// Keeps connections from taking the file descriptors that the member needs for its own files. A member that cannot open
// its store has to end. The connections of all listeners are counted together, and Node closes further ones at once.
// etcd leaves them waiting in the kernel's accept queue; Node's servers cannot stop accepting while they listen.

import type { Server, Socket } from "node:net";
import type { Logger } from "../../lib/log.ts";

/** The kind of caller at a listener. Other members are still accepted when clients are refused. */
export type Caller = "client" | "member";

/** Clients never get the last 150 descriptors, as in etcd. Where the limit is small, they get a quarter of it. */
const keptFromClients = 150;
/**
 * Clients and other members together never get the last 100. Where the limit is small, they get half of it. An idle
 * member has 40 descriptors open, and one that defragments and sends four snapshots has 75. The rest is for connections
 * that it opens to members.
 */
const keptFromAll = 100;
/** A refusal is logged again after the connections have fallen below this part of what is allowed. */
const relievedPart = 0.9;

interface Listener {
  readonly server: Server;
  readonly caller: Caller;
  connectionCount: number;
}

export interface ConnectionLimitOptions {
  /** How many files the process may open. With zero, the number is unknown and nothing is refused. */
  readonly descriptorLimit: number;
  readonly log: Logger;
}

export class ConnectionLimit {
  readonly #options: ConnectionLimitOptions;
  readonly #clientsMax: number;
  readonly #connectionsMax: number;
  readonly #listeners: Listener[] = [];
  readonly #counts: Record<Caller, number> = { client: 0, member: 0 };
  #isRefusing = false;

  constructor(options: ConnectionLimitOptions) {
    this.#options = options;
    const limit = options.descriptorLimit === 0 ? Number.POSITIVE_INFINITY : options.descriptorLimit;
    this.#clientsMax = Math.max(limit - keptFromClients, Math.floor(limit / 4));
    this.#connectionsMax = Math.max(limit - keptFromAll, Math.floor(limit / 2));
  }

  /** Counts the connections that the server accepts, and limits them. Call it before the server listens. */
  watch(server: Server, caller: Caller): void {
    const listener: Listener = { server, caller, connectionCount: 0 };
    this.#listeners.push(listener);
    server.on("connection", (socket: Socket) => {
      this.#count(listener, 1);
      socket.once("close", () => this.#count(listener, -1));
    });
    server.on("drop", () => this.#onRefused());
    this.#share();
  }

  get #connectionCount(): number {
    return this.#counts.client + this.#counts.member;
  }

  #count(listener: Listener, change: 1 | -1): void {
    listener.connectionCount += change;
    this.#counts[listener.caller] += change;
    const isRelieved =
      this.#counts.client < this.#clientsMax * relievedPart &&
      this.#connectionCount < this.#connectionsMax * relievedPart;
    if (isRelieved) this.#isRefusing = false;
    this.#share();
  }

  /** Node compares `maxConnections` with the connections of that server only, so those of the others are subtracted. */
  #share(): void {
    for (const { server, caller, connectionCount } of this.#listeners) {
      const room = this.#connectionsMax - this.#connectionCount;
      const clientSlots = this.#clientsMax - this.#counts.client;
      const ownRoom = caller === "client" ? Math.min(room, clientSlots) : room;
      server.maxConnections = connectionCount + Math.max(0, ownRoom);
    }
  }

  #onRefused(): void {
    if (this.#isRefusing) return;
    this.#isRefusing = true;
    this.#options.log.warn("refusing connections: file descriptor limit of the process is too low", {
      limit: this.#options.descriptorLimit,
      connections: this.#connectionCount,
    });
  }
}
