// The union of key ranges that are added one by one. It tells whether a key is in any of them, and the time for that
// hardly depends on their number. Tests compare it with a plain list.

import { SortedMap, type SortKey } from "./sorted-map.ts";

/** Undefined means that every key from the start on belongs to the range. */
type End = SortKey | undefined;

interface Range {
  readonly start: SortKey;
  readonly end: End;
}

export class KeyCover {
  /** Single keys are looked up faster, and there may be tens of thousands of them. */
  #keys = new Set<SortKey>();
  /** The ends by their starts, and null for no end. Invariant: no two ranges touch. */
  #ends = new SortedMap<SortKey | null>();

  get isEmpty(): boolean {
    return this.#keys.size === 0 && this.#ends.size === 0;
  }

  addKey(key: SortKey): void {
    this.#keys.add(key);
  }

  /** Adds the range [start, end), which may be empty. */
  add(start: SortKey, end: End): void {
    if (end !== undefined && end <= start) return;
    const before = this.#lastFrom(start);
    const isJoined = before !== undefined && (before.end === undefined || before.end >= start);
    const first = isJoined ? before.start : start;
    let last = end;
    for (;;) {
      const next = this.#firstFrom(first);
      if (next === undefined || (last !== undefined && next.start > last)) break;
      last = later(last, next.end);
      this.#ends.delete(next.start);
    }
    this.#ends.set(first, last ?? null);
  }

  /** Adds all ranges of another cover, which must not be used afterwards. */
  absorb(other: KeyCover): void {
    if (other.#keys.size > this.#keys.size) [this.#keys, other.#keys] = [other.#keys, this.#keys];
    for (const key of other.#keys) this.#keys.add(key);
    if (other.#ends.size > this.#ends.size) [this.#ends, other.#ends] = [other.#ends, this.#ends];
    if (other.#ends.size === 0) return;
    const cursor = other.#ends.cursor({ start: "", end: undefined, reverse: false });
    while (cursor.next()) this.add(cursor.sortKey, cursor.value ?? undefined);
  }

  has(key: SortKey): boolean {
    if (this.#keys.has(key)) return true;
    if (this.#ends.size === 0) return false;
    const range = this.#lastFrom(key);
    return range !== undefined && (range.end === undefined || key < range.end);
  }

  /** Returns the last range that starts at or before the key. */
  #lastFrom(key: SortKey): Range | undefined {
    return this.#next("", `${key}\0`, true);
  }

  /** Returns the first range that starts at or after the key. */
  #firstFrom(key: SortKey): Range | undefined {
    return this.#next(key, undefined, false);
  }

  #next(start: SortKey, end: End, reverse: boolean): Range | undefined {
    const cursor = this.#ends.cursor({ start, end, reverse });
    return cursor.next() ? { start: cursor.sortKey, end: cursor.value ?? undefined } : undefined;
  }
}

function later(one: End, other: End): End {
  if (one === undefined || other === undefined) return undefined;
  return one < other ? other : one;
}
