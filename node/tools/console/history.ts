// Reads a key as it is or was, and its earlier versions.

import { codecs } from "../../wire/codecs.ts";
import type { KeyValue } from "../../wire/rpc.ts";
import type { Version, Versions } from "./calls.ts";
import { CompactedError, type Work } from "./source.ts";

const pageVersions = 25;
const changesMax = 500;

/** Revision 0 is the current one. Rejects with a CompactedError. */
export async function keyAt(
  key: Uint8Array,
  revision: number,
  { source, stop }: Work,
): Promise<KeyValue | undefined> {
  const request = codecs.RangeRequest.create({ key, revision });
  return (await source.range(request, stop)).kvs[0];
}

/** Lists the versions from a revision back to the key's creation, with one request for each. */
export async function versions(key: Uint8Array, revision: number, work: Work): Promise<Versions> {
  const items: Version[] = [];
  for (let at = revision; items.length < pageVersions; ) {
    const request = codecs.RangeRequest.create({ key, revision: at });
    const page = await work.source.range(request, work.stop).catch((error: unknown) => {
      if (!(error instanceof CompactedError)) throw error;
    });
    if (page === undefined) return { items, end: "compacted" };
    const [kv] = page.kvs;
    if (kv === undefined) return { items, end: "missing" };
    items.push({
      revision: kv.modRevision,
      readableAt: at || page.revision,
      version: kv.version,
      bytes: kv.value.length,
    });
    if (kv.version === 1) return { items, end: "created" };
    at = kv.modRevision - 1;
  }
  return { items, end: "more" };
}

export async function changes(key: Uint8Array, work: Work): Promise<Versions> {
  const items: Version[] = [];
  for await (const change of work.source.changesOf(key, work.stop)) {
    items.unshift(change);
    if (items.length > changesMax) items.pop();
  }
  const oldest = items.at(-1);
  if (items.length === changesMax) return { items, end: "more" };
  // The version that was current at the last compaction is still there, but no watch shows it.
  const before = await versions(key, oldest === undefined ? 0 : oldest.revision - 1, work);
  return {
    items: [...items, ...before.items],
    end: before.end === "missing" && oldest ? "created" : before.end,
  };
}
