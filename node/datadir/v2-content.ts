// Finds data of etcd's v2 API, which 3.5 keeps in its `.snap` files and its WAL. Neither etcd 3.6 nor this program can
// serve that data, and our next snapshot would drop it. So it is rejected by the same rules as in etcd 3.6.

import { textOf } from "../lib/bytes.ts";
import { FatalError } from "../lib/fatal.ts";
import type { Logger } from "../lib/log.ts";
import { codecs } from "../wire/codecs.ts";
import { WireError } from "../wire/error.ts";
import type { Request } from "../wire/rpc.ts";
import type { LoadedWal } from "./store-match.ts";

export interface V2Policy {
  /** True if `--v2-deprecation=write-only-skip-check` is set, which allows v2 data to be dropped. */
  readonly skipsV2Check: boolean;
  readonly log: Logger;
}

interface V2Node {
  readonly Path?: string;
  readonly Children?: Readonly<Record<string, V2Node>> | null;
}

/** etcd 3.5 members publish their attributes and the cluster version with v2 requests, which are supported. */
const membershipPath = /^\/0\/(members\/[0-9a-fA-F]{1,16}\/attributes|version)$/;
const listedPathsMax = 3;

/**
 * Checks the data of a Raft snapshot, which came from `source`. Throws FatalError UNKNOWN_ENTRY for v2 keys, users or
 * roles, unless the policy accepts their loss.
 */
export function checkV2Snapshot(data: Uint8Array, source: string, { skipsV2Check, log }: V2Policy): void {
  const paths = v2DataPaths(data);
  if (paths.length === 0) return;
  const more = paths.length > listedPathsMax ? ` and ${paths.length - listedPathsMax} more` : "";
  const named = `${paths.slice(0, listedPathsMax).join(", ")}${more}`;
  // etcd's check does not see hidden keys, whose names begin with an underscore.
  if (skipsV2Check || paths.every((path) => path.startsWith("/_"))) {
    log.warn("dropping v2store content, which etcdlike cannot serve", { source, "v2-paths": named });
    return;
  }
  throw new FatalError(
    "UNKNOWN_ENTRY",
    `detected disallowed custom content in v2store for stage --v2-deprecation=write-only: ${source} has data of the ` +
      `v2 API (${named}). Copy what you need and delete it with etcd 3.5 and --enable-v2, then let etcd 3.5 take a ` +
      "snapshot (start it with --snapshot-count=1 and write a key). To drop the data instead, start with " +
      "--v2-deprecation=write-only-skip-check",
    { file: source },
  );
}

/**
 * Throws FatalError UNKNOWN_ENTRY for a v2 request after the snapshot. As in etcd, no flag turns this off: the entry may
 * still be sent to a follower, which could not apply it.
 */
export function checkV2Entries({ reading, snapshot }: LoadedWal, walDirectory: string): void {
  for (const { type, index, data } of reading.scan(snapshot.index + 1, reading.lastIndex + 1)) {
    const request = type === "EntryNormal" ? v2RequestOf(data) : undefined;
    if (request === undefined || (request.Method === "PUT" && membershipPath.test(request.Path))) continue;
    throw new FatalError(
      "UNKNOWN_ENTRY",
      `detected disallowed v2 WAL for stage --v2-deprecation=write-only: entry ${index} in ${walDirectory} is a request ` +
        `of the v2 API (${`${request.Method} ${clientPath(request.Path)}`.trim()}). Stop all v2 clients, start etcd ` +
        "3.5 again with --snapshot-count=1 and without --enable-v2, write a key so that it takes a snapshot, and retry",
      { file: walDirectory, index },
    );
  }
}

/** Returns the top-level keys, users and roles. The tree has membership below /0, keys below /1, and auth below /2. */
function v2DataPaths(data: Uint8Array): readonly string[] {
  return topNodesOf(data).map(({ Path = "" }) => clientPath(Path));
}

/** Returns the path of each key, empty directory, user and role in the data of a Raft snapshot, with its /1 or /2. */
export function v2LeafPaths(data: Uint8Array): readonly string[] {
  const leavesOf = (node: V2Node): readonly string[] =>
    childrenOf(node).length === 0 ? [node.Path ?? ""] : childrenOf(node).flatMap(leavesOf);
  return topNodesOf(data).flatMap(leavesOf);
}

function topNodesOf(data: Uint8Array): readonly V2Node[] {
  return childrenOf(rootOf(data))
    .filter(({ Path }) => Path !== "/0")
    .flatMap((top) => (top.Path === "/2" ? childrenOf(top).flatMap(childrenOf) : childrenOf(top)));
}

function childrenOf(node: V2Node | undefined): readonly V2Node[] {
  return Object.values(node?.Children ?? {});
}

/** Returns the root of the v2 store's JSON tree, or undefined for other data, such as an empty snapshot. */
function rootOf(data: Uint8Array): V2Node | undefined {
  try {
    return (JSON.parse(textOf(data)) as { readonly Root?: V2Node } | null)?.Root;
  } catch (error) {
    if (error instanceof SyntaxError) return undefined;
    throw error;
  }
}

/** Returns the path as a client of the v2 API sees it. */
export function clientPath(path: string): string {
  return path.replace(/^\/[12](?=\/)/, "");
}

function v2RequestOf(data: Uint8Array): Request | undefined {
  // A bare v2 request cannot be decoded as an InternalRaftRequest, because its Method field is not a message.
  for (const decode of [
    () => codecs.InternalRaftRequest.decode(data).v2,
    () => codecs.Request.decode(data),
  ]) {
    try {
      return decode();
    } catch (error) {
      if (!(error instanceof WireError)) throw error;
    }
  }
  return undefined;
}
