// Lists every readable page and record of the bucket `key` in a bbolt file, whether or not a tree leads to it.
//
// etcd only appends records to that bucket, and only compactions remove them. Any page, however old, therefore proves:
// - the content of each record in it, which never changes;
// - that a record between its first and its last one which it lacks was removed;
// - that an earlier record of one of its keys is not the current one.

import { leaseKey } from "../../../core/lease/record.ts";
import { isTombstoneKey, mainOf, revisionMax, revisionValue } from "../../../core/mvcc/revision.ts";
import { noLease } from "../../../lib/ids.ts";
import type { BoltRecord } from "../../../storage/bbolt/reader.ts";
import { KeyValueScan } from "../../../wire/hot-kv.ts";
import { ScratchTables } from "../scratch-tables.ts";
import type { Gap } from "../state.ts";
import { type BoltFile, childrenOf, elementsOf, firstDataPage, type Page } from "./file.ts";
import { carveRecords, checkedBytesOf, isRecordId, isZero } from "./records.ts";

/** A record's ID is its key in the bucket, which is its revision. */
export interface TreePage {
  readonly number: number;
  readonly isLeaf: 0 | 1;
  readonly firstId: Uint8Array;
  /** For a branch, the first ID of its last child. */
  readonly lastId: Uint8Array;
  /** For a leaf, the lowest revision at which a compaction removes one of its records; null if none does. */
  readonly obsoleteAt: number | null;
}

export interface ReadableRecord {
  readonly id: Uint8Array;
  readonly key: Uint8Array;
  /** Its lease's key in the bucket `lease`. */
  readonly lease: Uint8Array | null;
  /** One of the leaves that have it. */
  readonly leaf: number | null;
  /** The revision of the next readable record of the same key. */
  readonly supersededAt: number | null;
  /** 1 if a leaf proves that a compaction has removed it. */
  readonly isRemoved: 0 | 1;
}

/** One place in the file that has the value of a record. */
export interface Copy {
  readonly id: Uint8Array;
  /** Null if the record was found in the remains of a damaged or partly overwritten leaf. */
  readonly leaf: number | null;
  readonly position: number;
  readonly bytes: number;
  /** See `checkedBytesOf`. */
  readonly checkedBytes: number;
}

/** SQLite uses an index in a join only if both columns have the same type. */
const schema = `
  CREATE TABLE pages (number INTEGER PRIMARY KEY, isLeaf, firstId, lastId, obsoleteAt);
  CREATE TABLE copies (id, leaf INTEGER, position, bytes, checkedBytes, main, isTombstone, key, lease)`;

/** These run once after all pages are read. */
const conclusions = [
  "CREATE INDEX pagesByFirstId ON pages (firstId)",
  "CREATE INDEX copiesById ON copies (id)",
  "CREATE INDEX copiesByLeaf ON copies (leaf, id)",
  `CREATE TABLE records (id PRIMARY KEY, main, isTombstone, key, lease, leaf, leafCount, supersededAt, isRemoved)
    WITHOUT ROWID`,
  // With max(), SQLite takes the other columns from that row, so a copy in a leaf is preferred.
  `INSERT INTO records
    SELECT id, main, isTombstone, key, lease, leaf, leafCount,
      iif(length(key) > 0, lead(main) OVER (PARTITION BY key ORDER BY id), NULL), 0
    FROM (SELECT *, max(leaf), count(leaf) AS leafCount FROM copies GROUP BY id)`,
  // The running sum is the number of leaves whose range includes the record.
  `UPDATE records SET isRemoved = 1 WHERE id IN (
    SELECT id FROM (
      SELECT id, leafCount, sum(step) OVER (ORDER BY id, turn) AS coverCount FROM (
        SELECT firstId AS id, 0 AS turn, 1 AS step, NULL AS leafCount FROM pages WHERE isLeaf
        UNION ALL SELECT id, 1, 0, leafCount FROM records
        UNION ALL SELECT lastId, 2, -1, NULL FROM pages WHERE isLeaf))
    WHERE coverCount > leafCount)`,
  // A compaction may keep a tombstone that has exactly its revision.
  `UPDATE pages SET obsoleteAt = (
    SELECT min(iif(records.isTombstone, records.main + 1, supersededAt))
    FROM copies JOIN records USING (id) WHERE copies.leaf = pages.number) WHERE isLeaf`,
];

export class Catalog {
  /** The pages that are, or once were, a list of buckets. */
  readonly listPages: number[] = [];
  /** The number of pages that are in use or free, and that are unreadable. */
  readonly unreadablePageCount: number;
  readonly #file: BoltFile;
  readonly #tables: ScratchTables;

  constructor(file: BoltFile, scratchDir: string) {
    this.#file = file;
    this.#tables = new ScratchTables(scratchDir, schema);
    this.unreadablePageCount = this.#addPages();
    for (const sql of conclusions) this.#tables.run(sql);
  }

  /** The highest revision in any leaf, or 0. */
  get lastRevision(): number {
    const sql = "SELECT max(lastId) AS id FROM pages WHERE isLeaf";
    const id = this.#tables.get<{ id: Uint8Array | null }>(sql)?.id;
    return id ? mainOf(id) : 0;
  }

