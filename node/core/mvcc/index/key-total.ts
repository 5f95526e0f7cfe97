// Counts the live keys, for the key count metric and for KeyCounts. Every change updates the count, and each flush
// stores it with its revision. If a store has no count for its current revision, because it came from a snapshot or
// from a release that stored no count, its keys are recounted in batches.

import type { Backend } from "../../../lib/backend.ts";
import { emptyBytes } from "../../../lib/bytes.ts";
import { bytesOfSortKey, type SortKey, sortKeyOf } from "../../../lib/collections/sort-key.ts";
import { type Revision, readUint64, writeUint64 } from "../revision.ts";
import { ofClientKeys, VersionWalk } from "./version-walk.ts";

/** The key of the stored count in `index_chunks`. It sorts after postponed-index.ts's batches and before all tables. */
const countKey = new Uint8Array([0, 0, 0, 0, 0, 0, 0, 0, 3]);
/** The number of index entries that one call of `step` visits. */
const entriesPerStep = 1000;

export class KeyTotal {
  readonly #backend: Backend;
  #count = 0;
  /** The first key that is not counted yet. Undefined when all keys are counted. */
  #next: SortKey | undefined = "";
  #savedRevision: Revision | undefined;

  constructor(backend: Backend) {
    this.#backend = backend;
  }

  /** Reads the stored count. The count is invalid if the store's last revision is only partly written. */
  open(revision: Revision, isInterrupted: boolean): void {
    const record = this.#backend.get("index_chunks", countKey);
    const isValid = !isInterrupted && record !== undefined && readUint64(record, 0) === revision;
    this.#count = isValid ? readUint64(record, 8) : 0;
    this.#next = isValid || this.#isEmpty() ? undefined : "";
    this.#savedRevision = isValid ? revision : undefined;
  }

  /** The number of keys. Undefined while they are being counted. */
  get count(): number | undefined {
    return this.#next === undefined ? this.#count : undefined;
  }

  /** Records that a key was created or deleted. This runs for every such change. */
  change(key: Uint8Array, difference: 1 | -1): void {
    if (this.#next === undefined || sortKeyOf(key) < this.#next) this.#count += difference;
  }

  /** Stores the count of a complete revision. The caller flushes it together with everything up to that revision. */
  save(revision: Revision): void {
    if (this.#next !== undefined || revision === this.#savedRevision) return;
    const record = new Uint8Array(16);
    writeUint64(record, 0, revision);
    writeUint64(record, 8, this.#count);
    this.#backend.put("index_chunks", countKey, record);
    this.#savedRevision = revision;
  }

  /** True while keys remain to be counted by `countMore`. */
  get hasWork(): boolean {
    return this.#next !== undefined;
  }

  /** Counts the next batch of keys. This must not run while a transaction is in progress. */
  countMore(revision: Revision): void {
    const start = bytesOfSortKey(this.#next ?? "");
    const walk = new VersionWalk(this.#backend, ofClientKeys({ start, end: undefined, revision }));
    walk.allow(entriesPerStep);
    while (walk.next()) this.#count++;
    this.#next = walk.isDone ? undefined : sortKeyOf(walk.pause() ?? emptyBytes);
    walk.finish();
  }

  #isEmpty(): boolean {
    const cursor = this.#backend.cursor("index", { start: emptyBytes });
    const isEmpty = !cursor.next();
    cursor.close();
    return isEmpty;
  }
}
