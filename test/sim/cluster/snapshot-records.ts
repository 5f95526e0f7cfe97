// Reads a snapshot's records of the `key` bucket as a real member does: from the flushed store, in batches.

import type { SnapshotSource } from "../../../node/core/replica/snapshot/snapshot-source.ts";
import type { BackendReader } from "../../../node/lib/backend.ts";
import { emptyBytes, successor } from "../../../node/lib/bytes.ts";

interface SnapshotRecord {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
}

export class SnapshotRecords {
  readonly #store: BackendReader;
  readonly #end: Uint8Array;
  #start: Uint8Array = emptyBytes;

  /** The member must have flushed everything that the snapshot source covers. */
  constructor(store: BackendReader, { keyEnd }: Pick<SnapshotSource, "keyEnd">) {
    this.#store = store;
    this.#end = keyEnd;
  }

  /** Returns up to `countMax` more records, or an empty array after the last record. */
  next(countMax: number): SnapshotRecord[] {
    const cursor = this.#store.cursor("key", { start: this.#start, end: this.#end });
    const records: SnapshotRecord[] = [];
    while (records.length < countMax && cursor.next()) records.push({ key: cursor.key, value: cursor.value });
    cursor.close();
    const last = records.at(-1);
    if (last !== undefined) this.#start = successor(last.key);
    return records;
  }
}
