// The write-ahead log. It encodes etcd's records into batches, and writes them to etcd's segments. The segments are opened
// with O_DSYNC, so a write that has returned is durable, and a batch costs one system call.
//
// It knows nothing of queues or completions (wal-writer.ts). Its disk operations are steps (disk-steps.ts), of which one
// may run at a time. Tests run them on a disk that loses everything that was not synced.
//
// Any failed disk operation permanently fails the WAL with a FatalError, because after a failed write it is unknown
// which data is durable.

import { assert, must } from "../../lib/assert.ts";
import type { Entry, HardState } from "../../wire/raft.ts";
import { raftCodecs, type WalMetadata, type WalSnapshot } from "../../wire/raft-codec.ts";
import { type Disk, type DiskFile, ensureDir, fatalOfDisk } from "../disk.ts";
import { call, type DiskSteps, runSteps } from "../disk-steps.ts";
import { recordTypes } from "./frame.ts";
import { FrameBuffer } from "./frame-buffer.ts";
import { emptyHardState } from "./replay.ts";
import { countSegmentsBelow, defaultSegmentBytes, type Segment, segmentName } from "./segments.ts";
import { type Extent, WalIndex } from "./wal-index.ts";

export interface WalOptions {
  readonly disk: Disk;
  /** The directory of the segments, usually `member/wal`. */
  readonly directory: string;
  /** When a segment has reached this size, the next one is started. */
  readonly segmentBytes?: number;
}

/** The position at which writing continues. */
export interface WalPosition {
  readonly metadata: WalMetadata;
  readonly segments: readonly Segment[];
  /** The offset in the last segment. After it, the file holds only zeros. */
  readonly offset: number;
  readonly crc: number;
  readonly lastIndex: number;
  readonly hardState: HardState;
  readonly extents: readonly Extent[];
}

/**
 * The segment is filled with zeros ahead of the records, so that writing a record need not allocate blocks, which costs a
 * write to the file system's journal. A step is small because Linux tries to cache one write in one block of memory, and
 * later scans all pages of that block for each small record in it (measured: 20 us per record with 1 MiB writes).
 */
const zeros = new Uint8Array(256 << 10);

/** The mean batch size from which no zeros are written. They double a batch's bytes, which then costs more than the journal. */
const unpreparedBatchBytesMin = 32 << 10;
/** The window of the moving average of batch sizes: the newest batch has the weight 1 / this value. */
const batchesInAverage = 8;

/** The name of the next segment's file until it is in use. etcd treats files with this suffix as leftovers. */
const nextSegmentName = "next.tmp";

/** Creates the first segment and makes it durable. Throws FatalError. */
export function createWal(options: WalOptions, metadata: WalMetadata): WalPosition {
  const { disk, directory } = options;
  const head = new FrameBuffer(0);
  head.addCrc();
  head.add(recordTypes.metadata, raftCodecs.WalMetadata.encode(metadata));
  const origin: WalSnapshot = { index: 0, term: 0, confState: undefined };
  head.add(recordTypes.snapshot, raftCodecs.WalSnapshot.encode(origin));
  const segment = { sequence: 0, firstIndex: 0 };
  head.addSyncMark(segment.sequence, head.length);
  try {
    ensureDir(disk, directory);
    const file = runSteps(disk, preallocate(directory, options.segmentBytes ?? defaultSegmentBytes));
    runSteps(disk, activate(directory, segment, file, head.bytes));
    disk.close(file);
  } catch (error) {
    throw fatalOfDisk(error, `${directory}/${segmentName(segment)}`);
  }
  return {
    metadata,
    segments: [segment],
    offset: head.length,
    crc: head.crc,
    lastIndex: 0,
    hardState: emptyHardState,
    extents: [],
  };
}

export class Wal {
  /** It also has the entries that are not written yet. */
  readonly index: WalIndex;
  readonly #directory: string;
  readonly #segmentBytes: number;
  readonly #metadata: WalMetadata;
  readonly #segments: Segment[];
  /** The open file of the last segment. */
  #file: DiskFile;
  /** The offset of the next write. Invariant: after it, the file holds only zeros. */
  #offset: number;
  /** The offset up to which the segment is preallocated with zeros. */
  #preallocatedEnd: number;
  /** The frames that are not written yet. */
  readonly #pending: FrameBuffer;
  #lastIndex: number;
  #hardState: HardState;
  #hasFailed = false;
  #meanBatchBytes = 0;

