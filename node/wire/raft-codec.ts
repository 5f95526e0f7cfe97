// Codecs of raftpb, walpb and snappb. The bytes are those of etcd 3.6; raft-write.ts says what is always written.

import { emptyBytes } from "../lib/bytes.ts";
import { bytesFieldSizeUnlessEmpty, writeBytesFieldUnlessEmpty, writeNumberField } from "./fields.ts";
import { numberSize } from "./int64.ts";
import * as rare from "./raft-rare.ts";
import { readEntry, readHardState, readMessage } from "./raft-read.ts";
import * as write from "./raft-write.ts";
import { Reader, skipUnknown } from "./reader.ts";

export interface SizedCodec<T> {
  /** Returns the exact length of the encoding in bytes. */
  size(value: T): number;
  /** Writes the encoding at `offset` and returns the offset after it. */
  writeTo(target: Uint8Array, offset: number, value: T): number;
  encode(value: T): Uint8Array;
  /** Throws WireError when the bytes are malformed. Bytes in the result are views of `bytes`. */
  decode(bytes: Uint8Array): T;
}

/** The body of one WAL frame. */
export interface WalRecord {
  readonly type: number;
  /** Running CRC-32C over the data of this and all earlier records. */
  readonly crc: number;
  readonly data: Uint8Array;
}

/** The WAL record that identifies the member and its cluster. */
export type WalMetadata = Readonly<typeof rare.walMetadata.absent>;

/** A snapshot record of the WAL. Old WAL files lack the conf state. */
export type WalSnapshot = Readonly<typeof rare.walSnapshot.absent>;

export const raftCodecs = {
  Entry: codec({ size: write.entrySize, writeTo: write.writeEntry, read: readEntry }),
  HardState: codec({ size: write.hardStateSize, writeTo: write.writeHardState, read: readHardState }),
  Message: codec({ size: write.messageSize, writeTo: write.writeMessage, read: readMessage }),
  WalRecord: codec({ size: walRecordSize, writeTo: writeWalRecord, read: readWalRecord }),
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

function walRecordSize(record: WalRecord): number {
  return 2 + numberSize(record.type) + numberSize(record.crc) + bytesFieldSizeUnlessEmpty(record.data);
}

function writeWalRecord(target: Uint8Array, offset: number, record: WalRecord): number {
  let at = writeNumberField(target, offset, 1, record.type);
  at = writeNumberField(target, at, 2, record.crc);
  return writeBytesFieldUnlessEmpty(target, at, 3, record.data);
}

function readWalRecord(reader: Reader): WalRecord {
  let type = 0;
  let crc = 0;
  let data = emptyBytes;
  while (reader.position < reader.end) {
    const tag = reader.tag();
    switch (tag) {
      case 8:
        type = reader.int64();
        break;
      case 16:
        crc = reader.uint32();
        break;
      case 26:
        data = reader.view();
        break;
      default:
        skipUnknown(reader, tag, 3);
    }
  }
  return { type, crc, data };
}
