// A continuous archive holds base snapshots and every Raft entry that was committed since, so that a cluster can be restored
// to any revision or time. archiver.ts writes one, and replay.ts restores from one. This folder knows nothing of Kubernetes.
// It is tested here on files, and in test/e2e/archive with real members and a real S3 server.
//
// This file reads an archive, and checks that its files belong together. None of that needs the private key.

import type { TimeMark } from "../../wire/rpc.ts";
import { DigestOf } from "../digest.ts";
import { unpack } from "../packing.ts";
import { type ArtifactStore, MissingArtifact, type StoredFile } from "../store.ts";
import {
  ArchiveError,
  type BaseRecord,
  decodeBase,
  decodeHead,
  decodeRange,
  decodeSegment,
  type HeadRecord,
  type LogPosition,
  names,
  type RangeRecord,
  type Segment,
  segmentsPerFolder,
  sequenceOf,
} from "./format.ts";

/** A segment is closed at 8 MiB, but holds at least one request of any size. */
const fileBytesMax = 1 << 30;
const filesMax = 100_000;
/** So many segments are downloaded ahead, which hides the latency of object storage. */
const readAheadCount = 4;

export interface Range {
  readonly record: RangeRecord;
  /** Oldest first. A range without one cannot be restored. */
  readonly bases: readonly BaseRecord[];
}

/** The end of a range. */
export interface Tail extends LogPosition {
  /** Of the last segment, or 0. */
  readonly sequence: number;
  /** The `previous` of the next segment. */
  readonly checksum: string;
  readonly totalBytes: number;
  readonly lastMark: TimeMark | null;
  readonly completeMs: number;
}

export interface Catalog {
  /** In the order of their numbers. */
  readonly ranges: readonly Range[];
  /** The highest number that any file has. */
  readonly lastNumber: number;
  /** The records that cannot be used, and why. */
  readonly problems: readonly string[];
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
      if ((error as NodeJS.ErrnoException).code !== "ENOENT") throw error;
    }
  }

  async catalog(): Promise<Catalog> {
    // A range is written before its bases and deleted after them, so a listed base has its range.
    const baseNames = await this.#names("bases/", /^bases\/\d{6}-\d{16}\.json$/);
    const rangeNames = await this.#names("ranges/", /^ranges\/\d{6}\.json$/);
    const numberOf = (name: string) => Number(/\d+/.exec(name)?.[0]);
    const problems: string[] = [];
    const usable = async <T>(name: string, decode: (bytes: Uint8Array) => T): Promise<T | undefined> => {
      try {
        // Retention may have deleted it since the listing.
        const bytes = await this.#readIfThere(name);
        return bytes && decode(bytes);
      } catch (error) {
        if (!(error instanceof ArchiveError)) throw error;
        problems.push(error.message);
        return undefined;
      }
    };
    const ranges: Range[] = [];
    for (const name of rangeNames) {
      const record = await usable(name, (bytes) => {
        const one = decodeRange(bytes, name);
        if (one.number !== numberOf(name))
          throw new ArchiveError(`${name} is misplaced: it is range ${one.number}`);
        return one;
      });
      if (record === undefined) continue;
      const bases: (BaseRecord | undefined)[] = [];
      for (const baseName of baseNames.filter((one) => numberOf(one) === record.number)) {
        bases.push(
          await usable(baseName, (bytes) => checkedBase(decodeBase(bytes, baseName), record, baseName)),
        );
      }
      ranges.push({ record, bases: bases.filter((base) => base !== undefined) });
    }
    const orphans = new Set(baseNames.map((name) => names.range(numberOf(name))));
    for (const name of orphans) if (!rangeNames.includes(name)) problems.push(`${name} is missing`);
    const lastNumber = [...rangeNames, ...baseNames].reduce(
      (most, name) => Math.max(most, numberOf(name)),
      0,
    );
    return { ranges, lastNumber, problems };
  }

  /** Finds the end of a range, with a few requests however long it is. */
  async tailOf(range: Range): Promise<Tail> {
    const { record } = range;
    const head = await this.headOf(record);
    const sequence = await this.lastSequenceOf(range, head);
    const completeMs = head?.sequence === sequence ? head.completeMs : 0;
    const tail = sequence === 0 ? emptyTailOf(record) : tailAfter(await this.segment(record, sequence));
    return { ...tail, completeMs: Math.max(tail.completeMs, completeMs) };
  }

  /** Returns undefined if the range has no head record yet. */
  async headOf({ number, id }: RangeRecord): Promise<HeadRecord | undefined> {
    const name = names.head(number);
    const bytes = await this.#readIfThere(name);
    const head = bytes && decodeHead(bytes, name);
    return head?.rangeId === id ? head : undefined;
  }

  /** Returns the number of the last segment that is known to have been written, even if it is missing now. */
  async lastSequenceOf({ record, bases }: Range, head?: HeadRecord): Promise<number> {
    let sequence = Math.max(head?.sequence ?? 0, (bases.at(-1)?.sequence ?? 1) - 1);
    for (let first = sequence - (sequence % segmentsPerFolder); ; first += segmentsPerFolder) {
      const listed = await this.#names(names.folder(record.number, first), /\.seg$/);
      if (listed.length === 0 && first > sequence) break;
      sequence = Math.max(sequence, ...listed.map((one) => sequenceOf(one) ?? 0));
    }
    return sequence;
  }

  async segment(range: RangeRecord, sequence: number): Promise<Segment> {
    const name = names.segment(range.number, sequence);
    const bytes = await this.#readIfThere(name);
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
    const name = names.snapshot(range.number, base.mark.index, base);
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

  async #names(folder: string, pattern: RegExp): Promise<readonly string[]> {
    const found: string[] = [];
    for await (const { name } of this.files(folder)) {
      if (pattern.test(name) && found.push(name) > filesMax) {
        throw new ArchiveError(`${folder} has more than ${filesMax} files`);
      }
    }
    return found.sort();
  }

  async #readIfThere(name: string): Promise<Uint8Array | undefined> {
    const pieces: Uint8Array[] = [];
    let bytes = 0;
    try {
      for await (const piece of this.at(name).read()) {
        bytes += piece.length;
        if (bytes > fileBytesMax) throw new ArchiveError(`${name} has more than ${fileBytesMax} bytes`);
        pieces.push(piece);
      }
    } catch (error) {
      if (error instanceof MissingArtifact) return undefined;
      throw error;
    }
    return Buffer.concat(pieces);
  }
}

function checkedBase(base: BaseRecord, range: RangeRecord, name: string): BaseRecord {
  if (base.rangeId !== range.id) throw new ArchiveError(`${name} belongs to another archive or range`);
  if (names.base(range.number, base.mark.index) === name) return base;
  throw new ArchiveError(`${name} is misplaced: it describes the snapshot at index ${base.mark.index}`);
}

export function checkFollows(range: RangeRecord, { header }: Segment, previous: string): void {
  if (header.previous === previous) return;
  const name = names.segment(range.number, header.sequence);
  throw new ArchiveError(
    `${name} does not follow the segment before it: the hash of its predecessor differs`,
  );
}

export function emptyTailOf({ id, lastIndex, anchor }: RangeRecord): Tail {
  return { sequence: 0, checksum: id, lastIndex, anchor, totalBytes: 0, lastMark: null, completeMs: 0 };
}

export function tailAfter({ header, checksum }: Omit<Segment, "body">): Tail {
  const { sequence, lastIndex, anchor, totalBytes, lastMark, completeMs } = header;
  return { sequence, checksum, lastIndex, anchor, totalBytes, lastMark, completeMs };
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
