// Postponed changes: key index updates that are durable, but not yet merged into the bucket `index`.
//
// Keys that arrive in random order each dirty a different page of `index`. In a large store, a flush of 1,000 keys
// would write 1,000 pages, and hold all of them in memory. So a flush that changes many scattered keys writes its index
// changes sequentially, as batches in the bucket `index_chunks`, and also keeps them in memory. Each later flush merges
// the changes for one part of the key space into `index`, where by then many of them share a page. After one round (a
// sweep over the whole key space), the oldest batches are no longer needed. When writes slow down, the remaining
// changes are merged too, and the store is as if nothing had ever been postponed.
//
// Rounds alone do not bound the size of the batches: a round lasts as long as keys are written ahead of its position,
// and a crash restarts it. So when the batches exceed twice `roundBytes`, a flush also merges the remaining changes of
// the oldest batches, and deletes those batches. This cleanup does not depend on the round, and survives a crash.
//
// Invariants after each flush:
// - The newest change of a key is merged, or it is pending and in a batch. If any batch has the key, the newest of
//   these batches has its newest change. So as long as there are batches, every change is written to one, and only the
//   oldest batch is ever deleted.
// - The batches total at most twice `roundBytes`, or the size of this flush's changes if that is larger. Above that,
//   each flush shrinks them by at least `shrinkBytesMin`. The changes in memory are a subset of those in the batches.
//
// A store with batches has a different format version, because a release that ignores them would read stale data.
// This file is tested with the overlay, and by the simulator, which crashes members between any two flushes.

import type { BackendReader, KeyRange } from "../../../lib/backend.ts";
import { compareBytes, emptyBytes } from "../../../lib/bytes.ts";
import { ArenaReader } from "../../../lib/collections/arena.ts";
import { mustBeStored } from "../../../lib/fatal.ts";
import { Changes, type Layer } from "../overlay/layer.ts";
import { type PackedCursor, PackedMap } from "../overlay/packed-map.ts";
import { writeUint64 } from "../revision.ts";
import { BloomFilter } from "./bloom-filter.ts";

export interface PostponingOptions {
  /** The minimum number of index changes that a flush must have before they are postponed instead of written in place. */
  readonly changesMin: number;
  /** The number of lookups of absent keys between two flushes from which a Bloom filter over the whole index pays. */
  readonly filterMissesMin: number;
  /**
   * The bytes of index changes that are written during one merge round over the key space, for keys in random order.
   * About half of that is in memory at a time, and at most twice that with any key order or after a crash.
   */
  readonly roundBytes: number;
}

type IsOnSamePage = (one: Uint8Array, other: Uint8Array) => boolean;

/** The number of changes per dirtied LMDB page below which a flush's index changes count as scattered. */
const changesPerPageMin = 4;
/** The number of pairs of adjacent changes that are sampled to estimate the changes per page. */
const pairsSampled = 32;
/** The approximate memory overhead of a change: its header and its share of the free space in a PackedMap page. */
const changeOverheadBytes = 20;
/** The approximate number of flushes that it takes to merge `roundBytes` of changes under a light write load. */
const flushesPerIdleRound = 512;
/** The most changes that a flush merges into `index` beyond its number of new changes. They dirty at most 64 MiB. */
const extraChangesMax = 8192;
/**
 * The most changes that one flush merges, as a multiple of the average number of changes per flush. Each change may
 * dirty a page, whose memory LMDB keeps, so a large flush after a disk stall leaves some merging to later flushes.
 */
const burstFactor = 1.25;
/** The window of the exponential moving average of flush sizes: the newest flush has the weight 1 / this value. */
const flushesInAverage = 16;
/** The minimum number of bytes by which each flush shrinks the stored batches while they exceed their size limit. */
const shrinkBytesMin = 1024 * 1024;
/** The minimum number of changes that are merged into `index` together, so that they share pages. */
const mergeCountMin = 64;
/** The maximum size of a stored batch. It fills 4 LMDB pages, including their headers. */
const batchBytesMax = 32_000;

