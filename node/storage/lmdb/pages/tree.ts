// Reads the trees of LMDB's file page by page, without the `lmdb` package. A package call costs about a
// microsecond per record; reading a page costs little more for all its records together.
//
// A view is a state of the store, given by the roots in one meta page. The pages below these roots do not change while
// a read transaction is open that began before the meta page was read. The reason is that LMDB never writes to a page
// that is in use, and reuses a freed page only when no open transaction is as old as the one that freed it. LMDB writes
// with pwrite, so pread sees what LMDB has written. A page from a later transaction is treated as corruption, as is any
// other inconsistency.
//
// This file does not know the trailers of values. It is tested against the package's own cursors, also during flushes.

import type { Bucket } from "../../../lib/backend.ts";
import { utf8 } from "../../../lib/bytes.ts";
import { exceedsMemory } from "../../../lib/memory-limit.ts";
import type { Disk, DiskFile } from "../../disk.ts";
import { type Meta, readDataFile } from "./data-file.ts";
import { depthMax, headerBytes, Page, PageError, type PageKind, pageBuffer } from "./page.ts";
import { pageBytes } from "./page-size.ts";

/** At most this many adjacent leaves are read in one call. Retaining one value keeps all of them in memory. */
const readAheadPagesMax = 4;
/** The capacity of the branch page cache: 2 MiB, which is enough for a tree with half a million leaves. */
const cachedBranchesMax = 256;
/** The number of lookups in one leaf from which reading it directly is cheaper than calling the `lmdb` package. */
const breakEvenLookups = 4;
const backoffLookupsMax = 63;

/** The byte offsets of the depth, the record count and the root page in LMDB's record of a named database. */
const depthOffset = 6;
const recordCountOffset = 32;
const rootPageOffset = 40;
export const databaseBytes = 48;

export interface Root {
  readonly page: number;
  /** The number of levels of the tree, leaves included. */
  readonly depth: number;
}

export interface DatabaseLocation {
  readonly page: Page;
  readonly start: number;
}

interface View {
  readonly meta: Meta;
  /** The root of each bucket that was looked up; undefined for a bucket without records. */
  readonly roots: Map<Bucket, Root | undefined>;
  readonly branches: Map<number, Page>;
}

export class TreeFile {
  readonly #disk: Disk;
  readonly #file: DiskFile;
  #view: View;

  /** The caller must keep an LMDB read transaction open that began before `meta` was read. It protects the pages. */
  constructor(disk: Disk, file: DiskFile, meta: Meta) {
    this.#disk = disk;
    this.#file = file;
    this.#view = viewOf(meta);
  }

  /** Opens the file at its newest transaction. A read transaction must be open. */
  static open(disk: Disk, path: string): TreeFile {
    const { newest } = readDataFile(disk, path);
    return new TreeFile(disk, disk.open(path, "readOnly"), newest);
  }

  /** The meta page of the current read view. Another thread can use it to read the same state of the store. */
  get meta(): Meta {
    return this.#view.meta;
  }

  /** A token whose identity changes whenever `renew` switches the read view. */
  get view(): object {
    return this.#view;
  }

  get transactionId(): number {
    return this.#view.meta.transactionId;
  }

