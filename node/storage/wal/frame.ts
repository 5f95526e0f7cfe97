// Frames, of which a segment consists. A frame is a little-endian length field of eight bytes, a walpb.Record, and
// zeros up to a multiple of eight. The lower 56 bits of the length field hold the record's length. When there is
// padding, its top byte holds 0x80 plus the number of padding bytes. A length field of zero means that nothing was
// written here yet.
//
// The crc of a record is the running CRC-32C over the data of all records of the WAL, including its own. Records of
// type crc hold the running value without adding to it; etcd writes one at the start of every segment.
//
// We also use the crc record for *sync marks*. A sync mark has the sequence number of its segment and its own offset as
// data, which etcd ignores. It is written only when everything before it is durable. So a mark after a damaged offset
// proves that the bytes at this offset had been durable (torn.ts).

import { updateCrc32c } from "../../lib/crc32c.ts";
import { numberSize, writeNumber } from "../../wire/int64.ts";

/** The values of a record's `type`. */
export const recordTypes = { metadata: 1, entry: 2, state: 3, crc: 4, snapshot: 5 } as const;

export const frameAlignment = 8;
const lengthBytes = 8;
const syncMarkBytes = 16;

/** Returns the size of a frame that holds a record of `recordBytes`. */
export function frameBytes(recordBytes: number): number {
  return lengthBytes + Math.ceil(recordBytes / frameAlignment) * frameAlignment;
}

/** Returns the size of a record with `dataBytes` bytes of data. A record without data has no data field. */
export function recordBytes(type: number, crc: number, dataBytes: number): number {
  const head = 2 + numberSize(type) + numberSize(crc);
  return dataBytes === 0 ? head : head + 1 + numberSize(dataBytes) + dataBytes;
}

/** Writes the length field, the start of the record and the padding. Returns the offset of the data. */
export function writeFrameHead(
  target: Uint8Array,
  offset: number,
  type: number,
  crc: number,
  dataBytes: number,
): number {
  const length = recordBytes(type, crc, dataBytes);
  const padding = (frameAlignment - (length % frameAlignment)) % frameAlignment;
  target[offset] = length & 0xff;
  target[offset + 1] = (length >>> 8) & 0xff;
  target[offset + 2] = (length >>> 16) & 0xff;
  target[offset + 3] = length >>> 24;
  target[offset + 4] = 0;
  target[offset + 5] = 0;
  target[offset + 6] = 0;
  target[offset + 7] = padding === 0 ? 0 : 0x80 | padding;
  const end = offset + lengthBytes + length;
  for (let i = 0; i < padding; i++) target[end + i] = 0;
  let at = offset + lengthBytes;
  target[at++] = 0x08;
  at = writeNumber(target, at, type);
  target[at++] = 0x10;
  at = writeNumber(target, at, crc);
  if (dataBytes === 0) return at;
  target[at++] = 0x1a;
  return writeNumber(target, at, dataBytes);
}

/** Returns the data of a sync mark at `offset` of the segment with this sequence number. */
export function syncMarkData(sequence: number, offset: number): Uint8Array {
  const data = new Uint8Array(syncMarkBytes);
  writeLittleEndian(data, 0, sequence);
  writeLittleEndian(data, 8, offset);
  return data;
}

/** Writes into zeroed bytes without a DataView, which would make V8 move the small array off its heap. Hot path. */
function writeLittleEndian(zeros: Uint8Array, offset: number, value: number): void {
  for (let at = offset, rest = value; rest > 0; at++, rest = Math.floor(rest / 256)) zeros[at] = rest % 256;
}

/** A decoded frame's type, CRC and data offsets. One instance is reused for all frames, to avoid allocations. */
export class Frame {
  type = 0;
  /** The CRC stored in the record, which `checkedCrc` compares with the running CRC. */
  crc = 0;
  dataStart = 0;
  dataEnd = 0;
  /** The offset of the next frame. */
  end = 0;
}

/**
 * Reads the frame at `offset` into `frame`. Returns "frame" for a frame, "end" for a length field of zero and at the
 * end of the file, or a text that says what is wrong. It allocates no memory, whatever the bytes claim.
 */
