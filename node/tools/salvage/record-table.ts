// The records that a scan has found in one state of a damaged store. LMDB and bbolt both leave old copies of pages in
// the file, so an intact record need not be current. Each record therefore gets a rank. The records' positions are kept
// in a temporary SQLite file, because they may not fit into memory.

import type { DatabaseSync, StatementSync } from "node:sqlite";
import { mainOf } from "../../core/mvcc/revision.ts";
import { counterOf } from "../../core/replica/durable-state.ts";
import type { Bucket } from "../../lib/backend.ts";
import { utf8 } from "../../lib/bytes.ts";
import { sqlite } from "../../storage/sqlite.ts";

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
}

export type Row = Required<Place> & { readonly key: Uint8Array; readonly copy: Uint8Array | null };

/** The revisions, both inclusive, of which records may be missing. */
export interface Gap {
  readonly first: number;
  readonly last: number;
}

export class RecordTable {
  /** The temporary database, to which the caller may add tables, and which it closes. */
  readonly database: DatabaseSync;
  /** The buckets whose current records are all of their records. */
  readonly complete = new Set<Bucket>();
  /** True if the key index can say which records are missing. In a torn copy, its pages may be of different ages. */
  hasKeyIndex = false;
  /** In ascending order. Only bbolt's are known. */
  gaps: readonly Gap[] | undefined;
  /** Yields the content of each run of LMDB's overflow pages, which begins with a large value. */
  largeValues = (): Iterable<Uint8Array> => [];
  readonly #read: (bucket: Bucket, row: Row) => Uint8Array;
  readonly #add: StatementSync;
  readonly #find: StatementSync;

  constructor(path: string, read: (bucket: Bucket, row: Row) => Uint8Array) {
    this.#read = read;
    const database = new (sqlite().DatabaseSync)(path);
    this.database = database;
    database.exec(`PRAGMA journal_mode = OFF; PRAGMA synchronous = OFF; PRAGMA cache_size = -8192; BEGIN;
      CREATE TABLE records (bucket, key, rank, txn, position, bytes, checkedBytes, copy, PRIMARY KEY (bucket, key))
      WITHOUT ROWID`);
    this.#add = database.prepare(`INSERT INTO records VALUES (?, ?, ?, ?, ?, ?, ?, ?) ON CONFLICT DO UPDATE
      SET (rank, txn, position, bytes, checkedBytes, copy) =
        (excluded.rank, excluded.txn, excluded.position, excluded.bytes, excluded.checkedBytes, excluded.copy)
      WHERE (excluded.rank, -excluded.txn) <= (rank, -txn)`);
    this.#find = database.prepare("SELECT * FROM records WHERE bucket = ? AND key = ?");
  }

  /** The index of the last applied entry; undefined if it is lost, or if the store was still being built. */
  get index(): number | undefined {
    const index = this.get("meta", utf8("consistent_index"));
    return index && counterOf(index);
  }

  /** Infinity if it is unknown. */
  get compactRevision(): number {
    const revision = this.get("meta", utf8("scheduledCompactRev"));
    return revision ? mainOf(revision) : this.isComplete("meta") ? 0 : Infinity;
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
    const { rank, txn = 0, position, bytes = 0, checkedBytes = 0 } = place;
    this.#add.run(bucket, key, rank, txn, position, bytes, checkedBytes, copy ?? null);
  }

  find(bucket: Bucket, key: Uint8Array): Row | undefined {
    return this.#find.get(bucket, key) as Row | undefined;
  }

  get(bucket: Bucket, key: Uint8Array, rankMax: number = ranks.current): Uint8Array | undefined {
    const row = this.find(bucket, key);
    return row !== undefined && row.rank <= rankMax ? this.valueOf(bucket, row) : undefined;
  }

  /** Yields the rows up to the given rank, in key order. */
  rows(bucket: Bucket, rankMax: number = ranks.current, order: "ASC" | "DESC" = "ASC"): Iterable<Row> {
    const query = `SELECT * FROM records WHERE bucket = ? AND rank <= ? ORDER BY key ${order}`;
    return this.database.prepare(query).iterate(bucket, rankMax) as Iterable<Row>;
  }

  /** Like `rows`, but reads the values. */
  *records(bucket: Bucket, rankMax: number = ranks.current) {
    for (const row of this.rows(bucket, rankMax)) yield { ...row, value: this.valueOf(bucket, row) };
  }

  valueOf(bucket: Bucket, row: Row): Uint8Array {
    return row.copy ?? this.#read(bucket, row);
  }
}
