// Chooses the prefix under which the traffic of a key is counted. The prefix should name a kind of object, not one object.
//
//   /registry/pods/default/web-0                /registry/pods/
//   /registry/cilium.io/ciliumnodes/node-1      /registry/cilium.io/ciliumnodes/
//   /service/batman/members/db-1                /service/batman/
//   /users/4711/name                            /users/
//   session:9f3a                                session:
//   key000017                                   key

import { type SortKey, sortKeyOf } from "../../lib/collections/sort-key.ts";

export const groupBytesMax = 128;

/** Matches a key's leading path segments. One with a dot is a Kubernetes API group; hex digits and dashes are an ID. */
const pathPrefixPattern = /^\/?[^/]*\/(?:[^/.]*\.[^/]*\/(?:[^/]*\/)?|(?![a-f-]*\d[\da-f-]*\/)[^/]*\/)?/i;
const firstWordPattern = /^\D[^\d:._-]*[:._-]?/;

/** Returns a prefix of the key, of at most 128 bytes. It is empty for the key "\0", which means the whole key space. */
export function groupOf(key: Uint8Array): SortKey {
  if (key.length === 1 && key[0] === 0) return "";
  const text = sortKeyOf(key.length > groupBytesMax ? key.subarray(0, groupBytesMax) : key);
  const path = pathPrefixPattern.exec(text)?.[0] ?? "";
  return path.length > 1 ? path : (firstWordPattern.exec(text)?.[0] ?? text.slice(0, 1));
}
