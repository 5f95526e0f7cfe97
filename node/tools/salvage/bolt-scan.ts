// Finds the states and the well-formed records in a damaged store of etcd: first along its trees, and then in all other
// pages. A bbolt page has no checksum and no transaction ID, and a bucket has no record count. A page therefore counts as
// current if it has its own number, begins with the key that its parent names, and has only well-formed records. The free
// list is never read. storage/bbolt/format.ts describes the format.

import { isTombstoneKey, mainOf, subOf } from "../../core/mvcc/revision.ts";
import { counterOf } from "../../core/replica/durable-state.ts";
import { type Bucket, smallBucketsByName } from "../../lib/backend.ts";
import { compareBytes, equalBytes, textOf } from "../../lib/bytes.ts";
import {
  bucketFlag,
  bucketHeaderBytes,
  defaultPageBytes,
  elementBytes,
  type Meta,
  pageFlags,
  pageHeaderBytes,
} from "../../storage/bbolt/format.ts";
import { childOf, type Element, leafElements, metasOf, parsePage } from "../../storage/bbolt/reader.ts";
import { StoredSnapshot } from "../../storage/bbolt/snapshot-file.ts";
import {
  blockBytes,
  carveRecords,
  checkedBytesOf,
  isWellFormed,
  isZero,
  lacksBlocksOf,
} from "./bolt-records.ts";
import { type Gap, RecordTable, ranks } from "./record-table.ts";
import { unlessDamaged } from "./store-file.ts";

/** The store as of one transaction. Without any readable list of buckets, a state has no root, index or term. */
export interface BoltState {
  readonly root?: number;
  readonly index?: number;
  readonly term?: number | undefined;
  /** Absent if the state was found by a search. */
  readonly meta?: Meta | undefined;
}

/** The memory of the elements is that of a page, which starts at `position` in the file. */
interface Leaf {
  readonly position: number;
  readonly elements: readonly Element[];
}

const depthMax = 16;
/** Limits what is read for one page with its overflow pages, since its header has no checksum. */
const runBytesMax = 256 << 20;
const headerFlags: readonly number[] = [pageFlags.branch, pageFlags.leaf, pageFlags.freelist];

export class BoltFile {
  /** The valid meta pages, the newest first. */
  readonly metas: readonly Meta[];
  readonly #file: StoredSnapshot;
  readonly #pageBytes: number;
  readonly #pageCount: number;
  /** The pages that the current walk has reached: 1 if it has taken the page, and 2 if it has rejected it. */
  #visited: Uint8Array;

