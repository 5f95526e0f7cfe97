// The records that a scan has found in one state of a damaged store. LMDB and bbolt both leave old copies of pages in
// the file, so an intact record need not be current. Each record therefore gets a rank. The table holds the records'
// positions, and reads their values from the file.

import { mainOf } from "../../core/mvcc/revision.ts";
import { StoreMetadata } from "../../datadir/store-metadata.ts";
import type { Bucket } from "../../lib/backend.ts";
import { ScratchTables } from "./scratch-tables.ts";

export const ranks = {
  /** The record is on a page of this state. */
  current: 0,
  /** Its page is of this state, but has lost its header, so the record may be a leftover in the page's unused space. */
  headerless: 1,
  unknown: 2,
  /** Its page is in the free list. */
  freed: 3,
  /** A transaction after this state wrote its page. */
  later: 4,
} as const;

export interface Place {
  readonly rank: number;
  /** The offset in the file. */
  readonly position: number;
  /** For LMDB, the transaction that wrote the page. */
  readonly txn?: number;
  /** For bbolt, the length of the value, and that of its beginning in which the loss of a block would show. */
  readonly bytes?: number;
  readonly checkedBytes?: number;
  /** For bbolt, the reason to believe that the rest of the value is damaged. */
  readonly damage?: string | null;
}

export type Row = Required<Place> & { readonly key: Uint8Array; readonly copy: Uint8Array | null };

export class RecordTable {
  /** The buckets whose current records are all of their records. */
  readonly complete = new Set<Bucket>();
  readonly #tables: ScratchTables;
  readonly #read: (bucket: Bucket, row: Row) => Uint8Array;

  constructor(scratchDir: string, read: (bucket: Bucket, row: Row) => Uint8Array) {
    this.#read = read;
    this.#tables = new ScratchTables(
      scratchDir,
      `CREATE TABLE records (bucket, key, rank, txn, position, bytes, checkedBytes, damage, copy,
        PRIMARY KEY (bucket, key)) WITHOUT ROWID`,
    );
  }

  /** The index of the last applied entry; undefined if it is lost, or if the store was still being built. */
  get index(): number | undefined {
    return StoreMetadata.of(this).appliedIndex;
  }

  /** Records up to this revision may have been removed. Infinity if it is unknown. */
  get compactRevision(): number {
    return StoreMetadata.of(this).compactRevision ?? (this.isComplete("meta") ? 0 : Infinity);
  }

  get isAuthEnabled(): boolean {
    return StoreMetadata.of(this).isAuthEnabled;
  }

  /** True if authentication or an alarm may have rejected a valid write. */
  get mayRejectWrites(): boolean {
    const isKnown = this.isComplete("auth") && this.isComplete("alarm");
    return !isKnown || this.isAuthEnabled || this.count("alarm", ranks.current) > 0;
  }

  /** Returns the highest revision that has a record of at most this rank, or 0. */
  lastRevision(rankMax: number): number {
    const [last] = this.rows("key", rankMax, "DESC");
    return last === undefined ? 0 : mainOf(last.key);
  }

  isComplete(bucket: Bucket): boolean {
    return this.complete.has(bucket);
  }

  /** Keeps the better of two records with the same key. `copy` is the value of a record that is not in the file. */
  add(bucket: Bucket, key: Uint8Array, place: Place, copy?: Uint8Array): void {
    const { rank, txn = 0, position, bytes = 0, checkedBytes = 0, damage = null } = place;
    const values = [bucket, key, rank, txn, position, bytes, checkedBytes, damage, copy ?? null];
    this.#tables.run(
      `INSERT INTO records VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?) ON CONFLICT DO UPDATE
        SET (rank, txn, position, bytes, checkedBytes, damage, copy) = (excluded.rank, excluded.txn,
          excluded.position, excluded.bytes, excluded.checkedBytes, excluded.damage, excluded.copy)
        WHERE (excluded.rank, -excluded.txn) <= (rank, -txn)`,
      ...values,
    );
  }

  /** Makes the bucket's records from pages without a header current. */
  trustHeaderless(bucket: Bucket): void {
    const sql = "UPDATE records SET rank = ? WHERE bucket = ? AND rank = ?";
    this.#tables.run(sql, ranks.current, bucket, ranks.headerless);
  }

  /** Gives the rank `unknown` to the bucket's records in this range of the file. */
  distrust(bucket: Bucket, { start, end }: { readonly start: number; readonly end: number }): void {
    const sql = "UPDATE records SET rank = ? WHERE bucket = ? AND position >= ? AND position < ?";
    this.#tables.run(sql, ranks.unknown, bucket, start, end);
  }

  count(bucket: Bucket, rankMax: number): number {
    const sql = "SELECT count(*) AS count FROM records WHERE bucket = ? AND rank <= ?";
    return this.#tables.get<{ count: number }>(sql, bucket, rankMax)?.count ?? 0;
  }

  find(bucket: Bucket, key: Uint8Array): Row | undefined {
    return this.#tables.get("SELECT * FROM records WHERE bucket = ? AND key = ?", bucket, key);
  }

  get(bucket: Bucket, key: Uint8Array, rankMax: number = ranks.current): Uint8Array | undefined {
    const row = this.find(bucket, key);
    return row !== undefined && row.rank <= rankMax ? this.valueOf(bucket, row) : undefined;
  }

  /** Yields the rows up to the given rank, in key order. */
  rows(bucket: Bucket, rankMax: number = ranks.current, order: "ASC" | "DESC" = "ASC"): Iterable<Row> {
    const sql = `SELECT * FROM records WHERE bucket = ? AND rank <= ? ORDER BY key ${order}`;
    return this.#tables.rows(sql, bucket, rankMax);
  }

  /** Yields the rows of the bucket `key` in whose value the loss of a block need not show. */
  uncheckedRows(): Iterable<Row> {
    return this.#tables.rows("SELECT * FROM records WHERE bucket = 'key' AND checkedBytes < bytes");
  }

  /** Like `rows`, but reads the values. */
  *records(bucket: Bucket, rankMax: number = ranks.current): Generator<Row & { readonly value: Uint8Array }> {
    for (const row of this.rows(bucket, rankMax)) yield { ...row, value: this.valueOf(bucket, row) };
  }

  valueOf(bucket: Bucket, row: Row): Uint8Array {
    return row.copy ?? this.#read(bucket, row);
  }

  close(): void {
    this.#tables.close();
  }
}
