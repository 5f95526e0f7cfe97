// Decides whether a WAL is torn or damaged, when its last segment cannot be read to its end. A torn WAL is repaired,
// and a damaged WAL is rejected.
//
// A power cut can do the following. Everything up to the last finished sync is there. Of the batch written after it,
// any subset of sectors is there; the others still read as the zeros that were in the file before, or are beyond its
// end. Only such a *torn tail* may be removed, because nothing in it was ever acknowledged. Everything else is damage,
// which is rejected and left as it is.
//
// Let P be the first place in the last segment that does not read as a record of the chain:
// 1. There is a sync mark after P. Then P was durable when the mark was written, and the WAL is damaged.
// 2. The WAL has sync marks, and the frame at P has lost a sector: its length field is zero, or its part of some 512
//    aligned bytes is. Then everything after P is the last, unsynced batch, and the WAL is torn, whatever else of it
//    has arrived.
// 3. A frame after P still reads as a record. A power cut would have left zeros at P, so the WAL is damaged. In a WAL
//    without marks, as etcd writes it, this rule also rejects what might have been a torn batch.
// 4. Nothing after P can be read. The WAL is torn.
//
// If a WAL was never written to again, no reader can distinguish its last synced batch from an unsynced batch. For an
// acknowledged entry, this ambiguity ends when the HardState that commits it is written.

import { raftCodecs } from "../../wire/raft-codec.ts";
import { Frame, frameAlignment, frameEnd, isSyncMark, readFrame, recordTypes } from "./frame.ts";

const sectorBytes = 512;

/** The position at which reading failed, and whether a sync mark precedes it. */
export interface ReadFailure {
  readonly sequence: number;
  readonly offset: number;
  /** True when the segment has a sync mark before this position. */
  readonly hasMarks: boolean;
}

export function isTorn(bytes: Uint8Array, position: ReadFailure): boolean {
  const contentEnd = lastNonZero(bytes, position.offset);
  const frame = new Frame();
  let hasReadableFrame = false;
  for (let at = position.offset + frameAlignment; at < contentEnd; at += frameAlignment) {
    if (!isPlausibleRecord(bytes, at, frame)) continue;
    if (isSyncMark(bytes, frame, position.sequence, at)) return false;
    hasReadableFrame = true;
  }
  if (position.hasMarks && hasLostSector(bytes, position.offset)) return true;
  return !hasReadableFrame;
}

/** Returns the offset after the last nonzero byte, or `start` if there are only zeros from `start` on. */
export function lastNonZero(bytes: Uint8Array, start: number): number {
  let end = bytes.length;
  while (end > start && end % 8 !== 0) {
    if (bytes[end - 1] !== 0) return end;
    end--;
  }
  const wordsStart = Math.ceil((bytes.byteOffset + start) / 8) * 8;
  const wordsEnd = bytes.byteOffset + end;
  if (wordsEnd % 8 === 0 && wordsEnd > wordsStart) {
    const words = new Float64Array(bytes.buffer, wordsStart, (wordsEnd - wordsStart) / 8);
    let i = words.length;
    // `Object.is` distinguishes +0 from -0, which has a byte that is not zero.
    while (i > 0 && Object.is(words[i - 1], 0)) i--;
    end = wordsStart + i * 8 - bytes.byteOffset;
  }
  while (end > start && bytes[end - 1] === 0) end--;
  return end;
}

/** Reports whether the frame at `offset` is all zeros within any one sector, which indicates a lost write. */
export function hasLostSector(bytes: Uint8Array, offset: number): boolean {
  if (readFrame(bytes, offset, new Frame()) === "end") return true;
  const end = frameEnd(bytes, offset);
  // The length field is within one sector, so a torn write leaves it complete or zero, but never invalid.
  if (end === undefined) return false;
  for (let start = offset; start < end;) {
    const sectorEnd = Math.min(end, (Math.floor(start / sectorBytes) + 1) * sectorBytes);
    if (lastNonZero(bytes.subarray(0, sectorEnd), start) === start) return true;
    start = sectorEnd;
  }
  return false;
}

/** Reports whether the bytes at `offset` parse as a WAL record of a known type, with data that is valid for the type. */
function isPlausibleRecord(bytes: Uint8Array, offset: number, frame: Frame): boolean {
  // Every record starts with its type. Checking two bytes first keeps the search cheap.
  const type = bytes[offset + 9] as number;
  if (bytes[offset + 8] !== 0x08 || type < recordTypes.metadata || type > recordTypes.snapshot) return false;
  if (readFrame(bytes, offset, frame) !== "frame") return false;
  const data = bytes.subarray(frame.dataStart, frame.dataEnd);
  try {
    if (type === recordTypes.entry) return raftCodecs.Entry.decode(data).index > 0;
    if (type === recordTypes.state) return raftCodecs.HardState.decode(data).term > 0;
    if (type === recordTypes.snapshot) return raftCodecs.WalSnapshot.decode(data).index > 0;
    return type === recordTypes.crc && (data.length === 0 || data.length === 16);
  } catch {
    return false;
  }
}