  constructor(options: WalOptions, position: WalPosition) {
    this.index = new WalIndex(position.extents);
    this.#directory = options.directory;
    this.#segmentBytes = options.segmentBytes ?? defaultSegmentBytes;
    this.#metadata = position.metadata;
    this.#segments = [...position.segments];
    this.#offset = position.offset;
    this.#preallocatedEnd = position.offset;
    this.#pending = new FrameBuffer(position.crc);
    this.#lastIndex = position.lastIndex;
    this.#hardState = position.hardState;
    try {
      this.#file = options.disk.open(this.#path(this.#segment), "synchronous");
    } catch (error) {
      throw fatalOfDisk(error, this.#path(this.#segment));
    }
  }

  /** The last HardState that was appended. */
  get hardState(): HardState {
    return this.#hardState;
  }

  get lastIndex(): number {
    return this.#lastIndex;
  }

  get segments(): readonly Segment[] {
    return this.#segments;
  }

  /** The number of bytes that the next `write` will write. */
  get pendingBytes(): number {
    return this.#pending.length;
  }

  appendEntry(entry: Entry): void {
    this.beginBatch();
    const { crc, length } = this.#pending;
    this.#pending.addEncoded(recordTypes.entry, raftCodecs.Entry, entry);
    const end = this.#offset + this.#pending.length;
    this.index.addEntry(entry, { segment: this.#segment, start: this.#offset + length, end, crc });
    this.#lastIndex = entry.index;
  }

  appendHardState(hardState: HardState): void {
    this.beginBatch();
    this.#pending.addEncoded(recordTypes.state, raftCodecs.HardState, hardState);
    this.#hardState = hardState;
  }

  /** Appends a snapshot record. The `.snap` file of the same index and term must be durable before. */
  appendSnapshot(snapshot: WalSnapshot): void {
    this.beginBatch();
    this.#pending.addEncoded(recordTypes.snapshot, raftCodecs.WalSnapshot, snapshot);
    this.index.addSnapshot(snapshot);
    this.#lastIndex = Math.max(this.#lastIndex, snapshot.index);
  }

  /** Starts a batch, unless one is pending. Its sync mark asserts that everything before it is durable. */
  beginBatch(): void {
    assert(!this.#hasFailed, "a write to a log that has failed");
    if (this.#pending.length === 0) this.#pending.addSyncMark(this.#segment.sequence, this.#offset);
  }

  /** Makes everything that was appended durable, with one system call. Nothing may be appended meanwhile. */
  *write(): DiskSteps {
    const { bytes } = this.#pending;
    if (bytes.length === 0) return;
    yield* this.#guard(call("pwrite", this.#file, bytes, this.#offset));
    this.#offset += bytes.length;
    this.#meanBatchBytes += (bytes.length - this.#meanBatchBytes) / batchesInAverage;
    this.#pending.clear();
  }

  /** Prepares for the next batch: switches to a new segment if the last one is full, or writes more zeros if few are left. */
  *prepare(): DiskSteps {
    assert(this.#pending.length === 0, "the log was prepared within a batch");
    if (this.#offset >= this.#segmentBytes) return yield* this.#guard(this.#rotateSegment());
    if (this.#meanBatchBytes >= unpreparedBatchBytesMin) return;
    const start = Math.max(this.#preallocatedEnd, this.#offset);
    if (start >= Math.min(this.#offset + zeros.length, this.#segmentBytes)) return;
    const end = Math.min(this.#segmentBytes, start - (start % zeros.length) + zeros.length);
    yield* this.#guard(call("pwrite", this.#file, zeros.subarray(0, end - start), start));
    this.#preallocatedEnd = end;
  }

  /** Deletes the oldest segments that have no entry at or above `index`, and returns their number. */
  *release(index: number): DiskSteps<number> {
    const count = countSegmentsBelow(this.#segments, index);
    const released = this.#segments.splice(0, count);
    this.index.release(must(this.#segments[0], "the last segment is never released"));
    for (const segment of released) {
      // Each deletion is synced separately. Otherwise a power cut could keep an older segment and lose a newer one.
      yield* this.#guard(call("unlink", this.#path(segment)));
      yield* this.#guard(call("fsyncDir", this.#directory));
    }
    return count;
  }

  /** Writes everything that is left, and closes the file. */
  *close(): DiskSteps {
    yield* this.write();
    yield* this.#guard(call("close", this.#file));
  }

  get #segment(): Segment {
    return must(this.#segments.at(-1), "the log has no segments");
  }

  #path(segment: Segment): string {
    return `${this.#directory}/${segmentName(segment)}`;
  }

  /** Switches to a new segment, which gets its name only when its first records and all earlier data are durable. */
  *#rotateSegment(): DiskSteps {
    const segment = { sequence: this.#segment.sequence + 1, firstIndex: this.#lastIndex + 1 };
    const head = new FrameBuffer(this.#pending.crc);
    head.addCrc();
    head.add(recordTypes.metadata, raftCodecs.WalMetadata.encode(this.#metadata));
    if (this.#hardState.term > 0) {
      head.addEncoded(recordTypes.state, raftCodecs.HardState, this.#hardState);
    }
    head.addSyncMark(segment.sequence, head.length);
    const next = yield* preallocate(this.#directory, this.#segmentBytes);
    yield* activate(this.#directory, segment, next, head.bytes);
    yield* call("close", this.#file);
    this.#file = next;
    this.#segments.push(segment);
    this.#pending.crc = head.crc;
    this.#offset = head.length;
    this.#preallocatedEnd = head.length;
  }

  /** Runs disk operations. Any error fails the WAL permanently. */
  *#guard(steps: DiskSteps): DiskSteps {
    assert(!this.#hasFailed, "a disk call of a log that has failed");
    try {
      yield* steps;
    } catch (error) {
      this.#hasFailed = true;
      throw fatalOfDisk(error, this.#path(this.#segment));
    }
  }
}

/** Creates the next segment's file under a temporary name, at full size. */
function* preallocate(directory: string, segmentBytes: number): DiskSteps<DiskFile> {
  const file = yield* call("create", `${directory}/${nextSegmentName}`, "synchronous");
  yield* call("truncate", file, segmentBytes);
  return file;
}

/** Writes the first records of a segment and gives the file its final name, durably. */
function* activate(directory: string, segment: Segment, file: DiskFile, head: Uint8Array): DiskSteps {
  yield* call("pwrite", file, head, 0);
  yield* call("rename", `${directory}/${nextSegmentName}`, `${directory}/${segmentName(segment)}`);
  yield* call("fsyncDir", directory);
}
