// Looks up keys and ranges in the tree of one bucket, and decides when the `lmdb` package would be faster.

import type { Bucket } from "../../../lib/backend.ts";
import { emptyBytes } from "../../../lib/bytes.ts";
import { checkedValue } from "./node-value.ts";
import { type Page, pageBuffer } from "./page.ts";
import { pageBytes } from "./page-size.ts";
import type { TreeFile } from "./tree.ts";
import { TreePath, TreeWalk } from "./tree-walk.ts";

/** At most this many adjacent leaves are read in one call. Retaining one value keeps all of them in memory. */
const readAheadPagesMax = 4;
/** The number of lookups in one leaf from which reading it directly is cheaper than calling the `lmdb` package. */
const breakEvenLookups = 4;
const backoffLookupsMax = 63;

/** Finds the leaf pages of one bucket, and caches the most recently read pages. */
export class BucketTree {
  readonly file: TreeFile;
  readonly bucket: Bucket;
  readonly #memory: Uint8Array | undefined;
  /** The view to which all cached pages belong. */
  #view: object | undefined;
  /** The pages of the last read, and the first page's number. Sequential reads increase the read-ahead. */
  #block: Uint8Array | undefined;
  #blockFirstPage = 0;
  #readAhead = 1;
  #lastLeaf: Page | undefined;
  /** The leaf cached for single-key lookups, the index of the last looked-up key in it, and its number of cache hits. */
  #path: TreePath | undefined;
  #foundIndex = 0;
  #isFound = false;
  #leafHits = 0;
  /** How many more lookups use the `lmdb` package before a leaf is cached again, and the last backoff's length. */
  #backoffLeft = 0;
  #backoff = 0;

  /** With `isTransient`, all leaves share one buffer: only one walk may run at a time, and records must not be kept. */
  constructor(file: TreeFile, bucket: Bucket, { isTransient = false } = {}) {
    this.file = file;
    this.bucket = bucket;
    this.#memory = isTransient ? pageBuffer(readAheadPagesMax) : undefined;
  }

  /**
   * Returns the path to the leaf in which `key` belongs. If the key does not exist, it verifies the records on both sides.
   * Returns undefined in an empty bucket, and with `mayDecline` also when calling the `lmdb` package is cheaper, which is
   * the case when successive keys are far apart. This runs for every single-key lookup.
   */
  find(key: Uint8Array, mayDecline = false): TreePath | undefined {
    this.#dropStaleCache();
    let path = this.#path;
    const next = this.#foundIndex + 1;
    if (path !== undefined && next < path.leaf.count && path.leaf.compare(next, key) === 0) {
      this.#foundIndex = next;
      this.#isFound = true;
      this.#leafHits++;
      return path;
    }
    if (path?.covers(key) !== true) {
      if (mayDecline && this.#prefersPackage() && this.file.isChecked(this.bucket, key)) return undefined;
      this.#leafHits = 0;
      path = this.#path = TreePath.to(this, key);
      if (path === undefined) return undefined;
    }
    this.#leafHits++;
    this.#foundIndex = path.leaf.lowerBound(key);
    this.#isFound = this.#foundIndex < path.leaf.count && path.leaf.compare(this.#foundIndex, key) === 0;
    if (!this.#isFound) path.checkGap(this.#foundIndex);
    return path;
  }

  /** The offset, in its leaf, of the record that `find` last looked up; undefined if the key does not exist. */
  get node(): number | undefined {
    return this.#isFound ? this.#path?.leaf.node(this.#foundIndex) : undefined;
  }

  #prefersPackage(): boolean {
    // A store that exceeds memory is always read directly. The `lmdb` package uses mmap without read-ahead there, so a
    // long value would take many reads, and Linux would not count the accesses when it chooses pages to evict.
    if (this.file.exceedsMemory) return false;
    if (this.#backoffLeft > 0) {
      this.#backoffLeft--;
      return true;
    }
    if (this.#path === undefined) return false;
    if (this.#leafHits >= breakEvenLookups) {
      this.#backoff = 0;
      return false;
    }
    this.#path = undefined;
    this.#backoff = Math.min(this.#backoff * 2 + 1, backoffLookupsMax);
    this.#backoffLeft = this.#backoff;
    return true;
  }

  leaf(number: number): Page {
    this.#dropStaleCache();
    if (this.#lastLeaf?.number === number) return this.#lastLeaf;
    const at = number - this.#blockFirstPage;
    if (this.#block === undefined || at < 0 || (at + 1) * pageBytes > this.#block.length) {
      const isNext = this.#block !== undefined && at * pageBytes === this.#block.length;
      this.#readAhead = isNext ? Math.min(this.#readAhead * 2, readAheadPagesMax) : 1;
      this.#block = this.file.read(number, this.#readAhead, this.#memory);
      this.#blockFirstPage = number;
    }
    this.#lastLeaf = this.file.page(number, this.#block, (number - this.#blockFirstPage) * pageBytes, "leaf");
    return this.#lastLeaf;
  }

  /** Returns the records of [start, end), in key order unless `isReverse`. */
  walk(start: Uint8Array, end: Uint8Array | undefined, isReverse = false): TreeWalk {
    return new TreeWalk(this, start, end, isReverse);
  }

  /** Returns the last key, or undefined in an empty bucket. */
  lastKey(): Uint8Array | undefined {
    const walk = this.walk(emptyBytes, undefined, true);
    if (!walk.next()) return undefined;
    checkedValue(this.file, this.bucket, walk.page, walk.node);
    return walk.page.key(walk.node).slice();
  }

  #dropStaleCache(): void {
    if (this.#view === this.file.view) return;
    this.#view = this.file.view;
    this.#block = undefined;
    this.#lastLeaf = undefined;
    this.#path = undefined;
  }
}
