// Looks up the two kinds of DNS records that getaddrinfo cannot: SRV records for discovery, and all names of an address
// for the check of a peer's certificate. getnameinfo returns only one name, and a Pod has one for each of its Services.
// It also looks up the addresses of a name for which getaddrinfo hangs. Compared with etcd in test/e2e/hosts/resolv-conf.test.ts.

import { isIPv4 } from "node:net";
import {
  ipv4Records,
  ipv6Records,
  pointerRecords,
  type RecordKind,
  type Service,
  serviceRecords,
} from "./dns-message.ts";
import { type Answer, query } from "./dns-query.ts";
import { nameFilesIn } from "./name-files.ts";

/** Each reverse lookup has a socket. At this limit the oldest one fails, because it is the least likely to succeed. */
export const reverseLookupsMax = 32;

interface ReverseLookup {
  readonly answer: Promise<Answer<string>>;
  readonly abort: AbortController;
}

/** All lookups reject with ENOTFOUND if there are no records, and with EAI_AGAIN if DNS fails. */
export class DnsRecords {
  readonly #files: ReturnType<typeof nameFilesIn>;
  readonly #port: number;
  /** By address, oldest first. */
  readonly #reverseLookups = new Map<string, ReverseLookup>();

  constructor({ etcDir = "/etc", port = 53 } = {}) {
    this.#files = nameFilesIn(etcDir);
    this.#port = port;
  }

  servicesOf(name: string): Promise<readonly Service[]> {
    return this.#search(name, [serviceRecords]);
  }

  /** Returns the addresses of a name in lower case from the hosts file, or else from DNS. */
  async addressesOf(name: string): Promise<readonly string[]> {
    const relative = name.replace(/\.$/, "");
    const listed = [...this.#files.hosts()].filter(([, names]) => names.includes(relative));
    if (listed.length > 0) return listed.map(([address]) => address);
    return this.#search(name, [ipv4Records, ipv6Records]);
  }

  /** Tries the name with each search domain in turn, and returns the first records that are found. */
  async #search<T>(name: string, kinds: readonly RecordKind<T>[]): Promise<readonly T[]> {
    const settings = { ...this.#files.resolvConf(), port: this.#port };
    const qualified = name.endsWith(".") ? [] : settings.domains.map((domain) => `${name}.${domain}`);
    const candidates = name.split(".").length > settings.ndots ? [name, ...qualified] : [...qualified, name];
    let hasFailed = false;
    for (const candidate of candidates) {
      const answers = await Promise.all(kinds.map((kind) => query({ name: candidate, kind }, settings)));
      const records = answers.flatMap((answer) => answer ?? []);
      if (records.length > 0) return records;
      hasFailed ||= answers.includes(undefined);
    }
    return recordsOf(name, hasFailed ? undefined : []);
  }

  /** Returns the names of an address from the hosts file, or else from DNS. */
  async namesOf(address: string): Promise<readonly string[]> {
    const listed = this.#files.hosts().get(address);
    if (listed !== undefined) return listed;
    const { answer } = this.#reverseLookups.get(address) ?? this.#startReverseLookup(address);
    return recordsOf(address, await answer);
  }

  #startReverseLookup(address: string): ReverseLookup {
    const running = this.#reverseLookups;
    for (const [oldest, { abort }] of running) {
      if (running.size < reverseLookupsMax) break;
      running.delete(oldest);
      abort.abort();
    }
    const abort = new AbortController();
    const settings = { ...this.#files.resolvConf(), port: this.#port };
    const question = { name: reverseNameOf(address), kind: pointerRecords };
    const answer = query(question, settings, abort.signal).finally(() => {
      if (!abort.signal.aborted) running.delete(address);
    });
    running.set(address, { answer, abort });
    return { answer, abort };
  }
}

export const dnsRecords = new DnsRecords();

/** Returns an error with the fields that Node's DNS errors have. */
export function lookupError(hostname: string, code: "EAI_AGAIN" | "ENOTFOUND", message: string): Error {
  return Object.assign(new Error(message), { code, hostname });
}

function recordsOf<T>(name: string, answer: Answer<T>): readonly T[] {
  if (answer === undefined) throw lookupError(name, "EAI_AGAIN", `lookup ${name}: all name servers failed`);
  if (answer.length === 0) throw lookupError(name, "ENOTFOUND", `lookup ${name}: no such host`);
  return answer;
}

function reverseNameOf(address: string): string {
  if (isIPv4(address)) return `${address.split(".").reverse().join(".")}.in-addr.arpa`;
  const digitsOf = (part: string) => part.replace(/([^:]+):?/g, (_, group: string) => group.padStart(4, "0"));
  const [head = "", tail = ""] = address.replace(/%.*/, "").split("::").map(digitsOf);
  return `${[...(head + tail.padStart(32 - head.length, "0"))].reverse().join(".")}.ip6.arpa`;
}
