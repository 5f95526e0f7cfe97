// Finds an earlier point from which the WAL can redo a store's newest revisions. That repairs the pages that a power cut
// most often loses. It also needs no trust that the store's records end exactly at its applied index, which nothing in
// bbolt or in a torn copy proves.
//
// The point is found from the content of the writes, so the caller must check that the replay reproduces the last records.

import { isTombstoneKey, mainOf } from "../../core/mvcc/revision.ts";
import { must } from "../../lib/assert.ts";
import { KeyValueScan } from "../../wire/hot-kv.ts";
import type { Cut } from "./base.ts";
import { type RecordTable, ranks } from "./record-table.ts";
import { ScratchTables } from "./scratch-tables.ts";
import type { Source } from "./source.ts";
import type { Scan } from "./state.ts";
import { operationsOf } from "./wal/requests.ts";
import { type EntryRange, hashOf, type WalWrites } from "./wal/writes.ts";

/** A write that only one entry and one record have. It ties a revision to an entry. */
interface Anchor {
  readonly entry: number;
  readonly revision: number;
  /** 1 if the store has all of this revision in its tree. */
  readonly isComplete: number;
  /** 1 if the store has the revision before this one, from whose record a new store gets its own revision. */
  readonly hasPrevious: number;
}

/** An anchor's entry may have failed, so a neighbor must agree: an entry creates at most one revision. */
const confirmedAnchors = `
  SELECT entry, revision, isComplete, hasPrevious FROM (
    SELECT *,
      lead(revision) OVER byEntry - revision BETWEEN 1 AND lead(entry) OVER byEntry - entry AS fitsNext,
      revision - lag(revision) OVER byEntry BETWEEN 1 AND entry - lag(entry) OVER byEntry AS fitsPrevious
    FROM (SELECT * FROM matches GROUP BY entry HAVING min(revision) = max(revision))
    WINDOW byEntry AS (ORDER BY entry))
  WHERE fitsNext OR fitsPrevious ORDER BY entry`;

/** Returns undefined if the WAL has no such point. */
export function findRewind(scan: Scan, { wal, writes }: Source, scratchDir: string): Cut | undefined {
  const { table } = scan;
  const entries = writes.sinceBarrier(table.index ?? wal.lastIndex);
  if (entries.first > entries.last) return undefined;
  const compactRevision = compactRevisionOf(table, writes);
  const tables = new ScratchTables(
    scratchDir,
    "CREATE TABLE matches (entry, revision, isComplete, hasPrevious)",
  );
  try {
    for (const { entry, revision, isComplete, hasPrevious } of matchesOf(table, {
      writes,
      entries,
      compactRevision,
    }))
      tables.run("INSERT INTO matches VALUES (?, ?, ?, ?)", entry, revision, isComplete, hasPrevious);
    const anchor = chooseAnchor(tables.rows<Anchor>(confirmedAnchors), scan, compactRevision);
    if (anchor === undefined) return undefined;
    // The anchor's write has succeeded. With authentication, that needs an auth revision of at least 3.
    const [entry] = wal.entriesAfter(anchor.entry - 1);
    const isAuthOff = (operationsOf(must(entry, "the WAL has the anchor")).authRevision ?? 0) <= 1;
    // The versions before the compact revision are gone, so its own write cannot be redone.
    const redone = anchor.revision > compactRevision ? 1 : 0;
    return { revision: anchor.revision - redone, index: anchor.entry - redone, isRewound: true, isAuthOff };
  } finally {
    tables.close();
  }
}

function compactRevisionOf(table: RecordTable, writes: WalWrites): number {
  const stored = table.compactRevision;
  return Math.max(1, stored === Infinity ? writes.lastCompaction(table.lastRevision(ranks.freed)) : stored);
}

/** Yields the records whose write only one of the WAL's entries has. */
function* matchesOf(
  table: RecordTable,
  {
    writes,
    entries,
    compactRevision,
  }: { readonly writes: WalWrites; readonly entries: EntryRange; readonly compactRevision: number },
): Generator<Anchor> {
  let revision = 0;
  let previous = 0;
  for (const row of table.rows("key", ranks.freed)) {
    if (mainOf(row.key) > revision) previous = revision;
    revision = mainOf(row.key);
    const { key, value } = new KeyValueScan(table.valueOf("key", row));
    const [write, second] = writes.find(key, isTombstoneKey(row.key) ? null : hashOf(value));
    if (
      write === undefined ||
      second !== undefined ||
      write.entry < entries.first ||
      write.entry > entries.last
    )
      continue;
    yield {
      entry: write.entry,
      revision,
      isComplete: Number(write.isAlone === 1 && row.rank === ranks.current),
      hasPrevious: Number(Math.max(previous, compactRevision) === revision - 1),
    };
  }
}

/**
 * Prefers the earliest anchor, because values from the WAL have checksums. If records before it are lost, a replay may
 * go wrong, so it takes the last anchor that still precedes the later gaps.
 */
function chooseAnchor(
  anchors: Iterable<Anchor>,
  { bolt }: Scan,
  compactRevision: number,
): Anchor | undefined {
  const gaps = bolt?.gaps ?? [];
  let chosen: Anchor | undefined;
  for (const anchor of anchors) {
    const { revision } = anchor;
    const isUsable =
      revision === compactRevision ? anchor.isComplete : revision > compactRevision && anchor.hasPrevious;
    if (!isUsable) continue;
    const earlier = chosen?.revision;
    if (earlier !== undefined && gaps.some(({ first }) => first >= earlier && first < revision)) break;
    chosen = anchor;
    if (!gaps.some(({ first }) => first < revision)) break;
  }
  return chosen;
}