export function readFrame(bytes: Uint8Array, offset: number, frame: Frame): string {
  if (offset === bytes.length) return "end";
  if (offset + lengthBytes > bytes.length) return "an incomplete length field";
  const length = uint32(bytes, offset);
  if (length === 0 && uint32(bytes, offset + 4) === 0) return "end";
  const end = frameEnd(bytes, offset);
  if (end === undefined) return "an impossible record length";
  const start = offset + lengthBytes;
  for (let i = start + length; i < end; i++) if (bytes[i] !== 0) return "padding that is not zero";
  if (!readRecord(bytes, start, start + length, frame)) return "a record that cannot be decoded";
  frame.end = end;
  return "frame";
}

/**
 * Reads a record in the exact form in which it is written. The bytes before the data are not covered by the checksum,
 * so any other form counts as damage.
 */
function readRecord(bytes: Uint8Array, start: number, end: number, frame: Frame): boolean {
  const type = bytes[start + 1] as number;
  if (bytes[start] !== 0x08 || type >= 0x80 || bytes[start + 2] !== 0x10) return false;
  const crc = canonicalVarint(bytes, start + 3);
  if (crc < 0) return false;
  const headEnd = start + 3 + numberSize(crc);
  frame.type = type;
  frame.crc = crc;
  frame.dataStart = end;
  frame.dataEnd = end;
  if (headEnd === end) return true;
  const dataBytes = canonicalVarint(bytes, headEnd + 1);
  if (bytes[headEnd] !== 0x1a || dataBytes <= 0) return false;
  frame.dataStart = headEnd + 1 + numberSize(dataBytes);
  return frame.dataStart + dataBytes === end;
}

/** Returns a varint of up to 32 bits in its shortest form, or -1 for anything else. */
function canonicalVarint(bytes: Uint8Array, offset: number): number {
  let value = 0;
  for (let i = 0; i < 5; i++) {
    const byte = bytes[offset + i] as number;
    value += (byte & 0x7f) * 2 ** (7 * i);
    if (byte < 0x80) return value <= 0xffff_ffff && numberSize(value) === i + 1 ? value : -1;
  }
  return -1;
}

/** Returns the end of the frame at `offset` according to its length field, or undefined when that is invalid. */
export function frameEnd(bytes: Uint8Array, offset: number): number | undefined {
  if (offset + lengthBytes > bytes.length) return undefined;
  const length = uint32(bytes, offset);
  const high = uint32(bytes, offset + 4);
  const padding = (frameAlignment - (length % frameAlignment)) % frameAlignment;
  const highExpected = padding === 0 ? 0 : (0x80 | padding) * 0x100_0000;
  if (high !== highExpected || length > bytes.length - offset - lengthBytes - padding) return undefined;
  return offset + lengthBytes + length + padding;
}

/** Reads a little-endian integer. */
function uint32(bytes: Uint8Array, offset: number): number {
  const low = (bytes[offset] as number) | ((bytes[offset + 1] as number) << 8);
  const high = (bytes[offset + 2] as number) | ((bytes[offset + 3] as number) << 8);
  return high * 0x1_0000 + low;
}

/** Returns the running crc after a record, or undefined when the record's own crc differs. */
export function checkedCrc(crc: number, bytes: Uint8Array, frame: Frame): number | undefined {
  const { type, dataStart, dataEnd } = frame;
  const expected = type === recordTypes.crc ? crc : updateCrc32c(crc, bytes, dataStart, dataEnd);
  return frame.crc === expected ? expected : undefined;
}

/** Reports whether the record at `offset` of a segment is a sync mark for exactly this segment and offset. */
export function isSyncMark(bytes: Uint8Array, frame: Frame, sequence: number, offset: number): boolean {
  if (frame.type !== recordTypes.crc || frame.dataEnd - frame.dataStart !== syncMarkBytes) return false;
  const view = new DataView(bytes.buffer, bytes.byteOffset + frame.dataStart, syncMarkBytes);
  return view.getBigUint64(0, true) === BigInt(sequence) && view.getBigUint64(8, true) === BigInt(offset);
}
