// Changes of the key index that are stored, but not yet in their places.
//
// Keys that arrive in no order each change another page of the bucket `index`. In a large store, a flush of a thousand
// keys would write a thousand pages, and hold all of them in memory. So a flush that changes many scattered keys writes
// its index changes one after the other, as batches in the bucket `index_chunks`, and they are kept in memory as well.
// Each later flush moves the changes of one part of the key space into their places, where by now many of them share a
// page. After one round through all keys, the oldest batches are no longer needed. When little is written, the rest
// follows, and the store is as if nothing had ever been postponed.
//
// Rounds alone do not bound the batches: a round lasts for as long as keys are written ahead of its position, and a crash
// begins it anew. So when the batches are larger than two rounds, a flush also moves what is left of the oldest ones, and
// deletes them. This needs no round, and what it has done is done after a crash, too.
//
// Invariants after each flush:
// - The newest change of a key is in its place, or it is waiting and in a batch. If any batch has the key, the newest of
//   these batches has its newest change. So as long as there are batches, every change is written to one, and only the
//   oldest batch is ever deleted.
// - The batches are no larger than two rounds, or than the changes of this flush if those are more. A store that had more
//   loses at least `surplusBytes` with each flush. The changes in memory are a part of those in the batches.
//
// A store with such batches has another format, because a program that does not know them would read old versions.
// This file is tested with the overlay, and by the simulator, which crashes members between any two flushes.

import { must } from "../../../lib/assert.ts";
import type { BackendReader, KeyRange } from "../../../lib/backend.ts";
import { compareBytes, emptyBytes } from "../../../lib/bytes.ts";
import { ArenaReader } from "../../../lib/collections/arena.ts";
import { Changes, type Layer } from "../overlay/layer.ts";
import { type PackedCursor, PackedMap } from "../overlay/packed-map.ts";
import { writeUint64 } from "../revision.ts";
import { BloomFilter } from "./bloom-filter.ts";

export interface PostponingOptions {
  /** A flush with fewer changes of the index than this does not begin to postpone them. */
  readonly changesMin: number;
  /**
   * The size of the changes after which each one is in its place, if the keys are in random order. About half of it is in
   * memory at a time; with any keys, and after a crash, at most twice this size.
   */
  readonly roundBytes: number;
}

type SharePage = (one: Uint8Array, other: Uint8Array) => boolean;

/** Changes are scattered when a flush has fewer than this for each page that it would write. */
const changesPerPage = 4;
/** So many pairs of neighbours among the changes are looked at for that. */
const pairsTried = 32;
/** The memory that a change takes besides its bytes, roughly: its header and the free room of its page. */
const changeOverheadBytes = 20;
/** While little is written, the changes of a round are moved with about so many flushes. */
const quietFlushes = 512;
/** The round moves at most so many changes more than a flush has itself. They touch at most 64 MiB of pages. */
const extraChangesMax = 8192;
/**
 * The round moves at most this many times the changes of a usual flush. Each may cost a page of memory, which LMDB keeps, so
 * one large flush after a slow moment of the disk leaves a part of its share to the next ones.
 */
const burstFactor = 1.25;
/** The weight of the newest flush in what is usual is one of so many parts. */
const flushesInAverage = 16;
/** While the batches are too large, a flush deletes so many bytes of them more than it writes. */
const surplusBytes = 1024 * 1024;
/** Fewer changes wait for others, with which they share pages. */
const takenMin = 64;
/** A batch fills four pages, with room for the headers. */
const batchBytesMax = 32_000;

/** The batches are in `index_chunks` after the note about an unfinished revision and before all tables. */
const batchesStart = new Uint8Array([0, 0, 0, 0, 0, 0, 0, 0, 2]);
const batches: KeyRange = { start: batchesStart, end: new Uint8Array([0, 0, 0, 0, 0, 0, 0, 0, 3]) };

/** Says whether a store has batches, without reading them. */
export function hasPostponedChanges(store: BackendReader): boolean {
  const cursor = store.cursor("index_chunks", batches);
  const hasBatch = cursor.next();
  cursor.close();
  return hasBatch;
}

interface Batch {
  readonly key: Uint8Array;
  /** The size of its changes, as `bytesOf` counts it. */
  readonly bytes: number;
  /** The state of the round through the keys when the batch was written. */
  readonly round: number;
  readonly position: Uint8Array;
}

