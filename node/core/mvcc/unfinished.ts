// Stores a marker for a partly written revision. When a transaction changes many keys, its first changes are flushed
// before the last ones are made. Until it ends, its revision is above the current one, so no read sees it. After a
// crash, the marker tells the store that the transaction is unfinished. The member then applies the same Raft entry
// again, and resumes at the recorded step. The marker is in the same flush as the changes that it describes.

import type { Backend, BackendReader, KeyRange } from "../../lib/backend.ts";
import { emptyBytes } from "../../lib/bytes.ts";
import { type Revision, readUint64, recordKey, writeUint64 } from "./revision.ts";

export interface UnfinishedTxn {
  /** The partly written revision, which is the store's current revision + 1. */
  readonly revision: Revision;
  /** The number of the transaction's operations that are complete. The next operation may be partly done. */
  readonly steps: number;
}

/** The key of the marker in `index_chunks`. It sorts before all tables and after the ID of the next table. */
const markerKey = new Uint8Array([0, 0, 0, 0, 0, 0, 0, 0, 1]);

export function readUnfinishedTxn(reader: Pick<BackendReader, "get">): UnfinishedTxn | undefined {
  const marker = reader.get("index_chunks", markerKey);
  return marker === undefined ? undefined : { revision: readUint64(marker, 0), steps: readUint64(marker, 8) };
}

/**
 * Returns the range of the bucket `key` that holds complete revisions, for tools that read a store offline. The changes
 * of an unfinished revision are left out, because the WAL has the entry that creates them.
 */
export function completeRecords(reader: BackendReader): KeyRange {
  const unfinished = readUnfinishedTxn(reader);
  if (unfinished === undefined) return { start: emptyBytes };
  return { start: emptyBytes, end: recordKey(unfinished.revision, 0, false) };
}

export function markUnfinished(backend: Backend, { revision, steps }: UnfinishedTxn): void {
  const marker = new Uint8Array(16);
  writeUint64(marker, 0, revision);
  writeUint64(marker, 8, steps);
  backend.put("index_chunks", markerKey, marker);
}

export function clearUnfinished(backend: Backend): void {
  backend.delete("index_chunks", markerKey);
}
