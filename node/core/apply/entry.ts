// Decodes the request in a Raft log entry. If this version does not fully understand an entry, the member exits. If it
// skipped the entry or a part of it, the members would silently diverge.
//
// Only unknown top-level fields of the entry are fatal. Unknown fields that a client added to its request are nested
// inside that request's message. etcd members also keep and ignore them.

import { FatalError } from "../../lib/fatal.ts";
import { nodeId } from "../../lib/ids.ts";
import { highestDataVersion } from "../../lib/version.ts";
import { codecs } from "../../wire/codecs.ts";
import { WireError } from "../../wire/error.ts";
import { decodeHotEntry, type EntryHead } from "../../wire/hot-entry.ts";
import type { Entry } from "../../wire/raft.ts";
import type { InternalRaftRequest, Request, RequestHeader } from "../../wire/rpc.ts";
import { formatVersion, isVersionTooNew, parseVersion } from "../membership/cluster-version.ts";
import { decodeAttributes } from "../membership/member.ts";

type Operation = Exclude<keyof InternalRaftRequest, "ID" | "header">;

/** The v2 store paths under which 3.5 members publish their attributes and the cluster version. */
const v2AttributesPath = /^\/0\/members\/([0-9a-fA-F]{1,16})\/attributes$/;
const v2VersionPath = "/0/version";

/** A decoded request with its header fields. Without a header, the request ID is zero and the user name is empty. */
export type DecodedEntry = EntryHead & Partial<InternalRaftRequest>;

/**
 * Decodes a non-empty EntryNormal. Throws FatalError UNKNOWN_ENTRY with the unknown part and the entry's index. This
 * runs for every entry, so a put or a transaction is decoded without intermediate objects.
 */
export function readEntry(entry: Pick<Entry, "index" | "data">): DecodedEntry {
  const { index, data } = entry;
  const known = tryDecode(decodeHotEntry, data);
  if (known !== undefined) return known;
  const read = readRequest(data);
  if (read === undefined) {
    throw unknownEntry(index, `is neither a request nor one of the old store: ${data.length} bytes`);
  }
  if ("unknownField" in read) {
    throw unknownEntry(index, `has field ${read.unknownField}, which this version does not know`);
  }
  const request = "v2" in read ? fromV2(read.v2) : read.request;
  const unsupported = unsupportedPart(request);
  if (unsupported !== undefined) throw unknownEntry(index, unsupported);
  const { ID, username, authRevision } = request.header ?? noHeader;
  const id = BigInt.asUintN(64, ID);
  return { ...request, idLow: Number(id & 0xffff_ffffn), idHigh: Number(id >> 32n), username, authRevision };
}

const noHeader: RequestHeader = { ID: 0n, username: "", authRevision: 0 };

/** The v2 requests that store nothing: a quorum read, and the leader's tick for expiring keys. */
const v2NoOpMethods: readonly string[] = ["QGET", "SYNC"];

/** Whether the request changes the v2 store of etcd 3.5. Applying it does nothing here. */
export function isV2Write({ v2 }: Partial<InternalRaftRequest>): boolean {
  return v2 !== undefined && !v2NoOpMethods.includes(v2.Method);
}

export function unknownEntry(index: number, what: string): FatalError {
  return new FatalError("UNKNOWN_ENTRY", `entry ${index} ${what}`, { index });
}

type DecodedRequest =
  { readonly request: InternalRaftRequest } | { readonly v2: Request } | { readonly unknownField: number };

/** Returns undefined when the bytes are neither an InternalRaftRequest nor a v2 Request. */
function readRequest(data: Uint8Array): DecodedRequest | undefined {
  const request = tryDecode(codecs.InternalRaftRequest.decode, data);
  if (request !== undefined) {
    const unknownField = codecs.InternalRaftRequest.unknownField(data);
    if (unknownField !== undefined) return { unknownField };
    return request.v2 === undefined ? { request } : { v2: request.v2 };
  }
  // A bare v2 Request does not decode as an InternalRaftRequest, because its Method field is not a message.
  const v2 = tryDecode(codecs.Request.decode, data);
  return v2 === undefined ? undefined : { v2 };
}

function tryDecode<T>(decode: (bytes: Uint8Array) => T, data: Uint8Array): T | undefined {
  try {
    return decode(data);
  } catch (error) {
    if (error instanceof WireError) return undefined;
    throw error;
  }
}

/**
 * Converts a request for the v2 store. Only member attributes and the cluster version have a v3 equivalent. Other
 * requests come from v2 clients and health checks of a 3.5 member with --enable-v2. They cannot change the v3 store, so
 * they stay as they are, and applying them does nothing.
 */
function fromV2(v2: Request): InternalRaftRequest {
  const { ID, Method, Path, Val } = v2;
  const header = { ID, username: "", authRevision: 0 };
  const idText = v2AttributesPath.exec(Path)?.[1];
  if (Method === "PUT" && idText !== undefined) {
    const { name, clientUrls } = decodeAttributes(Val);
    const memberAttributes = { name, clientUrls: [...clientUrls] };
    const memberID = nodeId(BigInt(`0x${idText}`));
    return codecs.InternalRaftRequest.create({
      header,
      clusterMemberAttrSet: { memberID, memberAttributes },
    });
  }
  if (Method === "PUT" && Path === v2VersionPath) {
    return codecs.InternalRaftRequest.create({ header, clusterVersionSet: { ver: Val } });
  }
  return codecs.InternalRaftRequest.create({ header, v2 });
}

/** Describes the part of a well-formed request that this version does not support, or returns undefined. */
function unsupportedPart(request: InternalRaftRequest): string | undefined {
  const { clusterVersionSet, downgradeInfoSet, authUserAdd, authUserChangePassword } = request;
  // A clear-text password would get a different hash on every member. A `noPassword` user needs no hash.
  const needsHash = authUserAdd?.options?.noPassword !== true && hasClearPassword(authUserAdd);
  if (needsHash || hasClearPassword(authUserChangePassword)) {
    return "holds a password in clear text, as etcd before 3.5 wrote it";
  }
  if (clusterVersionSet !== undefined) return unsupportedVersion(clusterVersionSet.ver);
  if (downgradeInfoSet?.enabled === true && parseVersion(downgradeInfoSet.ver) === undefined) {
    return `asks for a downgrade to "${downgradeInfoSet.ver}", expected a version like 3.5.0`;
  }
  return hasOperation(request) ? undefined : "holds no operation";
}

function hasClearPassword(
  request: { readonly password: string; readonly hashedPassword: string } | undefined,
): boolean {
  return request !== undefined && request.password !== "" && request.hashedPassword === "";
}

function unsupportedVersion(text: string): string | undefined {
  const version = parseVersion(text);
  if (version === undefined) return `sets the cluster version to "${text}", expected one like 3.6.0`;
  if (!isVersionTooNew(text)) return undefined;
  return `sets the cluster version to ${formatVersion(version)}, above ${highestDataVersion}, the highest of this version`;
}

function hasOperation(request: InternalRaftRequest): boolean {
  for (const name in request) {
    if (name !== "ID" && name !== "header" && request[name as Operation] !== undefined) return true;
  }
  return false;
}
