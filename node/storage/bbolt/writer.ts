// Writes a bbolt file from sorted records, bottom-up. A full leaf is written immediately, and only its first key and
// page number are kept, in its parent branch. So one open page per level is in memory, whatever the size of the file.
// Pages are emitted in order, starting at page 2. The two meta pages come first in the file but are built last, because
// they hold the total page count.
//
// This file knows nothing of etcd's buckets or of files. It is tested by reading the result back, and by bbolt's own
// check.

import { assert, must } from "../../lib/assert.ts";
import { compareBytes, utf8 } from "../../lib/bytes.ts";
import {
  bucketFlag,
  bucketHeaderBytes,
  defaultPageBytes,
  elementBytes,
  encodeMetaPage,
  pageFlags,
  pageHeaderBytes,
} from "./format.ts";

export const metaPages = 2;
export const metaPagesBytes = metaPages * defaultPageBytes;
/** bbolt accepts keys up to this size. */
const keyBytesMax = 32_768;

/** The minimum number of records or children in a page, regardless of size. A branch needs two children to be useful. */
export const leafCountMin = 1;
export const branchCountMin = 2;

/** A page that is being filled with the records of a leaf, or with the children of a branch. */
class OpenPage {
  readonly isLeaf: boolean;
  readonly keys: Uint8Array[] = [];
  readonly values: Uint8Array[] = [];
  readonly children: number[] = [];
  bytes = pageHeaderBytes;

  constructor(isLeaf: boolean) {
    this.isLeaf = isLeaf;
  }

  hasSpaceFor(bytes: number): boolean {
    const countMin = this.isLeaf ? leafCountMin : branchCountMin;
    return this.keys.length < countMin || this.bytes + elementBytes + bytes <= defaultPageBytes;
  }

  addRecord(key: Uint8Array, value: Uint8Array): void {
    this.keys.push(key);
    this.values.push(value);
    this.bytes += elementBytes + key.length + value.length;
  }

  addChild(key: Uint8Array, page: number): void {
    this.keys.push(key);
    this.children.push(page);
    this.bytes += elementBytes + key.length;
  }

  clear(): void {
    this.keys.length = 0;
    this.values.length = 0;
    this.children.length = 0;
    this.bytes = pageHeaderBytes;
  }
}

/** Returns the two meta pages of a file with this many pages. The root is the last page. */
export function encodeMetaPages(pageCount: number): Uint8Array {
  const meta = { pageBytes: defaultPageBytes, rootPage: pageCount - 1, pages: pageCount };
  const pages = new Uint8Array(metaPagesBytes);
  // bbolt writes transaction t to meta page t mod 2, so transaction 3 will replace page 1, not the newer page 0.
  pages.set(encodeMetaPage(0, { ...meta, transactionId: 2 }));
  pages.set(encodeMetaPage(1, { ...meta, transactionId: 1 }), defaultPageBytes);
  return pages;
}

export class BoltWriter {
  readonly #emit: (pages: Uint8Array) => void;
  /** The names and root pages of the finished buckets. */
  readonly #buckets: { readonly name: Uint8Array; readonly root: number }[] = [];
  readonly #page = new Uint8Array(defaultPageBytes);
  readonly #view = new DataView(this.#page.buffer);
  #nextPage = metaPages;
  #bucketName: Uint8Array | undefined;
  /** The page being filled at each tree level of the current bucket, leaf first. */
  #levels: OpenPage[] = [];
  #lastKey: Uint8Array | undefined;

  /** `emit` receives whole pages in file order, starting after the meta pages. It must copy them: the buffer is reused. */
  constructor(emit: (pages: Uint8Array) => void) {
    this.#emit = emit;
  }

