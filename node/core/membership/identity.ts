// Computes the ids of members and clusters. The same flags give the same ids as in etcd: the first 8 bytes of a SHA-1,
// big-endian.

import { concatBytes, utf8 } from "../../lib/bytes.ts";
import { type NodeId, nodeId } from "../../lib/ids.ts";

/** Computes a 20-byte SHA-1 digest. It is injected, so that the core does not import node:crypto. */
export type Sha1 = (bytes: Uint8Array) => Uint8Array;

/** Returns the id of a member that bootstraps with these peer URLs under this `--initial-cluster-token`. */
export function bootstrapMemberId(peerUrls: readonly string[], token: string, sha1: Sha1): NodeId {
  return nodeId(firstEightBytes(sha1(utf8([...peerUrls].sort().join("") + token))));
}

/** Returns the id of the cluster that these members bootstrap. */
export function bootstrapClusterId(members: readonly NodeId[], sha1: Sha1): bigint {
  const sorted = [...members].sort((a, b) => (a < b ? -1 : a > b ? 1 : 0));
  return firstEightBytes(sha1(concatBytes(sorted.map(bigEndian))));
}

function bigEndian(id: NodeId): Uint8Array {
  const bytes = new Uint8Array(8);
  new DataView(bytes.buffer).setBigUint64(0, id);
  return bytes;
}

function firstEightBytes(digest: Uint8Array): bigint {
  return new DataView(digest.buffer, digest.byteOffset, digest.length).getBigUint64(0);
}
