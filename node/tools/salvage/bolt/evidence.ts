// Weighs what the rest of a bbolt file and the WAL say about one state's tree of the bucket `key`. bbolt stores neither
// a bucket's record count nor its first key, so any subtree looks like a whole tree, and a record outside the tree can be
// that of a deleted key or of a lost one.

import { isTombstoneKey, mainOf, revisionMax, revisionValue } from "../../../core/mvcc/revision.ts";
import { must } from "../../../lib/assert.ts";
import { compareBytes } from "../../../lib/bytes.ts";
import { KeyValueScan } from "../../../wire/hot-kv.ts";
import type { RecordTable } from "../record-table.ts";
import { type EntryRange, hashOf, type WalWrites, type Write } from "../wal/writes.ts";
import { type BucketList, rootPageOf } from "./bucket-list.ts";
import type { Catalog, ReadableRecord } from "./catalog.ts";
import type { BoltFile } from "./file.ts";

export interface BoltContext {
  readonly file: BoltFile;
  readonly catalog: Catalog;
  /** The readable lists of buckets, the highest index first. */
  readonly lists: readonly BucketList[];
  readonly writes: WalWrites;
  readonly scratchDir: string;
}

/** A page that may be the root. */
export interface Subtree {
  /** True if the list of buckets names this page. */
  readonly isNamed: boolean;
  readonly height: number;
  readonly firstId: Uint8Array;
  /** Undefined if its last leaf is lost. */
  readonly lastId: Uint8Array | undefined;
  /** True if other pages look like the rest of a tree of which this is the last part. */
  readonly hasRival: boolean;
}

export interface RecordFilter {
  readonly afterId?: Uint8Array;
  /** Says whether the caller has this record already. */
  readonly isKnown?: (record: ReadableRecord) => boolean;
}

/** bbolt merges a branch that is less than a quarter full, so each branch but the root has at least this many children. */
const childrenMin = 28;
/** The revision of a cluster's first write. */
const firstRevision = 2;

export class Evidence {
  readonly list: BucketList;
  readonly isCommitted: boolean;
  /** The latest first record of a root that the list does not name. */
  readonly latestRootStart: Uint8Array;
  /** The first record of the roots that other lists name since the same compaction. A whole tree begins no later. */
  readonly #startOfOtherRoots: Uint8Array;
  readonly #context: BoltContext;
  readonly #table: RecordTable;
  readonly #acceptedEntries: EntryRange;

