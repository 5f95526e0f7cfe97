// Converts a listen URL into the address that Node binds, and Node's errors into etcd's error messages.

import { rmSync } from "node:fs";
import { isIPv6 } from "node:net";
import type { MemberConfig } from "../config/member-config.ts";
import type { EndpointUrl } from "../config/values.ts";
import { hostPort, type ListenAddress } from "../lib/net/ip-address.ts";

/** Returns the bind address for `url`. `all` lists every listen URL of the member. Removes a stale unix socket file. */
export function bindAddress(url: EndpointUrl, all: readonly EndpointUrl[]): ListenAddress {
  if (isUnix(url)) {
    rmSync(url.host, { force: true });
    return { path: url.host };
  }
  const { host, port } = url;
  // Go also serves IPv6 at 0.0.0.0. That would conflict with another URL that binds an IPv6 address on this port.
  const isWildcard = host === "0.0.0.0" && !all.some((other) => other.port === port && isIPv6(other.host));
  return isWildcard ? { port } : { host: bindHost(host), port };
}

/** Returns every URL that the member listens on. */
export function listenUrlsOf(config: MemberConfig): readonly EndpointUrl[] {
  return [
    ...config.listenPeerUrls,
    ...config.secondaryPeers.listenUrls,
    ...config.listenClientUrls,
    ...config.listenClientHttpUrls,
    ...config.listenMetricsUrls,
  ];
}

/** Returns the error for an address that could not be bound. */
export function listenError(url: EndpointUrl, error: unknown): Error {
  const { code } = error as NodeJS.ErrnoException;
  const reason = code === "EADDRINUSE" ? "bind: address already in use" : String(error);
  const where = isUnix(url) ? `unix ${url.host}` : `tcp ${hostPort(url.host, url.port)}`;
  return new Error(`listen ${where}: ${reason}`, { cause: error });
}

export function hasTls({ scheme }: EndpointUrl): boolean {
  return scheme === "https" || scheme === "unixs";
}

export function isUnix({ scheme }: EndpointUrl): boolean {
  return scheme === "unix" || scheme === "unixs";
}

/** Go binds "localhost" to its IPv4 address, whatever the resolver puts first. */
function bindHost(host: string): string {
  return host === "localhost" ? "127.0.0.1" : host;
}
