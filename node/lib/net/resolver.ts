// Resolves host names so that no lookup waits for another. `dns.lookup` runs getaddrinfo on libuv's thread pool, at most
// two at a time and without a way to cancel one, so two dead names block all others. Like Go's resolver, this one reads
// the system's files and sends its own queries. Tested against a real name server, and in test/e2e/hosts/dns.test.ts.

import type { SrvRecord } from "node:dns";
import { lookup } from "node:dns/promises";
import { isIP, isIPv4, isIPv6 } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { domainToASCII } from "node:url";
import { type Answer, type QuerySettings, query, queryAddresses } from "./dns-query.ts";
import { nameFilesIn } from "./name-files.ts";

/** A lookup is slow after this time, which leaves most of a peer's dial timeout for the connection. */
export const slowLookupMs = 500;
/** The number of names whose last good answer is kept. The one that was confirmed longest ago is dropped. */
const lastGoodMax = 10_000;
/** At most this many names are looked up in other NSS sources per period, because each lookup starts a process. */
const nssLimit = { names: 16, periodMs: 10_000 };
/** Kept here, because `replaceNodeLookup` replaces the module's function. */
const getaddrinfo = lookup;

export interface ResolverOptions {
  readonly etcDir?: string;
  readonly servers?: readonly string[];
  /** How long a finished lookup is still shared, because a dead peer is dialed many times a second. */
  readonly reuseMs?: number;
}

interface Running {
  readonly answer: Promise<Answer<string>>;
  readonly isSlow: Promise<undefined>;
}

/** All lookups reject as `dns.lookup` does: with ENOTFOUND if the name does not exist, and EAI_AGAIN if DNS fails. */
export class NameResolver {
  readonly #files: ReturnType<typeof nameFilesIn>;
  readonly #servers: readonly string[] | undefined;
  readonly #reuseMs: number;
  /** The keys of these two maps are host names, and the addresses of reverse lookups. */
  readonly #running = new Map<string, Running>();
  readonly #lastGood = new Map<string, readonly string[]>();
  readonly #nssAnswers = new Map<string, Promise<readonly string[]>>();

  constructor({ etcDir = "/etc", servers, reuseMs = 250 }: ResolverOptions = {}) {
    this.#reuseMs = reuseMs;
    this.#files = nameFilesIn(etcDir);
    this.#servers = servers;
  }

