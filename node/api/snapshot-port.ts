// The interface that turns a snapshot into an etcd snapshot file. The file is built while it is sent, so the receiver
// does not wait for the whole file, and it is never written to disk.

import type { SnapshotSource } from "../core/replica/snapshot/snapshot-source.ts";

export interface SnapshotFiles {
  /**
   * Opens the snapshot file for a source that has been flushed and stays open. Resolves when the size of the file is
   * known, or with undefined if the call was cancelled meanwhile. Rejects when the store cannot be read.
   */
  open(
    source: Pick<SnapshotSource, "small" | "keyEnd">,
    isCancelled: () => boolean,
  ): Promise<SnapshotFile | undefined>;
}

export interface SnapshotFile {
  readonly bytes: number;
  /**
   * Returns the next piece, or undefined after the last one. The caller owns the piece, and makes one call at a time.
   * It sets `isLastFree` if it no longer uses the previous piece, whose buffer can then be reused.
   */
  next(isLastFree?: boolean): Promise<Uint8Array | undefined>;
  /** The SHA-256 of the file. It is available after the last piece. */
  readonly digest: Uint8Array;
  /** Closes the file, possibly before its end. */
  close(): void;
}
