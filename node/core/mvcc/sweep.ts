// Removes the versions that a compaction has made unreadable. It finds them in `index_history`, so it reads no value, and
// its cost does not depend on the number or size of the live keys.
//
// Records are ordered by revision and index entries by key. Removing both together would rewrite one page per version in
// one of the two buckets. So each pass covers a bounded number of records, and removes first the records that they have
// superseded, then the index entries of those, and last its tombstones. In between, the index refers to missing records,
// which no read reaches. After a crash, the sweep starts over and finds these entries again.
//
// Invariant: the versions of a key are removed oldest first. A snapshot may be taken at any time, and etcd computes a
// key's version and create revision from its first record and the number of records after it.

import { must } from "../../lib/assert.ts";
import type { Backend, Bucket, Cursor, KeyRange, UpcomingRecords } from "../../lib/backend.ts";
import { emptyBytes, successor } from "../../lib/bytes.ts";
import { mustBeStored } from "../../lib/fatal.ts";
import { historyKey, isHistoryOf, type KeyLocation, locationOf } from "./index/index-key.ts";
import { findLocation, headOf, type KeyIndex } from "./index/key-index.ts";
import { decodeVersion, type RecordId } from "./index/version.ts";
import { PackedMap } from "./overlay/packed-map.ts";
import { keyOfRecord } from "./records.ts";
import { isTombstoneKey, mainOf, type Revision, recordKey, subMax, subOf } from "./revision.ts";

export interface SweepOptions {
  readonly backend: Backend;
  readonly index: KeyIndex;
  /** The revision of the last finished compaction, which has kept the tombstones at exactly that revision. */
  readonly from: Revision;
  readonly target: Revision;
  /** The most records that one pass covers. Each takes about 35 bytes of memory, and each pass reads the history twice. */
  readonly passRecordsMax: number;
  readonly onRemoved: () => void;
}

/** Ends a slice early, when its removals have changed enough pages. */
export interface RemovalLimit {
  readonly isReached: boolean;
  /** Notes a removal. `isScattered` is true if such removals do not come in the order of their bucket. */
  add(bucket: Bucket, key: Uint8Array, isScattered: boolean): void;
}

/** The records that are removed between two looks at the RemovalLimit. */
const removalsPerCheck = 8;

/** Work that yields when the budget of its slice is spent. No cursor is open then. */
type Steps<T = void> = Generator<void, T, void>;

interface Scan<T> {
  readonly bucket: Bucket;
  readonly range: KeyRange;
  /** Reads the cursor's record, and must not write. Returns an item for `use`, if there is one. */
  read(cursor: Cursor): T | undefined;
  use?(item: T): void;
  /** Returns the key at which the next slice begins, or undefined to end the scan. */
  resumeAfter(cursor: Cursor): Uint8Array | undefined;
}

export class Sweep {
  readonly #options: SweepOptions;
  readonly #steps = this.#run();
  /** The keys of the records that this pass has found and not removed yet. */
  readonly #found = new PackedMap();
  /** The number of entries that the current slice may still read or remove. */
  #budget = 0;
  #limit: RemovalLimit | undefined;
  #isRemovingRecords = false;
  /** True if the last slice has walked records or changed the store, like a batch of etcd. Others read only the index. */
  isBatch = false;

  constructor(options: SweepOptions) {
    this.#options = options;
  }

  /** Reads or removes about `entriesMax` entries. Returns true when the sweep is finished. */
  runBatch(entriesMax: number, limit?: RemovalLimit): boolean {
    this.#limit = limit;
    this.#budget = entriesMax;
    this.isBatch = false;
    return this.#steps.next().done === true;
  }

  /** True if the next slice removes records, whose pages the sweep has not read. */
  get isRemovingRecords(): boolean {
    return this.#isRemovingRecords;
  }

