// Remembers how many keys follow a page. So a client that reads a range page by page causes one count instead of one
// for each page. A count at a finished revision never changes while the store is the same. When the memo is full, the
// oldest count is dropped.

import { sortKeyOf } from "../../../lib/collections/sorted-map.ts";
import type { Revision } from "../revision.ts";

const entriesMax = 1024;
/** Ranges with longer keys are not remembered, to save memory. */
const keyBytesMax = 1024;

export interface CountedRange {
  readonly revision: Revision;
  readonly start: Uint8Array;
  /** The end of the range in the form of a request's `rangeEnd`. */
  readonly end: Uint8Array;
}

export class CountMemo {
  readonly #counts = new Map<string, number>();

  get(range: CountedRange): number | undefined {
    return this.#counts.size === 0 ? undefined : this.#counts.get(nameOf(range));
  }

  clear(): void {
    this.#counts.clear();
  }

  set(range: CountedRange, count: number): void {
    if (range.start.length + range.end.length > keyBytesMax) return;
    const name = nameOf(range);
    this.#counts.delete(name);
    this.#counts.set(name, count);
    if (this.#counts.size <= entriesMax) return;
    for (const oldest of this.#counts.keys()) {
      this.#counts.delete(oldest);
      return;
    }
  }
}

/** Returns the name of a range in the map. The length in it marks where the start key ends. */
function nameOf({ revision, start, end }: CountedRange): string {
  return `${revision} ${start.length} ${sortKeyOf(start)}${sortKeyOf(end)}`;
}
