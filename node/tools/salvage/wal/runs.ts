// Splits a damaged WAL into runs of intact records. After damage, reading resumes at the next sync mark or segment. Both
// state their own position, so a block that belongs elsewhere is never taken for the continuation. etcd writes no marks,
// so there it resumes at an entry whose checksum continues that of the record before it, and that is not yet committed.

import {
  checkedCrc,
  Frame,
  frameAlignment,
  frameEnd,
  isSyncMark,
  readFrame,
  recordTypes,
} from "../../../storage/wal/frame.ts";
import { entryOfRecord } from "../../../storage/wal/records.ts";
import { WalReplay } from "../../../storage/wal/replay.ts";
import { hasLostSector, isTorn } from "../../../storage/wal/torn.ts";
import { unlessDamaged } from "../damage.ts";

export interface Segment {
  readonly bytes: Uint8Array;
  /** Only zeros follow this offset. */
  readonly contentEnd: number;
  readonly sequence: number;
  readonly isLast: boolean;
}

/** Where reading continues, and the checksum of the records before that. */
interface Resumption {
  readonly offset: number;
  readonly crc: number;
}

/** A run that begins after damage has this first index until its first entry replaces it. */
const unknownIndex = Number.MAX_SAFE_INTEGER;

export class RunReader {
  /** The oldest comes first. The last one is empty if the WAL ends with damage. */
  readonly runs: WalReplay[];
  /** True if the WAL ends with an incomplete record, as after a power cut. */
  isTorn = false;
  readonly #frame = new Frame();
  #run: WalReplay;
  #segmentCount = 0;
  /** The checksum of the records that were read; undefined before the first. */
  #crc: number | undefined;
  /** True if the current segment had a sync mark. */
  #hasMarks = false;

  constructor(firstIndex: number) {
    this.#run = new WalReplay(firstIndex);
    this.runs = [this.#run];
  }

  /** Reads the next segment. */
  add(segment: Segment): void {
    this.#beginSegment(segment);
    let offset = this.#readRun(segment, 0);
    // Later runs may be misplaced blocks, so only the first one counts for the commit index.
    const commit = commitOf(this.runs);
    let mayHaveMarks = true;
    while (offset < segment.contentEnd) {
      this.isTorn = this.#isTornAt(segment, offset);
      if (this.isTorn) return;
      this.#beginRun();
      const mark: Resumption | undefined = mayHaveMarks ? this.#findMark(segment, offset) : undefined;
      mayHaveMarks = mark !== undefined;
      const next = mark ?? findChain(segment, { start: offset, commit });
      this.#crc = next?.crc;
      if (next === undefined) return;
      offset = this.#readRun(segment, next.offset);
    }
  }

  /** A segment begins with the checksum of the one before it. If that differs, or the segment is empty, records are missing. */
  #beginSegment({ bytes, contentEnd }: Segment): void {
    this.#run.beginSegment();
    this.#segmentCount++;
    this.#hasMarks = false;
    if (readFrame(bytes, 0, this.#frame) === "frame" && this.#frame.crc !== this.#crc) {
      if (this.#segmentCount > 1) this.#beginRun();
      this.#crc = this.#frame.crc;
    }
    if (contentEnd === 0) this.#beginRun();
  }

  #beginRun(): void {
    this.#run = new WalReplay(unknownIndex);
    for (let i = 0; i < this.#segmentCount; i++) this.#run.beginSegment();
    this.runs.push(this.#run);
  }

  /** Adds records to the current run, and returns the offset of the first one that is damaged or contradicts it. */
  #readRun(segment: Segment, start: number): number {
    let offset = start;
    while (offset < segment.contentEnd) {
      this.#hasMarks ||= this.#isMarkAt(segment, offset);
      const crc = this.#crcAt(segment, offset);
      const isAdded = () => this.#run.add(segment.bytes, this.#frame) === undefined;
      if (crc === undefined || !unlessDamaged(isAdded)) break;
      this.#crc = crc;
      offset = this.#frame.end;
    }
    return offset;
  }

  /** Reads the frame at the offset, and returns its checksum if that continues the chain. */
  #crcAt({ bytes }: Segment, offset: number): number | undefined {
    if (readFrame(bytes, offset, this.#frame) !== "frame") return undefined;
    return checkedCrc(this.#crc ?? 0, bytes, this.#frame);
  }

  #isTornAt(segment: Segment, offset: number): boolean {
    const { bytes, sequence, isLast } = segment;
    if (!isLast || offset === 0 || this.#crcAt(segment, offset) !== undefined) return false;
    return isCutOff(segment, offset) && isTorn(bytes, { sequence, offset, hasMarks: this.#hasMarks });
  }

  #findMark(segment: Segment, after: number): Resumption | undefined {
    for (let offset = after + frameAlignment; offset < segment.contentEnd; offset += frameAlignment)
      if (this.#isMarkAt(segment, offset)) return { offset, crc: this.#frame.crc };
    return undefined;
  }

  #isMarkAt({ bytes, sequence }: Segment, offset: number): boolean {
    const frame = this.#frame;
    return readFrame(bytes, offset, frame) === "frame" && isSyncMark(bytes, frame, sequence, offset);
  }
}

export function commitOf(runs: readonly WalReplay[]): number {
  return runs.reduce((highest, { hardState }) => Math.max(highest, hardState.commit), 0);
}

/** Returns 0 for a run that follows damage and has no entry. */
export function lastIndexOf({ lastIndex }: WalReplay): number {
  return lastIndex === unknownIndex - 1 ? 0 : lastIndex;
}

/** True if zeros or the end of the file interrupt the frame at `offset`. No power cut leaves other bytes. */
function isCutOff({ bytes, contentEnd }: Segment, offset: number): boolean {
  const endsInZeros = (end: number) => contentEnd <= end - frameAlignment;
  return (
    hasLostSector(bytes, offset) || endsInZeros(frameEnd(bytes, offset) ?? 0) || !endsInZeros(bytes.length)
  );
}

/** Finds the first entry above `commit` that continues the checksum of the frame before it. */
function findChain(
  { bytes, contentEnd }: Segment,
  { start, commit }: { readonly start: number; readonly commit: number },
): Resumption | undefined {
  const frame = new Frame();
  for (let at = start; at < contentEnd; at += frameAlignment) {
    if (readFrame(bytes, at, frame) !== "frame") continue;
    const { crc, end: offset } = frame;
    if (readFrame(bytes, offset, frame) !== "frame" || frame.type !== recordTypes.entry) continue;
    if (checkedCrc(crc, bytes, frame) === undefined) continue;
    const entry = unlessDamaged(() => entryOfRecord(bytes.subarray(frame.dataStart, frame.dataEnd)));
    if (entry !== undefined && entry.index > commit) return { offset, crc };
  }
  return undefined;
}
