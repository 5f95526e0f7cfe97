// Knows where in the WAL's segments the entries of the Raft log are, so that a reader needs no search. A WAL can hold
// several entries with one index, because a new leader overwrites uncommitted ones. The index has only the latest.
//
// It is built by the read at startup, and extended by every append. It needs about four extents for each MiB.

import type { WalSpan } from "../../core/replica/log-store.ts";
import type { Entry } from "../../wire/raft.ts";
import type { Segment } from "./segments.ts";

type EntryId = Pick<Entry, "index" | "term">;

/** The bytes `[start, end)` of a segment, which consist of whole frames. */
export interface FramePlace {
  readonly segment: Segment;
  readonly start: number;
  readonly end: number;
  /** The running crc before the first frame. */
  readonly crc: number;
}

/** Frames that begin with the entries from `firstIndex` to `lastIndex`, in order. Later ones may be overwritten. */
export interface Extent extends FramePlace {
  readonly term: number;
  readonly firstIndex: number;
  readonly lastIndex: number;
}

type GrowingExtent = Extent & { end: number; lastIndex: number };

/** An extent is read and decoded at once. Only one with a single entry can be larger. */
const extentBytesMax = 256 * 1024;

export class WalIndex {
  /** Invariant: each extent's first index follows the last index of the one before. */
  #extents: GrowingExtent[];
  /** The last extent, unless an overwritten entry follows it in the segment. */
  #open: GrowingExtent | undefined;

  constructor(extents: readonly Extent[] = []) {
    this.#extents = extents.map((extent) => ({ ...extent }));
  }

  get extents(): readonly Extent[] {
    return this.#extents;
  }

  /** Hot path: it runs for every entry. */
  addEntry({ index, term }: EntryId, place: FramePlace): void {
    const open = this.#open;
    const continues = open?.lastIndex === index - 1 && open.term === term && open.segment === place.segment;
    if (continues && place.end - open.start <= extentBytesMax) {
      open.lastIndex = index;
      open.end = place.end;
      return;
    }
    this.#truncateFrom(index);
    this.#open = { ...place, term, firstIndex: index, lastIndex: index };
    this.#extents.push(this.#open);
  }

  /** A snapshot that does not match the entries came from the leader, and the entries before it may be uncommitted. */
  addSnapshot({ index, term }: EntryId): void {
    if (index < (this.#extents[0]?.firstIndex ?? 0) || this.#extents[this.#find(index)]?.term === term)
      return;
    this.#extents = [];
    this.#open = undefined;
  }

  /** Forgets the entries in the segments before `oldest`. */
  release(oldest: Segment): void {
    this.#extents = this.#extents.filter(({ segment }) => segment.sequence >= oldest.sequence);
  }

  /** Returns copies of the extents that hold a span, ending with its last entry. Returns none unless all are there. */
  extentsOf({ start, lastIndex, lastTerm }: WalSpan): Extent[] {
    const [first, last] = [this.#find(start), this.#find(lastIndex)];
    if (first < 0 || this.#extents[last]?.term !== lastTerm) return [];
    return this.#extents
      .slice(first, last + 1)
      .map((extent) => ({ ...extent, lastIndex: Math.min(extent.lastIndex, lastIndex) }));
  }

  /** Returns the position of the extent with an entry, or -1. */
  #find(index: number): number {
    return this.#extents.findLastIndex((one) => one.firstIndex <= index && index <= one.lastIndex);
  }

  /** Keeps only the entries that directly precede `index`. */
  #truncateFrom(index: number): void {
    while ((this.#extents.at(-1)?.firstIndex ?? Number.NEGATIVE_INFINITY) >= index) this.#extents.pop();
    const last = this.#extents.at(-1);
    if (last === undefined || last.lastIndex < index - 1) this.#extents = [];
    else last.lastIndex = index - 1;
  }
}
