// Reads a list of buckets, which is the root of one state of a bbolt file, and the small buckets that it names.

import { mainOf } from "../../../core/mvcc/revision.ts";
import { counterOf } from "../../../core/replica/durable-state.ts";
import type { Bucket } from "../../../lib/backend.ts";
import { compareBytes, equalBytes, textOf } from "../../../lib/bytes.ts";
import { metaKeys } from "../../../lib/store-keys.ts";
import { bucketHeaderBytes } from "../../../storage/bbolt/format.ts";
import type { BoltRecord } from "../../../storage/bbolt/reader.ts";
import { type BoltFile, childrenOf, depthMax, elementsOf } from "./file.ts";

export interface BucketList {
  /** The number of its page. */
  readonly number: number;
  /** The last applied entry. */
  readonly index: number;
  readonly term: number | undefined;
  /** The revisions of the last compaction that was started, and of the last that was finished; 0 without one. */
  readonly scheduledCompaction: number;
  readonly finishedCompaction: number;
  /** For each bucket, its root page, and its only leaf if that is inline. */
  readonly headers: ReadonlyMap<string, Uint8Array>;
}

/** The records of one leaf; undefined for a damaged page. */
type Leaf = readonly BoltRecord[] | undefined;

/** Returns undefined unless the page is a list of buckets with an applied index. */
export function readBucketList(file: BoltFile, number: number): BucketList | undefined {
  const byName = (leaves: Iterable<Leaf>) =>
    new Map([...leaves].flatMap((leaf) => leaf ?? []).map(({ key, value }) => [textOf(key), value]));
  const headers = byName(new TreeWalk(file, undefined).leavesBelow(number));
  const meta = byName(leavesOf(file, "meta", headers.get("meta")));
  const decoded = (name: string, decode: (value: Uint8Array) => number) => {
    const value = meta.get(name);
    return value && decode(value);
  };
  const index = decoded(metaKeys.appliedIndex, counterOf);
  if (index === undefined || index === 0) return undefined;
  return {
    number,
    index,
    term: decoded(metaKeys.appliedTerm, counterOf),
    scheduledCompaction: decoded(metaKeys.scheduledCompaction, mainOf) ?? 0,
    finishedCompaction: decoded(metaKeys.finishedCompaction, mainOf) ?? 0,
    headers,
  };
}

/** Returns 0 if the bucket is inline. */
export function rootPageOf(header: Uint8Array): number {
  return Number(Buffer.from(header.subarray(0, 8)).readBigUInt64LE());
}

/** Yields the leaves of a bucket in order. `header` is undefined if the list of buckets lacks it. */
export function* leavesOf(file: BoltFile, bucket: Bucket, header: Uint8Array | undefined): Generator<Leaf> {
  if (header === undefined) yield undefined;
  else if (rootPageOf(header) === 0)
    yield elementsOf({ number: 0, bytes: header.subarray(bucketHeaderBytes) }, bucket);
  else yield* new TreeWalk(file, bucket).leavesBelow(rootPageOf(header));
}

class TreeWalk {
  readonly #file: BoltFile;
  readonly #bucket: Bucket | undefined;
  readonly #visited = new Set<number>();
  #lastKey: Uint8Array | undefined;

  constructor(file: BoltFile, bucket: Bucket | undefined) {
    this.#file = file;
    this.#bucket = bucket;
  }

  /** `firstKey` is the key under which the parent lists the page. */
  *leavesBelow(number: number, firstKey?: Uint8Array, depth = 0): Generator<Leaf> {
    const page = this.#visited.has(number) || depth === depthMax ? undefined : this.#file.page(number);
    this.#visited.add(number);
    const children = page && childrenOf(page);
    const records = page && elementsOf(page, this.#bucket);
    if (!this.#isExpected(children?.[0].firstKey ?? records?.[0]?.key, firstKey)) {
      yield undefined;
    } else if (children === undefined) {
      this.#lastKey = records?.at(-1)?.key ?? this.#lastKey;
      yield records;
    } else {
      for (const child of children) yield* this.leavesBelow(child.number, child.firstKey, depth + 1);
    }
  }

  /** A page must begin with the key that its parent names, and after the leaves before it. */
  #isExpected(found: Uint8Array | undefined, named: Uint8Array | undefined): boolean {
    if (named === undefined) return true;
    if (found === undefined || !equalBytes(found, named)) return false;
    return this.#lastKey === undefined || compareBytes(this.#lastKey, found) < 0;
  }
}
