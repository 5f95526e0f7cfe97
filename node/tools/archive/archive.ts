// A continuous archive holds base snapshots and every Raft entry that was committed since, so that a cluster can be restored
// to any revision or time. archiver.ts writes one, and replay.ts restores from one. This folder knows nothing of Kubernetes.
// It is tested by the simulator in test/sim/archive, and in test/e2e/archive with real members and a real S3 server.
//
// This file reads single files, and checks that they belong together. None of that needs the private key.

import {
  ArchivedArtifact,
  type ArtifactStore,
  MissingArtifact,
  type StoredFile,
  StoreError,
} from "../object-store/store.ts";
import { DigestOf } from "../snapshot/digest.ts";
import { unpack } from "../snapshot/packing.ts";
import {
  ArchiveError,
  type BaseRecord,
  decodeSegment,
  type LogPosition,
  names,
  type Period,
  type RangeRecord,
  type Segment,
  type SegmentHeader,
} from "./format.ts";

/** A segment is closed at 8 MiB, but holds at least one request of any size. */
const fileBytesMax = 1 << 30;
/** So many segments are downloaded ahead, which hides the latency of object storage. */
const readAheadCount = 4;

/** The end of a range. */
export interface Tail
  extends LogPosition,
    Pick<SegmentHeader, "totalBytes" | "lastMark" | "completeMs" | "coveredMs" | "keyCount"> {
  /** Of the last segment, or 0. */
  readonly sequence: number;
  /** The `previous` of the next segment. */
  readonly checksum: string;
  /** Undefined before the first segment. */
  readonly period: Period | undefined;
}

/** The methods reject with an ArchiveError for a fault of the archive, and with the store's error if it cannot be reached. */
export class Archive {
  readonly #folder: ArtifactStore;

  constructor(folder: ArtifactStore) {
    this.#folder = folder;
  }

  at(name: string): ArtifactStore {
    return this.#folder.extendedBy(name);
  }

  /** Yields the files below a folder, with names relative to the archive. A missing folder is empty. */
  async *files(folder: string): AsyncGenerator<StoredFile> {
    try {
      for await (const file of this.at(folder).list()) yield { ...file, name: folder + file.name };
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
    if (rangeId !== range.id) throw new ArchiveError(`${name} belongs to another archive or range`);
    if (own !== sequence) throw new ArchiveError(`${name} is repeated or swapped: it holds segment ${own}`);
    return segment;
  }

  /** Yields the snapshot of a base, or without `identities` the stored bytes. The checksum is compared after the last piece. */
  async *snapshot(
    range: RangeRecord,
    base: BaseRecord,
    identities: readonly string[] | undefined,
  ): AsyncGenerator<Uint8Array> {
    const name = names.snapshot(range.number, base);
    const file = this.at(name);
    const digest = new DigestOf();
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
      if (storageError instanceof ArchivedArtifact) throw new ArchiveError(storageError.message);
      if (storageError instanceof MissingArtifact) throw new ArchiveError(`${name} is missing`);
      throw (
        storageError ?? new ArchiveError(`${name} cannot be read: ${(cause as Error).message}`, { cause })
      );
    }
    if (digest.result().sha256 !== base.sha256) {
      throw new ArchiveError(`${name} is truncated or damaged: its checksum does not match`);
    }
  }

  /** Yields the segments from a base up to `lastSequence`, each after checking that it follows the one before. */
  async *segmentsAfter(range: RangeRecord, base: BaseRecord, lastSequence: number): AsyncGenerator<Segment> {
    const reads: Promise<Segment>[] = [];
    let { previous } = base;
    for (let sequence = base.sequence; sequence <= lastSequence; sequence++) {
      while (reads.length < readAheadCount && sequence + reads.length <= lastSequence) {
        const read = this.segment(range, sequence + reads.length);
        // The reader may stop before it gets there.
        read.catch(() => {});
        reads.push(read);
      }
      const segment = await (reads.shift() as Promise<Segment>);
      checkFollows(range, segment, previous);
      previous = segment.checksum;
      yield segment;
    }
  }

  /** Returns undefined for a missing file. */
  async read(name: string): Promise<Uint8Array | undefined> {
    const pieces: Uint8Array[] = [];
    let bytes = 0;
    try {
      for await (const piece of this.at(name).read()) {
        bytes += piece.length;
        if (bytes > fileBytesMax) throw new ArchiveError(`${name} has more than ${fileBytesMax} bytes`);
        pieces.push(piece);
      }
    } catch (error) {
      if (error instanceof ArchivedArtifact) throw new ArchiveError(error.message);
      if (error instanceof MissingArtifact) return undefined;
      throw error;
    }
    return Buffer.concat(pieces);
  }
}

/** Returns an ArchiveError, and throws any other error again. */
export function faultOf(error: unknown): ArchiveError {
  if (error instanceof ArchiveError) return error;
  throw error;
}

export function checkFollows(range: RangeRecord, { header }: Segment, previous: string): void {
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
    const pieces: Uint8Array[] = [];
    let bytes = 0;
    for await (const piece of unpack([body], header, identities)) {
      bytes += piece.length;
      if (bytes > Math.min(header.entryBytes, fileBytesMax)) break;
      pieces.push(piece);
    }
    if (bytes !== header.entryBytes) throw new Error(`its entries do not have ${header.entryBytes} bytes`);
    return pieces.length === 1 ? (pieces[0] as Uint8Array) : Buffer.concat(pieces);
  } catch (cause) {
    const name = names.segment(range.number, header.sequence);
    throw new ArchiveError(`${name} cannot be read: ${(cause as Error).message}`, { cause });
  }
}
