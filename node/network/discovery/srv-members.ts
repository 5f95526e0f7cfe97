// Finds the members of a new cluster in DNS SRV records. One record must resolve to this member's own peer URL, which
// identifies the local member. The other members are named "0", "1" and so on until they publish their real names.

import { isIPv4 } from "node:net";
import type { SrvDiscovery } from "../../config/discovery-config.ts";
import type { Logger } from "../../lib/log.ts";
import type { Service } from "../../lib/net/dns-message.ts";
import { dnsRecords } from "../../lib/net/dns-records.ts";
import { hostLookups } from "../../lib/net/host-lookups.ts";

export interface NameResolver {
  servicesOf(name: string): Promise<readonly Service[]>;
  addressesOf(host: string): Promise<readonly string[]>;
}

const systemResolver: NameResolver = {
  servicesOf: (name) => dnsRecords.servicesOf(name),
  addressesOf: (host) => hostLookups.addressesOf(host),
};

export interface LocalMember {
  readonly name: string;
  readonly peerUrls: readonly string[];
}

/**
 * Returns the members in the form of --initial-cluster. The records of the TLS and plaintext services are combined.
 * Rejects when neither has a member.
 */
export async function findSrvMembers(
  { domain, serviceName }: SrvDiscovery,
  own: LocalMember,
  log: Logger,
  resolver: NameResolver = systemResolver,
): Promise<string> {
  const found: string[] = [];
  const errors: string[] = [];
  const suffix = serviceName === "" ? "" : `-${serviceName}`;
  for (const [scheme, kind] of [
    ["https", "etcd-server-ssl"],
    ["http", "etcd-server"],
  ] as const) {
    const service = `${kind}${suffix}`;
    let members: readonly string[] = [];
    let error: unknown;
    try {
      members = await lookupMembers({ scheme, service, domain }, own, resolver);
      found.push(...members);
    } catch (cause) {
      error = cause;
      errors.push(errorText(cause));
    }
    log.info(`get cluster for ${kind} SRV`, {
      "service-scheme": scheme,
      "service-name": service,
      "server-name": own.name,
      "discovery-srv": domain,
      "advertise-peer-urls": own.peerUrls,
      "found-cluster": members,
      error,
    });
  }
  if (found.length === 0) throw new Error(`error setting up initial cluster: ${errors.join("\n")}`);
  for (const node of found) log.info("got bootstrap from DNS for etcd-server", { node });
  if (!found.some((member) => member.startsWith(`${own.name}=`))) {
    throw new Error(
      `error setting up initial cluster: cannot find local etcd member "${own.name}" in SRV records: ` +
        `none of ${found.join(",")} leads to ${own.peerUrls.join(",")}`,
    );
  }
  return found.join(",");
}

interface SrvQuery {
  readonly scheme: "http" | "https";
  readonly service: string;
  readonly domain: string;
}

async function lookupMembers(
  { scheme, service, domain }: SrvQuery,
  own: LocalMember,
  resolver: NameResolver,
): Promise<readonly string[]> {
  const ownSchemes = new Map<string, string>();
  for (const url of own.peerUrls) {
    const { protocol, hostname, port } = new URL(url);
    const address = await addressOf(hostname.replace(/^\[|\]$/g, ""), resolver);
    ownSchemes.set(`${address} ${port || (protocol === "https:" ? 443 : 80)}`, protocol.slice(0, -1));
  }
  let hosts: readonly Service[];
  try {
    hosts = await resolver.servicesOf(`_${service}._tcp.${domain}`);
  } catch (error) {
    throw new Error(`error querying DNS SRV records for _${service} ${errorText(error)}`, { cause: error });
  }
  const members: string[] = [];
  let lastError: unknown;
  let peerCount = 0;
  const found = await Promise.all(
    hosts.map(async (host) => ({
      ...host,
      address: await addressOf(host.name, resolver).catch((error: Error) => error),
    })),
  );
  for (const { name, port, address } of found.sort((a, b) => a.priority - b.priority)) {
    if (address instanceof Error) {
      lastError = address;
      continue;
    }
    const ownScheme = ownSchemes.get(`${address} ${port}`);
    const url = `${scheme}://${name}:${port}`;
    if (ownScheme === undefined) members.push(`${peerCount++}=${url}`);
    else if (ownScheme === scheme) members.push(`${own.name}=${url}`);
    else
      lastError = new Error(`${url} from DNS for _${service} is this member, which advertises ${ownScheme}`);
  }
  if (members.length === 0 && lastError !== undefined) throw lastError;
  return members;
}

/** As in Go, a host's IPv4 address is preferred. */
async function addressOf(host: string, resolver: NameResolver): Promise<string> {
  const addresses = await resolver.addressesOf(host);
  return addresses.find(isIPv4) ?? (addresses[0] as string);
}

function errorText(error: unknown): string {
  const { code, hostname, message } = error as NodeJS.ErrnoException & { readonly hostname?: string };
  return code === "ENOTFOUND" ? `lookup ${hostname}: no such host` : message;
}