/** The size of some changes. */
interface Amount {
  readonly count: number;
  readonly bytes: number;
}

export class PostponedIndex {
  readonly #store: BackendReader;
  readonly #options: PostponingOptions | undefined;
  /** The newest value of each key; null for a deleted key. */
  readonly #changes = new PackedMap();
  /**
   * Most keys that are written have no postponed change. A key that was added in one round is gone when the next one ends, so
   * a filter for this round and one for the round before have all keys. They exist only while there are changes.
   */
  #filter: BloomFilter | undefined;
  #previousFilter: BloomFilter | undefined;
  /** The number of batches that were there when the filter's round began. */
  #batchesBeforeFilterRound = 0;
  /** The batches in the store, oldest first. Invariant: there are none when there are no changes. */
  #batches: Batch[] = [];
  #batchesBytes = 0;
  readonly #batchesBytesMax: number;
  #nextBatch = 0;
  #round = 0;
  /** All keys before this one were visited in this round. */
  #position = emptyBytes;
  /** The number of changes that should have been moved since the last ones were. */
  #due = 0;
  /** The moving average of the changes in a flush whose changes are scattered. */
  #usualCount: number | undefined;
  #isEnding: boolean;

  /** Reads the batches that a store has, now and later. Without options, no further changes are postponed. */
  constructor(store: BackendReader, options: PostponingOptions | undefined) {
    this.#store = store;
    this.#options = options;
    this.#isEnding = options === undefined;
    const cursor = store.cursor("index_chunks", batches);
    while (cursor.next()) this.#load(cursor.key, cursor.value);
    cursor.close();
    this.#batchesBytesMax = options === undefined ? this.#batchesBytes : 2 * options.roundBytes;
  }

  get isEmpty(): boolean {
    return this.#changes.size === 0;
  }

  /** Postpones nothing more. The next flushes move the rest into its places. */
  end(): void {
    this.#isEnding = true;
  }

  get isEnding(): boolean {
    return this.#isEnding;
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
   * Takes the index changes out of a layer that is about to be flushed, and gives it those whose turn has come.
   * `sharePage` is that of the engine for the bucket `index`. All earlier flushes must have ended.
   */
  exchange(layer: Layer, sharePage: SharePage): void {
    const written = layer.changes("index");
    const isScattered = this.#isScattered(written, sharePage);
    if (this.isEmpty && !isScattered) return;
    const storedBatches = this.#batches.length;
    const added = this.#add(written, layer);
    this.#due += this.#countToMove(added, isScattered);
    const moved = new Changes("index");
    this.#moveDue(moved);
    this.#dropBatches(layer, moved, { count: storedBatches, bytes: added.bytes + surplusBytes });
    if (this.isEmpty) this.#filter = this.#previousFilter = undefined;
    layer.replaceIndex(moved);
  }

  /** True when the changes are many, and most of them would need a page of their own. */
  #isScattered(written: Changes, sharePage: SharePage): boolean {
    if (this.#options === undefined || this.#isEnding) return false;
    const { changesMin } = this.#options;
    if (written.count < changesMin) return false;
    const positions = written.positions();
    if (positions.length < changesMin) return false;
    const { arena } = written;
    let apart = 0;
    for (let i = 0; i < pairsTried; i++) {
      const at = Math.floor(((positions.length - 1) * i) / pairsTried);
      const one = arena.keyAt(positions[at] as number);
      if (!sharePage(one, arena.keyAt(positions[at + 1] as number))) apart++;
    }
    return apart >= pairsTried / changesPerPage;
  }

  /**
   * With keys in random order, the next part of a round has twice the average number of changes, since it has waited
   * longest. So this moves as many changes as were written, once about half a round's changes are held. When there is
   * no reason to postpone any more, it moves a few more than were written, so that none are left after a while.
   */
  #countToMove(written: Amount, isScattered: boolean): number {
    const countMax = written.count + extraChangesMax;
    if (this.#options === undefined || this.#isEnding) return countMax;
    const { roundBytes } = this.#options;
    if (!isScattered) {
      return Math.min(countMax, written.count + Math.ceil(roundBytes / changeOverheadBytes / quietFlushes));
    }
    const usual = this.#usualCount ?? written.count;
    this.#usualCount = usual + (written.count - usual) / flushesInAverage;
    const share = (this.#changes.size * 2 * written.bytes) / roundBytes;
    return Math.min(countMax, share, burstFactor * this.#usualCount);
  }

  /** Adds the changes to those that are held, and to the layer as batches. Returns how much they are. */
  #add(written: Changes, layer: Layer): Amount {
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
    this.#noteBatch(key, bytes);
  }

  #load(key: Uint8Array, value: Uint8Array): void {
    const reader = new ArenaReader(value);
    let bytes = 0;
    while (reader.next()) {
      const stored = reader.isDelete ? null : value.subarray(reader.keyEnd, reader.valueEnd);
      bytes += this.#set(value.subarray(reader.keyStart, reader.keyEnd), stored);
    }
    this.#noteBatch(key.slice(), bytes);
    this.#nextBatch = new DataView(key.buffer, key.byteOffset).getUint32(key.length - 4) + 1;
  }

  #noteBatch(key: Uint8Array, bytes: number): void {
    this.#batches.push({ key, bytes, round: this.#round, position: this.#position });
    this.#batchesBytes += bytes;
  }

