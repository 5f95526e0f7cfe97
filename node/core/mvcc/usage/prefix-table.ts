// Finds the prefix quotas that apply to a key, and holds the use of each. It does not know the store.

import { bytesOfSortKey, type SortKey, sortKeyOf } from "../../../lib/collections/sort-key.ts";
import type { PrefixQuota } from "../../../lib/prefix-quota.ts";

/** The use of one prefix. Sizes are those of the encoded KeyValues. */
export interface PrefixUse {
  readonly prefix: Uint8Array;
  /** The prefix as a string, which takes fewer cache misses to read. */
  readonly text: SortKey;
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
  readonly children: UseMap;
}

/** Further children of a pattern, and those with longer names, share one quota. */
const childrenMax = 10_000;
const nameBytesMax = 256;
const slotBits = 12;
const slash = 0x2f;

export class PrefixTable {
  readonly #plain = new UseMap();
  /** The distinct lengths of the plain prefixes. */
  readonly #lengths: readonly number[];
  readonly #patterns: Pattern[] = [];

  constructor(quotas: readonly PrefixQuota[]) {
    for (const quota of quotas) {
      const head = sortKeyOf(quota.prefix);
      if (quota.suffix === undefined)
        this.#plain.set(head, stricter(quota, this.#plain.byText.get(head)?.quota));
      else this.#patterns.push({ head, tail: sortKeyOf(quota.suffix), quota, children: new UseMap() });
    }
    this.#lengths = [...new Set([...this.#plain.byText.keys()].map(({ length }) => length))];
  }

  /** True if any pattern has used up its names. */
  get isFull(): boolean {
    return this.#patterns.some(({ children }) => children.byText.size >= childrenMax);
  }

  /** One use for each prefix, for display. A prefix that several patterns match has the lowest of their limits. */
  get uses(): PrefixUse[] {
    const uses = new Map(this.#plain.byText);
    for (const { children } of this.#patterns) {
      for (const [text, use] of children.byText) {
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
    const found: PrefixUse[] = [];
    for (const length of this.#lengths) {
      const use = length > key.length ? undefined : this.#plain.find(key, length);
      if (use !== undefined) found.push(use);
    }
    for (const pattern of this.#patterns) {
      const use = hasAt(key, 0, pattern.head) ? this.#childOf(key, pattern, beforeAdding) : undefined;
      if (use !== undefined) found.push(use);
    }
    return found;
  }

  #childOf(
    key: Uint8Array,
    { head, tail, quota, children }: Pattern,
    beforeAdding?: () => void,
  ): PrefixUse | undefined {
    const at = key.indexOf(slash, head.length);
    if (at < 0 || !hasAt(key, at, tail)) return undefined;
    const length = at + tail.length;
    const isLong = at - head.length > nameBytesMax;
    const own = isLong ? undefined : children.find(key, length);
    if (own !== undefined) return own;
    // A plain prefix replaces the pattern for its name.
    if (!isLong && this.#plain.find(key, length) !== undefined) return undefined;
    const isShared = isLong || children.byText.size >= childrenMax;
    const text = isShared ? `${head}*${tail}` : sortKeyOf(key.subarray(0, length));
    const shared = children.byText.get(text);
    if (shared !== undefined) return shared;
    beforeAdding?.();
    return children.set(text, quota);
  }
}

function stricter(one: PrefixQuota, { bytesMax, keysMax } = one): PrefixQuota {
  return { ...one, bytesMax: Math.min(one.bytesMax, bytesMax), keysMax: Math.min(one.keysMax, keysMax) };
}

class UseMap {
  readonly byText = new Map<SortKey, PrefixUse>();
  /** The last use that was added for each hash. Most lookups end here, without creating a string for `byText`. */
  readonly #slots = new Array<PrefixUse | undefined>(1 << slotBits);

  find(key: Uint8Array, length: number): PrefixUse | undefined {
    const use = this.#slots[slotOf(key, length)];
    if (use === undefined || (use.text.length === length && hasAt(key, 0, use.text))) return use;
    return this.byText.get(sortKeyOf(key.subarray(0, length)));
  }

  set(text: SortKey, quota: PrefixQuota): PrefixUse {
    const prefix = bytesOfSortKey(text);
    const use = {
      prefix,
      text,
      quota,
      bytes: 0,
      keys: 0,
      historyBytes: 0,
      reservedBytes: 0,
      reservedKeys: 0,
    };
    this.byText.set(text, use);
    this.#slots[slotOf(prefix, prefix.length)] = use;
    return use;
  }
}

function slotOf(key: Uint8Array, length: number): number {
  let hash = 0;
  for (let i = 0; i < length; i++) hash = Math.imul(hash ^ (key[i] as number), 0x9e3779b1);
  return hash >>> (32 - slotBits);
}

function hasAt(key: Uint8Array, offset: number, part: SortKey): boolean {
  if (offset + part.length > key.length) return false;
  for (let i = 0; i < part.length; i++) if (key[offset + i] !== part.charCodeAt(i)) return false;
  return true;
}

/** Sorts by the larger of the shares that a prefix uses of its two limits. */
export function fullestFirst(uses: readonly PrefixUse[]): PrefixUse[] {
  const share = (used: number, max: number) => (max === 0 ? 1 : used / max);
  const shareOf = ({ bytes, keys, quota }: PrefixUse) =>
    Math.max(share(bytes, quota.bytesMax), share(keys, quota.keysMax));
  return [...uses].sort((a, b) => shareOf(b) - shareOf(a));
}
