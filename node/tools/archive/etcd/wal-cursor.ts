// Tells which entries of a running member's WAL are committed. The WAL also has entries that a later leader overwrites, and
// entries that a received snapshot replaces, so an entry is pending until one of two things proves that it is committed:
// - A later HardState covers it.
// - The member has applied an entry with the index and term of this or a later pending entry.
// Only the positions of entries are kept in memory.

import { recordTypes } from "../../../storage/wal/frame.ts";
import { entryOfRecord, hardStateOfRecord } from "../../../storage/wal/records.ts";
import type { Segment } from "../../../storage/wal/segments.ts";
import { WireError } from "../../../wire/error.ts";
import type { Entry } from "../../../wire/raft.ts";
import { raftCodecs, type WalMetadata } from "../../../wire/raft-codec.ts";
import { UnknownEntryError } from "./errors.ts";
import type { WalFiles } from "./wal-files.ts";
import { LostRecordsError, type RecordPosition, type WalRecord, WalRecords } from "./wal-records.ts";

/** Bounds the memory for a leader that appends entries without a quorum. */
const pendingCountMax = 200_000;

export type EntryId = Pick<Entry, "index" | "term">;

/** A place to start reading. Every entry from `firstIndex` on is written after it, in its final version. */
export interface Checkpoint extends RecordPosition {
  readonly firstIndex: number;
}

interface Located extends EntryId, Pick<WalRecord, "segment" | "dataOffset"> {
  readonly bytes: number;
  readonly isRequest: boolean;
  /** The number of snapshot records that were read before the entry. */
  readonly snapshotCount: number;
}

/** The member has overwritten a committed entry, as --force-new-cluster can. */
export class RewrittenError extends Error {}

export function checkpointAt(segment: Segment): Checkpoint {
  return { segment, offset: 0, crc: undefined, firstIndex: Math.max(1, segment.firstIndex) };
}

export class WalCursor {
  readonly #records: WalRecords;
  /** The entries after `committedIndex`. Invariant: their indexes are consecutive, and end with `lastIndex`. */
  #pending: Located[] = [];
  /** The committed entries that `take` has not returned yet. */
  readonly #committed: Located[] = [];
  #nextIndex: number;
  #lastIndex: number;
  #committedIndex = 0;
  #lastRequestIndex: number | undefined;
  #metadata: WalMetadata | undefined;
  /** The last snapshot record above the commit index. It may be a received snapshot. */
  #snapshot: EntryId | undefined;
  #snapshotCount = 0;

  /** `take` returns the entries from `startIndex` on, which must not be below the checkpoint's first index. */
  constructor(files: WalFiles, checkpoint: Checkpoint, startIndex = Number.POSITIVE_INFINITY) {
    this.#records = new WalRecords(files, checkpoint);
    this.#lastIndex = checkpoint.firstIndex - 1;
    this.#nextIndex = startIndex;
  }

  /** The IDs of the member and its cluster, once the start of a segment has been read. */
  get metadata(): WalMetadata | undefined {
    return this.#metadata;
  }

  get lastIndex(): number {
    return this.#lastIndex;
  }

  get committedIndex(): number {
    return this.#committedIndex;
  }

  /** The index of the last committed entry with a request, if one has been read since the last received snapshot. */
  get lastRequestIndex(): number | undefined {
    return this.#lastRequestIndex;
  }

  /** The index of the next entry that `take` returns. */
  get nextIndex(): number {
    return this.#nextIndex;
  }

  /** The current position, unless a snapshot record before it is still undecided. */
  get checkpoint(): Checkpoint | undefined {
    if (this.#snapshot !== undefined) return undefined;
    return { ...this.#records.position, firstIndex: this.#lastIndex + 1 };
  }

  /** Reads a slice of the WAL. Returns false at its end. Throws LostRecordsError, RewrittenError or UnknownEntryError. */
  read(): boolean {
    return this.#records.read((record) => {
      try {
        this.#add(record);
      } catch (error) {
        if (!(error instanceof WireError)) throw error;
        throw new UnknownEntryError(`the WAL record after entry ${this.#lastIndex}: ${error.message}`);
      }
    });
  }