  /** Returns the size of the change. */
  #set(key: Uint8Array, value: Uint8Array | null): number {
    // A bit for every four bytes of a round is about ten bits a key.
    this.#filter ??= new BloomFilter((this.#options?.roundBytes ?? 32 * 1024 * 1024) / 32);
    this.#filter.add(key);
    this.#changes.set(key, value);
    return bytesOf(key, value);
  }

  /** Moves the changes that are due, from the position of the round on. Behind the last key the next round begins. */
  #moveDue(moved: Changes): void {
    if (this.#due < Math.min(this.#changes.size, takenMin)) return;
    while (this.#due > 0 && !this.isEmpty) {
      const next = this.#changes.take(this.#position, Math.ceil(this.#due), (key, value) => {
        this.#due--;
        noteMoved(moved, key, value);
      });
      this.#position = next?.slice() ?? emptyBytes;
      if (next === undefined) this.#round++;
    }
    this.#due = 0;
  }

  /**
   * Deletes the oldest batches, as long as their changes are all in their places or were replaced by changes of later
   * batches. While the batches are too large, it moves what is left of the oldest one. It reads no more for that than
   * `stored`: the batches that are in the store by now, and a number of bytes.
   */
  #dropBatches(layer: Layer, moved: Changes, stored: Amount): void {
    let count = 0;
    let bytesRead = 0;
    for (const batch of this.#batches) {
      if (!this.isEmpty && !this.#isPassed(batch)) {
        const isTooMuch = this.#batchesBytes > this.#batchesBytesMax;
        if (!isTooMuch || count >= stored.count || bytesRead >= stored.bytes) break;
        this.#moveBatch(batch, moved);
        bytesRead += batch.bytes;
      }
      layer.delete("index_chunks", batch.key);
      this.#batchesBytes -= batch.bytes;
      count++;
    }
    if (count === 0) return;
    this.#batches = this.#batches.slice(count);
    this.#batchesBeforeFilterRound -= count;
    if (this.#batchesBeforeFilterRound > 0) return;
    // All changes wait in batches, so those that were added before the filter's round are gone.
    this.#previousFilter = this.#filter;
    this.#filter = undefined;
    this.#batchesBeforeFilterRound = this.#batches.length;
  }

  #isPassed({ round, position }: Batch): boolean {
    if (this.#round !== round + 1) return this.#round > round;
    return compareBytes(this.#position, position) >= 0;
  }

  /** Moves the newest changes of all keys of a batch, wherever the round is. */
  #moveBatch({ key }: Batch, moved: Changes): void {
    const value = must(
      this.#store.get("index_chunks", key),
      "a batch of postponed changes is not in the store",
    );
    const reader = new ArenaReader(value);
    while (reader.next()) {
      const changed = value.subarray(reader.keyStart, reader.keyEnd);
      const newest = this.#changes.delete(changed);
      if (newest !== undefined) noteMoved(moved, changed, newest);
    }
  }
}

/** Makes a change part of those that a flush writes to their places. */
function noteMoved(moved: Changes, key: Uint8Array, value: Uint8Array | null): void {
  moved.note(key, value === null ? moved.arena.delete(key) : moved.arena.put(key, value));
}

function bytesOf(key: Uint8Array, value: Uint8Array | null): number {
  return key.length + (value?.length ?? 0) + changeOverheadBytes;
}
