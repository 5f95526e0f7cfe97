// The interface through which Raft reads the stable part of the log: the entries on disk, or the driver's in-memory
// copy of them. Raft never writes to it. The code that processes a Ready or a MsgStorageAppend does.

import type { ConfState, Entry, HardState, Snapshot } from "../../wire/raft.ts";

export interface Storage {
  /** Returns the state persisted before this start. `hardState` is undefined on a new member. */
  initialState(): { readonly hardState: HardState | undefined; readonly confState: ConfState };

  /**
   * Returns the lowest index that `entries` can return: one more than that of the last compacted or snapshotted entry.
   */
  firstIndex(): number;

  /** Returns the highest stable index, or `firstIndex() - 1` when there are no entries. */
  lastIndex(): number;

  /** Returns the term of the entry at `index`, or undefined outside of [firstIndex - 1, lastIndex]. */
  term(index: number): number | undefined;

  /**
   * Returns the entries of [start, end), up to `bytesMax` encoded bytes but at least one if the range is not empty.
   * Returns undefined when `start` was compacted. `end` is at most lastIndex() + 1. The caller does not modify the
   * entries.
   */
  entries(start: number, end: number, bytesMax: number): readonly Entry[] | undefined;

  /** Returns the latest snapshot, or undefined when there is none to send at the moment. Raft then asks again later. */
  snapshot(): Snapshot | undefined;
}
