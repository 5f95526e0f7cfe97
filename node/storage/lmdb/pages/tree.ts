// Reads the trees of LMDB's file page by page, without the `lmdb` package. A package call costs about a
// microsecond per record; reading a page costs little more for all its records together.
//
// A view is a state of the store, given by the roots in one meta page. The pages below these roots do not change while
// a read transaction is open that began before the meta page was read. The reason is that LMDB never writes to a page
// that is in use, and reuses a freed page only when no open transaction is as old as the one that freed it. LMDB writes
// with pwrite, so pread sees what LMDB has written. A page from a later transaction is treated as corruption, as is any
// other inconsistency.
//
// This file is tested against the package's own cursors, also during flushes.

import type { Bucket } from "../../../lib/backend.ts";
import { utf8 } from "../../../lib/bytes.ts";
import { exceedsMemory } from "../../../lib/memory-limit.ts";
import type { Disk, DiskFile } from "../../disk.ts";
import { type Meta, readDataFile } from "./data-file.ts";
import {
  depthMax,
  headerBytes,
  namedDatabaseFlag,
  Page,
  PageError,
  type PageKind,
  pageBuffer,
} from "./page.ts";
import { type CheckedPages, checkNodes } from "./page-check.ts";
import { pageBytes } from "./page-size.ts";

/** The capacity of the branch page cache: 2 MiB, which is enough for a tree with half a million leaves. */
const cachedBranchesMax = 256;

/** The byte offsets of the fields in LMDB's record of a named database. data-file.ts describes it. */
const flagsOffset = 4;
export const depthOffset = 6;
export const pageCountsOffset = 8;
const recordCountOffset = 32;
const rootPageOffset = 40;
export const databaseBytes = 48;

export interface Root {
  readonly page: number;
  /** The number of levels of the tree, leaves included. */
  readonly depth: number;
  readonly overflowPages: number;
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
  main: Page | undefined;
}

export class TreeFile {
  readonly #disk: Disk;
  readonly #file: DiskFile;
  readonly #checked: CheckedPages | undefined;
  #view: View;

  /**
   * The caller must keep an LMDB read transaction open that began before `meta` was read. It protects the pages. With
   * `checked`, the order of a page's keys is checked only when the page is first read.
   */
  constructor(disk: Disk, file: DiskFile, meta: Meta, checked?: CheckedPages) {
    this.#disk = disk;
    this.#file = file;
    this.#checked = checked;
    this.#view = viewOf(meta);
  }

  /** Opens the file at its newest transaction. A read transaction must be open. */
  static open(disk: Disk, path: string, checked?: CheckedPages): TreeFile {
    const { newest } = readDataFile(disk, path);
    return new TreeFile(disk, disk.open(path, "readOnly"), newest, checked);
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

  [Symbol.dispose](): void {
    this.close();
  }

  root(bucket: Bucket): Root | undefined {
    const { roots } = this.#view;
    const known = roots.get(bucket);
    if (known !== undefined || roots.has(bucket)) return known;
    const root = rootIn(this.findDatabase(bucket), this.meta.lastPage);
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

  /** Says whether the pages on the way to a key have been checked. The `lmdb` package may crash on others. */
  isChecked(bucket: Bucket, key: Uint8Array): boolean {
    const checked = this.#checked;
    return checked !== undefined && (checked.hasAll || checked.has(this.leafOf(bucket, key) ?? 0));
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

  /** Returns a checked page of a bucket's tree. */
  page(number: number, block: Uint8Array, start: number, kind: PageKind): Page {
    const page = this.#pageOfView(number, block, start);
    if (page.kind !== kind) throw new PageError(number, `is a ${page.kind} page, expected a ${kind} page`);
    if (kind === "big") return page;
    if (page.count === 0) throw new PageError(number, "has no nodes");
    page.checkLayout();
    if (this.#checked?.has(number) === true) return page;
    checkNodes(page, this.#view.meta.lastPage);
    this.#checked?.add(number);
    return page;
  }

  /** Reads the first overflow page of a large value into `block`. LMDB frees as many pages as its header says. */
  overflowHead(leaf: Page, node: number, block: Uint8Array): Page {
    const first = leaf.overflowPageOf(node) ?? 0;
    const head = this.page(first, this.read(first, 1, block), 0, "big");
    if (head.overflowCount !== leaf.overflowCountOf(node))
      throw new PageError(
        first,
        `begins ${head.overflowCount} pages, expected ${leaf.overflowCountOf(node)}`,
      );
    return head;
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
    // All buckets fit into one page.
    this.#view.main ??= this.pageInto(mainRoot, pageBuffer(1));
    const page = this.#view.main;
    page.checkLayout(namedDatabaseFlag);
    const i = page.lowerBound(name);
    if (page.kind !== "leaf" || i === page.count || page.compare(i, name) !== 0)
      throw new PageError(mainRoot, `does not name the database of bucket ${bucket}`);
    const node = page.node(i);
    const start = page.keyEnd(node);
    if (!page.isNamedDatabase(node) || page.valueEnd(node) - start !== databaseBytes)
      throw new PageError(mainRoot, `has no database at ${node}`);
    return { page, start };
  }
}

/** Calls `read` with the file at its newest transaction, whose pages must not be reused meanwhile. */
export function withTreeFile<T>(
  disk: Disk,
  path: string,
  read: (file: TreeFile) => T,
  checked?: CheckedPages,
): T {
  using file = TreeFile.open(disk, path, checked);
  return read(file);
}

function viewOf(meta: Meta): View {
  return { meta, roots: new Map(), branches: new Map(), main: undefined };
}

/** The record has no checksum, so its fields are checked against each other. */
function rootIn({ page, start }: DatabaseLocation, lastPage: number): Root | undefined {
  const view = new DataView(page.bytes.buffer, page.bytes.byteOffset + start, databaseBytes);
  const numberAt = (offset: number): number => Number(view.getBigInt64(offset, true));
  const depth = view.getUint16(depthOffset, true);
  const root = numberAt(rootPageOffset);
  const pageCounts = [0, 8, 16].map((offset) => numberAt(pageCountsOffset + offset));
  const isEmpty = depth === 0;
  if (
    view.getUint16(flagsOffset, true) !== 0 ||
    depth > depthMax ||
    isEmpty !== (root === -1) ||
    isEmpty !== (numberAt(recordCountOffset) === 0) ||
    pageCounts.some((count) => count < 0 || count > lastPage)
  )
    throw new PageError(page.number, `has an impossible database at offset ${start}`);
  return isEmpty ? undefined : { page: root, depth, overflowPages: pageCounts[2] as number };
}
