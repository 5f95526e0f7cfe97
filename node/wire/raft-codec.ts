// Codecs of raftpb, walpb and snappb. The bytes are those of etcd 3.6; raft-write.ts says what is always written.

import * as rare from "./raft-rare.ts";
import { readEntry, readHardState, readMessage } from "./raft-read.ts";
import * as write from "./raft-write.ts";
import { Reader } from "./reader.ts";

export interface SizedCodec<T> {
  /** Returns the exact length of the encoding in bytes. */
  size(value: T): number;
  /** Writes the encoding at `offset` and returns the offset after it. */
  writeTo(target: Uint8Array, offset: number, value: T): number;
  encode(value: T): Uint8Array;
  /** Throws WireError when the bytes are malformed. Bytes in the result are views of `bytes`. */
  decode(bytes: Uint8Array): T;
}

/** The WAL record that identifies the member and its cluster. */
export type WalMetadata = Readonly<typeof rare.walMetadata.absent>;

/** A snapshot record of the WAL. Old WAL files lack the conf state. */
export type WalSnapshot = Readonly<typeof rare.walSnapshot.absent>;

export const raftCodecs = {
  Entry: codec({ size: write.entrySize, writeTo: write.writeEntry, read: readEntry }),
  HardState: codec({ size: write.hardStateSize, writeTo: write.writeHardState, read: readHardState }),
  Message: codec({ size: write.messageSize, writeTo: write.writeMessage, read: readMessage }),
  ConfState: codec(rare.confState),
  SnapshotMetadata: codec(rare.snapshotMetadata),
  Snapshot: codec(rare.snapshot),
  ConfChange: codec(rare.confChange),
  ConfChangeV2: codec(rare.confChangeV2),
  WalMetadata: codec(rare.walMetadata),
  WalSnapshot: codec(rare.walSnapshot),
  SnapFile: codec(rare.snapFile),
} as const;

/** The encoded length of an entry, as counted by the size limits of messages and batches. */
export const entrySize = write.entrySize;

function codec<T>({ size, writeTo, read }: rare.Layout<T>): SizedCodec<T> {
  return {
    size,
    writeTo,
    encode(value) {
      const target = new Uint8Array(size(value));
      writeTo(target, 0, value);
      return target;
    },
    decode: (bytes) => read(new Reader(bytes)),
  };
}