  /** Notes an entry that the member has applied. Call this only at the end of the WAL, where no overwrite is unread. */
  noteApplied(applied: EntryId): void {
    if (this.#isPending(applied)) this.#commit(applied.index);
  }

  /** Returns the next committed entries up to `lastIndex`. Throws LostRecordsError if the WAL lacks the next one. */
  take({ lastIndex, bytesMax }: { readonly lastIndex: number; readonly bytesMax: number }): Entry[] {
    if (this.#nextIndex <= this.#committedIndex && this.#committed[0]?.index !== this.#nextIndex)
      throw new LostRecordsError(`a snapshot from the leader has replaced entry ${this.#nextIndex}`);
    const entries: Entry[] = [];
    let bytes = 0;
    for (const located of this.#committed) {
      if (located.index !== this.#nextIndex || located.index > lastIndex || bytes >= bytesMax) break;
      entries.push(entryOfRecord(this.#records.reread(located, located.bytes)));
      bytes += located.bytes;
      this.#nextIndex++;
    }
    this.#committed.splice(0, entries.length);
    return entries;
  }

  #add(record: WalRecord): void {
    const { type, data } = record;
    if (type === recordTypes.entry) this.#addEntry(record);
    else if (type === recordTypes.state) this.#addHardState(hardStateOfRecord(data).commit);
    else if (type === recordTypes.snapshot) this.#addSnapshot(raftCodecs.WalSnapshot.decode(data));
    else if (type === recordTypes.metadata) this.#metadata = raftCodecs.WalMetadata.decode(data);
    else if (type !== recordTypes.crc)
      throw new UnknownEntryError(`the WAL record after entry ${this.#lastIndex} has type ${type}`);
  }

  #addEntry({ data, segment, dataOffset }: WalRecord): void {
    const entry = entryOfRecord(data);
    const { index, term } = entry;
    if (index <= this.#committedIndex)
      throw new RewrittenError(`its WAL overwrites the committed entry ${index}`);
    // A repeated index replaces that entry and all later ones. After a jump, the earlier ones are not of this log.
    const keptCount = index > this.#lastIndex + 1 ? 0 : index - (this.#pending[0]?.index ?? index);
    this.#pending.length = Math.max(0, keptCount);
    if (this.#pending.length >= pendingCountMax)
      throw new LostRecordsError(`the WAL has more than ${pendingCountMax} uncommitted entries`);
    const isRequest = entry.type === "EntryNormal" && entry.data.length > 0;
    const snapshotCount = this.#snapshotCount;
    this.#pending.push({ index, term, segment, dataOffset, bytes: data.length, isRequest, snapshotCount });
    this.#lastIndex = index;
  }

  #addSnapshot({ index, term }: EntryId): void {
    if (index <= this.#committedIndex) return;
    this.#snapshot = { index, term };
    this.#snapshotCount++;
  }

  #addHardState(commit: number): void {
    const snapshot = this.#snapshot;
    if (snapshot !== undefined && commit >= snapshot.index && !this.#isPending(snapshot)) {
      // The snapshot has replaced the log, so this HardState says nothing about the entries before it.
      const isAfter = (one: Located) =>
        one.snapshotCount === this.#snapshotCount && one.index > snapshot.index;
      this.#pending = this.#pending.filter(isAfter);
      this.#lastIndex = this.#pending.at(-1)?.index ?? snapshot.index;
      this.#lastRequestIndex = undefined;
    }
    // Only a snapshot can move the commit index past the last entry, even if its record was not read.
    if (commit > this.#lastIndex)
      [this.#pending, this.#lastIndex, this.#lastRequestIndex] = [[], commit, undefined];
    this.#commit(commit);
  }

  #isPending({ index, term }: EntryId): boolean {
    return this.#pending[index - (this.#pending[0]?.index ?? 0)]?.term === term;
  }

  #commit(index: number): void {
    if (index <= this.#committedIndex) return;
    this.#committedIndex = index;
    if (index >= (this.#snapshot?.index ?? 0)) this.#snapshot = undefined;
    for (const located of this.#pending.splice(0, index + 1 - (this.#pending[0]?.index ?? 0))) {
      if (located.isRequest) this.#lastRequestIndex = located.index;
      if (located.index >= this.#nextIndex) this.#committed.push(located);
    }
  }
}