/** The key prefix of the batches in `index_chunks`. It sorts after unfinished.ts's marker key and before all tables. */
export const batchesStart = new Uint8Array([0, 0, 0, 0, 0, 0, 0, 0, 2]);
const batches: KeyRange = { start: batchesStart, end: new Uint8Array([0, 0, 0, 0, 0, 0, 0, 0, 3]) };

/** Says whether a store has batches of unmerged index changes, without loading them. */
export function hasPostponedChanges(store: BackendReader): boolean {
  const cursor = store.cursor("index_chunks", batches);
  const hasBatch = cursor.next();
  cursor.close();
  return hasBatch;
}

interface Batch {
  readonly key: Uint8Array;
  /** The size of the batch's changes, as `bytesOf` counts it. */
  readonly bytes: number;
  /** The merge round during which the batch was written. `position` is the key that the round had reached. */
  readonly round: number;
  readonly position: Uint8Array;
}

/** The count and total size of a set of changes or batches. */
interface CountAndBytes {
  readonly count: number;
  readonly bytes: number;
}

export class PostponedIndex {
  readonly #store: BackendReader;
  readonly #options: PostponingOptions | undefined;
  /** The index changes that are not merged yet: the newest value of each key, or null for a deleted key. */
  readonly #changes = new PackedMap();
  /**
   * Bloom filters over the keys in `#changes`, because most lookups find no change. A key added in one round is merged
   * by the end of the next, so this round's and the previous round's filter cover all keys. Unset without changes.
   */
  #filter: BloomFilter | undefined;
  #previousFilter: BloomFilter | undefined;
  /** The number of remaining batches that are older than the current Bloom filter. */
  #batchesBeforeFilter = 0;
  /** The batches in the store, oldest first. Invariant: there are none when there are no changes. */
  #batches: Batch[] = [];
  #batchesBytes = 0;
  readonly #batchesBytesMax: number;
  #nextBatch = 0;
  #round = 0;
  /** The key that the current merge round has reached. It has visited all keys before this one. */
  #position = emptyBytes;
  /** The number of changes that the next merge into `index` must process. */
  #mergeBacklog = 0;
  /** The moving average of index changes per flush, counting only flushes with scattered keys. */
  #averageCount: number | undefined;
  #isDraining: boolean;

  /** Loads the store's batches. Without `options`, no further changes are postponed. */
  constructor(store: BackendReader, options: PostponingOptions | undefined) {
    this.#store = store;
    this.#options = options;
    this.#isDraining = options === undefined;
    const cursor = store.cursor("index_chunks", batches);
    while (cursor.next()) this.#load(cursor.key, cursor.value);
    cursor.close();
    this.#batchesBytesMax = options === undefined ? this.#batchesBytes : 2 * options.roundBytes;
  }

  get isEmpty(): boolean {
    return this.#changes.size === 0;
  }

  /** Stops postponing index changes. The next flushes merge the remaining changes into `index`. */
  end(): void {
    this.#isDraining = true;
  }

  get isDraining(): boolean {
    return this.#isDraining;
  }

  /** Returns the bytes of a key's value, null for a deleted key, and undefined for a key without a postponed change. */
  get(key: Uint8Array): Uint8Array | null | undefined {
    const mayHave = this.#filter?.mayHave(key) === true || this.#previousFilter?.mayHave(key) === true;
    return mayHave ? this.#changes.get(key) : undefined;
  }

  /** Visits the postponed changes of a range. The cursor must not be used after the next flush has begun. */
  cursor(range: KeyRange): PackedCursor {
    return this.#changes.cursor(range);
  }

  /**
   * Takes the index changes out of a layer that is about to be flushed, and replaces them with the changes that are due
   * to be merged. `onSamePage` says whether two index keys share a disk page. All earlier flushes must have finished.
   */
  exchange(layer: Layer, onSamePage: IsOnSamePage): void {
    const written = layer.changes("index");
    const isScattered = this.#isScattered(written, onSamePage);
    if (this.isEmpty && !isScattered) return;
    const storedBatches = this.#batches.length;
    const added = this.#add(written, layer);
    this.#mergeBacklog += this.#countToMerge(added, isScattered);
    const merged = new Changes("index");
    this.#mergeDue(merged);
    this.#dropBatches(layer, merged, { count: storedBatches, bytes: added.bytes + shrinkBytesMin });
    if (this.isEmpty) this.#filter = this.#previousFilter = undefined;
    layer.replaceIndex(merged);
  }

