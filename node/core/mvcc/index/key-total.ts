// Counts the keys that exist, for the metric and the key counts. The count follows every change, and each flush stores it with the revision
// that it belongs to. A store without a count that fits its revision has it counted in slices: it
// came from a snapshot, or was written by a version that stored no count.

import type { Backend } from "../../../lib/backend.ts";
import { emptyBytes } from "../../../lib/bytes.ts";
import { bytesOfSortKey, type SortKey, sortKeyOf } from "../../../lib/collections/sort-key.ts";
import { type Revision, readUint64, writeUint64 } from "../revision.ts";
import { VersionWalk } from "./version-walk.ts";

/** The key of the note in `index_chunks`, behind the other notes and batches, and before all tables. */
const noteKey = new Uint8Array([0, 0, 0, 0, 0, 0, 0, 0, 3]);
/** The index entries that one slice visits. */
const sliceEntries = 1000;

export class KeyTotal {
  readonly #backend: Backend;
  #count = 0;
  /** The first key that is not counted yet. Undefined when all are. */
  #next: SortKey | undefined = "";
  #savedRevision: Revision | undefined;

  constructor(backend: Backend) {
    this.#backend = backend;
  }

  /** Reads the stored count. It is worth nothing when the store ends in the middle of a revision. */
  open(revision: Revision, isCutShort: boolean): void {
    const note = this.#backend.get("index_chunks", noteKey);
    const isValid = !isCutShort && note !== undefined && readUint64(note, 0) === revision;
    this.#count = isValid ? readUint64(note, 8) : 0;
    this.#next = isValid || this.#isEmpty() ? undefined : "";
    this.#savedRevision = isValid ? revision : undefined;
  }

  /** The number of keys. Undefined while they are being counted. */
  get count(): number | undefined {
    return this.#next === undefined ? this.#count : undefined;
  }

  /** Notes that a key was created or deleted. This runs for every such change. */
  change(key: Uint8Array, difference: 1 | -1): void {
    if (this.#next === undefined || sortKeyOf(key) < this.#next) this.#count += difference;
  }

  /** Stores the count of a whole revision. The caller flushes it together with everything up to that revision. */
  save(revision: Revision): void {
    if (this.#next !== undefined || revision === this.#savedRevision) return;
    const note = new Uint8Array(16);
    writeUint64(note, 0, revision);
    writeUint64(note, 8, this.#count);
    this.#backend.put("index_chunks", noteKey, note);
    this.#savedRevision = revision;
  }

  /** True when there is work for `step`. */
  get hasWork(): boolean {
    return this.#next !== undefined;
  }

  /** Counts some more keys. This must not run while a transaction is under way. */
  step(revision: Revision): void {
    const start = bytesOfSortKey(this.#next ?? "");
    const walk = new VersionWalk(this.#backend, { start, end: undefined, revision });
    walk.allow(sliceEntries);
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
