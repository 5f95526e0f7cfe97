// Collects the intact records of one state of a damaged LMDB store: first along its trees, and then from all other pages.

import { must } from "../../lib/assert.ts";
import { type Bucket, buckets } from "../../lib/backend.ts";
import { compareBytes, emptyBytes, textOf } from "../../lib/bytes.ts";
import { depthMax, headerBytes, type Page } from "../../storage/lmdb/pages/page.ts";
import { pageBytes } from "../../storage/lmdb/pages/page-size.ts";
import { RecordTable, type Row, ranks } from "./record-table.ts";
import {
  databasesIn,
  firstNodeOf,
  type LeafRecord,
  type StoreFile,
  type StoreState,
  unlessDamaged,
} from "./store-file.ts";

type Bounds = readonly [start: Uint8Array, end: Uint8Array | undefined];

/** A new store derives these buckets from the others. */
const skippedBuckets: readonly Bucket[] = ["index_history", "lease_keys"];
/** These records only grow, so a higher value in an old copy shows that the current page has stale content. */
const counters = ["consistent_index", "authRevision"];

export class StoreScan {
  readonly table: RecordTable;
  readonly #file: StoreFile;
  readonly #state: StoreState;
  /** For each page, the number of the last bucket whose tree has led to it, and whether it has yielded content. */
  readonly #visitedBy: Uint8Array;
  readonly #isRead: Uint8Array;
  #lastRead: { readonly number: number; readonly bytes: Buffer } | undefined;

  constructor(file: StoreFile, state: StoreState, databasePath: string) {
    this.#file = file;
    this.#state = state;
    this.#visitedBy = new Uint8Array(file.pageCount);
    this.#isRead = new Uint8Array(file.pageCount);
    this.table = new RecordTable(databasePath, (bucket, row) => this.#valueOf(bucket, row));
    this.table.largeValues = () => file.largeValues();
    this.#collect();
    const isOverwritten = state.transactionId < file.lastTransactionId && !this.table.isComplete("meta");
    this.table.hasKeyIndex = state.meta !== undefined && !isOverwritten;
  }

  #collect(): void {
    const { mainRoot, transactionId } = this.#state;
    const { page: main } = this.#file.read(mainRoot ?? 0);
    // Only a conversion of the free list commits without rewriting the main database.
    const isMain = [transactionId, transactionId - 1].includes(main?.transactionId ?? -2);
    const databases = databasesIn(isMain ? main : undefined);
    const wanted = buckets.filter((bucket) => !skippedBuckets.includes(bucket));
    for (const bucket of wanted)
      this.#walk(bucket, databases.get(bucket)?.root ?? 0, [emptyBytes, undefined], depthMax);
    const countOf = this.table.database.prepare(
      "SELECT count(*) AS n FROM records WHERE bucket = ? AND rank <= ?",
    );
    const hasAll = (bucket: Bucket, rank: number) =>
      countOf.get(bucket, rank)?.["n"] === databases.get(bucket)?.count;
    const isAllRead = this.#scanOtherPages(wanted.filter((bucket) => hasAll(bucket, ranks.current)));
    const promote = this.table.database.prepare("UPDATE records SET rank = 0 WHERE bucket = ? AND rank = 1");
    for (const bucket of wanted) {
      if (!databases.has(bucket) ? isAllRead : hasAll(bucket, ranks.current)) this.table.complete.add(bucket);
      else if (hasAll(bucket, ranks.headerless)) {
        // The count shows that none of these records is a leftover.
        promote.run(bucket);
        this.table.complete.add(bucket);
      }
    }
  }