  /** Says whether a flush has many index changes, most of which would each dirty a separate page. */
  #isScattered(written: Changes, onSamePage: IsOnSamePage): boolean {
    if (this.#options === undefined || this.#isDraining) return false;
    const { changesMin } = this.#options;
    if (written.count < changesMin) return false;
    const positions = written.positions();
    if (positions.length < changesMin) return false;
    const { arena } = written;
    let separatePages = 0;
    for (let i = 0; i < pairsSampled; i++) {
      const at = Math.floor(((positions.length - 1) * i) / pairsSampled);
      const one = arena.keyAt(positions[at] as number);
      if (!onSamePage(one, arena.keyAt(positions[at + 1] as number))) separatePages++;
    }
    return separatePages >= pairsSampled / changesPerPageMin;
  }

  /**
   * Returns how many changes to merge. With random keys, the keys just ahead of the round's position have waited
   * longest and have twice the average density of changes. So once half of `roundBytes` is pending, as many changes are
   * merged as written. When writes are no longer scattered, a few more are merged than written, until none are left.
   */
  #countToMerge(written: CountAndBytes, isScattered: boolean): number {
    const countMax = written.count + extraChangesMax;
    if (this.#options === undefined || this.#isDraining) return countMax;
    const { roundBytes } = this.#options;
    if (!isScattered) {
      return Math.min(
        countMax,
        written.count + Math.ceil(roundBytes / changeOverheadBytes / flushesPerIdleRound),
      );
    }
    const average = this.#averageCount ?? written.count;
    this.#averageCount = average + (written.count - average) / flushesInAverage;
    const share = (this.#changes.size * 2 * written.bytes) / roundBytes;
    return Math.min(countMax, share, burstFactor * this.#averageCount);
  }

  /** Adds the changes to the pending changes in memory, and to the layer as batches. Returns their count and size. */
  #add(written: Changes, layer: Layer): CountAndBytes {
    const { arena } = written;
    const positions = written.positions();
    const bytesBefore = this.#batchesBytes;
    let batchStart = 0;
    let storedBytes = 0;
    let bytes = 0;
    for (let i = 0; i < positions.length; i++) {
      const position = positions[i] as number;
      const size = arena.bytesAt(position);
      if (storedBytes + size > batchBytesMax && storedBytes > 0) {
        this.#writeBatch(layer, written, positions.slice(batchStart, i), { storedBytes, bytes });
        batchStart = i;
        storedBytes = 0;
        bytes = 0;
      }
      storedBytes += size;
      const value = arena.isDelete(position) ? null : arena.valueAt(position);
      bytes += this.#set(arena.keyAt(position), value);
    }
    if (storedBytes > 0) {
      this.#writeBatch(layer, written, positions.slice(batchStart), { storedBytes, bytes });
    }
    return { count: positions.length, bytes: this.#batchesBytes - bytesBefore };
  }

  #writeBatch(
    layer: Layer,
    { arena }: Changes,
    positions: readonly number[],
    { storedBytes, bytes }: { readonly storedBytes: number; readonly bytes: number },
  ): void {
    const key = new Uint8Array(batchesStart.length + 8);
    key.set(batchesStart);
    writeUint64(key, batchesStart.length, this.#nextBatch);
    this.#nextBatch++;
    const target = layer.reserve("index_chunks", key, storedBytes);
    let at = 0;
    for (const position of positions) at = arena.copyTo(target, at, position);
    this.#trackBatch(key, bytes);
  }

  #load(key: Uint8Array, value: Uint8Array): void {
    const reader = new ArenaReader(value);
    let bytes = 0;
    while (reader.next()) {
      const stored = reader.isDelete ? null : value.subarray(reader.keyEnd, reader.valueEnd);
      bytes += this.#set(value.subarray(reader.keyStart, reader.keyEnd), stored);
    }
    this.#trackBatch(key.slice(), bytes);
    this.#nextBatch = new DataView(key.buffer, key.byteOffset).getUint32(key.length - 4) + 1;
  }

  #trackBatch(key: Uint8Array, bytes: number): void {
    this.#batches.push({ key, bytes, round: this.#round, position: this.#position });
    this.#batchesBytes += bytes;
  }