  page(number: number): TreePage | undefined {
    return this.#tables.get("SELECT * FROM pages WHERE number = ?", number);
  }

  /** Yields the pages whose first ID is in this range, both ends inclusive. */
  pagesStartingIn(lowest: Uint8Array, highest: Uint8Array): Iterable<TreePage> {
    return this.#tables.rows("SELECT * FROM pages WHERE firstId BETWEEN ? AND ?", lowest, highest);
  }

  /** Returns the records of a leaf in order. */
  copiesIn(leaf: number): Copy[] {
    return this.#tables.all("SELECT * FROM copies WHERE leaf = ? ORDER BY id", leaf);
  }

  /** Returns the copies of one record, first those that are in a leaf. */
  copiesOf(id: Uint8Array): Copy[] {
    return this.#tables.all("SELECT * FROM copies WHERE id = ? ORDER BY leaf IS NULL, position", id);
  }

  recordsIn({ first, last }: Gap): Iterable<ReadableRecord> {
    const sql = "SELECT * FROM records WHERE id >= ? AND id < ?";
    return this.#tables.rows(sql, revisionValue(first), revisionValue(Math.min(last + 1, revisionMax)));
  }

  /**
   * Yields in order the puts that may be current by all that the file shows: no later record of the key is readable, and
   * the put is in a leaf that a compaction at `finishedCompaction` would have left as it is.
   */
  possiblyCurrent(
    { afterId, lastRevision }: { readonly afterId: Uint8Array; readonly lastRevision: number },
    finishedCompaction: number,
  ): Iterable<ReadableRecord> {
    const sql = `SELECT * FROM records
      WHERE id > ? AND main <= ? AND length(key) > 0
        AND NOT isTombstone AND supersededAt IS NULL AND NOT isRemoved AND EXISTS (
        SELECT 1 FROM copies JOIN pages ON copies.leaf = number
        WHERE copies.id = records.id AND (obsoleteAt IS NULL OR obsoleteAt > ?))
      ORDER BY id`;
    return this.#tables.rows(sql, afterId, lastRevision, finishedCompaction);
  }

  valueOf({ position, bytes }: Pick<Copy, "position" | "bytes">): Uint8Array {
    return this.#file.read(position, bytes);
  }

  close(): void {
    this.#tables.close();
  }

  /** Returns the number of unreadable pages. */
  #addPages(): number {
    const file = this.#file;
    let readableCount = firstDataPage;
    // bbolt grows its file ahead of need, so zeros after the last page in use are no damage.
    let usedCount = file.metas[0]?.pages ?? firstDataPage;
    for (let number = firstDataPage; number < file.pageCount;) {
      const page = file.page(number);
      const bytes =
        page?.bytes ?? file.read(number * file.pageBytes, file.pagesToNextHeader(number) * file.pageBytes);
      const count = bytes.length / file.pageBytes;
      if (page === undefined || !this.#addPage(page)) this.#addRemains({ number, bytes });
      if (page !== undefined) readableCount += count;
      number += count;
      if (!isZero(bytes)) usedCount = Math.max(usedCount, number);
    }
    return usedCount - readableCount;
  }

  /** Returns false if the page is neither a branch, a leaf of the bucket `key`, nor a list of buckets. */
  #addPage(page: Page): boolean {
    const addRow = (isLeaf: boolean, ids: readonly Uint8Array[]) => {
      const values = [page.number, Number(isLeaf), ids[0] ?? null, ids.at(-1) ?? null];
      this.#tables.run("INSERT INTO pages VALUES (?, ?, ?, ?, NULL)", ...values);
    };
    const childIds = childrenOf(page)?.map(({ firstKey }) => firstKey);
    if (childIds !== undefined) {
      if (childIds.every(isRecordId)) addRow(false, childIds);
      return true;
    }
    const records = elementsOf(page, "key") ?? [];
    if (records.length > 0) {
      addRow(
        true,
        records.map(({ key }) => key),
      );
      for (const [i, record] of records.entries())
        this.#addCopy(page, { ...record, hasNext: i + 1 < records.length }, page.number);
      return true;
    }
    if (elementsOf(page, undefined) === undefined) return false;
    this.listPages.push(page.number);
    return true;
  }

  #addRemains(page: Page): void {
    const bytes = Buffer.from(page.bytes.buffer, page.bytes.byteOffset, page.bytes.length);
    for (const record of carveRecords(bytes)) this.#addCopy(page, record, null);
  }

  /** The record's memory is that of the page. */
  #addCopy(page: Page, record: BoltRecord & { readonly hasNext: boolean }, leaf: number | null): void {
    const { key: id, value, hasNext } = record;
    const offsetOf = (part: Uint8Array) => part.byteOffset - page.bytes.byteOffset;
    const position = page.number * this.#file.pageBytes + offsetOf(value);
    const checkedBytes = checkedBytesOf(record, offsetOf(id), hasNext);
    const { key, lease } = new KeyValueScan(value);
    const place = [leaf, position, value.length, checkedBytes];
    const content = [mainOf(id), Number(isTombstoneKey(id)), key, lease === noLease ? null : leaseKey(lease)];
    this.#tables.run("INSERT INTO copies VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?)", id, ...place, ...content);
  }
}
