// An ordered map from short byte keys to short byte values, for hot code with many records. The records lie in pages of
// bytes, as in the leaves of a B-tree, so the garbage collector sees a few objects for hundreds of them. Tested against
// a plain map.

import { assert } from "../../../lib/assert.ts";
import type { KeyRange } from "../../../lib/backend.ts";
import { compareBytes } from "../../../lib/bytes.ts";
import { PackedPage, pageBytes, recordBytesOf } from "./packed-page.ts";

/** An ordered map of bytes. A null value marks a deleted key. The bytes of returned keys and values never change. */
export class PackedMap {
  /** The pages in key order. No page is empty. */
  readonly #pages: PackedPage[] = [];
  /** Invariant: the keys of page p are below `#bounds[p]`, and those of the next page are not. */
  readonly #bounds: Uint8Array[] = [];
  /** The page that was searched last. Ascending keys often belong to the same page. */
  #lastPage = 0;
  #size = 0;
  /** The number of changes so far, which lets a cursor detect concurrent modification. */
  #changes = 0;

  get size(): number {
    return this.#size;
  }

  get pageCount(): number {
    return this.#pages.length;
  }

  get(key: Uint8Array): Uint8Array | null | undefined {
    const page = this.#pages[this.#pageOf(key)];
    const i = page?.search(key) ?? -1;
    return i < 0 ? undefined : page?.valueAt(i);
  }

  /** Stores copies of key and value. Together they must fit into half a page, as every valid engine key does. */
  set(key: Uint8Array, value: Uint8Array | null): void {
    const bytes = recordBytesOf(key, value);
    assert(bytes <= pageBytes / 2, "a record is too long for a packed map", { bytes });
    this.#changes++;
    if (this.#pages.length === 0) this.#pages.push(new PackedPage());
    let p = this.#pageOf(key);
    while (this.#page(p).freeBytes < bytes) {
      this.#freeSpace(p, bytes);
      p = this.#pageOf(key);
    }
    if (this.#page(p).set(key, value)) this.#size++;
  }

  /** Deletes a key and returns its value, or undefined when there was none. */
  delete(key: Uint8Array): Uint8Array | null | undefined {
    const p = this.#pageOf(key);
    const i = this.#pages[p]?.search(key) ?? -1;
    if (i < 0) return undefined;
    const value = this.#page(p).valueAt(i);
    this.#remove(p, i, i + 1);
    return value;
  }

  /**
   * Removes the first `count` records at or after `start`, and gives each to `visit`, which must not use the map. Returns the
   * key after them, or undefined when there is none.
   */
  take(
    start: Uint8Array,
    count: number,
    visit: (key: Uint8Array, value: Uint8Array | null) => void,
  ): Uint8Array | undefined {
    for (let left = count; ;) {
      const { p, i } = this.#lowerBound(start);
      const page = this.#pages[p];
      if (page === undefined || left === 0) return page?.keyAt(i);
      const end = Math.min(page.count, i + left);
      for (let at = i; at < end; at++) visit(page.keyAt(at), page.valueAt(at));
      left -= end - i;
      this.#remove(p, i, end);
    }
  }

  /** The cursor must not be used after the map has changed. */
  cursor({ start, end, reverse = false }: KeyRange): PackedCursor {
    const from = this.#lowerBound(start);
    const isEmpty = end !== undefined && compareBytes(start, end) >= 0;
    const last = { p: this.#pages.length, i: 0 };
    const to = isEmpty ? from : end === undefined ? last : this.#lowerBound(end);
    const changes = this.#changes;
    return new PackedCursor(this.#pages, { from, to, reverse }, () => this.#changes === changes);
  }

  #page(p: number): PackedPage {
    return this.#pages[p] as PackedPage;
  }

  /** Returns the index of the page that contains the key, or into which the key would be inserted. */
  #pageOf(key: Uint8Array): number {
    const bounds = this.#bounds;
    let low = 0;
    let high = bounds.length;
    const last = Math.min(this.#lastPage, high);
    if (last > 0 && compareBytes(key, bounds[last - 1] as Uint8Array) < 0) high = last - 1;
    else if (last === high || compareBytes(key, bounds[last] as Uint8Array) < 0) return last;
    else low = last + 1;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (compareBytes(key, bounds[middle] as Uint8Array) < 0) high = middle;
      else low = middle + 1;
    }
    this.#lastPage = low;
    return low;
  }

  /** Returns the position of the first record at or after the key. */
  #lowerBound(key: Uint8Array): Position {
    const p = this.#pageOf(key);
    const page = this.#pages[p];
    if (page === undefined) return { p, i: 0 };
    const found = page.search(key);
    const i = found < 0 ? ~found : found;
    return i === page.count ? { p: p + 1, i: 0 } : { p, i };
  }

  /** Frees space for `bytes` in a page, by copying it without its dead records or by splitting it in two. */
  #freeSpace(p: number, bytes: number): void {
    const page = this.#page(p);
    if (page.count === 1 || page.liveBytes + bytes <= (pageBytes * 3) / 4) {
      this.#pages[p] = new PackedPage().append(page, 0, page.count);
      return;
    }
    const half = page.count >>> 1;
    const [lower, upper] = [new PackedPage(), new PackedPage()];
    this.#pages.splice(p, 1, lower.append(page, 0, half), upper.append(page, half, page.count));
    this.#bounds.splice(p, 0, page.keyAt(half).slice());
  }