  /** Records an unmerged change in memory, and returns its size. */
  #set(key: Uint8Array, value: Uint8Array | null): number {
    // The filter gets one bit for every 4 bytes of `roundBytes`, which is about 10 bits per key.
    this.#filter ??= new BloomFilter((this.#options?.roundBytes ?? 32 * 1024 * 1024) / 32);
    this.#filter.add(key);
    this.#changes.set(key, value);
    return bytesOf(key, value);
  }

  /** Merges the changes that are due, starting at the round's position. After the last key, the next round begins. */
  #mergeDue(merged: Changes): void {
    if (this.#mergeBacklog < Math.min(this.#changes.size, mergeCountMin)) return;
    while (this.#mergeBacklog > 0 && !this.isEmpty) {
      const next = this.#changes.take(this.#position, Math.ceil(this.#mergeBacklog), (key, value) => {
        this.#mergeBacklog--;
        addMerged(merged, key, value);
      });
      this.#position = next?.slice() ?? emptyBytes;
      if (next === undefined) this.#round++;
    }
    this.#mergeBacklog = 0;
  }

  /**
   * Deletes the oldest batches whose changes were all merged or superseded by later batches. While the batches are too
   * large, it first merges the remaining changes of the oldest batch. For that it reads only the first `stored.count`
   * batches, which are already in the store, and about `stored.bytes` bytes.
   */
  #dropBatches(layer: Layer, merged: Changes, stored: CountAndBytes): void {
    let count = 0;
    let bytesRead = 0;
    for (const batch of this.#batches) {
      if (!this.isEmpty && !this.#isFullyMerged(batch)) {
        const isOverLimit = this.#batchesBytes > this.#batchesBytesMax;
        if (!isOverLimit || count >= stored.count || bytesRead >= stored.bytes) break;
        this.#mergeBatch(batch, merged);
        bytesRead += batch.bytes;
      }
      layer.delete("index_chunks", batch.key);
      this.#batchesBytes -= batch.bytes;
      count++;
    }
    if (count === 0) return;
    this.#batches = this.#batches.slice(count);
    this.#batchesBeforeFilter -= count;
    if (this.#batchesBeforeFilter > 0) return;
    // Every pending change is in a batch, so all changes from before the current filter have been merged.
    this.#previousFilter = this.#filter;
    this.#filter = undefined;
    this.#batchesBeforeFilter = this.#batches.length;
  }

  #isFullyMerged({ round, position }: Batch): boolean {
    if (this.#round !== round + 1) return this.#round > round;
    return compareBytes(this.#position, position) >= 0;
  }

  /** Merges the newest change of every key in a batch, regardless of the round's position. */
  #mergeBatch({ key }: Batch, merged: Changes): void {
    const value = mustBeStored(
      this.#store.get("index_chunks", key),
      "a batch of postponed changes is not in the store",
    );
    const reader = new ArenaReader(value);
    while (reader.next()) {
      const changed = value.subarray(reader.keyStart, reader.keyEnd);
      const newest = this.#changes.delete(changed);
      if (newest !== undefined) addMerged(merged, changed, newest);
    }
  }
}

/** Adds a change to those that the flush writes to the bucket `index`. */
function addMerged(merged: Changes, key: Uint8Array, value: Uint8Array | null): void {
  merged.track(key, value === null ? merged.arena.delete(key) : merged.arena.put(key, value));
}

function bytesOf(key: Uint8Array, value: Uint8Array | null): number {
  return key.length + (value?.length ?? 0) + changeOverheadBytes;
}
