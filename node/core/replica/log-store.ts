// The replica's interface to its WAL. It uses completion callbacks instead of promises.

import type { NodeId } from "../../lib/ids.ts";
import type { ConfState, Entry, HardState } from "../../wire/raft.ts";

export interface LogAppend {
  readonly hardState: HardState | undefined;
  /** Consecutive entries, which may overwrite a suffix that was appended before. */
  readonly entries: readonly Entry[];
}

export interface LogSnapshot {
  readonly index: number;
  readonly term: number;
  readonly confState: ConfState;
  /** The v2 membership JSON that goes into the `.snap` file, never empty. */
  readonly data: Uint8Array;
}

export interface LogStore {
  /**
   * Appends to the WAL. With `done` it requests a sync, and `done` runs when this append and all earlier appends are
   * durable; completions run in submission order. Without `done` nothing is written until a later request
   * needs a sync.
   */
  append(append: LogAppend, done?: () => void): void;
  /**
   * Writes and syncs the `.snap` file, then a snapshot record and the newest HardState. Then it releases the segments
   * that lie entirely below `releaseIndex`, and calls `done`.
   */
  saveSnapshot(snapshot: LogSnapshot, releaseIndex: number, done: () => void): void;
  /**
   * Replaces the whole WAL with a snapshot from the leader: writes and syncs the `.snap` file, a snapshot record and
   * the HardState that commits it. Then it releases all earlier segments, and calls `done`.
   */
  installSnapshot(snapshot: LogSnapshot, hardState: HardState, done: () => void): void;
  /** Finishes the submitted writes, syncs them, and closes the WAL. */
  close(done: () => void): void;
}

/** The contents of the WAL when it was opened. */
export interface LogContents {
  readonly clusterId: bigint;
  readonly nodeId: NodeId;
  readonly hardState: HardState;
  /** The newest snapshot at or below the committed index; index 0 when there is none. */
  readonly snapshot: LogSnapshot;
  /**
   * The consecutive entries after the snapshot's index. The replica empties this array when it starts, because this
   * object lives as long as the member and would keep compacted entries in memory.
   */
  readonly entries: Entry[];
  /** The last index whose entry was loaded without its data, because the store has applied it and the data is large. */
  readonly omittedIndex?: number;
}

/** A range of the WAL: the entries from `start` to `lastIndex`, which must be committed and synced. */
export interface WalSpan {
  readonly start: number;
  readonly lastIndex: number;
  readonly lastTerm: number;
}