  /** With `allowsStale`, returns the last good answer while DNS fails or is slow. NXDOMAIN erases that answer. */
  async addressesOf(host: string, { allowsStale = false } = {}): Promise<readonly string[]> {
    // This also gives lower case, and the usual form of an address such as "127.1".
    const name = domainToASCII(host) || host;
    if (isIP(name) !== 0) return [name];
    return recordsOf(host, await this.#shared(name, allowsStale, () => this.#findAddresses(name)));
  }

  /** Does a reverse lookup. Returns the last good answer while DNS fails or is slow. */
  async namesOf(address: string): Promise<readonly string[]> {
    const listed = [...this.#files.hosts()].filter(([, addresses]) => addresses.includes(address));
    if (listed.length > 0) return listed.map(([name]) => name);
    const find = () => query(this.#settings, (channel) => channel.resolvePtr(reverseNameOf(address)));
    return recordsOf(address, await this.#shared(address, true, find));
  }

  async servicesOf(service: string): Promise<readonly SrvRecord[]> {
    const find = (name: string) => query(this.#settings, (channel) => channel.resolveSrv(name));
    return recordsOf(service, await this.#search(service, find));
  }

  get #settings(): QuerySettings {
    return { ...this.#files.resolvConf(), servers: this.#servers };
  }

  /** Joins the running lookup of `key`, or starts one. A lookup that nobody waits for still updates `#lastGood`. */
  async #shared(key: string, allowsStale: boolean, find: () => Running["answer"]): Running["answer"] {
    let running = this.#running.get(key);
    if (running === undefined) {
      const forget = () => this.#running.delete(key);
      running = {
        answer: find()
          .then((found) => this.#remember(key, found))
          .finally(() => (this.#reuseMs === 0 ? forget() : setTimeout(forget, this.#reuseMs).unref())),
        isSlow: sleep(slowLookupMs, undefined, { ref: false }),
      };
      this.#running.set(key, running);
    }
    const { answer, isSlow } = running;
    return allowsStale
      ? ((await Promise.race([answer, isSlow])) ?? this.#lastGood.get(key) ?? answer)
      : answer;
  }

  #remember(key: string, answer: Answer<string>): Answer<string> {
    if (answer !== undefined) this.#lastGood.delete(key);
    if (answer?.length) this.#lastGood.set(key, answer);
    const [oldest = ""] = this.#lastGood.keys();
    if (this.#lastGood.size > lastGoodMax) this.#lastGood.delete(oldest);
    return answer;
  }

  async #findAddresses(name: string): Promise<Answer<string>> {
    // Other systems, which are supported for development only, do not keep their configuration in these files.
    if (process.platform !== "linux") {
      const found = await getaddrinfo(name, { all: true }).catch(() => []);
      return found.map(({ address }) => address);
    }
    const sources = this.#files.sources();
    const beforeDns = sources.includes("dns") ? sources.slice(0, sources.indexOf("dns")) : sources;
    const listed = this.#files.hosts().get(name.replace(/\.$/, ""));
    if (name === "localhost") return sorted(listed ?? ["127.0.0.1", "::1"]);
    if (listed !== undefined && beforeDns.includes("files")) return sorted(listed);
    const fromDns = this.#search(name, (one) => queryAddresses(this.#settings, one));
    let answer = await Promise.race([fromDns, sleep(slowLookupMs, undefined, { ref: false })]);
    // A source that precedes DNS must not wait for its timeout, and DNS must not wait for that source.
    const early = () => this.#askNss(name, beforeDns).then((found) => (found.length > 0 ? found : fromDns));
    answer ??= await Promise.race([fromDns, early()]);
    const found = answer?.length ? answer : (listed ?? (await this.#askNss(name, sources)));
    return found.length > 0 ? sorted(found) : answer;
  }

  /** Tries a name with each search domain in turn, and returns the first records that are found. */
  async #search<T>(name: string, find: (name: string) => Promise<Answer<T>>): Promise<Answer<T>> {
    const { domains, ndots } = this.#files.resolvConf();
    const qualified = name.endsWith(".") ? [] : domains.map((domain) => `${name}.${domain}`);
    let hasFailed = false;
    for (const candidate of name.split(".").length > ndots ? [name, ...qualified] : [...qualified, name]) {
      const answer = await find(candidate);
      if (answer?.length) return answer;
      hasFailed ||= answer === undefined;
    }
    return hasFailed ? undefined : [];
  }

  /** Asks sources such as mDNS and myhostname. Unlike getaddrinfo, getent can be ended and does not delay an exit. */
  #askNss(name: string, sources: readonly string[]): Promise<readonly string[]> {
    const others = sources.filter((source) => source !== "files" && source !== "dns").join(" ");
    const key = `${name} ${others}`;
    if (others !== "" && !this.#nssAnswers.has(key) && this.#nssAnswers.size < nssLimit.names) {
      const { execFile } = process.getBuiltinModule("node:child_process");
      const args = ["-s", `hosts:${others}`, "--", "ahosts", name];
      const output = new Promise<string>((resolve) => {
        execFile("getent", args, { timeout: nssLimit.periodMs }, (_error, stdout) => resolve(stdout));
      });
      const addresses = output.then((text) => text.match(/^\S+(?= +STREAM)/gm) ?? []).catch(() => []);
      this.#nssAnswers.set(key, addresses);
      setTimeout(() => this.#nssAnswers.delete(key), nssLimit.periodMs).unref();
    }
    return this.#nssAnswers.get(key) ?? Promise.resolve([]);
  }
}

/** The resolver of this process. */
export const resolver = new NameResolver();

function recordsOf<T>(hostname: string, answer: Answer<T>): readonly T[] {
  if (answer?.length) return answer;
  throw lookupError(hostname, answer === undefined ? "EAI_AGAIN" : "ENOTFOUND");
}

export function lookupError(hostname: string, code: "EAI_AGAIN" | "ENOTFOUND"): Error {
  return Object.assign(new Error(`getaddrinfo ${code} ${hostname}`), {
    code,
    syscall: "getaddrinfo",
    hostname,
  });
}

function reverseNameOf(address: string): string {
  if (isIPv4(address)) return `${address.split(".").reverse().join(".")}.in-addr.arpa`;
  const digitsOf = (part: string) => part.replace(/([^:]+):?/g, (_, group: string) => group.padStart(4, "0"));
  const [head = "", tail = ""] = address.replace(/%.*/, "").split("::").map(digitsOf);
  return `${[...(head + tail.padStart(32 - head.length, "0"))].reverse().join(".")}.ip6.arpa`;
}

/** Orders the two families as getaddrinfo does (RFC 6724): IPv6 is first if this host has a suitable source address. */
async function sorted(addresses: readonly string[]): Promise<readonly string[]> {
  const [ipv4, ipv6] = [addresses.filter(isIPv4), addresses.filter(isIPv6)];
  if (ipv4[0] === undefined || ipv6[0] === undefined) return addresses;
  const [source4, source6] = await Promise.all([sourceFor(ipv4[0]), sourceFor(ipv6[0])]);
  const scopeOf = (address = "") => /^(f[cd]|fe8)/.exec(address)?.[0].length;
  const isIPv6First =
    source6 !== undefined && (source4 === undefined || scopeOf(source6) === scopeOf(ipv6[0]));
  return isIPv6First ? [...ipv6, ...ipv4] : [...ipv4, ...ipv6];
}

/** Returns the local address for a destination, or undefined if there is no route. Connecting sends no packet. */
function sourceFor(destination: string): Promise<string | undefined> {
  const socket = process.getBuiltinModule("node:dgram").createSocket(isIPv4(destination) ? "udp4" : "udp6");
  return new Promise<string | undefined>((resolve) => {
    socket.on("error", () => resolve(undefined)).on("connect", () => resolve(socket.address().address));
    socket.connect(9, destination);
  }).finally(() => socket.close());
}