  /** `table` has the state's small buckets. */
  constructor(context: BoltContext, list: BucketList, table: RecordTable) {
    this.list = list;
    this.isCommitted = context.file.metas.some(({ rootPage }) => rootPage === list.number);
    this.#context = context;
    this.#table = table;
    this.#acceptedEntries = context.writes.accepted(list.index, table);
    this.#startOfOtherRoots = this.#findStartOfOtherRoots();
    const [first] = this.unexplainedRecords();
    // All records above the compact revision are in the tree.
    const firstNeeded = first?.id ?? revisionValue(Math.max(1, list.scheduledCompaction) + 1);
    this.latestRootStart =
      compareBytes(firstNeeded, this.#startOfOtherRoots) < 0 ? firstNeeded : this.#startOfOtherRoots;
  }

  canBeRoot({ isNamed, height, firstId, lastId, hasRival }: Subtree): boolean {
    if (mainOf(firstId) === firstRevision) return true;
    if (compareBytes(firstId, this.#startOfOtherRoots) > 0) return false;
    if (isNamed && !hasRival && lastId !== undefined && this.#isOfThisCommit(lastId)) return true;
    if (mainOf(firstId) > mainOf(this.latestRootStart)) return false;
    if (isNamed && this.isCommitted) return true;
    // If this page had a left sibling, all leaves below that would have to be unreadable.
    return this.#context.catalog.unreadablePageCount < childrenMin ** (height - 1);
  }

  /** Says whether a tree can end with this record, which is before the compact revision. All later keys must be deleted. */
  canEndEarly(lastId: Uint8Array): boolean {
    const [later] = this.unexplainedRecords({ afterId: lastId });
    return this.isCommitted && later === undefined;
  }

  /** Yields in order the readable puts up to the compact revision of which nothing shows that they are not current. */
  *unexplainedRecords({ afterId = revisionValue(0), isKnown }: RecordFilter = {}): Generator<ReadableRecord> {
    // The tree lacks these keys, so a request to delete one is enough, even if it may have been rejected.
    const requested = this.#context.writes.sinceGap(this.list.index);
    const range = { afterId, lastRevision: this.#table.compactRevision };
    for (const record of this.#context.catalog.possiblyCurrent(range, this.list.finishedCompaction))
      if (!isKnown?.(record) && !this.isDeleted(record, requested)) yield record;
  }

  /** Says whether the key of a put was deleted by this state's time: its lease is gone, or the WAL has the deletion. */
  isDeleted({ id, key, lease }: ReadableRecord, entries = this.#acceptedEntries): boolean {
    const { writes } = this.#context;
    if (lease !== null && this.#table.isComplete("lease") && this.#table.find("lease", lease) === undefined) {
      // The page of the leases may be stale, and lack a recent grant.
      const lastChange = writes.leaseChanges(lease).findLast(({ entry }) => entry <= this.list.index);
      if (lastChange === undefined || lastChange.ttlSeconds === null) return true;
    }
    return writes.provesDeletion(key, mainOf(id), entries);
  }

  /** Says whether the WAL has this put, and no later request that can have changed or deleted its key. */
  isCurrentInWal({ id, key, lease }: ReadableRecord): boolean {
    const { writes } = this.#context;
    const write = writes.lastWrite(key, this.#acceptedEntries);
    if (write === undefined || lease !== null) return false;
    const isSame = this.#writesOf(id).some(({ entry }) => entry === write.entry);
    return isSame && writes.rangeDeletion(key, { first: write.entry, last: this.list.index }) === undefined;
  }

  /** Says whether a subtree with this last record was written by this state's commit, and not by another one. */
  #isOfThisCommit(lastId: Uint8Array): boolean {
    const { file, catalog, writes } = this.#context;
    const { index } = this.list;
    const lastEntry = writes.lastWritingEntry(index);
    if (lastEntry !== undefined) return this.#writesOf(lastId).some(({ entry }) => entry === lastEntry);
    // The root page can be stale unless the file is a backup, or the WAL shows that no recent entry has written a key.
    const cannotBeStale = file.isSnapshot || writes.sinceGap(index).first <= index;
    return this.isCommitted && cannotBeStale && (file.isSnapshot || catalog.lastRevision <= mainOf(lastId));
  }

  /** Returns entries that can have created a record. */
  #writesOf(id: Uint8Array): Write[] {
    const { catalog, writes } = this.#context;
    const [copy] = catalog.copiesOf(id);
    const { key, value } = new KeyValueScan(catalog.valueOf(must(copy, "a record has a copy")));
    return writes.find(key, isTombstoneKey(id) ? null : hashOf(value));
  }

  #findStartOfOtherRoots(): Uint8Array {
    const { catalog, lists } = this.#context;
    let start = revisionValue(revisionMax);
    for (const { number, scheduledCompaction, finishedCompaction, headers } of lists) {
      const header = headers.get("key");
      const isSettled =
        scheduledCompaction === finishedCompaction && finishedCompaction === this.list.finishedCompaction;
      if (number === this.list.number || !isSettled || header === undefined) continue;
      const firstId = catalog.page(rootPageOf(header))?.firstId;
      if (firstId !== undefined && compareBytes(firstId, start) < 0) start = firstId;
    }
    // A compaction that is in progress may have removed the first records.
    return this.list.scheduledCompaction === this.list.finishedCompaction
      ? start
      : revisionValue(revisionMax);
  }
}
