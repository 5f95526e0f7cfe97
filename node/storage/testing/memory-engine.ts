// A storage engine in memory, for tests, members without a disk, and the simulator. Its creator decides when a flush is
// finished, and can get the state that a crash would leave at any moment.

import { assert } from "../../lib/assert.ts";
import {
  type Bucket,
  buckets,
  type Cursor,
  type DefragmentOutcome,
  type Engine,
  type EngineOperation,
  type EngineSize,
  type FlushBatch,
  type KeyRange,
  type StoreGeneration,
} from "../../lib/backend.ts";
import { bytesOfSortKey, sortKeyOf } from "../../lib/collections/sort-key.ts";
import { type SortedCursor, SortedMap } from "./sorted-map.ts";

/** The durable state after some flush. Later flushes of the engine do not change it. */
export interface MemoryImage {
  readonly records: ReadonlyMap<Bucket, SortedMap<Uint8Array>>;
  readonly size: EngineSize;
}

export interface MemoryEngineOptions {
  /** The initial state; the default is an empty store. */
  readonly image?: MemoryImage;
  /** Receives the function that finishes a flush or a close, and must call it once. By default this happens at once. */
  readonly complete?: (finish: () => void) => void;
}

export class MemoryEngine implements Engine {
  #records = new Map<Bucket, SortedMap<Uint8Array>>();
  #sizeBytes = 0;
  #sizeInUseBytes = 0;
  readonly #complete: (finish: () => void) => void;
  #underWay: readonly EngineOperation[] | undefined;
  #onIdle: (() => void) | undefined;
  #isClosed = false;
  #defragmenting: object | undefined;

  constructor(options: MemoryEngineOptions = {}) {
    this.#complete = options.complete ?? ((finish) => finish());
    for (const bucket of buckets) {
      this.#records.set(bucket, options.image?.records.get(bucket)?.snapshot() ?? new SortedMap());
    }
    this.#sizeBytes = options.image?.size.sizeBytes ?? 0;
    this.#sizeInUseBytes = options.image?.size.sizeInUseBytes ?? 0;
  }

  get(bucket: Bucket, key: Uint8Array): Uint8Array | undefined {
    return this.#map(bucket).get(sortKeyOf(key));
  }

