// Reads a WAL from its directory without changing anything. It verifies the whole chain of segments, and returns their
// combined content and the position at which writing continues. Damage is reported as a FatalError with file and byte
// offset. A torn tail (torn.ts) is only reported; repair.ts removes it.

import { must } from "../../lib/assert.ts";
import { FatalError } from "../../lib/fatal.ts";
import { WireError } from "../../wire/error.ts";
import type { Entry, HardState } from "../../wire/raft.ts";
import { raftCodecs, type WalMetadata, type WalSnapshot } from "../../wire/raft-codec.ts";
import { type Disk, type DiskFile, fatalOfDisk } from "../disk.ts";
import { checkedCrc, Frame, isSyncMark, readFrame, recordTypes } from "./frame.ts";
import { WalReplay } from "./replay.ts";
import { listSegments, type Segment, segmentName } from "./segments.ts";
import { isTorn, lastNonZero } from "./torn.ts";
import { type Extent, type FramePlace, WalIndex } from "./wal-index.ts";

interface WalState {
  readonly hardState: HardState;
  /** All snapshot records in the order of writing. Records above the commit index are not valid. */
  readonly snapshots: readonly WalSnapshot[];
  readonly firstIndex: number;
  readonly lastIndex: number;
  /** The term of the entry at `lastIndex`; undefined if the WAL has no record of it. */
  readonly lastTerm: number | undefined;
}

export interface ParsedWal extends WalState {
  readonly metadata: WalMetadata;
  readonly segments: readonly Segment[];
  readonly extents: readonly Extent[];
  /** Returns all entries from `index` on, which must be at least `firstIndex`. Their data is copied. */
  entriesFrom(index: number): Entry[];
  /** Yields the entries in [start, end). At most one segment is in memory, however many entries there are. */
  scan(start: number, end: number): Iterable<Entry>;
  /** The size of the entries from `index` on, and the term of an entry. Neither method reads a file. */
  bytesFrom(index: number): number;
  termOf(index: number): number | undefined;
  /** The end of the last valid record of the last segment. */
  readonly end: WalEnd;
}

export interface WalEnd {
  /** The path of the last segment. */
  readonly file: string;
  readonly offset: number;
  /** The offset of the last sync mark, a record which asserts that everything before it is durable. */
  readonly syncedOffset: number;
  readonly crc: number;
  /** The offset from which the file holds only zeros. It is at least `offset`. */
  readonly contentEnd: number;
  /** Describes the partially written bytes (torn tail) after the last valid record; undefined if there are none. */
  readonly torn: string | undefined;
}

/** Reports whether the directory holds a WAL. The leftovers of an interrupted creation are not a WAL. */
export function walExists(disk: Disk, directory: string): boolean {
  return listSegments(disk, directory).length > 0;
}

/** Reads the WAL. Throws FatalError: WAL_DAMAGED, or IO_ERROR when a file cannot be read. */
export function readWal(disk: Disk, directory: string): ParsedWal {
  const segments = listSegments(disk, directory);
  const replay = new WalReplay(segments[0]?.firstIndex ?? 0);
  const loader = new SegmentLoader(disk);
  const walIndex = new WalIndex();
  const end = readSegments(loader, directory, segments, replay, walIndex);
  const load = (position: number): Uint8Array => {
    const segment = must(segments[position], "an entry is in an unknown segment");
    return loader.load(`${directory}/${segmentName(segment)}`).bytes;
  };
  return {
    metadata: raftCodecs.WalMetadata.decode(replay.metadata),
    segments,
    extents: walIndex.extents,
    ...stateOf(replay),
    bytesFrom: (index) => replay.bytesFrom(index),
    termOf: (index) => replay.termOf(index),
    scan: (start, end) => replay.scan(start, end, load),
    entriesFrom(index) {
      const entries = replay.entriesFrom(index, load);
      loader.free();
      return entries;
    },
    end,
  };
}

/** The content of a WAL up to its end, or up to the first damage. */
export interface WalInspection extends WalState {
  /** The cluster and member IDs; undefined when even the WAL's metadata record cannot be read. */
  readonly metadata: WalMetadata | undefined;
  readonly damage: FatalError | undefined;
}

