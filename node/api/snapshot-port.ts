// The interface that turns a snapshot into an etcd snapshot file. The file is built while it is sent, so the receiver
// does not wait for the whole file.

import type { SnapshotSource } from "../core/replica/snapshot/snapshot-source.ts";

export interface SnapshotFiles {
  /**
   * Opens the snapshot file. The caller must have flushed the store, and must keep `source` open. Its batches are
   * taken. Resolves when the size of the file is known, or with undefined if the RPC was cancelled.
   * Rejects when the store cannot be read.
   */
  open(
    source: Pick<SnapshotSource, "small" | "keyEnd">,
    isCancelled: () => boolean,
  ): Promise<SpoolableFile | undefined>;
}

export interface SnapshotFile {
  readonly bytes: number;
  /**
   * Returns the next chunk of the file, or undefined at its end. Calls must not overlap. The caller owns the chunk, and
   * passes true if it no longer uses the previous chunk, whose buffer can then be reused.
   */
  next(reusesBuffer?: boolean): Promise<Uint8Array | undefined>;
  /** The SHA-256 of the file. It is available after the last piece. */
  readonly digest: Uint8Array;
  /** Closes the file, possibly before its end. */
  close(): void;
}

export interface SpoolableFile extends SnapshotFile {
  /**
   * Copies the unread part to a temporary file, and resolves when the store is no longer read. It rejects if that would
   * leave less than `keptFreeBytes` on the disk, and the snapshot then goes on as before. `onDiskFull` is called if the
   * disk fills up later. Call it at most once.
   */
  spool(keptFreeBytes: number, onDiskFull: () => void): Promise<void>;
  /** Closes the file, also a second time. `next` then rejects with `reason`. */
  close(reason?: Error): void;
}
