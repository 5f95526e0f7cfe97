// Resolves host names with the system's resolver. getaddrinfo blocks a thread of libuv's pool and cannot be cancelled, so
// each name has at most one call in flight, and a dead name costs one thread however often it is dialed. A call may never
// return: glibc has no timeout for DNS over TCP. So after a deadline, the name is looked up with direct queries, which need
// no thread. Tested with fake resolvers, and with the real ones in test/e2e/hosts/dns.test.ts.

import { lookup } from "node:dns/promises";
import { isIP } from "node:net";
import { domainToASCII } from "node:url";
import { inLookupShare, lookupThreadsMax } from "../thread-pool.ts";
import { dnsRecords, lookupError } from "./dns-records.ts";

/** A lookup either precedes a connection of this process, or checks a name in the certificate of an incoming one. */
export type Purpose = "dial" | "certificate";

/**
 * A call of getaddrinfo starts only while fewer than `running` are in flight, and waits only if fewer than `waiting` do.
 * A direct lookup has two sockets, and fails while `direct` others run.
 */
export const lookupLimits = {
  dial: { running: lookupThreadsMax, waiting: 1_024, direct: 64 },
  /** This allows for 16 slow names. Other hosts choose these names, so some threads and places are kept from them. */
  certificate: { running: 17, waiting: 256, direct: 32 },
} as const;

/** How long a lookup relies on getaddrinfo alone. This is glibc's default timeout for a name server that is silent. */
export const lookupDeadlineMs = 10_000;
/** How long a finished lookup is still shared, because a dead peer is dialed many times a second. */
const reuseMs = 250;
/** This is more than the lookups that can run and wait. The name that was dialed longest ago is forgotten. */
const dialedMax = 4_096;
/** Kept here, because `installLookup` replaces the module's function. */
const nodeLookup = lookup;

type Resolve = (name: string) => Promise<readonly string[]>;

export interface Resolvers {
  readonly getaddrinfo: Resolve;
  /** Always ends, and needs no thread. */
  readonly direct: Resolve;
}

export class HostLookups {
  readonly #resolvers: Resolvers;
  /** The lookups that wait, run or have just finished. */
  readonly #results = new Map<string, Promise<readonly string[]>>();
  /** The function that starts each waiting call, oldest first. */
  readonly #waiting = new Map<string, () => void>();
  /** The names whose calls hold a thread. */
  readonly #running = new Set<string>();
  /** The running calls that have passed the deadline. */
  readonly #overdue = new Set<string>();
  /** These names keep the limits of "dial" in a certificate, so that other certificates cannot lock a peer out. */
  readonly #dialed = new Set<string>();
  #directCount = 0;

  constructor(resolvers: Resolvers) {
    this.#resolvers = resolvers;
  }

  get isBusy(): boolean {
    return this.#running.size > 0;
  }

  /** Returns at least one address. Rejects as `dns.lookup` does, and with EAI_AGAIN if too many lookups wait. */
  async addressesOf(host: string, purpose: Purpose = "dial"): Promise<readonly string[]> {
    // This also gives lower case, and the usual form of an address such as "127.1".
    const name = domainToASCII(host) || host;
    if (isIP(name) !== 0) return [name];
    if (purpose === "dial") this.#noteDialed(name);
    const result = this.#results.get(name) ?? this.#share(name);
    this.#startWaiting();
    return result;
  }

  #noteDialed(name: string): void {
    this.#dialed.delete(name);
    const [oldest = name] = this.#dialed.add(name);
    if (this.#dialed.size > dialedMax) this.#dialed.delete(oldest);
  }

  #limitsOf(name: string) {
    return lookupLimits[this.#dialed.has(name) ? "dial" : "certificate"];
  }

  #share(name: string): Promise<readonly string[]> {
    const isBlocked = this.#overdue.has(name) || this.#overdue.size >= this.#limitsOf(name).running;
    const result = (isBlocked ? this.#lookUpDirectly(name) : this.#enqueue(name)).finally(() => {
      setTimeout(() => this.#results.delete(name), reuseMs).unref();
    });
    this.#results.set(name, result);
    return result;
  }

  /** After the deadline, the result is that of the call or of a direct lookup, whichever ends first. */
  #enqueue(name: string): Promise<readonly string[]> {
    if (this.#waiting.size >= this.#limitsOf(name).waiting) throw tooManyLookups(name);
    return new Promise((resolve, reject) => {
      const deadline = setTimeout(() => {
        const hasThread = !this.#waiting.delete(name);
        if (hasThread) this.#overdue.add(name);
        this.#lookUpDirectly(name).then(resolve, reject);
      }, lookupDeadlineMs).unref();
      this.#waiting.set(name, async () => {
        this.#running.add(name);
        await this.#resolvers.getaddrinfo(name).then(resolve, reject);
        clearTimeout(deadline);
        this.#running.delete(name);
        this.#overdue.delete(name);
        this.#startWaiting();
      });
    });
  }

  #startWaiting(): void {
    for (const [name, start] of this.#waiting) {
      if (this.#running.size >= this.#limitsOf(name).running) continue;
      this.#waiting.delete(name);
      start();
    }
  }

  async #lookUpDirectly(name: string): Promise<readonly string[]> {
    if (this.#directCount >= this.#limitsOf(name).direct) throw tooManyLookups(name);
    this.#directCount++;
    try {
      return await this.#resolvers.direct(name);
    } finally {
      this.#directCount--;
    }
  }
}

/** The lookups of this process. Like Go, they ask for both IP families, whichever addresses the host has. */
export const hostLookups = new HostLookups({
  async getaddrinfo(name) {
    const found = await inLookupShare(() => nodeLookup(name, { all: true }));
    return found.map(({ address }) => address);
  },
  direct: (name) => dnsRecords.addressesOf(name),
});

function tooManyLookups(name: string): Error {
  return lookupError(name, "EAI_AGAIN", `getaddrinfo EAI_AGAIN ${name}: too many lookups are waiting`);
}
