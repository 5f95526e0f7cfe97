// Finds the watchers of a key. Watchers of a single key are in a hash map, those of ranges in an interval map. Watchers
// of equal ranges share one node, so a thousand of them on one prefix cost one search.

import { hashedKeyBytesMax, type SortKey, sortKeyOf } from "../../lib/collections/sort-key.ts";
import { IntervalMap } from "./interval-map.ts";

export interface WatchRange {
  readonly start: SortKey;
  /** Undefined for every key from `start` on. It has no meaning when `isSingleKey` is true. */
  readonly end: SortKey | undefined;
  readonly isSingleKey: boolean;
}

const zeroKey: Uint8Array = new Uint8Array(1);

/** Normalizes the key of a create request: an empty key means the smallest key. Permissions are checked for the result. */
export function watchKey(key: Uint8Array): Uint8Array {
  return key.length === 0 ? zeroKey : key;
}

/** Returns the range of a create request by etcd's rules, or undefined if it can hold no key. */
export function watchRange(key: Uint8Array, rangeEnd: Uint8Array): WatchRange | undefined {
  const start = sortKeyOf(watchKey(key));
  if (rangeEnd.length === 0) {
    const isHashed = start.length <= hashedKeyBytesMax;
    return { start, end: isHashed ? undefined : `${start}\0`, isSingleKey: isHashed };
  }
  if (rangeEnd.length === 1 && rangeEnd[0] === 0) return { start, end: undefined, isSingleKey: false };
  const end = sortKeyOf(rangeEnd);
  return start < end ? { start, end, isSingleKey: false } : undefined;
}

export class WatchIndex<W extends { readonly range: WatchRange }> {
  readonly #keys = new Map<SortKey, Set<W>>();
  readonly #ranges = new IntervalMap<Set<W>>();

  add(watcher: W): void {
    const { start, end, isSingleKey } = watcher.range;
    const group = isSingleKey ? this.#keys.get(start) : this.#ranges.get(start, end);
    if (group !== undefined) group.add(watcher);
    else if (isSingleKey) this.#keys.set(start, new Set([watcher]));
    else this.#ranges.set(start, end, new Set([watcher]));
  }

  delete(watcher: W): void {
    const { start, end, isSingleKey } = watcher.range;
    const group = isSingleKey ? this.#keys.get(start) : this.#ranges.get(start, end);
    if (group === undefined) return;
    group.delete(watcher);
    if (group.size > 0) return;
    if (isSingleKey) this.#keys.delete(start);
    else this.#ranges.delete(start, end);
  }

  get isEmpty(): boolean {
    return this.#keys.size === 0 && this.#ranges.size === 0;
  }

  /**
   * Finds the groups of watchers whose range contains `key`. It empties `found` and puts them there. This runs for
   * every event.
   */
  findGroups(key: Uint8Array, found: Set<W>[]): void {
    found.length = 0;
    if (this.isEmpty) return;
    const sortKey = sortKeyOf(key);
    const group = this.#keys.get(sortKey);
    if (group !== undefined) found.push(group);
    if (this.#ranges.size > 0) this.#ranges.appendContaining(sortKey, found);
  }
}
