// The in-memory write buffer above a storage engine. Applied changes are visible here immediately, and reach the engine
// in atomic flushes. A read checks up to three layers, newest first: active, flushing, engine. For the key index,
// postponed changes come before the engine. The overlay counts its bytes, and the driver decides when to flush. It is
// synchronous and does no I/O itself. It is tested against a plain map with flushes at random points.

import { assert, must } from "../../../lib/assert.ts";
import {
  type Backend,
  type Bucket,
  type Cursor,
  type Engine,
  type FrozenReader,
  type KeyRange,
  smallBucketsByName,
} from "../../../lib/backend.ts";
import { compareBytes } from "../../../lib/bytes.ts";
import { IndexFilter } from "../index/index-filter.ts";
import { PostponedIndex, type PostponingOptions } from "../index/postponed-index.ts";
import { type ChangesCursor, Layer } from "./layer.ts";
import type { PackedCursor } from "./packed-map.ts";

/** How many stored keys are added to the index's Bloom filter per lookup miss. That takes about as long as a miss. */
const filterKeysPerMiss = 8;
/** The most keys added to the index filter per flush. Adding them takes a few milliseconds. */
const filterKeysPerFlushMax = 32_768;
/** The index filter is freed after this many flushes with few lookups of absent keys. A light load postpones changes too. */
const filterIdleFlushesMax = 16;

type OverlaidEngine = Pick<Engine, "get" | "cursor" | "recordBytes" | "flush" | "pageOf">;

export class Overlay implements Backend {
  readonly #engine: OverlaidEngine;
  #active = new Layer();
  #layerNumber = 0;
  #flushing: Layer | undefined;
  /** True while the engine writes the flushing layer. */
  #isSubmitted = false;
  readonly #postponing: PostponingOptions | undefined;
  #postponed: PostponedIndex;
  /** The Bloom filter over the bucket `index`. It exists only during a bulk load whose index changes are postponed. */
  #indexFilter: IndexFilter | undefined;
  /** The number of index lookups in the engine that missed since the last flush. */
  #indexMisses = 0;
  /** The same for the lookups that the filter has ended. */
  #filteredLookups = 0;
  #filterIdleFlushes = 0;
  /** For each point-in-time view (see `freeze`), the former values of the records that changed since it was opened. */
  readonly #undoLayers = new Set<Layer>();

  /** Without `postponing`, flushes write index changes in place, and merge any that an earlier run left unmerged. */
  constructor(engine: OverlaidEngine, postponing?: PostponingOptions) {
    this.#engine = engine;
    this.#postponing = postponing;
    this.#postponed = new PostponedIndex(engine, postponing);
  }

  /** The size of the active layer in bytes, bookkeeping included. */
  get activeBytes(): number {
    return this.#active.bytes;
  }

  /** A number that changes whenever a new active layer begins. */
  get layerNumber(): number {
    return this.#layerNumber;
  }

  /** Returns the number of changes to a bucket in the active layer. */
  activeCount(bucket: Bucket): number {
    return this.#active.changes(bucket).count;
  }

  get flushingBytes(): number {
    return this.#flushing?.bytes ?? 0;
  }

  get isFlushing(): boolean {
    return this.#flushing !== undefined;
  }

  /** True while some key index changes are not yet merged into the bucket `index`; see postponed-index.ts. */
  get hasPostponed(): boolean {
    return !this.#postponed.isEmpty;
  }

  /** Stops postponing index changes. Each further flush merges some of the postponed changes, until none are left. */
  endPostponing(): void {
    this.#postponed.end();
  }

  /** True after `endPostponing` while postponed changes remain to be merged. */
  get hasMoreToMerge(): boolean {
    return this.#postponed.isDraining && this.hasPostponed;
  }

