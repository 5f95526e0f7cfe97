// Replays the WAL's records into its current content: the newest HardState, the snapshot records, and the entries that
// were not overwritten. A snapshot record above the commit index is ignored, so the valid snapshots are known only when
// everything is read. Until then, only the position of each entry in its segment is kept, because most entries are
// never needed. A real etcd's WAL can be larger than this member's memory, so the segments are not kept either.

import { must } from "../../lib/assert.ts";
import { emptyBytes, equalBytes } from "../../lib/bytes.ts";
import { Column } from "../../lib/collections/column.ts";
import { noNode } from "../../lib/ids.ts";
import { WireError } from "../../wire/error.ts";
import type { Entry, HardState } from "../../wire/raft.ts";
import { raftCodecs, type WalSnapshot } from "../../wire/raft-codec.ts";
import { Reader } from "../../wire/reader.ts";
import { type Frame, recordTypes } from "./frame.ts";
import { entryOfRecord, hardStateOfRecord } from "./records.ts";

export const emptyHardState: HardState = { term: 0, vote: noNode, commit: 0 };

/**
 * Entry data is copied into blocks, which are freed one by one as the Raft log is compacted. A very long log, most of
 * which will be compacted, uses blocks so large that malloc returns each freed block to the operating system.
 */
const blockBytes = { usual: 256 * 1024, ofLongLog: 33 * 1024 * 1024 } as const;
const longLogBytes = 128 * 1024 * 1024;

/** Consecutive entries of one term in one segment. `start` is the position of the first among all entries. */
interface Span {
  readonly start: number;
  readonly segment: number;
  readonly term: number;
}

export class WalReplay {
  /** The encoded metadata, which is the same in every segment. */
  metadata: Uint8Array = emptyBytes;
  hardState: HardState = emptyHardState;
  readonly snapshots: WalSnapshot[] = [];
  /** The index before the first entry. */
  baseIndex: number;
  /** The term at `baseIndex`; undefined when the WAL does not have it. */
  #baseTerm: number | undefined;
  /** The number of entries from `baseIndex + 1` on. A segment can hold a million, so each takes only 12 bytes here. */
  #count = 0;
  /** For each entry, its offset in its segment and its size. */
  readonly #starts = new Column(Float64Array);
  readonly #sizes = new Column(Int32Array);
  /** Invariant: every span has an entry. */
  readonly #spans: Span[] = [];
  /** A snapshot from the leader that will replace all earlier entries, once a later record shows that it was committed. */
  #pendingSnapshot: WalSnapshot | undefined;
  /** The ordinal, counted from the oldest segment, of the segment that is being read. */
  #segment = -1;
  #reader: Reader = new Reader(emptyBytes);

  /** `firstIndex` is the first index of the oldest segment. */
  constructor(firstIndex: number) {
    this.baseIndex = Math.max(0, firstIndex - 1);
    this.#baseTerm = firstIndex === 0 ? 0 : undefined;
  }

  get lastIndex(): number {
    return this.baseIndex + this.#count;
  }

  /** The term at `lastIndex`. Undefined when the WAL has no entry and no record of the term before its first one. */
  get lastTerm(): number | undefined {
    return this.termOf(this.lastIndex);
  }

  /** Signals that the following records come from the next segment. */
  beginSegment(): void {
    this.#segment++;
  }

