// Reads a key at any revision, its earlier versions, and the recent changes under a prefix.

import { rangeOf, spanOfPrefix } from "../../common/etcd-client/key-pages.ts";
import { keyText } from "../../lib/text/key-text.ts";
import { codecs } from "../../wire/codecs.ts";
import type { KeyValue } from "../../wire/rpc.ts";
import { services } from "../../wire/services.ts";
import type { Change, ChangeList, Version, Versions } from "./calls.ts";
import { CompactedError, spanOf, type Task } from "./source.ts";

const versionsPerPage = 25;
const changesMax = 500;
const recentMax = 50;
const keysPerChangeMax = 5;

/** Revision 0 means the current revision. Rejects with a CompactedError if the revision is compacted. */
export async function keyAt(key: Uint8Array, revision: number, { source, stop }: Task) {
  const page = await source.range(codecs.RangeRequest.create({ key, revision }), stop);
  return { kv: page.kvs[0], readableAt: revision || page.revision };
}

function ignoreCompacted(error: unknown): undefined {
  if (!(error instanceof CompactedError)) throw error;
}

/** Lists the versions from a revision back to the key's creation, with one Range request per version. */
export async function versions(key: Uint8Array, revision: number, task: Task): Promise<Versions> {
  const items: Version[] = [];
  for (let at = revision; items.length < versionsPerPage;) {
    const found = await keyAt(key, at, task).catch(ignoreCompacted);
    if (found === undefined) return { items, end: "compacted" };
    const { kv, readableAt } = found;
    if (kv === undefined) return { items, end: "missing" };
    items.push({ revision: kv.modRevision, readableAt, version: kv.version, bytes: kv.value.length });
    if (kv.version === 1) return { items, end: "created" };
    at = kv.modRevision - 1;
  }
  return { items, end: "more" };
}

export async function changes(key: Uint8Array, task: Task): Promise<Versions> {
  const items: Version[] = [];
  for await (const kv of task.source.changesOf(spanOf({ key, isPrefix: false }), 1, task.stop)) {
    items.unshift({
      revision: kv.modRevision,
      readableAt: kv.modRevision,
      version: kv.version,
      bytes: kv.value.length,
    });
    if (items.length > changesMax) items.pop();
  }
  const oldest = items.at(-1);
  if (items.length === changesMax) return { items, end: "more" };
  // The version that was current at the last compaction is still stored, but a watch does not return it.
  const before = await versions(key, oldest === undefined ? 0 : oldest.revision - 1, task);
  return {
    items: [...items, ...before.items],
    end: before.end === "missing" && oldest ? "created" : before.end,
  };
}

/** A watch only reads forwards, so this reads growing windows of the latest revisions until it has enough changes. */
export async function recent(prefix: Uint8Array, task: Task): Promise<ChangeList> {
  const spans = await task.source.readable(spanOfPrefix(prefix));
  if (spans[0] === undefined) return { items: [], end: "created" };
  const { key } = rangeOf(spans[0]);
  const { readableAt: current } = await keyAt(key, 0, task);
  for (let lookback = 2 * recentMax; ; lookback *= 10) {
    const start = Math.max(1, current - lookback);
    const found = new Map<number, Change>();
    for (const span of spans)
      for await (const kv of task.source.changesOf(span, start, task.stop)) addChange(found, kv);
    const items = newestFirst(found).slice(0, recentMax);
    if (found.size > recentMax) return { items, end: "more" };
    if ((await keyAt(key, start, task).catch(ignoreCompacted)) === undefined)
      return { items, end: "compacted" };
    if (start === 1) return { items, end: "created" };
  }
}

/** Adds a key to the change of its revision, and drops the oldest changes once there are far more than a page shows. */
function addChange(found: Map<number, Change>, { key, modRevision: revision, version }: KeyValue): void {
  const { keys = [], keyCount = 0, deletedCount = 0 } = found.get(revision) ?? {};
  found.set(revision, {
    revision,
    keys: keyCount < keysPerChangeMax ? [...keys, { key: keyText(key), version }] : keys,
    keyCount: keyCount + 1,
    deletedCount: deletedCount + (version === 0 ? 1 : 0),
  });
  if (found.size > 2 * recentMax)
    for (const old of newestFirst(found).slice(recentMax + 1)) found.delete(old.revision);
}

function newestFirst(found: ReadonlyMap<number, Change>): Change[] {
  return [...found.values()].sort((a, b) => b.revision - a.revision);
}

/** Returns the timestamp of each revision. There is none on etcd, in a snapshot, without a quorum, or before a restart. */
export async function timesOf(revisions: readonly number[], { source: { cluster }, stop }: Task) {
  const requests = revisions.map((revision) =>
    cluster?.current.call(
      services.archive.revisionAt,
      { timeMs: 0, revision },
      cluster.options.commandTimeoutMs,
      stop,
    ),
  );
  const times: Record<number, number> = {};
  for (const one of await Promise.allSettled(requests))
    if (one.status === "fulfilled" && one.value?.revisionMs) times[one.value.revision] = one.value.revisionMs;
  return times;
}
