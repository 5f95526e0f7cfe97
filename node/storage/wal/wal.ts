// The write-ahead log. It writes etcd's segments and records synchronously through a Disk.
//
// It knows nothing of threads, queues or completions. A driver calls append..., write and sync, and notifies the
// waiting callers when sync has returned. In production the WAL worker is the driver (log-worker.ts). The simulator
// lets time pass between the steps. Tests run the WAL on a disk that loses everything that was not synced.
//
// Any failed disk operation permanently fails the WAL with a FatalError, because after a failed sync it is unknown
// which data is durable.

import { assert, must } from "../../lib/assert.ts";
import type { Entry, HardState } from "../../wire/raft.ts";
import { raftCodecs, type WalMetadata, type WalSnapshot } from "../../wire/raft-codec.ts";
import { type Disk, type DiskFile, ensureDir, fatalOfDisk } from "../disk.ts";
import { recordTypes } from "./frame.ts";
import { FrameBuffer } from "./frame-buffer.ts";
import { emptyHardState } from "./replay.ts";
import { countSegmentsBelow, defaultSegmentBytes, type Segment, segmentName } from "./segments.ts";
import type { WalEnd } from "./wal-end.ts";

export interface WalOptions {
  readonly disk: Disk;
  /** The directory of the segments, usually `member/wal`. */
  readonly directory: string;
  /** When a segment has reached this size, the next one is started. */
  readonly segmentBytes?: number;
}

/** The position at which writing continues. It is plain data, since one thread opens a WAL and another writes it. */
export interface WalPosition {
  readonly metadata: WalMetadata;
  readonly segments: readonly Segment[];
  /** The offset in the last segment. After it, the file holds only zeros. */
  readonly offset: number;
  readonly crc: number;
  readonly lastIndex: number;
  readonly hardState: HardState;
}

/** How far ahead of the records the segment is preallocated with zeros, so that a sync need not allocate blocks. */
const preallocateAheadBytes = 4 << 20;
const preallocateStepBytes = 1 << 20;
/**
 * The buffer for preallocating with zeros. It is small because Linux tries to cache one write in one block of memory,
 * and later scans all pages of that block for each small record in it (measured: 20 us per record with 1 MiB writes).
 */
const zeros = new Uint8Array(64 << 10);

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
    const file = preallocate(disk, directory, options.segmentBytes ?? defaultSegmentBytes);
    activate(disk, directory, segment, file, head.bytes);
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
  };
}

export class Wal {
  readonly #disk: Disk;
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
  /** True from a write until the next sync. */
  #isDirty = false;
  #lastIndex: number;
  #hardState: HardState;
  /** The prepared file of the next segment. */
  #nextFile: DiskFile | undefined;
  #hasFailed = false;

  constructor(options: WalOptions, position: WalPosition) {
    this.#disk = options.disk;
    this.#directory = options.directory;
    this.#segmentBytes = options.segmentBytes ?? defaultSegmentBytes;
    this.#metadata = position.metadata;
    this.#segments = [...position.segments];
    this.#offset = position.offset;
    this.#preallocatedEnd = position.offset;
    this.#pending = new FrameBuffer(position.crc);
    this.#lastIndex = position.lastIndex;
    this.#hardState = position.hardState;
    this.#file = this.#guard(() => this.#disk.open(this.#path(this.#segment), "readWrite"));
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
    this.#beginBatch();
    this.#pending.addEncoded(recordTypes.entry, raftCodecs.Entry, entry);
    this.#lastIndex = entry.index;
  }

  /** Does the same as `appendEntry` for an encoded raftpb.Entry. The bytes are copied. */
  appendEncodedEntry(index: number, bytes: Uint8Array): void {
    this.#beginBatch();
    this.#pending.add(recordTypes.entry, bytes);
    this.#lastIndex = index;
  }