/** Reads a WAL that may be damaged, up to the first damage. Changes nothing. */
export function inspectWal(disk: Disk, directory: string): WalInspection {
  const segments = listSegments(disk, directory);
  const replay = new WalReplay(segments[0]?.firstIndex ?? 0);
  let damage: FatalError | undefined;
  try {
    readSegments(new SegmentLoader(disk), directory, segments, replay);
  } catch (error) {
    if (!(error instanceof FatalError)) throw error;
    damage = error;
  }
  const metadata = replay.metadata.length === 0 ? undefined : raftCodecs.WalMetadata.decode(replay.metadata);
  return { metadata, ...stateOf(replay), damage };
}

function stateOf({ hardState, snapshots, baseIndex, lastIndex, lastTerm }: WalReplay): WalState {
  return { hardState, snapshots, firstIndex: baseIndex + 1, lastIndex, lastTerm };
}

/** Returns the end of the last segment. Throws FatalError; `replay` then holds everything that was read before. */
function readSegments(
  loader: SegmentLoader,
  directory: string,
  segments: readonly Segment[],
  replay: WalReplay,
  index?: WalIndex,
): WalEnd {
  const [first] = segments;
  if (first === undefined)
    throw new FatalError("WAL_DAMAGED", `there is no write-ahead log in ${directory}`, { file: directory });
  let crc: number | undefined;
  let end: WalEnd | undefined;
  for (const [i, segment] of segments.entries()) {
    const file = `${directory}/${segmentName(segment)}`;
    if (segment.sequence !== first.sequence + i) {
      const missing = (first.sequence + i).toString(16);
      throw new FatalError(
        "WAL_DAMAGED",
        `${file}: the segment ${missing}, which comes before it, is missing`,
        { file },
      );
    }
    const { bytes, contentEnd: lastContent } = loader.load(file);
    replay.beginSegment();
    if (crc !== undefined && end !== undefined && hasCrcMismatch(bytes, crc)) {
      const before = `${directory}/${segmentName(must(segments[i - 1], "there is no segment before this one"))}`;
      throw damage(before, end.offset, "missing records");
    }
    const stop = readRecords(bytes, { file, segment, crc, replay, index });
    const contentEnd = Math.max(stop.offset, lastContent);
    const isLast = i === segments.length - 1;
    if (stop.frames < headerFrames)
      throw damage(file, stop.offset, stop.what ?? "an incomplete segment head");
    let torn: string | undefined;
    if (contentEnd > stop.offset) {
      torn = stop.what ?? "zeros instead of a length";
      const { sequence } = segment;
      const mayBeTorn =
        isLast && isTorn(bytes, { sequence, offset: stop.offset, hasMarks: stop.markOffset !== undefined });
      if (!mayBeTorn) throw damage(file, stop.offset, torn);
    }
    crc = stop.crc;
    end = { file, offset: stop.offset, syncedOffset: stop.markOffset ?? 0, crc, contentEnd, torn };
  }
  return must(end, "the log has no segments");
}

/** Used to detect all-zero blocks in a segment. */
const zeros = new Uint8Array(256 * 1024);

/** The fewest frames in a segment: the file gets its final name only when its crc and metadata records are durable. */
const headerFrames = 2;

interface SegmentScanInput {
  readonly file: string;
  readonly segment: Segment;
  /** The running crc at the end of the previous segment; undefined for the oldest segment. */
  readonly crc: number | undefined;
  readonly replay: WalReplay;
  readonly index: WalIndex | undefined;
}

interface SegmentScanResult {
  readonly offset: number;
  readonly crc: number;
  readonly frames: number;
  /** The offset of the last sync mark; undefined when there is none. */
  readonly markOffset: number | undefined;
  /** Describes the corruption at `offset`; undefined at a regular end. */
  readonly what: string | undefined;
}

