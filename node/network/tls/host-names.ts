// Checks in DNS whether an IP address belongs to one of a certificate's names. Callers never wait longer than the
// deadline.

import { dnsRecords } from "../../lib/net/dns-records.ts";
import { hostLookups } from "../../lib/net/host-lookups.ts";

/** Does DNS lookups, and shares concurrent ones. Both methods reject when the name or address does not resolve. */
export interface NameLookups {
  addressesOf(host: string): Promise<readonly string[]>;
  namesOf(address: string): Promise<readonly string[]>;
}

const systemResolver: NameLookups = {
  addressesOf: (host) => hostLookups.addressesOf(host, "certificate"),
  namesOf: (address) => dnsRecords.namesOf(address),
};

/** The default timeout for DNS lookups, which equals the TLS handshake timeout. */
const deadlineMsDefault = 10_000;

export class HostNames {
  readonly #resolver: NameLookups;
  readonly #deadlineMs: number;

  constructor(resolver: NameLookups = systemResolver, deadlineMs = deadlineMsDefault) {
    this.#resolver = resolver;
    this.#deadlineMs = deadlineMs;
  }

  /** Checks whether `address` belongs to one of `hosts`. Returns "late" if the DNS lookups time out. */
  async find(hosts: readonly string[], address: string): Promise<"yes" | "no" | "late"> {
    if (hosts.length === 0) return "no";
    let timer: NodeJS.Timeout | undefined;
    const late = new Promise<"late">((resolve) => {
      timer = setTimeout(resolve, this.#deadlineMs, "late");
    });
    try {
      return await Promise.race([late, this.#matchesDns(hosts, address)]);
    } finally {
      clearTimeout(timer);
    }
  }

  /**
   * Does forward lookups of the names and a reverse lookup of the address, as etcd does. Wildcards can only match the
   * reverse lookup.
   */
  async #matchesDns(hosts: readonly string[], address: string): Promise<"yes" | "no"> {
    const wildcards = hosts.filter((host) => host.startsWith("*.")).map((host) => host.slice(1));
    const names = hosts.filter((host) => !host.startsWith("*."));
    const forward = names.map(async (name) => (await this.#resolver.addressesOf(name)).includes(address));
    const reverse = this.#resolver
      .namesOf(address)
      .then((found) =>
        found.some((name) => names.includes(name) || wildcards.some((end) => name.endsWith(end))),
      );
    return anyOf([...forward, reverse]);
  }
}

/** Returns "yes" as soon as one of the results is true. A failed lookup counts as false. */
async function anyOf(results: readonly Promise<boolean>[]): Promise<"yes" | "no"> {
  const found = results.map(async (result) => {
    if (!(await result)) throw new Error("not this one");
    return "yes" as const;
  });
  return Promise.any(found).catch(() => "no" as const);
}
