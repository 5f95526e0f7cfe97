// What a snapshot holds of the bucket `key`, read as a real member reads it: from the flushed store, a part at a time.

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

  /** The member has flushed everything that the source holds. */
  constructor(store: BackendReader, { keyEnd }: Pick<SnapshotSource, "keyEnd">) {
    this.#store = store;
    this.#end = keyEnd;
  }

  /** Up to so many further records; none behind the last. */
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
