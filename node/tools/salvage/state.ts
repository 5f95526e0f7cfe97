// What the salvage knows about one state of a store, whether LMDB or bbolt wrote it.

import type { Loss } from "./losses.ts";
import type { RecordTable } from "./record-table.ts";

/** One store file. */
export interface Store {
  /** There is at least one, and the one that is most likely the newest comes first. */
  readonly states: readonly [State, ...State[]];
  close(): void;
}

/** A store as of one of its transactions. */
export interface State {
  /** Short and stable, such as "db@57". */
  readonly id: string;
  readonly path: string;
  /** For messages. */
  readonly name: string;
  readonly hasChecksums: boolean;
  /** True if a meta page names the state. Otherwise its pages may never have been written, or may have been reused. */
  readonly isCommitted: boolean;
  /** True if the state is that of the last commit. */
  readonly isLatest: boolean;
  /**
   * For bbolt, this is present if the state is the last commit, and no list of buckets is from a later one. It says whether
   * the commit before has the same tree of the bucket `key`, or is unreadable.
   */
  readonly lastCommit?: { readonly isSoleTree: boolean } | undefined;
  /** bbolt has this number only in its meta pages. */
  readonly transactionId: number | undefined;
  /** The applied index, if it is known without a scan. */
  readonly index: number | undefined;
  /** The caller closes the table of the result. */
  scan(): Scan;
}

export interface Scanned {
  readonly state: State;
  readonly table: RecordTable;
}

export interface Scan {
  readonly table: RecordTable;
  /** Present for LMDB, which counts its records, and whose key index can name those that are missing. */
  readonly lmdb?: LmdbFindings;
  /** Present for bbolt, in which only the tree shows where records are missing. */
  readonly bolt?: BoltFindings;
}

export interface LmdbFindings {
  /** The number of records that the bucket `key` lacks; Infinity if its count is lost too. */
  readonly missingCount: number;
  /** False if the pages of the key index may be of different ages, as in a copy of a running member. */
  readonly hasKeyIndex: boolean;
  /** Yields the content of each run of overflow pages, which begins with a large value. */
  largeValues(): Iterable<Uint8Array>;
}

export interface BoltFindings {
  /** In ascending order. */
  readonly gaps: readonly Gap[];
  /** The revision at which the state's own tree ends; undefined if its last pages are lost. */
  readonly treeEnd: number | undefined;
  /** A gap up to this revision cannot hide a later change of a record in the tree, which a compaction would have removed. */
  readonly settledRevision: number;
  /** Yields the losses that intact records outside the tree and its gaps suggest. */
  strayLosses(): Iterable<Loss>;
}

/** The revisions, both inclusive, of which records may be missing. `last` is Infinity if the end is unknown. */
export interface Gap {
  readonly first: number;
  readonly last: number;
}

/** Limits the states of a file that no meta page names, because each costs a pass over its records. */
export const foundStatesMax = 4;