  /** Removes records, and merges adjacent pages that then fit into half a page, so that memory shrinks with the map. */
  #remove(p: number, from: number, to: number): void {
    this.#changes++;
    this.#size -= to - from;
    this.#page(p).remove(from, to);
    if (this.#page(p).count === 0) {
      this.#pages.splice(p, 1);
      this.#bounds.splice(Math.max(0, p - 1), 1);
    } else this.#joinWithNext(p);
    if (p > 0) this.#joinWithNext(p - 1);
  }

  #joinWithNext(p: number): void {
    const [page, next] = [this.#page(p), this.#pages[p + 1]];
    if (next === undefined || page.liveBytes + next.liveBytes > pageBytes / 2) return;
    this.#pages.splice(p, 2, new PackedPage().append(page, 0, page.count).append(next, 0, next.count));
    this.#bounds.splice(p, 1);
  }
}

/** The position of record `i` in page `p`. The end position has `p` equal to the number of pages. */
interface Position {
  readonly p: number;
  readonly i: number;
}

/** Reads the records of a range, starting before the first one. */
export class PackedCursor {
  readonly #pages: readonly PackedPage[];
  readonly #reverse: boolean;
  readonly #stop: Position;
  readonly #isValid: () => boolean;
  /** The next record's position in ascending order, or the position just after it in descending order. */
  #p: number;
  #i: number;
  #page: PackedPage | undefined;
  #current = 0;
  #key: Uint8Array | undefined;

  constructor(
    pages: readonly PackedPage[],
    { from, to, reverse }: { readonly from: Position; readonly to: Position; readonly reverse: boolean },
    isValid: () => boolean,
  ) {
    this.#pages = pages;
    this.#reverse = reverse;
    this.#stop = reverse ? from : to;
    this.#isValid = isValid;
    this.#p = reverse ? to.p : from.p;
    this.#i = reverse ? to.i : from.i;
  }

  next(): boolean {
    assert(this.#isValid(), "the map was changed while a cursor was open");
    if (this.#p === this.#stop.p && this.#i === this.#stop.i) return false;
    if (this.#reverse && this.#i === 0) this.#i = (this.#pages[--this.#p] as PackedPage).count;
    const page = this.#pages[this.#p] as PackedPage;
    this.#page = page;
    this.#key = undefined;
    this.#current = this.#reverse ? --this.#i : this.#i++;
    if (this.#i === page.count) {
      this.#p++;
      this.#i = 0;
    }
    return true;
  }

  get key(): Uint8Array {
    this.#key ??= (this.#page as PackedPage).keyAt(this.#current);
    return this.#key;
  }

  get value(): Uint8Array | null {
    return (this.#page as PackedPage).valueAt(this.#current);
  }
}
