// Finds the members of a new cluster in DNS SRV records. One record must resolve to this member's own peer URL, which
// identifies the local member. The other members are named "0", "1" and so on until they publish their real names.

import { lookup, Resolver } from "node:dns/promises";
import { readFileSync } from "node:fs";
import type { SrvDiscovery } from "../../config/discovery-config.ts";
import type { Logger } from "../../lib/log.ts";

export interface LocalMember {
  readonly name: string;
  readonly peerUrls: readonly string[];
}

export interface SrvRecord {
  readonly name: string;
  readonly port: number;
}

/** Looks up SRV records and IP addresses. Both methods reject when the name does not resolve. */
export interface SrvResolver {
  hostsOf(service: string): Promise<readonly SrvRecord[]>;
  addressOf(host: string): Promise<string>;
}

/**
 * Returns the members in the form of --initial-cluster. The records of the TLS and plaintext services are combined.
 * Rejects when neither has a member.
 */
export async function findSrvMembers(
  { domain, serviceName }: SrvDiscovery,
  own: LocalMember,
  log: Logger,
  resolver: SrvResolver = systemResolver(),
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
  resolver: SrvResolver,
): Promise<readonly string[]> {
  const ownSchemes = new Map<string, string>();
  for (const url of own.peerUrls) {
    const { protocol, hostname, port } = new URL(url);
    const address = await resolver.addressOf(hostname.replace(/^\[|\]$/g, ""));
    ownSchemes.set(`${address} ${port || (protocol === "https:" ? 443 : 80)}`, protocol.slice(0, -1));
  }
  let hosts: readonly SrvRecord[];
  try {
    hosts = await resolver.hostsOf(`_${service}._tcp.${domain}`);
  } catch (error) {
    throw new Error(`error querying DNS SRV records for _${service} ${errorText(error)}`, { cause: error });
  }
  const members: string[] = [];
  let lastError: unknown;
  let peerCount = 0;
  for (const { name, port } of hosts) {
    let address: string;
    try {
      address = await resolver.addressOf(name);
    } catch (error) {
      lastError = error;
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

function systemResolver(): SrvResolver {
  const resolver = new Resolver();
  return {
    async hostsOf(service) {
      let lastError: unknown;
      for (const name of searchCandidates(service, readFileSync("/etc/resolv.conf", "utf8"))) {
        try {
          const records = await resolver.resolveSrv(name);
          return records
            .sort((a, b) => a.priority - b.priority)
            .map((record) => ({ name: record.name, port: record.port }));
        } catch (error) {
          lastError = error;
        }
      }
      throw lastError;
    },
    async addressOf(host) {
      return (await lookup(host, { order: "ipv4first" })).address;
    },
  };
}

/**
 * Returns the fully qualified candidates for a name, in the order in which the system resolver tries them. Node does
 * not apply search domains to SRV lookups, but short names inside Kubernetes need them.
 */
export function searchCandidates(name: string, resolvConf: string): readonly string[] {
  if (name.endsWith(".")) return [name];
  const lastMatch = (pattern: RegExp): string | undefined => [...resolvConf.matchAll(pattern)].at(-1)?.[1];
  const domains = (lastMatch(/^(?:search|domain)[ \t]+(.*)$/gm) ?? "")
    .split(/\s+/)
    .filter((word) => word !== "");
  const dotsMin = Number(lastMatch(/^options[ \t].*\bndots:(\d+)/gm) ?? 1);
  const qualified = domains.map((domain) => `${name}.${domain}`);
  return name.split(".").length - 1 >= dotsMin ? [name, ...qualified] : [...qualified, name];
}

function errorText(error: unknown): string {
  const { code, hostname, message } = error as NodeJS.ErrnoException & { readonly hostname?: string };
  return code === "ENOTFOUND" || code === "ENODATA" ? `lookup ${hostname}: no such host` : message;
}
