// One layer of the overlay (the in-memory write buffer): the newest change of every key, in the byte format of a flush,
// and the positions of the changes in key order. While keys arrive in ascending order, as revisions do, a list of
// positions is enough. After the first out-of-order key, that bucket's keys are kept in a packed map. If no key is read
// before the flush, they are sorted only once, for the flush. It is tested together with the overlay.

import { assert } from "../../../lib/assert.ts";
import {
  type Bucket,
  buckets,
  type EngineOperation,
  type FlushBatch,
  type KeyRange,
} from "../../../lib/backend.ts";
import { emptyBytes } from "../../../lib/bytes.ts";
import { Arena } from "../../../lib/collections/arena.ts";
import { BloomFilter } from "../index/bloom-filter.ts";
import { type PackedCursor, PackedMap } from "./packed-map.ts";

/** The approximate memory overhead of a change: its header, unused capacity and its entry in the sort order. */
const changeOverheadBytes = 64;
/** The key count from which a layer gets a Bloom filter. Its 32 KiB stay useful up to some tens of thousands of keys. */
const bloomFilterKeysMin = 256;
const bloomFilterBytes = 32 * 1024;

export class Layer implements FlushBatch {
  // This is an object and not a Map because a property is found faster, and each write looks it up four times.
  readonly #changes = Object.fromEntries(buckets.map((bucket) => [bucket, new Changes(bucket)])) as Record<
    Bucket,
    Changes
  >;
  #bytes = 0;
  /** True if the store still has index changes to merge after this layer's flush; see postponed-index.ts. */
  hasPostponed = false;

  /** The size of everything that was written, including overwritten changes and bookkeeping. */
  get bytes(): number {
    return this.#bytes;
  }

  changes(bucket: Bucket): Changes {
    return this.#changes[bucket];
  }

  put(bucket: Bucket, key: Uint8Array, value: Uint8Array): void {
    const changes = this.changes(bucket);
    this.#track(changes, key, changes.arena.put(key, value), value.length);
  }

  reserve(bucket: Bucket, key: Uint8Array, valueBytes: number): Uint8Array {
    const changes = this.changes(bucket);
    const position = changes.arena.reserve(key, valueBytes);
    this.#track(changes, key, position, valueBytes);
    return changes.arena.valueAt(position);
  }

  delete(bucket: Bucket, key: Uint8Array): void {
    const changes = this.changes(bucket);
    this.#track(changes, key, changes.arena.delete(key), 0);
  }

  /** Replaces the key index changes that this layer will flush. */
  replaceIndex(changes: Changes): void {
    this.#changes.index = changes;
  }

  *[Symbol.iterator](): Generator<EngineOperation> {
    for (const bucket of buckets) {
      const changes = this.#changes[bucket];
      const { arena } = changes;
      for (const position of changes.positions()) {
        const value = arena.isDelete(position) ? undefined : arena.valueAt(position);
        yield { bucket, key: arena.keyAt(position), value };
      }
    }
  }

  /**
   * Returns all changes in one buffer. This runs on the main thread for every flush. It reuses the `spare` buffer,
   * because new memory pages from the system cost more than filling them.
   */
  pack(spare?: ArrayBuffer): Uint8Array<ArrayBuffer> {
    const all = buckets.map((bucket) => this.#changes[bucket].writer());
    let length = 0;
    for (const { bytes } of all) length += bytes;
    const target = flushBufferOf(length, spare);
    let at = 0;
    for (const writer of all) at = writer.writeTo(target, at);
    assert(at === length, "a packed layer has another length than its changes", { at, length });
    return target;
  }

  #track(changes: Changes, key: Uint8Array, position: number, valueBytes: number): void {
    this.#bytes += key.length + valueBytes + changeOverheadBytes;
    changes.track(key, position);
  }
}

/**
 * Returns a buffer for a flush. It reuses `spare` unless most of it would stay empty. A new buffer is allocated with
 * headroom for a slightly larger flush.
 */
function flushBufferOf(length: number, spare: ArrayBuffer | undefined): Uint8Array<ArrayBuffer> {
  const canReuse = spare !== undefined && spare.byteLength >= length && spare.byteLength <= 8 * length;
  return new Uint8Array(canReuse ? spare : new ArrayBuffer(length + (length >>> 2)), 0, length);
}

interface ChangesWriter {
  readonly bytes: number;
  /** Returns the offset after the bytes that it wrote. */
  writeTo(target: Uint8Array, offset: number): number;
}