  #walk(bucket: Bucket, number: number, [start, end]: Bounds, depthLeft: number): void {
    const visitor = buckets.indexOf(bucket) + 1;
    if (number < 2 || (this.#visitedBy[number] ?? visitor) === visitor || depthLeft === 0) return;
    this.#visitedBy[number] = visitor;
    const { bytes, page } = this.#file.read(number);
    const isOfState = page !== undefined && page.transactionId <= this.#state.transactionId;
    for (let i = 0; isOfState && page.kind === "branch" && i < page.count; i++) {
      const keyAt = (at: number) => unlessDamaged(() => page.key(page.node(at)));
      const bounds: Bounds = [(i > 0 && keyAt(i)) || start, (i + 1 < page.count && keyAt(i + 1)) || end];
      this.#walk(bucket, unlessDamaged(() => page.child(i)) ?? 0, bounds, depthLeft - 1);
    }
    if (isOfState && page.kind === "branch") return;
    // A consistent leaf with the number of another page, or of a later transaction, may be a misplaced copy.
    const first = firstNodeOf(bytes);
    const rank = first === undefined ? ranks.headerless : isOfState ? ranks.current : ranks.unknown;
    for (const record of this.#file.recordsIn(bytes, (isOfState && first) || headerBytes, bucket).records) {
      const { key } = record;
      const isInside = compareBytes(key, start) >= 0 && (end === undefined || compareBytes(key, end) < 0);
      const txn = rank === ranks.current ? (page as Page).transactionId : this.#state.transactionId;
      const position = number * pageBytes + record.node;
      this.table.add(bucket, key, { rank: isInside ? rank : ranks.unknown, txn, position });
      this.#isRead[number] = 1;
    }
  }

  /** Adds the records of the leaves that no tree reaches. Returns true if no page in use has anything unreadable. */
  #scanOtherPages(wholeTrees: readonly Bucket[]): boolean {
    const listed = this.#file.usedPages(this.#state);
    const used = this.#isRead.some((isRead, number) => isRead && !listed?.[number]) ? undefined : listed;
    let isAllRead = used !== undefined;
    for (let number = 2; number < Math.max(this.#file.pageCount, used?.length ?? 0); number++) {
      if (this.#isRead[number] === 1) continue;
      const { bytes, page } = this.#file.read(number);
      const isUsed = used?.[number] === 1;
      const isOfState = page !== undefined && page.transactionId <= this.#state.transactionId;
      if (isOfState && page.kind === "big" && isUsed) number += Math.max(0, page.overflowCount - 1);
      if (isOfState && (page.kind !== "leaf" || databasesIn(page).size > 0)) continue;
      const first = isOfState ? firstNodeOf(bytes) : undefined;
      const found = first === undefined ? undefined : this.#file.recordsIn(bytes, first);
      if (isUsed && found?.isWhole !== true && number !== this.#state.mainRoot) isAllRead = false;
      for (const record of found?.records ?? []) {
        const { bucket, key, node } = record;
        if (skippedBuckets.includes(bucket)) continue;
        const txn = (page as Page).transactionId;
        if (bucket !== "key") this.#distrustOlder(record, txn);
        const isCurrent = isUsed && !wholeTrees.includes(bucket);
        const rank = isCurrent ? ranks.current : used === undefined ? ranks.unknown : ranks.freed;
        this.table.add(bucket, key, { rank, txn, position: number * pageBytes + node });
      }
    }
    this.#addCopies(wholeTrees.includes("key"), used === undefined ? ranks.unknown : ranks.freed);
    return isAllRead;
  }

  /**
   * A revision's record never changes, so any copy can replace one that is lost: also one in a page of a later
   * transaction, or in a page's unused space. If the tree is whole, only later revisions matter.
   */
  #addCopies(isWhole: boolean, rank: number): void {
    for (let number = 2; number < this.#file.pageCount; number++) {
      const { bytes, page } = this.#file.read(number);
      const isLater = page !== undefined && page.transactionId > this.#state.transactionId;
      if (page === undefined || page.kind === "big" || (isWhole && !isLater)) continue;
      for (const { key, node } of this.#file.recordsIn(bytes, headerBytes, "key").records)
        this.table.add("key", key, {
          rank: isLater ? ranks.later : rank,
          position: number * pageBytes + node,
        });
    }
  }

  /** Lowers the rank of a page's records if `copy` proves that the page is stale, as after a lost write. */
  #distrustOlder(copy: LeafRecord, txn: number): void {
    const { bucket, key, value } = copy;
    const row = this.table.find(bucket, key);
    if (row === undefined || row.rank > ranks.headerless) return;
    if (txn <= row.txn && !counters.includes(textOf(key))) return;
    const order = compareBytes(value, this.#valueOf(bucket, row));
    if (order === 0 || (order < 0 && txn <= row.txn)) return;
    const start = row.position - (row.position % pageBytes);
    this.table.database
      .prepare("UPDATE records SET rank = ? WHERE bucket = ? AND position BETWEEN ? AND ?")
      .run(ranks.unknown, bucket, start, start + pageBytes - 1);
  }

  #valueOf(bucket: Bucket, { position }: Row): Uint8Array {
    const [number, node] = [Math.floor(position / pageBytes), position % pageBytes];
    if (this.#lastRead?.number !== number) this.#lastRead = { number, bytes: this.#file.read(number).bytes };
    return must(this.#file.recordAt(this.#lastRead.bytes, node, [bucket]), "the store is changing").value;
  }
}
