// Finds the prefix quotas that apply to a key, and holds the use of each. It does not know the store.

import { bytesOfSortKey, type SortKey, sortKeyOf } from "../../../lib/collections/sort-key.ts";
import type { PrefixQuota } from "../../../lib/prefix-quota.ts";

/** The use of one prefix. Sizes are those of the encoded KeyValues. */
export interface PrefixUse {
  readonly prefix: Uint8Array;
  readonly quota: PrefixQuota;
  bytes: number;
  keys: number;
  historyBytes: number;
  /** The growth that this member has admitted and not applied yet. */
  reservedBytes: number;
  reservedKeys: number;
}

/** Further children of a pattern, and those with longer names, share one quota. */
const childrenMax = 10_000;
const nameBytesMax = 256;

export class PrefixTable {
  readonly uses = new Map<SortKey, PrefixUse>();
  /** The distinct lengths of the plain prefixes. */
  readonly #lengths: readonly number[];
  readonly #patterns: { readonly head: SortKey; readonly tail: SortKey; readonly quota: PrefixQuota }[] = [];
  /** The number of a key's leading bytes that decide which quotas apply. */
  readonly #bytesMax: number = 0;
  #childCount = 0;

  constructor(quotas: readonly PrefixQuota[]) {
    for (const quota of quotas) {
      const { prefix, suffix } = quota;
      if (suffix === undefined) this.#add(sortKeyOf(prefix), quota);
      else this.#patterns.push({ head: sortKeyOf(prefix), tail: sortKeyOf(suffix), quota });
      this.#bytesMax = Math.max(this.#bytesMax, prefix.length + nameBytesMax + (suffix?.length ?? 0));
    }
    this.#lengths = [...new Set([...this.uses.keys()].map(({ length }) => length))];
  }

  get isFull(): boolean {
    return this.#childCount >= childrenMax;
  }

  /** Returns the uses that a key counts for. `beforeAdding` runs before a new child is stored, and may throw. This is hot. */
  usesOf(key: Uint8Array, beforeAdding?: () => void): PrefixUse[] {
    const text = sortKeyOf(key.length > this.#bytesMax ? key.subarray(0, this.#bytesMax) : key);
    const found: PrefixUse[] = [];
    for (const length of this.#lengths) {
      const use = length > text.length ? undefined : this.uses.get(text.slice(0, length));
      if (use !== undefined && use.quota.suffix === undefined) found.push(use);
    }
    for (const { head, tail, quota } of this.#patterns) {
      if (!text.startsWith(head)) continue;
      const at = text.indexOf("/", head.length);
      const isLong = (at < 0 ? text.length : at) - head.length > nameBytesMax;
      if (!isLong && (at < 0 || !text.startsWith(tail, at))) continue;
      let prefix = text.slice(0, at + tail.length);
      if (isLong || (this.isFull && !this.uses.has(prefix))) prefix = `${head}*${tail}`;
      let use = this.uses.get(prefix);
      if (use === undefined) {
        beforeAdding?.();
        this.#childCount++;
        use = this.#add(prefix, quota);
      }
      if (!found.includes(use)) found.push(use);
    }
    return found;
  }

  #add(text: SortKey, quota: PrefixQuota): PrefixUse {
    const prefix = bytesOfSortKey(text);
    const use = { prefix, quota, bytes: 0, keys: 0, historyBytes: 0, reservedBytes: 0, reservedKeys: 0 };
    this.uses.set(text, use);
    return use;
  }
}

/** Sorts by the larger of the shares that a prefix uses of its two limits. */
export function fullestFirst(uses: readonly PrefixUse[]): PrefixUse[] {
  const share = (used: number, max: number) => (max === 0 ? 1 : used / max);
  const shareOf = ({ bytes, keys, quota }: PrefixUse) =>
    Math.max(share(bytes, quota.bytesMax), share(keys, quota.keysMax));
  return [...uses].sort((a, b) => shareOf(b) - shareOf(a));
}