  get exceedsMemory(): boolean {
    return exceedsMemory(this.#view.meta.lastPage * pageBytes);
  }

  /** Switches reads to the transaction of `meta`. The caller must hold a read transaction begun before `meta` was read. */
  renew(meta: Meta): void {
    this.#view = viewOf(meta);
  }

  close(): void {
    this.#disk.close(this.#file);
  }

  root(bucket: Bucket): Root | undefined {
    const { roots } = this.#view;
    const known = roots.get(bucket);
    if (known !== undefined || roots.has(bucket)) return known;
    const root = rootIn(this.findDatabase(bucket));
    roots.set(bucket, root);
    return root;
  }

  recordCount(bucket: Bucket): number {
    const { page, start } = this.findDatabase(bucket);
    const view = new DataView(page.bytes.buffer, page.bytes.byteOffset + start, databaseBytes);
    return Number(view.getBigUint64(recordCountOffset, true));
  }

  /** Returns the number of the leaf to which a key belongs; undefined in an empty bucket. Reads no leaf. */
  leafOf(bucket: Bucket, key: Uint8Array): number | undefined {
    const root = this.root(bucket);
    if (root === undefined) return undefined;
    let number = root.page;
    for (let level = 1; level < root.depth; level++) {
      const page = this.branch(number);
      number = page.child(page.branchOf(key));
    }
    return number;
  }

  branch(number: number): Page {
    const { branches } = this.#view;
    const known = branches.get(number);
    if (known !== undefined) return known;
    const page = this.page(number, this.read(number, 1), 0, "branch");
    if (branches.size >= cachedBranchesMax) branches.clear();
    branches.set(number, page);
    return page;
  }

  /** Reads up to `count` pages, stopping at the store's last page, into `memory` or into a new buffer. */
  read(first: number, count: number, memory?: Uint8Array): Uint8Array {
    const pages = Math.max(1, Math.min(count, this.#view.meta.lastPage + 1 - first));
    const buffer = memory?.subarray(0, pages * pageBytes) ?? pageBuffer(pages);
    const bytesRead = this.#readInto(first, buffer);
    return bytesRead === buffer.length ? buffer : buffer.subarray(0, bytesRead);
  }

  /** Reads a page of any kind into `block`, which has the size of one page. */
  pageInto(number: number, block: Uint8Array): Page {
    this.#readInto(number, block);
    return this.#pageOfView(number, block, 0);
  }

  #readInto(first: number, buffer: Uint8Array): number {
    const { lastPage } = this.#view.meta;
    if (first < 2 || first > lastPage)
      throw new PageError(first, `does not exist: the last page is ${lastPage}`);
    const bytesRead = this.#disk.pread(this.#file, buffer, first * pageBytes);
    if (bytesRead < pageBytes) throw new PageError(first, "is after the end of the file");
    return bytesRead;
  }

  #pageOfView(number: number, block: Uint8Array, start: number): Page {
    const page = new Page(number, block, start);
    const { transactionId } = this.#view.meta;
    if (page.transactionId > transactionId)
      throw new PageError(number, `is of transaction ${page.transactionId}, newer than ${transactionId}`);
    return page;
  }

  page(number: number, block: Uint8Array, start: number, kind: PageKind): Page {
    const page = this.#pageOfView(number, block, start);
    if (page.kind !== kind) throw new PageError(number, `is a ${page.kind} page, expected a ${kind} page`);
    if (kind !== "big" && page.count === 0) throw new PageError(number, "has no nodes");
    return page;
  }

  /** Reads a value from its overflow pages into a new buffer. */
  readOverflow(first: number, valueBytes: number): Uint8Array {
    const bytes = this.read(first, Math.ceil((headerBytes + valueBytes) / pageBytes));
    this.page(first, bytes, 0, "big");
    if (bytes.length < headerBytes + valueBytes)
      throw new PageError(first, `is too short for its value of ${valueBytes} bytes`);
    return bytes.subarray(headerBytes, headerBytes + valueBytes);
  }

  /** Returns the location of the record that describes a bucket's tree. */
  findDatabase(bucket: Bucket): DatabaseLocation {
    const { mainRoot } = this.#view.meta;
    if (mainRoot === undefined) throw new PageError(0, "names no main database");
    // The `lmdb` package appends a zero byte to the names of databases.
    const name = utf8(`${bucket}\0`);
    let number = mainRoot;
    for (let depth = 0; depth < depthMax; depth++) {
      const block = this.read(number, 1);
      const page = new Page(number, block, 0);
      if (page.kind === "branch") {
        number = page.child(page.branchOf(name));
        continue;
      }
      const i = page.lowerBound(name);
      if (page.kind !== "leaf" || i === page.count || page.compare(i, name) !== 0)
        throw new PageError(number, `does not name the database of bucket ${bucket}`);
      const node = page.node(i);
      const start = page.keyEnd(node);
      if (!page.isNamedDatabase(node) || page.valueEnd(node) - start !== databaseBytes)
        throw new PageError(page.number, `has no database at ${node}`);
      return { page, start };
    }
    throw new PageError(number, `is more than ${depthMax} levels below the root`);
  }
}

function viewOf(meta: Meta): View {
  return { meta, roots: new Map(), branches: new Map() };
}

function rootIn({ page, start }: DatabaseLocation): Root | undefined {
  const view = new DataView(page.bytes.buffer, page.bytes.byteOffset + start, databaseBytes);
  const depth = view.getUint16(depthOffset, true);
  if (depth === 0) return undefined;
  if (depth > depthMax) throw new PageError(page.number, `has a database of ${depth} levels`);
  return { page: Number(view.getBigUint64(rootPageOffset, true)), depth };
}

/** Finds the leaf pages of one bucket, and caches the most recently read pages. */
export class BucketTree {
  readonly #file: TreeFile;
  readonly #bucket: Bucket;
  readonly #memory: Uint8Array | undefined;
  /** The view to which all cached pages belong. */
  #view: object | undefined;
  /** The pages of the last read, and the first page's number. Sequential reads increase the read-ahead. */
  #block: Uint8Array | undefined;
  #blockFirstPage = 0;
  #readAhead = 1;
  /** The leaf cached for single-key lookups, the index of the last looked-up key in it, and its number of cache hits. */
  #leaf: Page | undefined;
  #foundIndex = 0;
  #isFound = false;
  #leafHits = 0;
  /** How many more lookups use the `lmdb` package before a leaf is cached again, and the last backoff's length. */
  #backoffLeft = 0;
  #backoff = 0;