/** The changes of one bucket. */
export class Changes {
  readonly arena: Arena;
  /** The arena positions of the changes, as long as their keys have arrived in ascending order. */
  #ascending: number[] | undefined = [];
  /** Maps each key to the arena position of its change. It is used once a key has arrived out of order. */
  readonly #sorted = new PackedMap();
  /** Caches the result of `positions()`, which a flush calls several times. It is valid while `count` is unchanged. */
  #cachedOrder: { readonly count: number; readonly positions: readonly number[] } = {
    count: 0,
    positions: [],
  };
  /** The changes that arrived since the last lookup or ordered read. */
  #unsorted: number[] = [];
  /** True while every change is the newest one of its key, and the changes in the arena are in key order. */
  #isArenaSorted = true;
  /** Counts the changes, so that a cursor notices a write while it is open. */
  count = 0;
  #lastReadKey: Uint8Array | undefined;
  /** A Bloom filter over all changed keys, because most lookups find no change. It is created once there are many. */
  #filter: BloomFilter | undefined;

  constructor(bucket: Bucket) {
    this.arena = new Arena(bucket);
  }

  get isEmpty(): boolean {
    return this.count === 0;
  }

  /** Returns the arena position of the key's newest change, or -1. The caller must not modify `key` afterwards. */
  find(key: Uint8Array): number {
    const ascending = this.#ascending;
    if (ascending !== undefined) {
      const at = this.#lowerBound(ascending, key);
      const position = ascending[at];
      return position !== undefined && this.arena.compareKey(position, key) === 0 ? position : -1;
    }
    this.#sortPending();
    this.#lastReadKey = key;
    if (this.#sorted.size >= bloomFilterKeysMin) this.#filter ??= this.#newFilter();
    if (this.#filter?.mayHave(key) === false) return -1;
    const found = this.#sorted.get(key);
    return found === undefined ? -1 : decodePosition(found);
  }

  #newFilter(): BloomFilter {
    const filter = new BloomFilter(bloomFilterBytes);
    for (const cursor = this.#sorted.cursor(fullRange); cursor.next();) filter.add(cursor.key);
    return filter;
  }

  /** Records the position of a change that was added to the arena. This runs for every write. */
  track(key: Uint8Array, position: number): void {
    this.count++;
    this.#filter?.add(key);
    const ascending = this.#ascending;
    if (ascending !== undefined) {
      const at = this.#lowerBound(ascending, key);
      if (at === ascending.length) {
        ascending.push(position);
        return;
      }
      this.#isArenaSorted = false;
      if (this.arena.compareKey(ascending[at] as number, key) === 0) {
        ascending[at] = position;
        return;
      }
      this.#ascending = undefined;
      this.#unsorted = ascending;
    }
    // A key that was just looked up is often written next, with the same key object.
    if (key === this.#lastReadKey) {
      this.#sorted.set(key, scratchPosition(position));
      return;
    }
    this.#unsorted.push(position);
    // Forget the last read key, or its next change could bypass `#unsorted` and be overwritten by this older change.
    this.#lastReadKey = undefined;
  }

  cursor(range: KeyRange): ChangesCursor {
    const { start, end, reverse = false } = range;
    const ascending = this.#ascending;
    if (ascending === undefined) {
      this.#sortPending();
      return new ChangesCursor(this, new MapCursor(this.#sorted.cursor(range)));
    }
    const from = this.#lowerBound(ascending, start);
    const to = end === undefined ? ascending.length : this.#lowerBound(ascending, end);
    return new ChangesCursor(this, new ListCursor(ascending, from, to, reverse));
  }

  /** Returns the arena position of each key's newest change, in key order. */
  positions(): readonly number[] {
    if (this.#ascending !== undefined) return this.#ascending;
    if (this.#sorted.size === 0) return this.#sortAll();
    this.#sortPending();
    if (this.#cachedOrder.count === this.count) return this.#cachedOrder.positions;
    const positions: number[] = [];
    for (const cursor = this.#sorted.cursor(fullRange); cursor.next();) {
      positions.push(decodePosition(cursor.value));
    }
    this.#cachedOrder = { count: this.count, positions };
    return positions;
  }

  /** Returns the encoded size of the changes, and a function that copies them into a flush buffer. */
  writer(): ChangesWriter {
    const { arena } = this;
    if (this.#isArenaSorted) {
      return { bytes: arena.bytes, writeTo: (target, offset) => arena.copyAllTo(target, offset) };
    }
    const positions = this.positions();
    let bytes = 0;
    for (const position of positions) bytes += arena.bytesAt(position);
    return {
      bytes,
      writeTo(target, offset) {
        let at = offset;
        for (const position of positions) at = arena.copyTo(target, at, position);
        return at;
      },
    };
  }

  /**
   * Returns the first index in `ascending` whose key is not below `key`. It compares the last key first, because most
   * keys are appended.
   */
  #lowerBound(ascending: readonly number[], key: Uint8Array): number {
    let low = 0;
    let high = ascending.length;
    if (high === 0) return 0;
    const order = this.arena.compareKey(ascending[high - 1] as number, key);
    if (order <= 0) return order === 0 ? high - 1 : high;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.arena.compareKey(ascending[middle] as number, key) < 0) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /** Inserts the changes that arrived since the last call into `#sorted`, one by one. */
  #sortPending(): void {
    const unsorted = this.#unsorted;
    if (unsorted.length === 0) return;
    for (const position of unsorted) this.#sorted.set(this.arena.keyAt(position), scratchPosition(position));
    this.#unsorted = [];
  }

  /**
   * Sorts all changes in bulk into `#ascending`, when no key has been read yet. Keys in descending order, such as the
   * older versions of one key, are sorted in a single pass.
   */
  #sortAll(): readonly number[] {
    const { arena } = this;
    const sorted = this.#unsorted.sort((a, b) => arena.compareKeys(a, b) || a - b);
    // The changes of one key are next to each other, and the last one is the newest.
    this.#ascending = sorted.filter((position, i) => {
      const next = sorted[i + 1];
      return next === undefined || arena.compareKeys(position, next) !== 0;
    });
    this.#unsorted = [];
    return this.#ascending;
  }
}

const fullRange: KeyRange = { start: emptyBytes };
const positionBytes = new Uint8Array(5);

/** Encodes an arena position as a PackedMap value, in a buffer that the next call overwrites. */
function scratchPosition(position: number): Uint8Array {
  for (let i = 0; i < 4; i++) positionBytes[i] = position >>> (8 * i);
  positionBytes[4] = Math.floor(position / 2 ** 32);
  return positionBytes;
}

function decodePosition(value: Uint8Array | null): number {
  assert(value !== null, "a change has no position");
  let position = 0;
  for (let i = value.length - 1; i >= 0; i--) position = position * 256 + (value[i] as number);
  return position;
}

/** Iterates over the arena positions of changes, in key order. */
interface PositionCursor {
  next(): boolean;
  readonly value: number;
}

class MapCursor implements PositionCursor {
  readonly #cursor: PackedCursor;

  constructor(cursor: PackedCursor) {
    this.#cursor = cursor;
  }

  next(): boolean {
    return this.#cursor.next();
  }

  get value(): number {
    return decodePosition(this.#cursor.value);
  }
}

class ListCursor implements PositionCursor {
  readonly #positions: readonly number[];
  readonly #step: 1 | -1;
  /** The number of positions that are left. */
  #left: number;
  #at: number;

  constructor(positions: readonly number[], from: number, to: number, reverse: boolean) {
    this.#positions = positions;
    this.#step = reverse ? -1 : 1;
    this.#left = Math.max(0, to - from);
    this.#at = reverse ? to : from - 1;
  }

  next(): boolean {
    if (this.#left === 0) return false;
    this.#left--;
    this.#at += this.#step;
    return true;
  }

  get value(): number {
    return this.#positions[this.#at] as number;
  }
}

/**
 * Visits the changes of a range; the first call of `next` moves to the first one. It must not be used after further
 * writes.
 */
export class ChangesCursor {
  readonly #changes: Changes;
  readonly #positions: PositionCursor;
  readonly #countAtStart: number;
  #key: Uint8Array = emptyBytes;
  #value: Uint8Array | null = null;

  constructor(changes: Changes, positions: PositionCursor) {
    this.#changes = changes;
    this.#positions = positions;
    this.#countAtStart = changes.count;
  }

  next(): boolean {
    assert(this.#changes.count === this.#countAtStart, "the layer was written to while a cursor was open");
    if (!this.#positions.next()) return false;
    const { arena } = this.#changes;
    const position = this.#positions.value;
    this.#key = arena.keyAt(position);
    this.#value = arena.isDelete(position) ? null : arena.valueAt(position);
    return true;
  }

  get key(): Uint8Array {
    return this.#key;
  }

  /** The value, or null for a deleted key. A null hides the key in older layers and in the engine. */
  get value(): Uint8Array | null {
    return this.#value;
  }
}
