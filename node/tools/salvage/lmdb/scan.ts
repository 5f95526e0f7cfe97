// Collects the intact records of one state of a damaged LMDB store: first along its trees, and then from all other pages.
// A page has the ID of the transaction that wrote it, so one that was reused later is never taken for this state's. A
// bucket is complete only if it has the number of records that the main database states, so a subtree never passes as a tree.

import { must } from "../../../lib/assert.ts";
import { type Bucket, buckets } from "../../../lib/backend.ts";
import { compareBytes, emptyBytes, textOf } from "../../../lib/bytes.ts";
import { authKeys, metaKeys } from "../../../lib/store-keys.ts";
import { depthMax, headerBytes, type Page } from "../../../storage/lmdb/pages/page.ts";
import { pageBytes } from "../../../storage/lmdb/pages/page-size.ts";
import { unlessDamaged } from "../damage.ts";
import { RecordTable, type Row, ranks } from "../record-table.ts";
import type { LmdbFindings } from "../state.ts";
import {
  type Database,
  databasesIn,
  firstDataPage,
  firstNodeOf,
  type LeafRecord,
  type StoreFile,
  type StoreState,
} from "./file.ts";

/** A page of a bucket's tree, and the keys `[start, end)` that its parent assigns to it. */
interface Slot {
  readonly bucket: Bucket;
  readonly number: number;
  readonly start: Uint8Array;
  readonly end: Uint8Array | undefined;
  readonly depth: number;
}

/** A new store derives the other buckets from these. */
const wantedBuckets: readonly Bucket[] = buckets.filter(
  (one) => one !== "index_history" && one !== "lease_keys",
);
/** These records only grow, so a higher value in an old copy shows that the current page has stale content. */
const counters: readonly string[] = [metaKeys.appliedIndex, authKeys.revision];

export class StoreScan {
  readonly table: RecordTable;
  readonly findings: LmdbFindings;
  readonly #file: StoreFile;
  readonly #state: StoreState;
  readonly #databases: ReadonlyMap<string, Database>;
  /** For each page, 1 if the walk of the current bucket has reached it. */
  readonly #isVisited: Uint8Array;
  /** For each page, 1 if a walk has taken a record from it. */
  readonly #isInTree: Uint8Array;
  #lastRead: { readonly number: number; readonly bytes: Buffer } | undefined;

  constructor(file: StoreFile, state: StoreState, scratchDir: string) {
    this.#file = file;
    this.#state = state;
    this.#databases = this.#readMainDatabase();
    this.#isVisited = new Uint8Array(file.pageCount);
    this.#isInTree = new Uint8Array(file.pageCount);
    this.table = new RecordTable(scratchDir, (bucket, row) => this.#valueOf(bucket, row));

    for (const bucket of wantedBuckets) this.#addTree(bucket);
    const wholeTrees = wantedBuckets.filter((bucket) => this.#hasAll(bucket, ranks.current));
    const usedPages = this.#usedPages();
    const isAllRead = this.#addOtherLeaves(usedPages, wholeTrees);
    this.#addCopies(wholeTrees.includes("key"), usedPages === undefined ? ranks.unknown : ranks.freed);
    for (const bucket of wantedBuckets) if (this.#confirm(bucket, isAllRead)) this.table.complete.add(bucket);

    const isOverwritten = state.transactionId < file.lastTransactionId && !this.table.isComplete("meta");
    const keyCount = this.#databases.get("key")?.count ?? Infinity;
    this.findings = {
      missingCount: this.table.isComplete("key")
        ? 0
        : Math.abs(keyCount - this.table.count("key", ranks.current)),
      hasKeyIndex: state.meta !== undefined && !isOverwritten,
      largeValues: () => file.largeValues(),
    };
  }

  #readMainDatabase(): Map<string, Database> {
    const { mainRoot, transactionId } = this.#state;
    const { page } = this.#file.read(mainRoot ?? 0);
    // Only a conversion of the free list commits without rewriting the main database.
    const isOfState = page?.transactionId === transactionId || page?.transactionId === transactionId - 1;
    return databasesIn(isOfState ? page : undefined);
  }

  #addTree(bucket: Bucket): void {
    this.#isVisited.fill(0);
    const number = this.#databases.get(bucket)?.root ?? 0;
    this.#addSubtree({ bucket, number, start: emptyBytes, end: undefined, depth: 0 });
  }

  #addSubtree(slot: Slot): void {
    const { number, depth } = slot;
    if (number < firstDataPage || this.#isVisited[number] !== 0 || depth === depthMax) return;
    this.#isVisited[number] = 1;
    const { bytes, page } = this.#read(number);
    if (page?.kind !== "branch") {
      this.#addLeaf(slot, bytes, page);
      return;
    }
    const keyAt = (i: number) =>
      i > 0 && i < page.count ? unlessDamaged(() => page.key(page.node(i))) : undefined;
    for (let i = 0; i < page.count; i++) {
      const child = unlessDamaged(() => page.child(i)) ?? 0;
      const bounds = { start: keyAt(i) ?? slot.start, end: keyAt(i + 1) ?? slot.end };
      this.#addSubtree({ ...slot, ...bounds, number: child, depth: depth + 1 });
    }
  }

  /** `page` is undefined if the header is damaged or of a later transaction. */
  #addLeaf({ bucket, number, start, end }: Slot, bytes: Buffer, page: Page | undefined): void {
    const firstNode = firstNodeOf(bytes);
    const isIntact = page !== undefined && firstNode !== undefined;
    // A consistent leaf with the number of another page, or of a later transaction, may be a misplaced copy.
    const rankIfDamaged = firstNode === undefined ? ranks.headerless : ranks.unknown;
    const rank = isIntact ? ranks.current : rankIfDamaged;
    const txn = isIntact ? page.transactionId : this.#state.transactionId;
    for (const { key, node } of this.#file.recordsIn(bytes, isIntact ? firstNode : headerBytes, bucket)
      .records) {
      const isInside = compareBytes(key, start) >= 0 && (end === undefined || compareBytes(key, end) < 0);
      this.table.add(bucket, key, {
        rank: isInside ? rank : ranks.unknown,
        txn,
        position: number * pageBytes + node,
      });
      this.#isInTree[number] = 1;
    }
  }

