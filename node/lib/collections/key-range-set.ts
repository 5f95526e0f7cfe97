// The union of key ranges that are added one by one. A lookup takes polylogarithmic time for any order of additions and
// lookups. Tests compare it with a plain list.

import type { SortKey } from "./sort-key.ts";

interface Range {
  readonly start: SortKey;
  /** The exclusive end of the range; undefined if the range has no upper bound. */
  readonly end: SortKey | undefined;
}

/** A sorted list of ranges that neither overlap nor are adjacent. */
type Run = readonly Range[];

export class KeyRangeSet {
  /** Single keys, of which there may be tens of thousands. A Set finds them faster than a search of the ranges. */
  #keys = new Set<SortKey>();
  /** Sorted lists of ranges. Invariant: each list is more than twice as long as the next, so there are O(log n) lists. */
  #runs: Run[] = [];

  get isEmpty(): boolean {
    return this.#keys.size === 0 && this.#runs.length === 0;
  }

  addKey(key: SortKey): void {
    this.#keys.add(key);
  }

  /** Adds the range [start, end), which may be empty. */
  add(start: SortKey, end: SortKey | undefined): void {
    if (end === undefined || start < end) this.#push([{ start, end }]);
  }

  /** Adds all ranges of another set, which must not be used afterwards. The smaller set is copied into the larger one. */
  absorb(other: KeyRangeSet): void {
    if (other.#keys.size > this.#keys.size) [this.#keys, other.#keys] = [other.#keys, this.#keys];
    for (const key of other.#keys) this.#keys.add(key);
    const isLarger = (other.#runs[0]?.length ?? 0) > (this.#runs[0]?.length ?? 0);
    if (isLarger) [this.#runs, other.#runs] = [other.#runs, this.#runs];
    for (const run of other.#runs) this.#push(run);
  }

  has(key: SortKey): boolean {
    return this.#keys.has(key) || this.#runs.some((run) => covers(run, key));
  }

  #push(added: Run): void {
    let run = added;
    while ((this.#runs.at(-1)?.length ?? Number.POSITIVE_INFINITY) <= 2 * run.length)
      run = union(this.#runs.pop() as Run, run);
    this.#runs.push(run);
  }
}

function covers(run: Run, key: SortKey): boolean {
  let [low, high] = [0, run.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    const { start, end } = run[middle] as Range;
    if (key < start) high = middle;
    else if (end === undefined || key < end) return true;
    else low = middle + 1;
  }
  return false;
}

function union(one: Run, other: Run): Run {
  const joined: Range[] = [];
  for (const range of one.concat(other).sort((a, b) => (a.start < b.start ? -1 : 1))) {
    const last = joined.at(-1);
    if (last === undefined || (last.end !== undefined && last.end < range.start)) joined.push(range);
    else if (last.end !== undefined && (range.end === undefined || last.end < range.end))
      joined[joined.length - 1] = { start: last.start, end: range.end };
  }
  return joined;
}
