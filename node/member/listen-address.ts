// Converts a listen URL into the address that Node binds, and Node's errors into etcd's error messages.

import { rmSync } from "node:fs";
import { isIPv4, isIPv6 } from "node:net";
import type { MemberConfig } from "../config/member-config.ts";
import type { EndpointUrl } from "../config/values.ts";
import { hostPort, type ListenAddress } from "../lib/net/ip-address.ts";

/** Returns the bind address for `url`. `all` lists every listen URL of the member. Removes a stale unix socket file. */
export function bindAddress(
  url: EndpointUrl,
  all: readonly EndpointUrl[],
  isPortReused = false,
): ListenAddress & { readonly ipv6Only?: true } {
  if (isUnix(url)) {
    rmSync(url.host, { force: true });
    return { path: url.host };
  }
  const { host, port } = url;
  const hosts = all.filter((other) => other.port === port && port !== 0).map((other) => bindHost(other.host));
  // As in Go, a wildcard accepts both IPv4 and IPv6, or only IPv4 on a host without IPv6. It leaves the other family to
  // URLs that name it with the same port. With SO_REUSEPORT, [::] does not conflict with them.
  if (host === "0.0.0.0") return hosts.some(isIPv6) ? { host, port } : { port };
  if (!/^[0:]+$/.test(host)) return { host: bindHost(host), port };
  return hosts.some(isIPv4) && !isPortReused ? { host, port, ipv6Only: true } : { port };
}

export function listenUrlsOf(config: MemberConfig): readonly EndpointUrl[] {
  return [
    ...config.listenPeerUrls,
    ...config.secondaryPeers.listenUrls,
    ...config.listenClientUrls,
    ...config.listenClientHttpUrls,
    ...config.listenMetricsUrls,
  ];
}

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

/** Maps "localhost" to 127.0.0.1, as Go does, even if the resolver would return ::1 first. */
function bindHost(host: string): string {
  return host === "localhost" ? "127.0.0.1" : host;
}