  /**
   * Adds a record whose checksum was correct. Returns how it contradicts earlier records, or undefined when it does
   * not. Throws WireError when the data do not match the record's type, since the checksum does not cover the type.
   */
  add(bytes: Uint8Array, { type, dataStart, dataEnd }: Frame): string | undefined {
    if (type === recordTypes.entry) return this.#addEntry(bytes, dataStart, dataEnd);
    const data = bytes.subarray(dataStart, dataEnd);
    switch (type) {
      case recordTypes.metadata:
        return this.#addMetadata(data);
      case recordTypes.state:
        this.hardState = hardStateOfRecord(data);
        if (this.#pendingSnapshot !== undefined && this.hardState.commit >= this.#pendingSnapshot.index)
          this.#applyPendingSnapshot();
        return undefined;
      case recordTypes.snapshot:
        this.#addSnapshot(raftCodecs.WalSnapshot.decode(data));
        return undefined;
      case recordTypes.crc:
        return undefined;
      default:
        throw new WireError(0, "a known record type");
    }
  }

  /**
   * Returns the entries from `index` on. `load` returns the bytes of the segment at a position, and is called once for
   * each segment that is needed. The data of the entries are copies, so that they keep no segment in memory.
   */
  entriesFrom(index: number, load: (segment: number) => Uint8Array): Entry[] {
    const entries: Entry[] = [];
    let block = emptyBytes;
    let used = 0;
    const newBlockBytes = this.bytesFrom(index) > longLogBytes ? blockBytes.ofLongLog : blockBytes.usual;
    for (const entry of this.scan(index, this.lastIndex + 1, load)) {
      const { length } = entry.data;
      if (used + length > block.length) {
        block = new Uint8Array(Math.max(newBlockBytes, length));
        used = 0;
      }
      const data = block.subarray(used, used + length);
      data.set(entry.data);
      used += length;
      entries.push({ ...entry, data });
    }
    return entries;
  }

  /** Yields the entries in `[start, end)` that the WAL has. Each entry's data is valid only until the next step. */
  *scan(start: number, end: number, load: (segment: number) => Uint8Array): Generator<Entry> {
    let loaded = -1;
    let segment = emptyBytes;
    const count = Math.min(this.#count, end - this.baseIndex - 1);
    for (let i = Math.max(0, start - this.baseIndex - 1); i < count; i++) {
      const position = must(this.#spanAt(i), "an entry has no segment").segment;
      if (position !== loaded) {
        segment = load(position);
        loaded = position;
      }
      const offset = this.#starts.get(i);
      yield raftCodecs.Entry.decode(segment.subarray(offset, offset + this.#sizes.get(i)));
    }
  }

  /** Returns the size of the entries from `index` on. */
  bytesFrom(index: number): number {
    let bytes = 0;
    for (let i = Math.max(0, index - this.baseIndex - 1); i < this.#count; i++) {
      bytes += this.#sizes.get(i);
    }
    return bytes;
  }

  #addMetadata(data: Uint8Array): string | undefined {
    if (this.metadata.length > 0 && !equalBytes(this.metadata, data)) return "metadata of another log";
    this.metadata = data.slice();
    return undefined;
  }

  /** Adds an entry. At startup this method runs for every entry of the WAL, so it decodes only term and index. */
  #addEntry(bytes: Uint8Array, start: number, end: number): string | undefined {
    const { term, index } = this.#readEntryId(bytes, start, end);
    if (this.#pendingSnapshot !== undefined) this.#applyPendingSnapshot();
    if (index === 0) return "an entry with index 0";
    if (index > this.lastIndex + 1) return `entry ${index} after entry ${this.lastIndex}`;
    if (index <= this.baseIndex) this.#resetLog(index - 1, undefined);
    else if (index <= this.lastIndex) this.#truncate(index - this.baseIndex - 1);
    const last = this.#spans.at(-1);
    if (last?.term !== term || last.segment !== this.#segment)
      this.#spans.push({ start: this.#count, segment: this.#segment, term });
    this.#starts.set(this.#count, start);
    this.#sizes.set(this.#count++, end - start);
    return undefined;
  }

  /** Returns term and index of an encoded entry, and checks all of its fields. */
  #readEntryId(bytes: Uint8Array, start: number, end: number): { term: number; index: number } {
    if (this.#reader.bytes !== bytes) this.#reader = new Reader(bytes);
    const reader = this.#reader;
    reader.position = start;
    reader.end = end;
    let term = 0;
    let index = 0;
    while (reader.position < end) {
      const tag = reader.tag();
      if (tag === 16) term = reader.counter("a term");
      else if (tag === 24) index = reader.counter("an index");
      else if (tag === 34) reader.view();
      else if (tag !== 8 || reader.int32() !== 0) {
        // This is rare: the entry is a configuration change, or has a field that only the full decoder can check.
        return entryOfRecord(bytes.subarray(start, end));
      }
    }
    return { term, index };
  }

  /**
   * Adds a snapshot record. If the log does not have the entry at its index, or has it with another term, the snapshot
   * was received from a leader and replaces the log. The HardState that commits such a snapshot follows its record.
   * Without that HardState, a crash interrupted the installation, and the record is ignored.
   */
  #addSnapshot(snapshot: WalSnapshot): void {
    this.snapshots.push(snapshot);
    const { index, term } = snapshot;
    if (index < this.baseIndex || this.termOf(index) === term) return;
    if (index === this.baseIndex && this.#baseTerm === undefined) this.#baseTerm = term;
    else if (this.hardState.commit >= index) this.#resetLog(index, term);
    else this.#pendingSnapshot = snapshot;
  }

  #applyPendingSnapshot(): void {
    const { index, term } = must(this.#pendingSnapshot, "there is no snapshot that could replace the log");
    this.#pendingSnapshot = undefined;
    this.#resetLog(index, term);
  }

  #resetLog(baseIndex: number, baseTerm: number | undefined): void {
    this.baseIndex = baseIndex;
    this.#baseTerm = baseTerm;
    this.#truncate(0);
  }

  /** Drops all entries except the first `count`. */
  #truncate(count: number): void {
    this.#count = count;
    this.#spans.length = this.#spans.findLastIndex(({ start }) => start < count) + 1;
  }

  #spanAt(position: number): Span | undefined {
    return position < this.#count ? this.#spans.findLast(({ start }) => start <= position) : undefined;
  }

  /** Returns the term of the entry at `index`, or undefined if the WAL does not have it. */
  termOf(index: number): number | undefined {
    if (index === this.baseIndex) return this.#baseTerm;
    return this.#spanAt(index - this.baseIndex - 1)?.term;
  }
}
