// The interfaces between the state machines and the store: named buckets of byte keys and byte values. mvcc, lease,
// auth and membership read and write a `Backend`, and always see its latest state. A storage adapter (LMDB, memory)
// provides an `Engine`. The write buffer (core/mvcc/overlay/overlay.ts) implements `Backend` on top of an `Engine`.

/** The buckets that etcd has, with etcd's names. etcdlike adds index buckets, which hashes and snapshots leave out. */
const etcdBuckets = [
  "key",
  "meta",
  "lease",
  "alarm",
  "auth",
  "authUsers",
  "authRoles",
  "cluster",
  "members",
  "members_removed",
] as const;
/** etcd's buckets in byte order of their names, which is the order in etcd's file. */
export const etcdBucketsByName = [...etcdBuckets].sort();
/** The small buckets: all of etcd's buckets except `key`, in byte order of their names. */
export const smallBucketsByName = etcdBucketsByName.filter((bucket) => bucket !== "key");
const indexBuckets = ["index", "index_chunks", "index_history", "lease_keys"] as const;
export const buckets = [...etcdBuckets, ...indexBuckets] as const;

export type Bucket = (typeof buckets)[number];

/** The keys in [start, end), ascending unless `reverse` is set. Without `end` the range goes up to the last key. */
export interface KeyRange {
  readonly start: Uint8Array;
  readonly end?: Uint8Array;
  readonly reverse?: boolean;
  /** Set by a caller that uses each record only until the cursor moves. A long scan is then faster and allocates less. */
  readonly isTransient?: boolean;
  /** Lets the cursor read a value only when it is accessed. Until then, the checksum of its key is not verified either. */
  readonly isLazy?: boolean;
}

/**
 * A position in a bucket; it starts before the first record. It is valid only until control returns to the event loop,
 * and only as long as nothing is written. A long scan opens a new cursor for every batch.
 */
export interface Cursor {
  /** Moves to the next record of the range, or returns false at its end. */
  next(): boolean;
  /** The current record. The caller must not modify the arrays, and may keep them unless the range has `isTransient`. */
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  close(): void;
}

export interface BackendReader {
  /** Returns the stored value, or undefined. The caller may keep the value, but must never modify it or the key. */
  get(bucket: Bucket, key: Uint8Array): Uint8Array | undefined;
  cursor(bucket: Bucket, range: KeyRange): Cursor;
  /**
   * Returns the length of a record that exists in the bucket `key`, without reading or checking its bytes. Returns undefined
   * when that is no cheaper than `get`. It is fastest for keys in ascending order, and does not keep the key.
   */
  recordBytes?(key: Uint8Array): number | undefined;
}

/** A point-in-time view of all of etcd's buckets except `key`, valid until it is closed. */
export interface FrozenReader extends Pick<BackendReader, "cursor"> {
  close(): void;
}

/** Writes are visible to reads immediately and become durable with a later flush. Keys and values are copied. */
export interface Backend extends BackendReader {
  put(bucket: Bucket, key: Uint8Array, value: Uint8Array): void;
  /** Like `put`, but the caller writes the value into the returned bytes. It must fill all of them immediately. */
  reserve(bucket: Bucket, key: Uint8Array, valueBytes: number): Uint8Array;
  delete(bucket: Bucket, key: Uint8Array): void;
  /**
   * Returns a point-in-time view of the buckets in `smallBucketsByName`, which later writes do not affect. Until it is
   * closed, the former value of each record that changes is kept in memory.
   */
  freeze(): FrozenReader;
}

export interface EngineOperation {
  readonly bucket: Bucket;
  readonly key: Uint8Array;
  /** The new value; undefined deletes the key. */
  readonly value: Uint8Array | undefined;
}

