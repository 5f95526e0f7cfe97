// Resolves host names with the system's resolver. getaddrinfo blocks a thread of libuv's pool and cannot be cancelled, so
// each name has at most one lookup in flight, and a dead name costs one thread however often it is dialed. Tested with a
// fake getaddrinfo, and with the real one in test/e2e/hosts/dns.test.ts.

import { lookup } from "node:dns/promises";
import { isIP } from "node:net";
import { domainToASCII } from "node:url";
import { inLookupShare, lookupThreadsMax } from "../thread-pool.ts";

/** A lookup either precedes a connection of this process, or checks a name in the certificate of an incoming one. */
export type Purpose = "dial" | "certificate";

/** A lookup starts only while fewer than `running` are in flight, and waits only if fewer than `waiting` do. */
export const lookupLimits = {
  dial: { running: lookupThreadsMax, waiting: 1_024 },
  /** This allows for 16 slow names. Other hosts choose these names, so some threads and places are kept from them. */
  certificate: { running: 17, waiting: 256 },
} as const;

/** How long a finished lookup is still shared, because a dead peer is dialed many times a second. */
const reuseMs = 250;
/** This is more than the lookups that can run and wait. The name that was dialed longest ago is forgotten. */
const dialedMax = 4_096;
/** Kept here, because `installLookup` replaces the module's function. */
const nodeLookup = lookup;

type Getaddrinfo = (name: string) => Promise<readonly string[]>;

export class HostLookups {
  readonly #getaddrinfo: Getaddrinfo;
  /** The lookups that wait, run or have just finished. */
  readonly #results = new Map<string, Promise<readonly string[]>>();
  /** The function that starts each waiting lookup, oldest first. */
  readonly #waiting = new Map<string, () => void>();
  /** These names keep the limits of "dial" in a certificate, so that other certificates cannot lock a peer out. */
  readonly #dialed = new Set<string>();
  #runningCount = 0;

  constructor(getaddrinfo: Getaddrinfo) {
    this.#getaddrinfo = getaddrinfo;
  }

  get isBusy(): boolean {
    return this.#runningCount > 0;
  }

  /** Returns at least one address. Rejects as `dns.lookup` does, and with EAI_AGAIN if too many lookups wait. */
  async addressesOf(host: string, purpose: Purpose = "dial"): Promise<readonly string[]> {
    // This also gives lower case, and the usual form of an address such as "127.1".
    const name = domainToASCII(host) || host;
    if (isIP(name) !== 0) return [name];
    if (purpose === "dial") this.#noteDialed(name);
    const result = this.#results.get(name) ?? this.#enqueue(name);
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

  #enqueue(name: string): Promise<readonly string[]> {
    if (this.#waiting.size >= this.#limitsOf(name).waiting)
      throw lookupError(name, "EAI_AGAIN", `getaddrinfo EAI_AGAIN ${name}: too many lookups are waiting`);
    const result = new Promise<void>((start) => this.#waiting.set(name, start))
      .then(() => this.#getaddrinfo(name))
      .finally(() => {
        this.#runningCount--;
        this.#startWaiting();
        setTimeout(() => this.#results.delete(name), reuseMs).unref();
      });
    this.#results.set(name, result);
    return result;
  }

  #startWaiting(): void {
    for (const [name, start] of this.#waiting) {
      if (this.#runningCount >= this.#limitsOf(name).running) continue;
      this.#waiting.delete(name);
      this.#runningCount++;
      start();
    }
  }
}

/** The lookups of this process. Like Go, they ask for both IP families, whichever addresses the host has. */
export const hostLookups = new HostLookups(async (name) => {
  const found = await inLookupShare(() => nodeLookup(name, { all: true }));
  return found.map(({ address }) => address);
});

/** Returns an error with the fields that Node's DNS errors have. */
export function lookupError(hostname: string, code: "EAI_AGAIN" | "ENOTFOUND", message: string): Error {
  return Object.assign(new Error(message), { code, hostname });
}
