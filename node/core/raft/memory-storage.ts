// Keeps the stable Raft log in memory: the entries that the WAL has made durable and that a leader may still have to
// send. Tests use it in place of a disk.

import { assert } from "../../lib/assert.ts";
import { emptyBytes } from "../../lib/bytes.ts";
import type { ConfState, Entry, HardState, Snapshot } from "../../wire/raft.ts";
import { emptyConfState } from "./conf-state.ts";
import { countWithin, encodedBytes, payloadBytesOf } from "./entry-size.ts";
import { PackedEntries } from "./packed-entries.ts";
import type { Storage } from "./storage.ts";

const noSnapshot: Snapshot = {
  data: emptyBytes,
  metadata: { confState: emptyConfState, index: 0, term: 0 },
};

export class MemoryStorage implements Storage {
  #hardState: HardState | undefined;
  #snapshot = noSnapshot;
  /** The index and term of the last compacted entry. */
  #compactedIndex = 0;
  #compactedTerm = 0;
  /** The oldest entries, packed into byte blocks. The entries in `#entries` follow them. */
  #packed = new PackedEntries();
  // Invariant: #entries[i].index === #packedIndex + 1 + i.
  #entries: Entry[] = [];
  /** The total data size of all retained entries. */
  #bytes = 0;
  #removedBytes = 0;

  initialState(): { hardState: HardState | undefined; confState: ConfState } {
    return { hardState: this.#hardState, confState: this.#snapshot.metadata.confState };
  }

  firstIndex(): number {
    return this.#compactedIndex + 1;
  }

  lastIndex(): number {
    return this.#packedIndex + this.#entries.length;
  }

  term(index: number): number | undefined {
    if (index === this.#compactedIndex) return this.#compactedTerm;
    if (index <= this.#packedIndex) return this.#packed.termAt(index - this.firstIndex());
    return this.#entries[index - this.#packedIndex - 1]?.term;
  }

  entries(start: number, end: number, bytesMax: number): readonly Entry[] | undefined {
    if (start <= this.#compactedIndex) return undefined;
    assert(end <= this.lastIndex() + 1, "entries beyond the end of the log", { end, last: this.lastIndex() });
    if (start <= this.#packedIndex) return this.#unpack(start, end, bytesMax);
    const from = start - this.#packedIndex - 1;
    const until = end - this.#packedIndex - 1;
    return this.#entries.slice(from, from + countWithin(this.#entries, from, until, bytesMax));
  }

  snapshot(): Snapshot {
    return this.#snapshot;
  }

  /** The total data size of all retained entries, in bytes. */
  get bytes(): number {
    return this.#bytes;
  }

  /** The data size of all entries so far, also those that were compacted or replaced by a snapshot. */
  get totalBytes(): number {
    return this.#removedBytes + this.#bytes;
  }

  /** Returns the lowest index after which the entries hold at most `bytesMax` bytes of data. */
  compactIndexFor(bytesMax: number): number {
    if (this.#bytes <= bytesMax) return this.#compactedIndex;
    let bytes = 0;
    for (let index = this.lastIndex(); index > this.#compactedIndex; index--) {
      bytes += this.#dataBytesAt(index);
      if (bytes > bytesMax) return index;
    }
    return this.#compactedIndex;
  }

  setHardState(hardState: HardState): void {
    this.#hardState = hardState;
  }

  /** Appends entries, and overwrites the log from the first new index on. Skips compacted and packed entries. */
  append(entries: readonly Entry[]): void {
    const first = entries[0];
    if (first === undefined) return;
    assert(first.index <= this.lastIndex() + 1, "an append leaves a gap", {
      first: first.index,
      last: this.lastIndex(),
    });
    const skip = Math.max(0, this.#packedIndex + 1 - first.index);
    if (skip >= entries.length) return;
    const kept = first.index + skip - this.#packedIndex - 1;
    if (kept < this.#entries.length) this.#bytes -= payloadBytesOf(this.#entries.slice(kept));
    this.#entries.length = kept;
    for (let i = skip; i < entries.length; i++) {
      const entry = entries[i] as Entry;
      this.#entries.push(entry);
      this.#bytes += entry.data.length;
    }
  }

  /** Removes the entries up to and including `index`. Returns "compacted" when they were removed before. */
  compact(index: number): "ok" | "compacted" {
    if (index <= this.#compactedIndex) return "compacted";
    assert(index <= this.lastIndex(), "compaction beyond the end of the log", {
      index,
      last: this.lastIndex(),
    });
    this.#compactedTerm = this.term(index) as number;
    const { totalBytes } = this;
    for (let one = this.firstIndex(); one <= index; one++) this.#bytes -= this.#dataBytesAt(one);
    this.#removedBytes = totalBytes - this.#bytes;
    if (index > this.#packedIndex) this.#entries = this.#entries.slice(index - this.#packedIndex);
    this.#packed.drop(Math.min(index, this.#packedIndex) - this.#compactedIndex);
    this.#compactedIndex = index;
    return "ok";
  }

  /**
   * Packs the entries up to and including `index` into byte blocks. They must be committed, since an append cannot
   * replace packed entries. Reading them costs a copy.
   */
  pack(index: number): void {
    this.#packed.push(this.#entries.splice(0, Math.max(0, index - this.#packedIndex)));
  }

  /** Creates the snapshot that `snapshot()` returns from now on. The log itself does not change. */
  createSnapshot(
    index: number,
    options: { readonly confState?: ConfState; readonly data: Uint8Array },
  ): Snapshot | "outOfDate" {
    if (index <= this.#snapshot.metadata.index) return "outOfDate";
    const term = this.term(index);
    assert(term !== undefined, "a snapshot of an entry that is not in the log", {
      index,
      last: this.lastIndex(),
    });
    const confState = options.confState ?? this.#snapshot.metadata.confState;
    this.#snapshot = { data: options.data, metadata: { confState, index, term } };
    return this.#snapshot;
  }

  /** Replaces the whole log by a snapshot received from a leader. */
  applySnapshot(snapshot: Snapshot): "ok" | "outOfDate" {
    const { index, term } = snapshot.metadata;
    const known = this.#snapshot.metadata.index;
    if (known !== 0 && known >= index) return "outOfDate";
    this.#snapshot = snapshot;
    this.#packed = new PackedEntries();
    this.#entries = [];
    this.#removedBytes += this.#bytes;
    this.#bytes = 0;
    this.#compactedIndex = index;
    this.#compactedTerm = term;
    return "ok";
  }

  /** The index of the last entry that is packed or compacted. */
  get #packedIndex(): number {
    return this.#compactedIndex + this.#packed.length;
  }

  #dataBytesAt(index: number): number {
    if (index <= this.#packedIndex) return this.#packed.dataBytesAt(index - this.firstIndex());
    return (this.#entries[index - this.#packedIndex - 1] as Entry).data.length;
  }

  /** Implements `entries` for a range that begins with a packed entry. */
  #unpack(start: number, end: number, bytesMax: number): readonly Entry[] {
    const entries: Entry[] = [];
    for (let index = start, bytes = 0; index < end; index++) {
      const entry =
        index <= this.#packedIndex
          ? this.#packed.entryAt(index - this.firstIndex(), index)
          : (this.#entries[index - this.#packedIndex - 1] as Entry);
      bytes += encodedBytes(entry);
      if (bytes > bytesMax && index > start) break;
      entries.push(entry);
    }
    return entries;
  }
}