  get(bucket: Bucket, key: Uint8Array): Uint8Array | undefined {
    if (bucket === "index" && this.#indexFilter?.lacks(key) === true) {
      this.#filteredLookups++;
      return undefined;
    }
    const active = this.#active.changes(bucket);
    let position = active.isEmpty ? -1 : active.find(key);
    if (position >= 0) return active.arena.isDelete(position) ? undefined : active.arena.valueAt(position);
    const flushing = this.#flushing?.changes(bucket);
    if (flushing !== undefined && !flushing.isEmpty) {
      position = flushing.find(key);
      if (position >= 0) {
        return flushing.arena.isDelete(position) ? undefined : flushing.arena.valueAt(position);
      }
    }
    return bucket === "index" ? this.#getFlushedIndex(key) : this.#engine.get(bucket, key);
  }

  cursor(bucket: Bucket, range: KeyRange): Cursor {
    let lower = this.#engine.cursor(bucket, range);
    if (bucket === "index" && !this.#postponed.isEmpty) {
      lower = mergeCursors(this.#postponed.cursor(range), range, lower);
    }
    return layeredCursor(this.#active, bucket, range, layeredCursor(this.#flushing, bucket, range, lower));
  }

  /** Returns a record's size from the engine, bypassing the write buffer. Records in the bucket `key` never change. */
  recordBytes(key: Uint8Array): number | undefined {
    return this.#engine.recordBytes?.(key);
  }

  put(bucket: Bucket, key: Uint8Array, value: Uint8Array): void {
    if (this.#undoLayers.size > 0) this.#saveOldValue(bucket, key);
    if (bucket === "index") this.#indexFilter?.keys.add(key);
    this.#active.put(bucket, key, value);
  }

  reserve(bucket: Bucket, key: Uint8Array, valueBytes: number): Uint8Array {
    if (this.#undoLayers.size > 0) this.#saveOldValue(bucket, key);
    if (bucket === "index") this.#indexFilter?.keys.add(key);
    return this.#active.reserve(bucket, key, valueBytes);
  }

  delete(bucket: Bucket, key: Uint8Array): void {
    if (this.#undoLayers.size > 0) this.#saveOldValue(bucket, key);
    this.#active.delete(bucket, key);
  }

  freeze(): FrozenReader {
    const undo = new Layer();
    this.#undoLayers.add(undo);
    return {
      cursor: (bucket, range) => layeredCursor(undo, bucket, range, this.cursor(bucket, range)),
      close: () => void this.#undoLayers.delete(undo),
    };
  }

  /** Drops all changes that are not in the engine, because its store was replaced. This must not run during a flush. */
  reset(): void {
    assert(this.#flushing === undefined, "the overlay was reset during a flush");
    this.#active = new Layer();
    this.#layerNumber++;
    this.#indexFilter = undefined;
    this.#postponed = new PostponedIndex(this.#engine, this.#postponing);
  }

  /** Seals the active layer for the next flush, and starts a new layer. At most one sealed layer may exist. */
  seal(): void {
    assert(this.#flushing === undefined, "a layer was closed while another one waits for its flush");
    this.#flushing = this.#active;
    this.#active = new Layer();
    this.#layerNumber++;
  }

  /**
   * Writes the sealed layer to the engine, and seals the active layer first if `seal` was not called. Later writes go to
   * a new layer. `done` runs when the flush is durable. Only one flush may run at a time.
   */
  flush(done: () => void): void {
    assert(!this.#isSubmitted, "a flush began before the last one ended");
    if (this.#flushing === undefined) this.seal();
    const layer = must(this.#flushing, "there is no closed layer to flush");
    this.#isSubmitted = true;
    const pageOf = (key: Uint8Array) => this.#engine.pageOf("index", key);
    this.#postponed.exchange(layer, (one, other) => pageOf(one) === pageOf(other));
    layer.hasPostponed = this.hasPostponed;
    this.#advanceIndexFilter();
    this.#engine.flush(layer, () => {
      assert(this.#flushing === layer, "a flush ended that was not running");
      // The flushed changes became visible in the engine just before this callback, so every read finds them either in
      // the flushing layer or in the engine.
      this.#flushing = undefined;
      this.#isSubmitted = false;
      done();
    });
  }

  #getFlushedIndex(key: Uint8Array): Uint8Array | undefined {
    const postponed = this.#postponed.get(key);
    if (postponed !== undefined) return postponed ?? undefined;
    const stored = this.#engine.get("index", key);
    if (stored === undefined) this.#indexMisses++;
    return stored;
  }

  #advanceIndexFilter(): void {
    const misses = this.#indexMisses;
    const isIdle = misses + this.#filteredLookups < (this.#postponing?.filterMissesMin ?? Infinity);
    this.#filterIdleFlushes = isIdle ? this.#filterIdleFlushes + 1 : 0;
    this.#indexMisses = this.#filteredLookups = 0;
    if (
      this.#postponing === undefined ||
      !this.hasPostponed ||
      this.#filterIdleFlushes > filterIdleFlushesMax
    ) {
      this.#indexFilter = undefined;
      return;
    }
    const { filterMissesMin, roundBytes } = this.#postponing;
    if (misses >= filterMissesMin) this.#indexFilter ??= new IndexFilter(roundBytes);
    this.#indexFilter?.walk(this, Math.min(filterKeysPerFlushMax, misses * filterKeysPerMiss));
  }

  /** Saves a record's value before a write, for each point-in-time view that has not saved it yet. */
  #saveOldValue(bucket: Bucket, key: Uint8Array): void {
    if (!smallBuckets.has(bucket)) return;
    // Copy the key, because a layer may retain it and the caller may reuse its buffer.
    const own = key.slice();
    for (const undo of this.#undoLayers) {
      if (undo.changes(bucket).find(own) >= 0) continue;
      const value = this.get(bucket, own);
      if (value === undefined) undo.delete(bucket, own);
      else undo.put(bucket, own, value);
    }
  }
}

const smallBuckets: ReadonlySet<Bucket> = new Set(smallBucketsByName);

/**
 * Returns a cursor that merges a layer's changes over `lower`, or `lower` itself when the layer has no changes in the
 * range.
 */
function layeredCursor(layer: Layer | undefined, bucket: Bucket, range: KeyRange, lower: Cursor): Cursor {
  const changes = layer?.changes(bucket);
  if (changes === undefined || changes.isEmpty) return lower;
  return mergeCursors(changes.cursor(range), range, lower);
}

function mergeCursors(upper: UpperCursor, range: KeyRange, lower: Cursor): Cursor {
  return upper.next() ? new LayeredCursor(upper, lower, range.reverse ?? false) : lower;
}

type UpperCursor = ChangesCursor | PackedCursor;

/** Merges two cursors of one range and direction. For equal keys the upper cursor wins, and its null hides the key. */
class LayeredCursor implements Cursor {
  readonly #upper: UpperCursor;
  readonly #lower: Cursor;
  readonly #direction: 1 | -1;
  /** True while the upper cursor is at a record that was not consumed yet. `#hasLower` is the same for the lower. */
  #hasUpper = true;
  #hasLower: boolean;
  #isOnUpper = false;
  #isStarted = false;

  /** The upper cursor must be at its first record, the lower one before its first. */
  constructor(upper: UpperCursor, lower: Cursor, reverse: boolean) {
    this.#upper = upper;
    this.#lower = lower;
    this.#direction = reverse ? -1 : 1;
    this.#hasLower = lower.next();
  }

  next(): boolean {
    if (this.#isStarted) this.#advance();
    this.#isStarted = true;
    while (this.#hasUpper) {
      const order = this.#hasLower ? this.#direction * compareBytes(this.#upper.key, this.#lower.key) : -1;
      this.#isOnUpper = order <= 0;
      if (order > 0) return true;
      if (order === 0) this.#hasLower = this.#lower.next();
      if (this.#upper.value !== null) return true;
      this.#hasUpper = this.#upper.next();
    }
    this.#isOnUpper = false;
    return this.#hasLower;
  }

  get key(): Uint8Array {
    return this.#isOnUpper ? this.#upper.key : this.#lower.key;
  }

  get value(): Uint8Array {
    if (!this.#isOnUpper) return this.#lower.value;
    const value = this.#upper.value;
    assert(value !== null, "a cursor returned a deleted key");
    return value;
  }

  close(): void {
    this.#lower.close();
  }

  #advance(): void {
    if (this.#isOnUpper) this.#hasUpper = this.#upper.next();
    else if (this.#hasLower) this.#hasLower = this.#lower.next();
  }
}
