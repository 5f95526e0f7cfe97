// A continuous archive holds base snapshots and every Raft entry committed since, so that a cluster can be restored to
// any revision or time. archiver.ts writes an archive, and replay.ts restores from it. This directory is independent of
// Kubernetes. It is tested by the simulator in test/sim/archive, and in test/e2e/archive with real members and S3.
//
// This module reads individual archive files and checks that they belong together, which needs no private key.

import { fitToMemory, mebibyte } from "../../../lib/memory-limit.ts";
import {
  type ArtifactStore,
  type Chunks,
  ColdStorageError,
  MissingArtifact,
  ReplacedError,
  readSmall,
  type StoredFile,
  StoreError,
} from "../../object-store/store.ts";
import { Digester } from "../../snapshot/digest.ts";
import { unpack, unpackBytes } from "../../snapshot/packing.ts";
import { ArchiveError, ChecksumError, decodeSegment, names, type Segment } from "./format.ts";
import type { BaseRecord, LogPosition, Period, RangeRecord, SegmentHeader } from "./records.ts";

/** The maximum size of a file to read. A segment is closed at 8 MiB, but holds at least one request of any size. */
const fileBytesMax = 1 << 30;
/** The number of segments to prefetch, which hides the latency of object storage. */
export const readAheadCount = 4;
/** A replay prefetches more segments while they are small. They may all turn out to be full, so memory limits their number too. */
const replayReadAhead = {
  bytes: 32 * mebibyte,
  countMax: Math.min(48, fitToMemory(512 * mebibyte) / (8 * mebibyte)),
};

/** The state of an archived range after its last segment. */
export interface Tail
  extends LogPosition,
    Pick<
      SegmentHeader,
      "totalBytes" | "lastMark" | "completeMs" | "coveredMs" | "keyCount" | "wal" | "writerId"
    > {
  /** The sequence number of the last segment, or 0 if there is none. */
  readonly sequence: number;
  /** The last segment's checksum, which the next segment stores in `previous` to form a hash chain. */
  readonly checksum: string;
  /** The clock period of the last segment; undefined before the first segment. */
  readonly period: Period | undefined;
}

/** The methods reject with an ArchiveError if the archive is damaged, and with the storage's error if it is unreachable. */
export class Archive {
  readonly #root: ArtifactStore;

  constructor(dir: ArtifactStore) {
    this.#root = dir;
  }

  at(name: string): ArtifactStore {
    return this.#root.extendedBy(name);
  }

  /** Creates a file, or returns false if another write has. A conflict with a file that does not exist is an error. */
  async create(name: string, chunks: Chunks): Promise<boolean> {
    if (await this.at(name).write(chunks)) return true;
    await this.confirmConflict(name);
    return false;
  }

  /** Rejects unless the file exists, after a write has found that it does. */
  async confirmConflict(name: string): Promise<void> {
    if (!(await this.at(name).exists()))
      throw new StoreError(`${name} was not created, but does not exist either`, "failed");
  }

