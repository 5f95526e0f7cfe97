// The headers that identify a member to its peers, and the compatibility checks on them.

import type { IncomingHttpHeaders } from "node:http";
import { hexId, type NodeId, nodeId } from "../../lib/ids.ts";
import { compatibleVersion } from "../../lib/version.ts";
import type { LocalMember } from "./port.ts";

/** The oldest cluster version that this release can work in. It is the same as etcd 3.6's. */
const minClusterVersion = "3.0.0";
/** The version assumed for a member that sends no version header. */
const assumedVersion = "2.0.0";
/** The first etcd version that serves both Raft stream types (message and msgapp v2). */
const minStreamVersion = "2.1.0";

const incompatibleVersionText = "incompatible version";
export const clusterMismatchText = "cluster ID mismatch";

export type Incompatibility = typeof incompatibleVersionText | typeof clusterMismatchText;

export function serverVersionOf(local: LocalMember): string {
  return local.version?.() ?? compatibleVersion;
}

/** Returns the headers that every request to a peer carries. */
export function identityHeaders(local: LocalMember): Record<string, string> {
  return {
    "X-Server-From": hexId(local.nodeId),
    "X-Server-Version": serverVersionOf(local),
    "X-Min-Cluster-Version": minClusterVersion,
    "X-Etcd-Cluster-ID": hexId(local.clusterId),
    "X-PeerURLs": local.peerUrls().join(","),
  };
}

/** Returns the reason to reject a request with status 412, or undefined if its sender is compatible. */
export function incompatibilityOf(
  headers: IncomingHttpHeaders,
  clusterId: bigint,
): Incompatibility | undefined {
  const remote = headerOf(headers, "x-server-version") ?? assumedVersion;
  const remoteMin = headerOf(headers, "x-min-cluster-version") ?? assumedVersion;
  const isTooOld = !isAtLeast(remote, minClusterVersion);
  if (isTooOld || !isAtLeast(compatibleVersion, remoteMin)) return incompatibleVersionText;
  return headerOf(headers, "x-etcd-cluster-id") === hexId(clusterId) ? undefined : clusterMismatchText;
}

/** Returns true if the responding member's version supports streams. */
export function servesStreams(headers: IncomingHttpHeaders): boolean {
  return isAtLeast(headerOf(headers, "x-server-version") ?? assumedVersion, minStreamVersion);
}

export function headerOf(headers: IncomingHttpHeaders, name: string): string | undefined {
  const value = headers[name];
  return typeof value === "string" && value !== "" ? value : undefined;
}

/**
 * Parses an id from a path or header: unsigned hexadecimal of at most 64 bits. Returns undefined for any other text.
 */
export function parseHexId(text: string): NodeId | undefined {
  if (!/^[0-9a-fA-F]{1,64}$/.test(text)) return undefined;
  const id = BigInt(`0x${text}`);
  return id < 2n ** 64n ? nodeId(id) : undefined;
}

/** Compares only major and minor. Returns false when one of the texts is not a version. */
function isAtLeast(version: string, min: string): boolean {
  const parts = majorMinor(version);
  const minParts = majorMinor(min);
  if (parts === undefined || minParts === undefined) return false;
  return parts.major > minParts.major || (parts.major === minParts.major && parts.minor >= minParts.minor);
}

function majorMinor(version: string): { readonly major: number; readonly minor: number } | undefined {
  const match = /^(\d{1,9})\.(\d{1,9})\.\d{1,9}(?:[-+].*)?$/.exec(version);
  return match === null ? undefined : { major: Number(match[1]), minor: Number(match[2]) };
}
