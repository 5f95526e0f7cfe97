// Reads the records of a WAL that its member is still writing. It keeps one offset and the running checksum. A record
// that is incomplete, or has a wrong checksum, has not been written yet, unless a later segment exists.

import { checkedCrc, Frame, readFrame, recordTypes } from "../../../storage/wal/frame.ts";
import { type Segment, segmentName } from "../../../storage/wal/segments.ts";
import type { WalFiles } from "./wal-files.ts";

/** Most reads find few new records or none, so they begin small. */
const blockBytes = { first: 16 * 1024, max: 1024 * 1024 };
/** A longer record counts as damaged. etcd recommends requests of at most 10 MiB, and rejects records above its segment size. */
const recordBytesMax = 128 * 1024 * 1024;
const lengthFieldBytes = 8;

export interface RecordPosition {
  readonly segment: Segment;
  readonly offset: number;
  /** The running checksum before the record. It is undefined at the start of the first segment that is read. */
  readonly crc: number | undefined;
}

export interface WalRecord {
  readonly type: number;
  /** It is valid only until the next read. */
  readonly data: Uint8Array;
  /** Where the data is stored. */
  readonly segment: Segment;
  readonly dataOffset: number;
}

/** The next records were purged, or are damaged. */
export class LostRecordsError extends Error {}

export class WalRecords {
  readonly #files: WalFiles;
  readonly #frame = new Frame();
  #position: RecordPosition;
  readonly #buffer = new Uint8Array(blockBytes.max);
  #blockBytes = blockBytes.first;

  constructor(files: WalFiles, start: RecordPosition) {
    this.#files = files;
    this.#position = start;
  }

  get position(): RecordPosition {
    return this.#position;
  }

  /**
   * Passes the next records, about 1 MiB at most, to `onRecord`. Returns false if there are none yet. Throws
   * LostRecordsError, or the disk's error.
   */
  read(onRecord: (record: WalRecord) => void): boolean {
    if (this.#readBlock(onRecord)) return true;
    const { segment, offset, crc } = this.#position;
    const next = this.#files.list().find(({ sequence }) => sequence > segment.sequence);
    if (next === undefined) return false;
    // The member may have completed this segment since the read above.
    if (this.#readBlock(onRecord)) return true;
    this.#position = { segment: next, offset: 0, crc };
    if (next.sequence === segment.sequence + 1 && this.#readBlock(onRecord)) return true;
    throw new LostRecordsError(`${this.#pathOf(segment)} is damaged at byte ${offset}`);
  }

  /** Returns the data of an earlier record again, as a copy. Throws as `read` does. */
  reread({ segment, dataOffset }: Pick<WalRecord, "segment" | "dataOffset">, bytes: number): Uint8Array {
    const data = new Uint8Array(bytes);
    if (this.#files.read(segment, dataOffset, data) !== bytes) throw this.#purged(segment);
    return data;
  }

  #readBlock(onRecord: (record: WalRecord) => void): boolean {
    const { segment, offset } = this.#position;
    const bytes = this.#load();
    const frame = this.#frame;
    let { crc } = this.#position;
    let at = 0;
    while (readFrame(bytes, at, frame) === "frame") {
      const { type, dataStart, dataEnd } = frame;
      // The first record of a segment holds the checksum of all segments before it.
      const next =
        crc === undefined && type === recordTypes.crc ? frame.crc : checkedCrc(crc ?? 0, bytes, frame);
      if (next === undefined) break;
      onRecord({ type, data: bytes.subarray(dataStart, dataEnd), segment, dataOffset: offset + dataStart });
      [at, crc] = [frame.end, next];
    }
    this.#position = { segment, offset: offset + at, crc };
    this.#blockBytes = Math.max(blockBytes.first, Math.min(4 * at, blockBytes.max));
    return at > 0;
  }

  /** Returns the bytes from the position on. They hold the whole next record if the file does. */
  #load(): Uint8Array {
    const block = this.#readInto(this.#buffer.subarray(0, this.#blockBytes));
    if (block.length < lengthFieldBytes) return block;
    const recordBytes = new DataView(block.buffer, block.byteOffset).getUint32(0, true);
    // The record is followed by up to 7 bytes of padding.
    const wantedBytes = lengthFieldBytes + recordBytes + 7;
    if (wantedBytes <= block.length || recordBytes > recordBytesMax) return block;
    const fits = wantedBytes <= this.#buffer.length;
    return this.#readInto(fits ? this.#buffer.subarray(0, wantedBytes) : new Uint8Array(wantedBytes));
  }

  #readInto(target: Uint8Array): Uint8Array {
    const { segment, offset } = this.#position;
    const count = this.#files.read(segment, offset, target);
    if (count === undefined) throw this.#purged(segment);
    return target.subarray(0, count);
  }

  #purged(segment: Segment): LostRecordsError {
    return new LostRecordsError(`${this.#pathOf(segment)} has been purged`);
  }

  #pathOf(segment: Segment): string {
    return `${this.#files.path}/${segmentName(segment)}`;
  }
}