  /** With `isTransient`, all leaves share one buffer: only one walk may run at a time, and records must not be kept. */
  constructor(file: TreeFile, bucket: Bucket, { isTransient = false } = {}) {
    this.#file = file;
    this.#bucket = bucket;
    this.#memory = isTransient ? pageBuffer(readAheadPagesMax) : undefined;
  }

  /**
   * Returns the leaf that must hold `key` if the bucket has it. Returns undefined when calling the `lmdb` package is
   * cheaper, which is the case when successive keys are far apart. This runs for every single-key lookup.
   */
  leafFor(key: Uint8Array, expectsLargeValue = false): Page | undefined {
    this.#dropStaleCache();
    const leaf = this.#leaf;
    if (leaf !== undefined) {
      const next = this.#foundIndex + 1;
      if (next < leaf.count && leaf.compare(next, key) === 0) {
        this.#foundIndex = next;
        this.#isFound = true;
        this.#leafHits++;
        return leaf;
      }
      if (leaf.compare(0, key) <= 0 && leaf.compare(leaf.count - 1, key) >= 0) {
        this.#find(leaf, key);
        this.#leafHits++;
        return leaf;
      }
    }
    // A store that exceeds memory is always read directly. The `lmdb` package uses mmap without read-ahead there, so a
    // long value would take many reads, and Linux would not count the accesses when it chooses pages to evict.
    // For a large value, the page faults of mmap also cost more than two reads.
    if (expectsLargeValue || this.#file.exceedsMemory) return this.#loadLeafFor(key);
    if (this.#backoffLeft > 0) {
      this.#backoffLeft--;
      return undefined;
    }
    if (leaf !== undefined && this.#leafHits < breakEvenLookups) {
      this.#leaf = undefined;
      this.#backoff = Math.min(this.#backoff * 2 + 1, backoffLookupsMax);
      this.#backoffLeft = this.#backoff;
      return undefined;
    }
    if (leaf !== undefined) this.#backoff = 0;
    return this.#loadLeafFor(key);
  }

  /** The offset, in its leaf, of the record that `leafFor` last looked up; undefined if the key does not exist. */
  get node(): number | undefined {
    return this.#isFound ? this.#leaf?.node(this.#foundIndex) : undefined;
  }

  #loadLeafFor(key: Uint8Array): Page | undefined {
    const number = this.#file.leafOf(this.#bucket, key);
    if (number === undefined) return undefined;
    const leaf = this.leaf(number);
    this.#leaf = leaf;
    this.#find(leaf, key);
    this.#leafHits = 1;
    return leaf;
  }

  #find(leaf: Page, key: Uint8Array): void {
    this.#foundIndex = leaf.lowerBound(key);
    this.#isFound = this.#foundIndex < leaf.count && leaf.compare(this.#foundIndex, key) === 0;
  }