  constructor(path: string) {
    this.#file = new StoredSnapshot(path);
    this.metas = metasOf(this.#file);
    const fits = (size: number) =>
      [2, 3, 4].some((page) => this.#hasHeader(this.#read(page * size, 16), page));
    this.#pageBytes = this.metas[0]?.pageBytes ?? [4096, 16_384, 65_536].find(fits) ?? defaultPageBytes;
    this.#pageCount = Math.ceil(this.#file.bytes / this.#pageBytes);
    this.#visited = new Uint8Array(this.#pageCount);
  }

  close(): void {
    this.#file.close();
  }

  /** Returns the states that have an applied index: those of the meta pages, and then all others, the newest first. */
  states(): BoltState[] {
    const stateAt = (root: number, meta?: Meta): BoltState[] => {
      const leaves = [...this.#leavesOf("meta", this.#bucketsAt(root).get("meta"))];
      const [index, term] = ["consistent_index", "term"].map((name) => {
        const record = leaves.flatMap((leaf) => leaf?.elements ?? []).find(({ key }) => textOf(key) === name);
        return record && counterOf(record.value);
      });
      return index ? [{ root, index, term, meta }] : [];
    };
    const found: BoltState[] = [];
    for (let page = 2; page < this.#pageCount; page++) {
      const head = this.#read(page * this.#pageBytes, pageHeaderBytes + elementBytes);
      const isList = this.#hasHeader(head, page) && head.readUInt32LE(pageHeaderBytes) === bucketFlag;
      if (isList && !this.metas.some(({ rootPage }) => rootPage === page)) found.push(...stateAt(page));
    }
    found.sort((a, b) => (b.index ?? 0) - (a.index ?? 0));
    return [...this.metas.flatMap((meta) => stateAt(meta.rootPage, meta)), ...found];
  }

  scan({ root }: BoltState, databasePath: string): RecordTable {
    const table = new RecordTable(databasePath, (_bucket, { position, bytes }) =>
      this.#read(position, bytes),
    );
    const buckets = this.#bucketsAt(root ?? 0);
    table.complete.add("index_chunks");
    for (const bucket of smallBucketsByName) {
      table.complete.add(bucket);
      for (const leaf of this.#leavesOf(bucket, buckets.get(bucket))) {
        if (leaf === undefined) table.complete.delete(bucket);
        for (const { key, value } of leaf?.elements ?? [])
          table.add(bucket, key, { rank: ranks.current, position: 0 }, value);
      }
    }
    const gaps = this.#addCurrent(table, buckets.get("key"));
    const end = gaps.at(-1)?.last === Infinity ? Infinity : table.lastRevision(ranks.current);
    // Compactions remove tombstones, also the last record. Records after both are from a later or a lost write.
    const first = Math.max(end, table.compactRevision) + 1;
    this.#addOthers(table, [...gaps, { first, last: Infinity }]);
    if (table.lastRevision(ranks.unknown) >= first) gaps.push({ first, last: Infinity });
    if (gaps.length === 0) table.complete.add("key");
    table.gaps = gaps;
    return table;
  }

  /** Adds the records in the tree of `key`. A gap is a damaged page, or a jump in the revisions that no compaction explains. */
  #addCurrent(table: RecordTable, header: Uint8Array | undefined): Gap[] {
    const gaps: Gap[] = [];
    const { compactRevision } = table;
    let [main, sub, isBroken] = [1, -1, false];
    for (const leaf of this.#leavesOf("key", header)) {
      isBroken ||= leaf === undefined;
      for (const { key } of leaf?.elements ?? []) {
        const [nextMain, nextSub] = [mainOf(key), subOf(key)];
        const isNext =
          nextMain === main
            ? nextSub === sub + 1
            : nextSub === 0 && nextMain === Math.max(main, compactRevision) + 1;
        if (isBroken || (nextMain > compactRevision && !isNext))
          gaps.push({ first: main, last: nextSub === 0 ? nextMain - 1 : nextMain });
        [main, sub, isBroken] = [nextMain, nextSub, false];
      }
      if (leaf !== undefined) this.#addLeaf(table, leaf, ranks.current, () => true);
    }
    return isBroken ? [...gaps, { first: main, last: Infinity }] : gaps;
  }

  /** Adds the records within gaps that are in other leaves, or in what is left of the tree's damaged pages. */
  #addOthers(table: RecordTable, gaps: readonly Gap[]): void {
    const isInGap = (key: Uint8Array) =>
      gaps.some(({ first, last }) => first <= mainOf(key) && mainOf(key) <= last);
    for (let number = 2; number < this.#pageCount; number++) {
      if (this.#visited[number] === 1) continue;
      const position = number * this.#pageBytes;
      const bytes = this.#readPage(number);
      const elements = bytes && this.#elementsOf(bytes, number, "key");
      if (elements !== undefined) this.#addLeaf(table, { position, elements }, ranks.unknown, isInGap);
      if (elements !== undefined || this.#visited[number] !== 2) continue;
      const rest = this.#read(position, this.#runAt(number, runBytesMax / this.#pageBytes) * this.#pageBytes);
      for (const record of carveRecords(rest))
        addRecord(
          table,
          record,
          { position, rank: ranks.unknown, hasNext: record.hasNext },
          isInGap(record.key),
        );
    }
  }

  #addLeaf(
    table: RecordTable,
    { position, elements }: Leaf,
    rank: number,
    isWanted: (key: Uint8Array) => boolean,
  ) {
    for (const [i, record] of elements.entries())
      addRecord(table, record, { position, rank, hasNext: i + 1 < elements.length }, isWanted(record.key));
  }

  /** Begins a walk, and returns the header of each bucket that the root lists. */
  #bucketsAt(root: number): Map<string, Uint8Array> {
    this.#visited = new Uint8Array(this.#pageCount);
    const elements = [...this.#leavesBelow(root, undefined)].flatMap((leaf) => leaf?.elements ?? []);
    return new Map(elements.map(({ key, value }) => [textOf(key), value]));
  }

  /** Yields the leaves of a bucket in order, and undefined for each damaged page. */
  *#leavesOf(bucket: Bucket, header: Uint8Array | undefined): Generator<Leaf | undefined> {
    if (header === undefined) return yield undefined;
    const root = Number(Buffer.from(header.subarray(0, 8)).readBigUInt64LE());
    if (root === 0) {
      const elements = this.#elementsOf(header.subarray(bucketHeaderBytes), 0, bucket);
      return yield elements && { position: Number.NaN, elements };
    }
    let last: Uint8Array | undefined;
    for (const leaf of this.#leavesBelow(root, bucket)) {
      const first = leaf?.elements[0]?.key;
      const isInOrder = first === undefined || last === undefined || compareBytes(last, first) < 0;
      if (isInOrder) last = leaf?.elements.at(-1)?.key ?? last;
      else this.#visited[(leaf as Leaf).position / this.#pageBytes] = 2;
      yield isInOrder ? leaf : undefined;
    }
  }

  /** `bucket` is undefined for the list of buckets. `firstKey` is the key under which the parent lists the page. */
  *#leavesBelow(
    number: number,
    bucket: Bucket | undefined,
    firstKey?: Uint8Array,
    depth = 0,
  ): Generator<Leaf | undefined> {
    if (number < 2 || this.#visited[number] !== 0 || depth === depthMax) return yield undefined;
    this.#visited[number] = 2;
    const bytes = this.#readPage(number);
    const page = bytes && unlessDamaged(() => parsePage(bytes, number));
    if (bytes === undefined || page === undefined) return yield undefined;
    const elements = page.isLeaf ? this.#elementsOf(bytes, number, bucket) : undefined;
    const keyAt = (i: number) => {
      const at = pageHeaderBytes + i * elementBytes;
      const start = at + bytes.readUInt32LE(at);
      return bytes.subarray(start, start + bytes.readUInt32LE(at + 4));
    };
    // The keys of a branch follow its elements, so their position confirms the count.
    const isBranch =
      !page.isLeaf && bytes.readUInt32LE(pageHeaderBytes) === page.count * elementBytes && page.count > 0;
    const first = isBranch ? keyAt(0) : elements?.[0]?.key;
    const isNamed = firstKey === undefined || (first !== undefined && equalBytes(first, firstKey));
    if (!isNamed || (!isBranch && elements === undefined)) return yield undefined;
    this.#visited.fill(1, number, number + bytes.length / this.#pageBytes);
    if (elements !== undefined) return yield { position: number * this.#pageBytes, elements };
    for (let i = 0; i < page.count; i++)
      yield* this.#leavesBelow(childOf(page, i), bucket, keyAt(i), depth + 1);
  }

  /** Returns undefined unless the page is a leaf that has exactly its elements, and all of them are well-formed. */
  #elementsOf(bytes: Uint8Array, number: number, bucket: Bucket | undefined): Element[] | undefined {
    const page = bytes.length < pageHeaderBytes ? undefined : unlessDamaged(() => parsePage(bytes, number));
    const elements = page?.isLeaf ? unlessDamaged(() => leafElements(page, undefined)) : undefined;
    if (elements === undefined) return undefined;
    let end = pageHeaderBytes + elements.length * elementBytes;
    for (const element of elements) {
      const { flags, key, value } = element;
      const isValid =
        bucket === undefined
          ? flags === bucketFlag && value.length >= bucketHeaderBytes
          : flags === 0 && isWellFormed(bucket, element);
      if (!isValid || key.byteOffset - bytes.byteOffset !== end) return undefined;
      end += key.length + value.length;
    }
    if (elements.length > 0 && end <= blockBytes) return elements;
    // Only the padding shows the state of a last block that holds the rest of a record. A tombstone ends with its key.
    const last = elements.at(-1);
    const isCut =
      bucket === "key" &&
      last !== undefined &&
      isTombstoneKey(last.key) &&
      last.value.length > end % blockBytes;
    const isLost = isCut && end % blockBytes > 0 && isZero(bytes.subarray(end - (end % blockBytes), end));
    return isZero(bytes.subarray(end)) && !isLost ? elements : undefined;
  }

  /** Returns a page with its overflow pages. Undefined if it lacks its header, or another page has overwritten a part. */
  #readPage(number: number): Buffer | undefined {
    const head = this.#read(number * this.#pageBytes, pageHeaderBytes);
    const count = 1 + head.readUInt32LE(12);
    const isWhole =
      this.#hasHeader(head, number) &&
      count * this.#pageBytes <= runBytesMax &&
      this.#runAt(number, count) === count;
    return isWhole ? this.#read(number * this.#pageBytes, count * this.#pageBytes) : undefined;
  }