  /** See `ArtifactStore.pinned`. */
  async pinned(onReplaced: () => void): Promise<Archive> {
    return new Archive(await this.#root.pinned(onReplaced));
  }

  /** Calls the `onReplaced` of a pinned archive if the location has become another directory. */
  async noticeReplacement(): Promise<void> {
    await this.#root.checkPin().catch((error: unknown) => {
      if (!(error instanceof ReplacedError)) throw error;
    });
  }

  /** Yields the files under a directory, with names relative to the archive. A missing directory counts as empty. */
  async *files(dir: string): AsyncGenerator<StoredFile> {
    try {
      for await (const file of this.at(dir).list()) yield { ...file, name: dir + file.name };
    } catch (error) {
      if (!(error instanceof StoreError && error.reason === "missing")) throw error;
    }
  }

  async segment(range: RangeRecord, sequence: number): Promise<Segment> {
    const name = names.segment(range.number, sequence);
    const bytes = await this.read(name);
    if (bytes === undefined) throw new ArchiveError(`${name} is missing`);
    const segment = decodeSegment(bytes, name);
    const { rangeId, sequence: own } = segment.header;
    if (rangeId !== range.id) throw new ArchiveError(`${name} belongs to another archive or timeline`);
    if (own !== sequence) throw new ArchiveError(`${name} is repeated or swapped: it holds segment ${own}`);
    return segment;
  }

  /** Streams a base snapshot, and then verifies its checksum. Decrypts and decompresses only if `identities` is set. */
  async *snapshot(
    range: RangeRecord,
    base: BaseRecord,
    identities: readonly string[] | undefined,
  ): AsyncGenerator<Uint8Array> {
    const name = names.snapshot(range.number, base);
    const file = this.at(name);
    const digest = new Digester();
    let storageError: unknown;
    const stored = async function* () {
      try {
        yield* digest.through(file.read());
      } catch (error) {
        storageError = error;
        throw error;
      }
    };
    try {
      yield* identities === undefined ? stored() : unpack(stored(), base, identities);
    } catch (cause) {
      if (storageError instanceof ColdStorageError) throw new ArchiveError(storageError.message);
      if (storageError instanceof MissingArtifact) throw new ArchiveError(`${name} is missing`);
      throw (
        storageError ?? new ArchiveError(`${name} cannot be read: ${(cause as Error).message}`, { cause })
      );
    }
    if (digest.result().sha256 !== base.sha256) throw new ChecksumError(name);
  }

  /** Yields the segments from a base snapshot up to `lastSequence`, and verifies their hash chain. */
  async *segmentsAfter(range: RangeRecord, base: BaseRecord, lastSequence: number): AsyncGenerator<Segment> {
    const reads: Promise<Segment>[] = [];
    let { previous } = base;
    let count = readAheadCount;
    for (let sequence = base.sequence; sequence <= lastSequence; sequence++) {
      while (reads.length < count && sequence + reads.length <= lastSequence) {
        const read = this.segment(range, sequence + reads.length);
        // Avoid an unhandled rejection if the consumer stops before it awaits this read.
        read.catch(() => {});
        reads.push(read);
      }
      const segment = await (reads.shift() as Promise<Segment>);
      checkHashChain(range, segment, previous);
      previous = segment.checksum;
      const fittingCount = replayReadAhead.bytes / segment.body.length;
      count = Math.max(readAheadCount, Math.min(count + 1, fittingCount, replayReadAhead.countMax));
      yield segment;
    }
  }

  /** Reads a whole archive file. Returns undefined if the file is missing. */
  read(name: string): Promise<Uint8Array | undefined> {
    const tooLarge = `${name} has more than ${fileBytesMax} bytes`;
    return readSmall(this.at(name), { bytesMax: fileBytesMax, tooLarge }, ArchiveError);
  }
}

/** Returns the error if it is an ArchiveError, and rethrows it otherwise. */
export function asArchiveError(error: unknown): ArchiveError {
  if (error instanceof ArchiveError) return error;
  throw error;
}

export function checkHashChain(range: RangeRecord, { header }: Segment, previous: string): void {
  if (header.previous === previous) return;
  const name = names.segment(range.number, header.sequence);
  throw new ArchiveError(
    `${name} does not follow the segment before it: the hash of its predecessor differs`,
  );
}

export function emptyTailOf({ id, lastIndex, anchor }: RangeRecord): Tail {
  const nothing = { totalBytes: 0, lastMark: null, completeMs: 0, coveredMs: 0, keyCount: null };
  return { ...nothing, sequence: 0, checksum: id, lastIndex, anchor, period: undefined };
}

export function tailAfter({ header, checksum }: Omit<Segment, "body">): Tail {
  const { marks: _, ...fields } = header;
  return { ...fields, checksum };
}

/** Returns the entries of a segment in the form of wire/packed-entries.ts. Rejects with an ArchiveError. */
export async function entriesOf(
  range: RangeRecord,
  { header, body }: Segment,
  identities: readonly string[],
): Promise<Uint8Array> {
  try {
    const { compression, encryption, entryBytes } = header;
    const bytesMax = Math.min(entryBytes, fileBytesMax);
    const entries = await unpackBytes(body, { compression, encryption, bytesMax }, identities);
    if (entries.length !== entryBytes) throw new Error(`its entries do not have ${entryBytes} bytes`);
    return entries;
  } catch (cause) {
    const name = names.segment(range.number, header.sequence);
    throw new ArchiveError(`${name} cannot be read: ${(cause as Error).message}`, { cause });
  }
}
