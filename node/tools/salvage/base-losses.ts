// Reports what a base lacks. This runs after the replay, which may have replaced lost versions.

import { recordAt } from "../../core/mvcc/records.ts";
import { isTombstoneKey, mainOf } from "../../core/mvcc/revision.ts";
import type { Bucket } from "../../lib/backend.ts";
import { compareBytes, emptyBytes } from "../../lib/bytes.ts";
import { KeyValueScan } from "../../wire/hot-kv.ts";
import type { Replay } from "../archive/restore/replay.ts";
import type { Base } from "./base.ts";
import { lostLeaseTtlSeconds } from "./base-leases.ts";
import { type Loss, strayLoss } from "./losses.ts";
import type { NewestVersion } from "./newest-versions.ts";
import { ranks } from "./record-table.ts";

const smallBucketLosses: readonly (readonly [Bucket, Loss])[] = [
  ["lease", { kind: "lease", text: "leases without keys may be lost" }],
  ["authUsers", { kind: "auth", text: "users are lost" }],
  ["authRoles", { kind: "auth", text: "roles are lost" }],
  ["alarm", { kind: "alarm", text: "active alarms may be lost" }],
];
const namedRangesMax = 20;

/** Yields the losses, and deletes the keys that still have a placeholder. */
export function* lossesOfBase(base: Base, replay: Replay): Generator<Loss> {
  if (base.lacksUnknownKeys) yield* lostRevisions(base, replay);
  for (const loss of base.contradictions) if (!isOvertaken(loss, replay)) yield loss;
  for (const { key, revision, damage } of uncheckedValues(base, replay))
    if (damage !== null) yield { kind: "value", key, revision, text: damage };
  if (!base.hasHistory) yield* lossesOfKeys(base, replay);
  if (base.lacksUnknownKeys && base.scan.lmdb) yield* lossesInFreePages(base, replay);
  for (const { key } of base.leases.lost()) {
    const id = Buffer.from(key).toString("hex");
    yield { kind: "lease", text: `lease ${id} is lost, and granted again for ${lostLeaseTtlSeconds} s` };
  }
  if (base.isAuthUnknown)
    yield { kind: "auth", text: "it is unknown whether authentication was enabled, so it is enabled" };
  for (const [bucket, loss] of smallBucketLosses) if (!base.table.isComplete(bucket)) yield loss;
}

/** Yields the current keys whose value is from a bbolt file, and has a disk block that nothing could check. */
export function* uncheckedValues({ table, endRevision }: Base, { store }: Replay) {
  for (const row of table.uncheckedRows()) {
    const { key } = new KeyValueScan(table.valueOf("key", row));
    const revision = mainOf(row.key);
    if (revision < endRevision && store.versionOf(key)?.main === revision)
      yield { key, revision, damage: row.damage };
  }
}

/** True if the replay has given the key of a damaged value a new version. */
function isOvertaken({ kind, key, revision }: Loss, { store }: Replay): boolean {
  return kind === "value" && key !== undefined && store.versionOf(key)?.main !== revision;
}

function* lostRevisions(base: Base, { store }: Replay): Generator<Loss> {
  if (base.gaps.length === 0) {
    const text = `unknown keys may be lost, from any revision${missingRevisionsText(base)}`;
    yield { kind: "revisions", revision: 1, lastRevision: store.currentRevision, text };
  }
  for (const { first, last } of base.gaps) {
    const text = `unknown keys may be lost, from revisions ${first} to ${last === Infinity ? "the last" : last}`;
    yield { kind: "revisions", revision: first, lastRevision: last === Infinity ? undefined : last, text };
  }
}

/** Names the first revisions above the compact revision that have no record at all. */
function missingRevisionsText({ table }: Base): string {
  const ranges: string[] = [];
  let last = Math.max(1, table.compactRevision);
  for (const { key } of table.rows("key", ranks.freed)) {
    if (mainOf(key) > last + 1 && ranges.length < namedRangesMax)
      ranges.push(`${last + 1} to ${mainOf(key) - 1}`);
    last = Math.max(last, mainOf(key));
  }
  return ranges.length === 0 ? "" : `; nothing is left of revisions ${ranges.join(", ")}`;
}

function* lossesOfKeys(base: Base, { store, backend }: Replay): Generator<Loss> {
  for (const version of base.versions.puts()) {
    const { key } = version;
    const revision = mainOf(version.id);
    const current = store.versionOf(key);
    if (current === undefined) continue;
    if (base.versions.isPlaceholder(new KeyValueScan(recordAt(backend, current)).value)) {
      const txn = store.beginWrite();
      txn.deleteRange({ key, rangeEnd: emptyBytes });
      txn.end();
      yield { kind: "key", key, revision, text: "its value is lost" };
    } else if (base.lacksUnknownKeys && current.main === revision && mayBeOutdated(version, base)) {
      yield { kind: "outdated", key, revision, text: "a later change or deletion may be lost" };
    }
  }
}

/** Names the keys that only free pages of LMDB have. Without the key index, they may be deleted or lost. */
function* lossesInFreePages({ table, versions, endRevision }: Base, { store }: Replay): Generator<Loss> {
  for (const { key: id, value, rank } of table.records("key", ranks.freed)) {
    if (rank !== ranks.freed || isTombstoneKey(id) || mainOf(id) >= endRevision) continue;
    const { key } = new KeyValueScan(value);
    const known = versions.get(key);
    const isNewest = known === undefined || compareBytes(known.id, id) < 0;
    if (isNewest && store.versionOf(key) === undefined) yield strayLoss(key, mainOf(id));
  }
}

/** Says whether a missing record can have replaced or deleted this version. */
function mayBeOutdated({ id, head }: NewestVersion, { table, scan, lastMissingRevision }: Base): boolean {
  if (scan.bolt === undefined) return head === null || !table.isComplete("index_chunks");
  // The compaction may have removed the tombstone that followed an old copy.
  if (table.find("key", id)?.rank !== ranks.current && mainOf(id) <= table.compactRevision) return true;
  return lastMissingRevision >= mainOf(id) && lastMissingRevision > scan.bolt.settledRevision;
}