  cursor(bucket: Bucket, range: KeyRange): Cursor {
    return new MemoryCursor(this.#map(bucket), range);
  }

  flush(operations: FlushBatch, done: () => void): void {
    assert(!this.#isClosed, "the engine was used after it was closed");
    assert(this.#underWay === undefined, "a flush began before the last one ended");
    const batch = [...operations];
    assertOrder(batch);
    this.#underWay = batch;
    this.#complete(() => {
      assert(this.#underWay === batch, "a flush finishes once");
      this.#apply(batch);
      this.#underWay = undefined;
      done();
      this.#onIdle?.();
    });
  }

  install(generation: StoreGeneration): void {
    assert(generation instanceof MemoryGeneration, "the generation belongs to another kind of engine");
    assert(this.#underWay === undefined, "a generation was installed during a flush");
    this.#defragmenting = undefined;
    generation.onInstalled();
    const { records, size } = generation.image;
    for (const bucket of buckets)
      this.#records.set(bucket, records.get(bucket)?.snapshot() ?? new SortedMap());
    this.#sizeBytes = size.sizeBytes;
    this.#sizeInUseBytes = size.sizeInUseBytes;
  }

  /** Only the size changes, since there is no file to rewrite. */
  defragment(done: (outcome: DefragmentOutcome) => void): void {
    assert(!this.#isClosed, "the engine was used after it was closed");
    if (this.#defragmenting !== undefined) {
      done({ ok: false, reason: "underWay" });
      return;
    }
    const started = {};
    this.#defragmenting = started;
    this.#complete(() => {
      if (this.#defragmenting !== started || this.#isClosed) {
        done({ ok: false, reason: "interrupted" });
        return;
      }
      this.#defragmenting = undefined;
      this.#sizeBytes = this.#sizeInUseBytes;
      done({ ok: true });
    });
  }

  /**
   * `sizeInUseBytes` is the sum of all keys and values now, and `sizeBytes` is its maximum so far. As for a file, only
   * a defragmentation lowers the latter.
   */
  size(): EngineSize {
    return { sizeBytes: this.#sizeBytes, sizeInUseBytes: this.#sizeInUseBytes };
  }

  sparseBytes(): number {
    return 0;
  }

  readonly pageBytes = 128;
  #pageCount = 0;

  /** There are no pages, so no two records share one. */
  pageOf(): number {
    return this.#pageCount++;
  }

  close(done: () => void): void {
    assert(!this.#isClosed, "the engine was closed twice");
    this.#isClosed = true;
    if (this.#underWay === undefined) this.#complete(done);
    else this.#onIdle = done;
  }

  /** True while a flush is in progress. */
  get isFlushing(): boolean {
    return this.#underWay !== undefined;
  }

  /** Returns the state after a crash in which the current flush did not reach the disk. */
  image(): MemoryImage {
    const records = new Map<Bucket, SortedMap<Uint8Array>>();
    for (const [bucket, map] of this.#records) records.set(bucket, map.snapshot());
    return { records, size: this.size() };
  }

  /** Returns the state after a crash in which the current flush reached the disk but was not acknowledged. */
  imageWithFlushUnderWay(): MemoryImage {
    if (this.#underWay === undefined) return this.image();
    const copy = new MemoryEngine({ image: this.image() });
    copy.#apply(this.#underWay);
    return copy.image();
  }

  #apply(batch: readonly EngineOperation[]): void {
    for (const { bucket, key, value } of batch) {
      const map = this.#map(bucket);
      const sortKey = sortKeyOf(key);
      const before = value === undefined ? map.delete(sortKey) : map.set(sortKey, value);
      if (before !== undefined) this.#sizeInUseBytes -= key.length + before.length;
      if (value !== undefined) this.#sizeInUseBytes += key.length + value.length;
    }
    this.#sizeBytes = Math.max(this.#sizeBytes, this.#sizeInUseBytes);
  }

  #map(bucket: Bucket): SortedMap<Uint8Array> {
    const map = this.#records.get(bucket);
    assert(map !== undefined, "unknown bucket", { bucket });
    return map;
  }
}

/** A complete store in memory, ready to be installed. */
export class MemoryGeneration implements StoreGeneration {
  readonly image: MemoryImage;
  readonly onInstalled: () => void;

  constructor(image: MemoryImage, onInstalled: () => void = () => {}) {
    this.image = image;
    this.onInstalled = onInstalled;
  }

  discard(): void {}
}

class MemoryCursor implements Cursor {
  readonly #cursor: SortedCursor<Uint8Array>;
  #key: Uint8Array | undefined;

  constructor(map: SortedMap<Uint8Array>, range: KeyRange) {
    this.#cursor = map.cursor({
      start: sortKeyOf(range.start),
      end: range.end === undefined ? undefined : sortKeyOf(range.end),
      reverse: range.reverse ?? false,
    });
  }

  next(): boolean {
    this.#key = undefined;
    return this.#cursor.next();
  }

  get key(): Uint8Array {
    this.#key ??= bytesOfSortKey(this.#cursor.sortKey);
    return this.#key;
  }

  get value(): Uint8Array {
    return this.#cursor.value;
  }

  close(): void {}
}

/** Asserts the order of operations that the Engine interface requires, so that every test of a caller checks it. */
function assertOrder(batch: readonly EngineOperation[]): void {
  const finished = new Set<Bucket>();
  let previous: EngineOperation | undefined;
  for (const operation of batch) {
    if (previous !== undefined && previous.bucket === operation.bucket) {
      assert(sortKeyOf(previous.key) < sortKeyOf(operation.key), "keys ascend within a bucket");
    } else {
      if (previous !== undefined) finished.add(previous.bucket);
      assert(!finished.has(operation.bucket), "operations are grouped by bucket", {
        bucket: operation.bucket,
      });
    }
    previous = operation;
  }
}