  /** Returns the number of pages, up to `countMax`, from this one to the next page that has a header. */
  #runAt(number: number, countMax: number): number {
    let next = number + 1;
    const end = Math.min(number + countMax, this.#pageCount);
    while (next < end && !this.#hasHeader(this.#read(next * this.#pageBytes, pageHeaderBytes), next)) next++;
    return next - number;
  }

  #hasHeader(head: Buffer, number: number): boolean {
    return head.readBigUInt64LE() === BigInt(number) && headerFlags.includes(head.readUInt16LE(8));
  }

  /** Returns zeros after the end of the file. */
  #read(position: number, length: number): Buffer {
    const bytes = Buffer.alloc(length);
    this.#file.read(bytes, position);
    return bytes;
  }
}

/**
 * Adds a wanted record, and any that has the blocks which a known copy of it has lost. The record's memory is that of the
 * bytes from `position` on. A bucket that is inside the list of buckets has none.
 */
function addRecord(
  table: RecordTable,
  record: Pick<Element, "key" | "value">,
  {
    position,
    rank,
    hasNext,
  }: { readonly position: number; readonly rank: number; readonly hasNext: boolean },
  isWanted: boolean,
): void {
  const { key, value } = record;
  if (Number.isNaN(position)) {
    table.add("key", key, { rank, position: 0 }, value);
    return;
  }
  const checkedBytes = checkedBytesOf(record, key.byteOffset, hasNext);
  const place = { rank, position: position + value.byteOffset, bytes: value.length, checkedBytes };
  const known = rank === ranks.current ? undefined : table.find("key", key);
  const mayDiffer =
    known?.bytes === value.length && Math.min(known.checkedBytes, checkedBytes) < value.length;
  const other = mayDiffer && table.valueOf("key", known);
  if (other && lacksBlocksOf(value, other, known.checkedBytes))
    table.add("key", key, { ...place, rank: known.rank });
  else if (isWanted && !(other && lacksBlocksOf(other, value, checkedBytes))) table.add("key", key, place);
}