  leaf(number: number): Page {
    this.#dropStaleCache();
    const at = number - this.#blockFirstPage;
    if (this.#block === undefined || at < 0 || (at + 1) * pageBytes > this.#block.length) {
      const isNext = this.#block !== undefined && at * pageBytes === this.#block.length;
      this.#readAhead = isNext ? Math.min(this.#readAhead * 2, readAheadPagesMax) : 1;
      this.#block = this.#file.read(number, this.#readAhead, this.#memory);
      this.#blockFirstPage = number;
    }
    return this.#file.page(number, this.#block, (number - this.#blockFirstPage) * pageBytes, "leaf");
  }

  /** Returns the records of [start, end) in key order. */
  walk(start: Uint8Array, end: Uint8Array | undefined): TreeWalk {
    return new TreeWalk(this.#file, this, this.#file.root(this.#bucket), { start, end });
  }

  #dropStaleCache(): void {
    if (this.#view === this.#file.view) return;
    this.#view = this.#file.view;
    this.#block = undefined;
    this.#leaf = undefined;
  }
}

interface WalkRange {
  readonly start: Uint8Array;
  readonly end: Uint8Array | undefined;
}

/** A forward cursor over a range of records. It is positioned before the first record until `next` is called. */
export class TreeWalk {
  readonly #file: TreeFile;
  readonly #tree: BucketTree;
  readonly #end: Uint8Array | undefined;
  readonly #view: object;
  /** The branches above the current leaf, from the root on, and the position of the walk in each of them. */
  readonly #branches: Page[] = [];
  readonly #nodes: number[] = [];
  #leaf: Page | undefined;
  #nodeIndex = 0;
  /** The index of the first node in the current leaf that is past the end of the range. */
  #endIndex = 0;

  constructor(file: TreeFile, tree: BucketTree, root: Root | undefined, { start, end }: WalkRange) {
    this.#file = file;
    this.#tree = tree;
    this.#end = end;
    this.#view = file.view;
    if (root === undefined) return;
    let number = root.page;
    for (let level = 1; level < root.depth; level++) {
      const page = file.branch(number);
      const node = page.branchOf(start);
      this.#branches.push(page);
      this.#nodes.push(node);
      number = page.child(node);
    }
    const leaf = tree.leaf(number);
    this.#enterLeaf(leaf);
    this.#nodeIndex = leaf.lowerBound(start) - 1;
  }

  /** True until the file switches to a newer read view, which invalidates this cursor. */
  get isCurrent(): boolean {
    return this.#file.view === this.#view;
  }

  /** Moves to the next record of the range, or returns false at its end. */
  next(): boolean {
    const leaf = this.#leaf;
    if (leaf === undefined) return false;
    this.#nodeIndex++;
    if (this.#nodeIndex < this.#endIndex) return true;
    if (this.#endIndex === leaf.count && this.#toNextLeaf()) return this.#endIndex > 0;
    this.#leaf = undefined;
    return false;
  }

  /** The page with the current record. `node` is the record's offset in it. */
  get page(): Page {
    return this.#leaf as Page;
  }

  get node(): number {
    return this.page.node(this.#nodeIndex);
  }

  #toNextLeaf(): boolean {
    const branches = this.#branches;
    let level = branches.length - 1;
    for (; level >= 0; level--) {
      const node = (this.#nodes[level] as number) + 1;
      const page = branches[level] as Page;
      if (node === page.count) continue;
      this.#nodes[level] = node;
      let number = page.child(node);
      for (let below = level + 1; below < branches.length; below++) {
        branches[below] = this.#file.branch(number);
        this.#nodes[below] = 0;
        number = (branches[below] as Page).child(0);
      }
      this.#enterLeaf(this.#tree.leaf(number));
      this.#nodeIndex = 0;
      return true;
    }
    return false;
  }

  #enterLeaf(leaf: Page): void {
    this.#leaf = leaf;
    const end = this.#end;
    const isInside = end === undefined || leaf.compare(leaf.count - 1, end) < 0;
    this.#endIndex = isInside ? leaf.count : leaf.lowerBound(end);
  }
}
