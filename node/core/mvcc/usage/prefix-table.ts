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

interface Pattern {
  readonly head: SortKey;
  readonly tail: SortKey;
  readonly quota: PrefixQuota;
  readonly children: Map<SortKey, PrefixUse>;
}

/** Further children of a pattern, and those with longer names, share one quota. */
const childrenMax = 10_000;
const nameBytesMax = 256;

export class PrefixTable {
  readonly #plain = new Map<SortKey, PrefixUse>();
  /** The distinct lengths of the plain prefixes. */
  readonly #lengths: readonly number[];
  readonly #patterns: Pattern[] = [];

  constructor(quotas: readonly PrefixQuota[]) {
    for (const quota of quotas) {
      const head = sortKeyOf(quota.prefix);
      if (quota.suffix === undefined)
        this.#plain.set(head, unused(head, stricter(quota, this.#plain.get(head)?.quota)));
      else this.#patterns.push({ head, tail: sortKeyOf(quota.suffix), quota, children: new Map() });
    }
    this.#lengths = [...new Set([...this.#plain.keys()].map(({ length }) => length))];
  }

  /** True if any pattern has used up its names. */
  get isFull(): boolean {
    return this.#patterns.some(({ children }) => children.size >= childrenMax);
  }

  /** One use for each prefix, for display. A prefix that several patterns match has the lowest of their limits. */
  get uses(): PrefixUse[] {
    const uses = new Map(this.#plain);
    for (const { children } of this.#patterns) {
      for (const [text, use] of children) {
        const other = uses.get(text);
        uses.set(text, other === undefined ? use : { ...use, quota: stricter(use.quota, other.quota) });
      }
    }
    return [...uses.values()];
  }

  /**
   * Returns the uses that a key counts for. `beforeAdding` runs before a new child is stored, and may throw. This runs for
   * every write; `npm run bench -- quota-cost` measures it.
   */
  usesOf(key: Uint8Array, beforeAdding?: () => void): PrefixUse[] {
    const text = sortKeyOf(key);
    const found: PrefixUse[] = [];
    for (const length of this.#lengths) {
      const use = length > text.length ? undefined : this.#plain.get(text.slice(0, length));
      if (use !== undefined) found.push(use);
    }
    for (const pattern of this.#patterns) {
      const use = text.startsWith(pattern.head) ? this.#childOf(text, pattern, beforeAdding) : undefined;
      if (use !== undefined) found.push(use);
    }
    return found;
  }

  #childOf(
    key: SortKey,
    { head, tail, quota, children }: Pattern,
    beforeAdding?: () => void,
  ): PrefixUse | undefined {
    const at = key.indexOf("/", head.length);
    if (at < 0 || !key.startsWith(tail, at)) return undefined;
    const name = at - head.length > nameBytesMax ? undefined : key.slice(0, at + tail.length);
    const own = name === undefined ? undefined : children.get(name);
    if (own !== undefined) return own;
    // A plain prefix replaces the pattern for its name.
    if (name !== undefined && this.#plain.has(name)) return undefined;
    const text = name === undefined || children.size >= childrenMax ? `${head}*${tail}` : name;
    const shared = children.get(text);
    if (shared !== undefined) return shared;
    beforeAdding?.();
    const use = unused(text, quota);
    // A slice would keep the whole key in memory, so the map gets a copy.
    children.set(sortKeyOf(use.prefix), use);
    return use;
  }
}

function stricter(one: PrefixQuota, { bytesMax, keysMax } = one): PrefixQuota {
  return { ...one, bytesMax: Math.min(one.bytesMax, bytesMax), keysMax: Math.min(one.keysMax, keysMax) };
}

function unused(text: SortKey, quota: PrefixQuota): PrefixUse {
  const prefix = bytesOfSortKey(text);
  return { prefix, quota, bytes: 0, keys: 0, historyBytes: 0, reservedBytes: 0, reservedKeys: 0 };
}

/** Sorts by the larger of the shares that a prefix uses of its two limits. */
export function fullestFirst(uses: readonly PrefixUse[]): PrefixUse[] {
  const share = (used: number, max: number) => (max === 0 ? 1 : used / max);
  const shareOf = ({ bytes, keys, quota }: PrefixUse) =>
    Math.max(share(bytes, quota.bytesMax), share(keys, quota.keysMax));
  return [...uses].sort((a, b) => shareOf(b) - shareOf(a));
}