function readRecords(bytes: Uint8Array, start: SegmentScanInput): SegmentScanResult {
  const { file, segment, replay } = start;
  const frame = new Frame();
  let offset = 0;
  let crc = start.crc ?? 0;
  let frames = 0;
  let markOffset: number | undefined;
  const stop = (what: string | undefined): SegmentScanResult => ({ offset, crc, frames, markOffset, what });
  for (;;) {
    const outcome = readFrame(bytes, offset, frame);
    if (outcome !== "frame") return stop(outcome === "end" ? undefined : outcome);
    const { type } = frame;
    if ((frames === 0 && type !== recordTypes.crc) || (frames === 1 && type !== recordTypes.metadata)) {
      throw damage(file, offset, `an unexpected record of type ${type} in the head of the segment`);
    }
    // The oldest segment seeds the crc chain, because the segments before it were deleted.
    const isSeed = frames === 0 && start.crc === undefined;
    const next = isSeed ? frame.crc : checkedCrc(crc, bytes, frame);
    if (next === undefined) return stop("a record with a wrong checksum");
    if (type === recordTypes.crc && frame.dataEnd > frame.dataStart) {
      if (!isSyncMark(bytes, frame, segment.sequence, offset))
        return stop("a sync mark that was written for another position");
      markOffset = offset;
    }
    try {
      const wrong = replay.add(bytes, frame);
      if (wrong !== undefined) throw damage(file, offset, wrong);
    } catch (error) {
      if (!(error instanceof WireError)) throw error;
      return stop(`a record that cannot be decoded as type ${type}: ${error.message}`);
    }
    addToIndex(start, type, { segment, start: offset, end: frame.end, crc });
    crc = next;
    offset = frame.end;
    frames++;
  }
}

/** Adds the record that was replayed last. */
function addToIndex({ index, replay }: SegmentScanInput, type: number, place: FramePlace): void {
  if (type === recordTypes.entry)
    index?.addEntry({ index: replay.lastIndex, term: must(replay.lastTerm, "an entry has a term") }, place);
  else if (type === recordTypes.snapshot)
    index?.addSnapshot(must(replay.snapshots.at(-1), "a replay keeps its snapshots"));
}

/** Whether a segment is valid but starts from an unexpected crc, meaning that the previous segment lost its end. */
function hasCrcMismatch(bytes: Uint8Array, crc: number): boolean {
  const seed = new Frame();
  if (readFrame(bytes, 0, seed) !== "frame" || seed.type !== recordTypes.crc || seed.crc === crc)
    return false;
  const next = new Frame();
  return readFrame(bytes, seed.end, next) === "frame" && checkedCrc(seed.crc, bytes, next) !== undefined;
}

interface SegmentBytes {
  readonly bytes: Uint8Array<ArrayBuffer>;
  /** The offset from which the segment holds only zeros. */
  readonly contentEnd: number;
}

/**
 * Loads WAL segments and caches only the last one loaded, because two segments take more memory than a small member
 * has. Most members need only entries of the newest segment, which the cache avoids reading twice.
 */
export class SegmentLoader {
  readonly #disk: Disk;
  #cached: (SegmentBytes & { readonly path: string }) | undefined;

  constructor(disk: Disk) {
    this.#disk = disk;
  }

  /** Returns a segment's bytes, which are valid until another segment is loaded, or until `free`. */
  load(path: string): SegmentBytes {
    if (this.#cached?.path === path) return this.#cached;
    this.free();
    this.#cached = { ...readSegment(this.#disk, path), path };
    return this.#cached;
  }

  /** Frees the memory immediately. The garbage collector would free it only several segments later. */
  free(): void {
    this.#cached?.bytes.buffer.transfer(0);
    this.#cached = undefined;
  }
}

/**
 * Reads a whole segment. A segment that is being written consists mostly of zeros, and these blocks are not copied.
 * Memory that was never written to reads as zeros and takes no space.
 */
function readSegment(disk: Disk, path: string): SegmentBytes {
  try {
    const stat = must(disk.stat(path), "a segment of the log disappeared", { path });
    const file = disk.open(path, "readOnly");
    try {
      return readSparsely(disk, file, stat.bytes);
    } finally {
      disk.close(file);
    }
  } catch (error) {
    throw fatalOfDisk(error, path);
  }
}

function readSparsely(disk: Disk, file: DiskFile, length: number): SegmentBytes {
  const bytes = new Uint8Array(length);
  const block = new Uint8Array(zeros.length);
  let contentEnd = 0;
  let at = 0;
  while (at < length) {
    const target = block.subarray(0, length - at);
    const read = disk.pread(file, target, at);
    const content = target.subarray(0, read);
    if (Buffer.compare(content, zeros.subarray(0, read)) !== 0) {
      bytes.set(content, at);
      contentEnd = at + lastNonZero(content, 0);
    }
    at += read;
    if (read < target.length) break;
  }
  return { bytes: bytes.subarray(0, at), contentEnd };
}

function damage(file: string, offset: number, what: string): FatalError {
  return new FatalError("WAL_DAMAGED", `${file}: ${what} at byte ${offset}`, { file, offset });
}