  /** Returns 1 for each page that is not in the free list; undefined if that is damaged, or contradicts the trees. */
  #usedPages(): Uint8Array | undefined {
    const used = this.#file.usedPages(this.#state);
    return this.#isInTree.some((isInTree, number) => isInTree && !used?.[number]) ? undefined : used;
  }

  /** Adds the records of the leaves that no tree reaches. Returns true if no page in use has anything unreadable. */
  #addOtherLeaves(usedPages: Uint8Array | undefined, wholeTrees: readonly Bucket[]): boolean {
    let isAllRead = usedPages !== undefined;
    const rankIfFree = usedPages === undefined ? ranks.unknown : ranks.freed;
    for (
      let number = firstDataPage;
      number < Math.max(this.#file.pageCount, usedPages?.length ?? 0);
      number++
    ) {
      if (this.#isInTree[number] === 1) continue;
      const { bytes, page } = this.#read(number);
      const isUsed = usedPages?.[number] === 1;
      if (page?.kind === "big" && isUsed) number += Math.max(0, page.overflowCount - 1);
      if (page !== undefined && (page.kind !== "leaf" || databasesIn(page).size > 0)) continue;
      const rankOf = (bucket: Bucket) =>
        isUsed && !wholeTrees.includes(bucket) ? ranks.current : rankIfFree;
      const isWhole = page !== undefined && this.#addOtherLeaf(page, bytes, rankOf);
      if (isUsed && !isWhole && number !== this.#state.mainRoot) isAllRead = false;
    }
    return isAllRead;
  }

  /** Returns true if all of the leaf is readable. */
  #addOtherLeaf(
    { number, transactionId: txn }: Page,
    bytes: Buffer,
    rankOf: (bucket: Bucket) => number,
  ): boolean {
    const firstNode = firstNodeOf(bytes);
    if (firstNode === undefined) return false;
    const { records, isWhole } = this.#file.recordsIn(bytes, firstNode);
    for (const record of records) {
      const { bucket, key, node } = record;
      if (!wantedBuckets.includes(bucket)) continue;
      if (bucket !== "key") this.#distrustOlder(record, txn);
      this.table.add(bucket, key, { rank: rankOf(bucket), txn, position: number * pageBytes + node });
    }
    return isWhole;
  }

  /**
   * A revision's record never changes, so any copy can replace one that is lost: also one in a page of a later
   * transaction, or in a page's unused space. If the tree is whole, only later revisions matter.
   */
  #addCopies(isTreeWhole: boolean, rank: number): void {
    for (let number = firstDataPage; number < this.#file.pageCount; number++) {
      const { bytes, page } = this.#file.read(number);
      if (page === undefined || page.kind === "big") continue;
      const isLater = page.transactionId > this.#state.transactionId;
      if (isTreeWhole && !isLater) continue;
      for (const { key, node } of this.#file.recordsIn(bytes, headerBytes, "key").records)
        this.table.add("key", key, {
          rank: isLater ? ranks.later : rank,
          position: number * pageBytes + node,
        });
    }
  }

  /** Lowers the rank of a page's records if `copy` proves that the page is stale, as after a lost write. */
  #distrustOlder({ bucket, key, value }: LeafRecord, txn: number): void {
    const row = this.table.find(bucket, key);
    if (row === undefined || row.rank > ranks.headerless) return;
    const isLater = txn > row.txn;
    if (!isLater && !counters.includes(textOf(key))) return;
    const order = compareBytes(value, this.#valueOf(bucket, row));
    const isStale = isLater ? order !== 0 : order > 0;
    const start = row.position - (row.position % pageBytes);
    if (isStale) this.table.distrust(bucket, { start, end: start + pageBytes });
  }

  /** Says whether the table has all records of a bucket. */
  #confirm(bucket: Bucket, isAllRead: boolean): boolean {
    if (!this.#databases.has(bucket)) return isAllRead;
    if (this.#hasAll(bucket, ranks.current)) return true;
    if (!this.#hasAll(bucket, ranks.headerless)) return false;
    // The count shows that none of these records is a leftover.
    this.table.trustHeaderless(bucket);
    return true;
  }

  #hasAll(bucket: Bucket, rankMax: number): boolean {
    return this.table.count(bucket, rankMax) === this.#databases.get(bucket)?.count;
  }

  /** Reads a page. `page` is undefined if its header is damaged, or if a later transaction has written it. */
  #read(number: number): { readonly bytes: Buffer; readonly page: Page | undefined } {
    const { bytes, page } = this.#file.read(number);
    const isOfState = page !== undefined && page.transactionId <= this.#state.transactionId;
    return { bytes, page: isOfState ? page : undefined };
  }

  #valueOf(bucket: Bucket, { position }: Row): Uint8Array {
    const number = Math.floor(position / pageBytes);
    if (this.#lastRead?.number !== number) this.#lastRead = { number, bytes: this.#file.read(number).bytes };
    const record = this.#file.recordAt(this.#lastRead.bytes, position % pageBytes, [bucket]);
    return must(record, "the store is changing").value;
  }
}