  /** To free the pages of a large value, LMDB reads the header of the first one. */
  upcoming(countMax: number): UpcomingRecords | undefined {
    if (!this.#isRemovingRecords) return undefined;
    const keys: Uint8Array[] = [];
    const cursor = this.#found.cursor({ start: emptyBytes });
    while (keys.length < countMax && cursor.next()) keys.push(cursor.key);
    return { keys, valueBytesMax: 0 };
  }

  *#run(): Steps {
    const { from, target } = this.#options;
    const end = recordKey(target + 1, 0, false);
    for (let start = recordKey(from, 0, false); ;) {
      const { cutAt, hasTombstone } = yield* this.#planPass({ start, end });
      const last = cutAt ?? { main: target, sub: subMax, isTombstone: false };
      yield* this.#forEachSuperseded(last, (_, { main, sub, isTombstone }) =>
        this.#found.set(recordKey(main, sub, isTombstone), null),
      );
      if (this.#found.size > 0) {
        yield* this.#removeFound();
        yield* this.#forEachSuperseded(last, (key) => this.#remove("index_history", key));
      }
      const next = recordKey(last.main, last.sub + 1, false);
      if (hasTombstone) yield* this.#removeTombstones({ start, end: next });
      if (cutAt === undefined) return;
      start = next;
    }
  }

  /** `cutAt` is the last record of the next pass, unless that pass covers the whole range. */
  *#planPass(range: KeyRange): Steps<{ cutAt: RecordId | undefined; hasTombstone: boolean }> {
    let cutAt: RecordId | undefined;
    let hasTombstone = false;
    let leftCount = this.#options.passRecordsMax;
    yield* this.#scan({
      bucket: "key",
      range: { ...range, isLazy: true },
      read: (cursor) => {
        this.isBatch = true;
        if (leftCount-- > 0) hasTombstone ||= isTombstoneKey(cursor.key);
        if (leftCount === 0) cutAt = idOf(verifiedKey(cursor));
      },
      resumeAfter: (cursor) => (leftCount > 0 ? successor(verifiedKey(cursor)) : undefined),
    });
    return { cutAt, hasTombstone };
  }

  /** Calls `use` with the history key of each version that was replaced by `last` or by an earlier record. */
  #forEachSuperseded(last: RecordId, use: (key: Uint8Array, version: RecordId) => void): Steps {
    const { backend } = this.#options;
    const isLater = ({ main, sub }: RecordId) => main > last.main || (main === last.main && sub > last.sub);
    let location: KeyLocation | undefined;
    /** The version that was read last. A key's versions come newest first, so it has replaced the next one. */
    let newer: RecordId | undefined;
    return this.#scan({
      bucket: "index_history",
      range: { start: emptyBytes },
      read({ key, value }) {
        if (location === undefined || !isHistoryOf(location, key)) {
          location = locationOf(key);
          newer = undefined;
        }
        const version = decodeVersion(value);
        const isKept =
          isLater(version) ||
          isLater(
            newer ?? mustBeStored(headOf(backend, location), "a key has older versions, but no newest one"),
          );
        newer = version;
        return isKept ? undefined : { key, version };
      },
      use: ({ key, version }) => use(key, version),
      // This skips the rest of a long run of later versions.
      resumeAfter: ({ key }) =>
        location !== undefined && newer !== undefined && isLater(newer)
          ? historyKey(location, last.main, last.sub)
          : successor(key),
    });
  }

  *#removeFound(): Steps {
    this.#isRemovingRecords = true;
    // The records of each slice are loaded before it begins.
    this.#budget = 0;
    while (this.#found.size > 0) {
      if (this.#budget <= 0 || this.#limit?.isReached) yield;
      const count = Math.min(this.#budget, this.#found.size, removalsPerCheck);
      this.#found.take(emptyBytes, count, (key) => this.#removeRecord(key));
      this.#budget -= count;
    }
    this.#isRemovingRecords = false;
  }

  /** Removes the tombstones of a pass, which have no older versions any more. */
  #removeTombstones(range: KeyRange): Steps {
    const { backend, index, target } = this.#options;
    return this.#scan({
      bucket: "key",
      range: { ...range, isLazy: true },
      read: (cursor) =>
        isTombstoneKey(cursor.key) && mainOf(cursor.key) < target
          ? { stored: cursor.key, key: keyOfRecord(cursor.value) }
          : undefined,
      use: ({ stored, key }) => {
        const id = idOf(stored);
        const location = mustBeStored(findLocation(backend, key), "a tombstone's key has no index table", {
          ...id,
        });
        const head = mustBeStored(headOf(backend, location), "a tombstone is missing from the key index", {
          ...id,
        });
        if (head.main === id.main && head.sub === id.sub) {
          index.removeLast(key, location);
          this.#limit?.add(location.bucket, location.headKey, true);
        } else {
          index.removeOlder(location, id);
          this.#limit?.add("index_history", historyKey(location, id.main, id.sub), true);
        }
        this.#removeRecord(stored);
      },
      resumeAfter: (cursor) => successor(verifiedKey(cursor)),
    });
  }

  #removeRecord(key: Uint8Array): void {
    this.#remove("key", key);
    this.#options.onRemoved();
  }

  #remove(bucket: Bucket, key: Uint8Array): void {
    this.#options.backend.delete(bucket, key);
    this.#limit?.add(bucket, key, false);
    this.isBatch = true;
  }

  /** The items of a slice are collected first, because nothing may be written while a cursor is open. */
  *#scan<T>({ bucket, range, read, use, resumeAfter }: Scan<T>): Steps {
    for (let start: Uint8Array | undefined = range.start; start !== undefined;) {
      if (this.#budget <= 0) yield;
      const cursor = this.#options.backend.cursor(bucket, { ...range, start });
      const items: T[] = [];
      start = undefined;
      while (this.#budget > 0 && cursor.next()) {
        const item = read(cursor);
        if (item !== undefined) items.push(item);
        if (--this.#budget === 0) start = resumeAfter(cursor);
      }
      cursor.close();
      for (const item of items) {
        if (this.#limit?.isReached) yield;
        use?.(item);
      }
    }
  }
}

function idOf(key: Uint8Array): RecordId {
  return { main: mainOf(key), sub: subOf(key), isTombstone: isTombstoneKey(key) };
}

/** Reads the value of a lazy cursor, whose checksum covers the key. A damaged key must not decide what is removed. */
function verifiedKey(cursor: Cursor): Uint8Array {
  must(cursor.value, "a record has a value");
  return cursor.key;
}
