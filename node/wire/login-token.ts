// Removes login tokens from the Raft entries that go into an archive.

import { codecs } from "./codecs.ts";
import { WireError } from "./error.ts";
import type { Entry } from "./raft.ts";
import { Reader } from "./reader.ts";

/** The protobuf field number of `authenticate` in InternalRaftRequest. */
const authenticateField = 1012;

/** Strips the simple token from an Authenticate entry: it may still be valid, and a replay does not need it. */
export function withoutToken(entry: Entry): Entry {
  if (entry.type !== "EntryNormal" || !hasAuthenticate(entry.data)) return entry;
  const request = codecs.InternalRaftRequest.decode(entry.data);
  const authenticate = { name: request.authenticate?.name ?? "", password: "", simpleToken: "" };
  return { ...entry, data: codecs.InternalRaftRequest.encode({ ...request, authenticate }) };
}

/** Says whether an entry is an Authenticate request. This runs for every entry, so it decodes only the field tags. */
function hasAuthenticate(data: Uint8Array): boolean {
  try {
    for (const reader = new Reader(data); reader.position < reader.end;) {
      const tag = reader.tag();
      if (tag >>> 3 === authenticateField) return true;
      reader.skip(tag);
    }
  } catch (error) {
    if (!(error instanceof WireError)) throw error;
  }
  return false;
}