/** The operations of one flush: grouped by bucket, in key order within a bucket, and each key at most once. */
export interface FlushBatch extends Iterable<EngineOperation> {
  /**
   * Serializes all operations in the format of `arena.ts`. Only a batch that already holds them in that format has this
   * method. It writes into `spare` if that is large enough, or else into a new buffer that the caller owns.
   */
  pack?(spare?: ArrayBuffer): Uint8Array<ArrayBuffer>;
  /**
   * True if the store will hold postponed key index updates, which are not yet merged into the index. Releases that do
   * not support them must then reject the store.
   */
  readonly hasPostponed?: boolean;
}

export interface EngineSize {
  /** The size of the store's file in bytes, less the size of an empty store of this kind. */
  readonly sizeBytes: number;
  /** The part of `sizeBytes` that holds data. */
  readonly sizeInUseBytes: number;
}

/**
 * A complete and durable store that was built next to the live one, from a snapshot of another member. It works only
 * with the kind of engine that it was built for. The owner must call either `Engine.install` or `discard`.
 *
 * A marker file on disk "announces" the store: it becomes the live one if the WAL's newest snapshot has its index.
 * After a crash the member then starts with either the old or the new store, and never with one that is older than its
 * WAL. There is only one marker, so no store may be announced while another is being installed.
 */
export interface StoreGeneration {
  discard(): void;
}

/** The result of a defragmentation. The store holds the same records in every case. */
export type DefragmentOutcome =
  | { readonly ok: true }
  | { readonly ok: false; readonly reason: "underWay" }
  /** The store was replaced or closed before the defragmentation was finished. */
  | { readonly ok: false; readonly reason: "interrupted" }
  | {
      readonly ok: false;
      readonly reason: "noSpace";
      readonly neededBytes: number;
      readonly availableBytes: number;
    }
  | { readonly ok: false; readonly reason: "failed"; readonly text: string };

/** Keys of the bucket `key`, in the order in which a job needs them. */
export interface UpcomingRecords {
  readonly keys: readonly Uint8Array[];
  /** How much of each value is needed. By default, all of it. */
  readonly valueBytesMax?: number;
}

/** Loads records into the page cache on other threads, so that using them does not wait for the disk. */
export interface ReadAhead {
  /** False while all reads hit the page cache. Loading ahead would then only copy every record twice. */
  readonly isNeeded: boolean;
  /**
   * Reads the pages that the removal of this record needs, on the calling thread. Returns true if that has read from the
   * disk, after which `isNeeded` is true too.
   */
  probe(key: Uint8Array): boolean;
  /** Loads some of the first records, and calls `done` later with their number. */
  load(records: UpcomingRecords, done: (count: number) => void): void;
}

/** A storage adapter. Reads see the state of the newest finished flush. */
export interface Engine extends BackendReader {
  /**
   * Applies all operations as one fully synced transaction, or none of them. The caller starts no second flush before
   * the first is done. `done` runs once the flush is durable and visible to reads. It never runs when the engine has
   * failed: the adapter then reports a FatalError through its own `onFatal`.
   */
  flush(operations: FlushBatch, done: () => void): void;
  size(): EngineSize;
  readonly readAhead?: ReadAhead;
  /** Estimates how much of `sizeInUseBytes` a defragmentation would free. It reads a few hundred pages. */
  sparseBytes(): number;
  /** Returns the number of the page to which a key belongs. A flush writes each page that it changes once, as a copy. */
  pageOf(bucket: Bucket, key: Uint8Array): number;
  readonly pageBytes: number;
  /** Durably switches to the given store for all later reads and flushes. Must not be called during a flush. */
  install(generation: StoreGeneration): void;
  /**
   * Rewrites the store without the free space in its file. Reads and flushes continue meanwhile, and the new file
   * includes all flushes up to the switch. `done` runs once, when the new file is live or the attempt has failed.
   */
  defragment(done: (outcome: DefragmentOutcome) => void): void;
  /** Waits for a running flush, then closes the files. `done` runs when they are closed. */
  close(done: () => void): void;
}