  /** Like `appendEncodedEntry`, for the bytes of `source` from `start` to `end`. */
  appendEntryFrom(index: number, source: Uint8Array, start: number, end: number): void {
    this.#beginBatch();
    this.#pending.addFrom(recordTypes.entry, source, start, end);
    this.#lastIndex = index;
  }

  appendHardState(hardState: HardState): void {
    this.#beginBatch();
    this.#pending.addEncoded(recordTypes.state, raftCodecs.HardState, hardState);
    this.#hardState = hardState;
  }

  /** Appends a snapshot record. The `.snap` file of the same index and term must be durable before. */
  appendSnapshot(snapshot: WalSnapshot): void {
    this.#beginBatch();
    this.#pending.addEncoded(recordTypes.snapshot, raftCodecs.WalSnapshot, snapshot);
    this.#lastIndex = Math.max(this.#lastIndex, snapshot.index);
  }

  /** Writes everything that was appended with one system call. */
  write(): void {
    assert(!this.#hasFailed, "a write to a log that has failed");
    if (this.#pending.length === 0) return;
    this.#guard(() => this.#disk.pwrite(this.#file, this.#pending.bytes, this.#offset));
    this.#offset += this.#pending.length;
    this.#pending.clear();
    this.#isDirty = true;
  }

  /** Makes all written records durable. */
  sync(): void {
    assert(!this.#hasFailed, "a sync of a log that has failed");
    if (!this.#isDirty) return;
    this.#guard(() => this.#disk.fdatasync(this.#file));
    this.#isDirty = false;
  }

  /**
   * Does one step of work in advance: writing zeros ahead of the records, creating the next segment's file, or
   * switching to it. It is best called while no append is waiting. These calls are optional, but the WAL is slower
   * without them. Returns whether there may be more to do.
   */
  prepare(): boolean {
    if (this.#offset >= this.#segmentBytes && this.#pending.length === 0) {
      this.#rotateSegment();
      return true;
    }
    if (this.#preallocatedEnd < Math.min(this.#offset + preallocateAheadBytes, this.#segmentBytes)) {
      this.#writeZeros();
      return true;
    }
    if (this.#nextFile === undefined && this.#offset > this.#segmentBytes / 2) {
      this.#nextFile = this.#guard(() => preallocate(this.#disk, this.#directory, this.#segmentBytes));
      return true;
    }
    return false;
  }

  /** Hands the write position to another thread, which may append until `takeOver`. No frames may be buffered. */
  handOver(end: WalEnd): void {
    assert(this.#pending.length === 0, "the log was handed over within a batch");
    end.file = this.#file;
    end.segment = this.#segment;
    end.offset = this.#offset;
    end.preallocatedEnd = this.#preallocatedEnd;
    end.crc = this.#pending.crc;
    end.isDirty = this.#isDirty;
    end.lastIndex = this.#lastIndex;
    end.hardState = this.#hardState;
    end.save();
  }

  /** Resumes after the records that another thread has written. */
  takeOver(end: WalEnd): void {
    end.load();
    this.#offset = end.offset;
    this.#pending.crc = end.crc;
    this.#isDirty = end.isDirty;
    this.#lastIndex = end.lastIndex;
    this.#hardState = end.hardState;
  }

  /** Deletes the oldest segments that have no entry at or above `index`, and returns their number. */
  release(index: number): number {
    const count = countSegmentsBelow(this.#segments, index);
    for (const segment of this.#segments.splice(0, count)) {
      // Each deletion is synced separately. Otherwise a power cut could keep an older segment and lose a newer one.
      this.#guard(() => {
        this.#disk.unlink(this.#path(segment));
        this.#disk.fsyncDir(this.#directory);
      });
    }
    return count;
  }

  /** Writes and syncs everything that is left, and closes the files. */
  close(): void {
    this.write();
    this.sync();
    this.#guard(() => {
      this.#disk.close(this.#file);
      if (this.#nextFile === undefined) return;
      this.#disk.close(this.#nextFile);
      this.#disk.unlink(`${this.#directory}/${nextSegmentName}`);
    });
  }

  get #segment(): Segment {
    return must(this.#segments.at(-1), "the log has no segments");
  }

  #path(segment: Segment): string {
    return `${this.#directory}/${segmentName(segment)}`;
  }

  /**
   * Starts a batch with a sync mark, unless a batch is pending. The mark asserts that everything before it is durable,
   * so it is omitted while there are unsynced writes.
   */
  #beginBatch(): void {
    assert(!this.#hasFailed, "a write to a log that has failed");
    if (this.#pending.length > 0) return;
    if (this.#offset >= this.#segmentBytes) this.#rotateSegment();
    if (!this.#isDirty) this.#pending.addSyncMark(this.#segment.sequence, this.#offset);
  }

  /** Switches to a new segment, which gets its name only when its first records and all earlier data are durable. */
  #rotateSegment(): void {
    assert(this.#pending.length === 0, "a new segment was begun within a batch");
    this.sync();
    const segment = { sequence: this.#segment.sequence + 1, firstIndex: this.#lastIndex + 1 };
    const head = new FrameBuffer(this.#pending.crc);
    head.addCrc();
    head.add(recordTypes.metadata, raftCodecs.WalMetadata.encode(this.#metadata));
    if (this.#hardState.term > 0) {
      head.addEncoded(recordTypes.state, raftCodecs.HardState, this.#hardState);
    }
    head.addSyncMark(segment.sequence, head.length);
    this.#guard(() => {
      const next = this.#nextFile ?? preallocate(this.#disk, this.#directory, this.#segmentBytes);
      activate(this.#disk, this.#directory, segment, next, head.bytes);
      this.#disk.close(this.#file);
      this.#file = next;
    });
    this.#nextFile = undefined;
    this.#segments.push(segment);
    this.#pending.crc = head.crc;
    this.#offset = head.length;
    this.#preallocatedEnd = Math.min(preallocateStepBytes, this.#segmentBytes);
  }

  #writeZeros(): void {
    const start = Math.max(this.#preallocatedEnd, this.#offset);
    const end = Math.min(this.#segmentBytes, start - (start % preallocateStepBytes) + preallocateStepBytes);
    this.#guard(() => {
      writeZeros(this.#disk, this.#file, start, end);
      this.#disk.fdatasync(this.#file);
    });
    this.#isDirty = false;
    this.#preallocatedEnd = end;
  }

  /** Runs disk operations. Any error fails the WAL permanently. */
  #guard<T>(run: () => T): T {
    assert(!this.#hasFailed, "a disk call of a log that has failed");
    try {
      return run();
    } catch (error) {
      this.#hasFailed = true;
      throw fatalOfDisk(error, this.#path(this.#segment));
    }
  }
}

/** Creates the next segment's file under a temporary name, at full size and with its first part zero-filled. */
function preallocate(disk: Disk, directory: string, segmentBytes: number): DiskFile {
  const file = disk.create(`${directory}/${nextSegmentName}`);
  disk.truncate(file, segmentBytes);
  writeZeros(disk, file, 0, Math.min(preallocateStepBytes, segmentBytes));
  disk.fdatasync(file);
  return file;
}

function writeZeros(disk: Disk, file: DiskFile, start: number, end: number): void {
  for (let at = start; at < end; at += zeros.length) {
    disk.pwrite(file, zeros.subarray(0, Math.min(zeros.length, end - at)), at);
  }
}

/** Writes the first records of a segment and gives the file its final name, durably. */
function activate(disk: Disk, directory: string, segment: Segment, file: DiskFile, head: Uint8Array): void {
  disk.pwrite(file, head, 0);
  disk.fdatasync(file);
  disk.rename(`${directory}/${nextSegmentName}`, `${directory}/${segmentName(segment)}`);
  disk.fsyncDir(directory);
}
