// Finds an earlier point from which the WAL can redo a store's newest revisions. That repairs the pages that a power cut
// most often loses. It also needs no trust that the store's records end exactly at its applied index, which nothing in
// bbolt or in a torn copy proves.
//
// The point is found from the content of the puts, so the caller must check that the replay reproduces the last records.

import { crc32 } from "node:zlib";
import { authChanges } from "../../core/apply/access.ts";
import { encodeLease, leaseKey } from "../../core/lease/record.ts";
import { isTombstoneKey, mainOf } from "../../core/mvcc/revision.ts";
import { must } from "../../lib/assert.ts";
import { leaseId } from "../../lib/ids.ts";
import { KeyValueScan } from "../../wire/hot-kv.ts";
import { AlarmAction } from "../../wire/rpc.ts";
import type { Cut } from "./rebuild.ts";
import { type RecordTable, ranks } from "./record-table.ts";
import { operationsOf, putsOf } from "./wal-entries.ts";
import type { WalScan } from "./wal-scan.ts";

/** Returns the earliest point, or undefined if there is none. */
export function findRewind(table: RecordTable, wal: WalScan): Cut | undefined {
  const { database } = table;
  database.exec(`DROP TABLE IF EXISTS anchors; DROP TABLE IF EXISTS revoked;
    CREATE TABLE anchors (hash PRIMARY KEY, entry, entries, revision, records);
    CREATE INDEX candidates ON anchors (entry) WHERE entries = 1; CREATE TABLE revoked (key PRIMARY KEY, value, entry)`);
  const index = table.index ?? wal.lastIndex;
  const { last, compacted } = noteEntries(table, wal, index);
  if (last !== index) return undefined;
  const match = database.prepare("UPDATE anchors SET revision = ?, records = records + 1 WHERE hash = ?");
  const compactRevision = Math.max(1, table.compactRevision === Infinity ? compacted : table.compactRevision);
  let [previous, revision] = [compactRevision, compactRevision];
  for (const row of table.rows("key", ranks.freed)) {
    if (mainOf(row.key) <= compactRevision) continue;
    if (mainOf(row.key) > revision) [previous, revision] = [revision, mainOf(row.key)];
    if (isTombstoneKey(row.key)) continue;
    // The new store gets its revision from its last record.
    match.run(
      previous === revision - 1 ? revision : null,
      hashOf(new KeyValueScan(table.valueOf("key", row))),
    );
  }
  // A put that only one entry and one record have is an anchor. The next anchor must agree, since the entry may have failed.
  const anchor = database
    .prepare(`SELECT entry, revision FROM (
        SELECT entry, revision, lead(entry) OVER byEntry - entry AS entries, lead(revision) OVER byEntry - revision AS revisions
        FROM (SELECT DISTINCT entry, revision FROM anchors WHERE entries = 1 AND records = 1 AND revision NOT NULL)
        WINDOW byEntry AS (ORDER BY entry)
      ) WHERE revisions BETWEEN 1 AND entries LIMIT 1`)
    .get() as { entry: number; revision: number } | undefined;
  if (anchor === undefined) return undefined;
  database.prepare("DELETE FROM revoked WHERE entry < ?").run(anchor.entry);
  const leases = () =>
    database.prepare("SELECT * FROM revoked").iterate() as ReturnType<NonNullable<Cut["leases"]>>;
  // The anchor's put has succeeded. With authentication, that needs an auth revision of at least 3.
  const [entry] = wal.entriesAfter(anchor.entry - 1);
  const isAuthOff = (operationsOf(must(entry, "the WAL has the anchor")).authRevision ?? 0) <= 1;
  return { revision: anchor.revision - 1, index: anchor.entry - 1, leases, isAuthOff };
}

/**
 * Notes the puts and the revoked leases up to `index`, and returns the last entry and the last compaction. Users and alarms have
 * no history, so a replay can only begin after their last change.
 */
function noteEntries(table: RecordTable, wal: WalScan, index: number) {
  const { database } = table;
  const put = database.prepare(
    "INSERT INTO anchors VALUES (?, ?, 1, NULL, 0) ON CONFLICT DO UPDATE SET entries = 2",
  );
  const revoke = database.prepare("INSERT OR IGNORE INTO revoked VALUES (?, ?, ?)");
  const grant = database.prepare("DELETE FROM revoked WHERE key = ?");
  const revisionMax = table.lastRevision(ranks.freed);
  let [last, compacted] = [0, 0];
  for (const entry of wal.entriesAfter(0)) {
    if (entry.index > index) break;
    const request = operationsOf(entry);
    const { alarm, compaction, leaseGrant, leaseRevoke } = request;
    const isBarrier =
      (alarm !== undefined && alarm.action !== AlarmAction.GET) ||
      authChanges.some((name) => request[name] !== undefined);
    // Earlier puts still make their hash ambiguous.
    if (isBarrier || entry.index !== last + 1)
      database.exec("UPDATE anchors SET entries = 2 WHERE entries = 1");
    last = entry.index;
    if (compaction !== undefined && compaction.revision <= revisionMax)
      compacted = Math.max(compacted, compaction.revision);
    for (const one of putsOf(request)) put.run(hashOf(one), entry.index);
    if (leaseGrant !== undefined) grant.run(leaseKey(leaseId(leaseGrant.ID)));
    const id = leaseRevoke && leaseId(leaseRevoke.ID);
    if (id !== undefined && table.get("lease", leaseKey(id)) === undefined)
      revoke.run(leaseKey(id), encodeLease({ id, ttlSeconds: 1, remainingTtlSeconds: 0 }), entry.index);
  }
  return { last, compacted };
}

function hashOf({ key, value }: { readonly key: Uint8Array; readonly value: Uint8Array }): number {
  return crc32(value, crc32(key));
}