  /** Ends the previous bucket and begins the next. Buckets must come in the byte order of their names. */
  beginBucket(name: string): void {
    this.#endBucket();
    this.#bucketName = utf8(name);
    const before = this.#buckets.at(-1)?.name;
    assert(
      before === undefined || compareBytes(before, this.#bucketName) < 0,
      "buckets were not added in the order of their names",
      { name },
    );
    this.#levels = [new OpenPage(true)];
    this.#lastKey = undefined;
  }

  /** Adds a record to the bucket; keys must ascend. Neither array may change before its page is written. */
  add(key: Uint8Array, value: Uint8Array): void {
    assert(key.length > 0 && key.length <= keyBytesMax, "bbolt cannot store a key of this length", {
      bytes: key.length,
    });
    const last = this.#lastKey;
    assert(
      last === undefined || compareBytes(last, key) < 0,
      "records were not added in the order of their keys",
    );
    this.#lastKey = key;
    const leaf = must(this.#levels[0], "a record was added before a bucket was begun");
    if (!leaf.hasSpaceFor(key.length + value.length)) this.#closePage(0);
    leaf.addRecord(key, value);
  }

  /** Ends the last bucket and returns the two meta pages, which belong at the start of the file. */
  finish(): Uint8Array {
    this.#endBucket();
    this.#writeRoot();
    return encodeMetaPages(this.#nextPage);
  }

  #endBucket(): void {
    if (this.#bucketName === undefined) return;
    let level = 0;
    for (; level < this.#levels.length - 1; level++) this.#closePage(level);
    this.#buckets.push({ name: this.#bucketName, root: this.#flush(level) });
    this.#bucketName = undefined;
  }

  /** Writes the open page of a level and adds it to the level above. */
  #closePage(level: number): void {
    const firstKey = must(this.#levels[level]?.keys[0], "a page below the root is empty");
    this.#addChild(level + 1, firstKey, this.#flush(level));
  }

  #flush(level: number): number {
    const page = must(this.#levels[level], "no page is open at this level");
    const number = this.#write(page, 0);
    page.clear();
    return number;
  }

  #addChild(level: number, key: Uint8Array, page: number): void {
    this.#levels[level] ??= new OpenPage(false);
    const branch = must(this.#levels[level], "no page is open at this level");
    if (!branch.hasSpaceFor(key.length)) this.#closePage(level);
    branch.addChild(key, page);
  }

  #writeRoot(): void {
    const page = new OpenPage(true);
    for (const { name, root } of this.#buckets) {
      const value = new Uint8Array(bucketHeaderBytes);
      new DataView(value.buffer).setBigUint64(0, BigInt(root), true);
      page.addRecord(name, value);
    }
    assert(page.bytes <= defaultPageBytes, "the list of buckets does not fit on one page", {
      buckets: page.keys.length,
    });
    this.#write(page, bucketFlag);
  }

  /** Encodes and emits a page, and returns its page number. Hot path. */
  #write({ isLeaf, keys, values, children, bytes }: OpenPage, recordFlag: number): number {
    const number = this.#nextPage;
    const count = Math.ceil(bytes / defaultPageBytes);
    this.#nextPage += count;
    const target = count === 1 ? this.#page : new Uint8Array(count * defaultPageBytes);
    const view = count === 1 ? this.#view : new DataView(target.buffer);
    view.setBigUint64(0, BigInt(number), true);
    view.setUint16(8, isLeaf ? pageFlags.leaf : pageFlags.branch, true);
    view.setUint16(10, keys.length, true);
    view.setUint32(12, count - 1, true);
    let element = pageHeaderBytes;
    let at = pageHeaderBytes + keys.length * elementBytes;
    for (let i = 0; i < keys.length; i++, element += elementBytes) {
      const key = keys[i] as Uint8Array;
      if (isLeaf) {
        const value = values[i] as Uint8Array;
        view.setUint32(element, recordFlag, true);
        view.setUint32(element + 4, at - element, true);
        view.setUint32(element + 8, key.length, true);
        view.setUint32(element + 12, value.length, true);
        target.set(key, at);
        target.set(value, at + key.length);
        at += key.length + value.length;
      } else {
        view.setUint32(element, at - element, true);
        view.setUint32(element + 4, key.length, true);
        view.setBigUint64(element + 8, BigInt(children[i] as number), true);
        target.set(key, at);
        at += key.length;
      }
    }
    this.#emit(target.fill(0, at));
    return number;
  }
}
