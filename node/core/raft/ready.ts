// Describes the work that Raft hands to its driver, as plain data.

import type { NodeId } from "../../lib/ids.ts";
import type { Entry, HardState, Message, Snapshot } from "../../wire/raft.ts";

export type RaftState = "StateFollower" | "StateCandidate" | "StateLeader" | "StatePreCandidate";

/** State that is reported in log lines and metrics but never written to disk. */
export interface SoftState {
  readonly lead: NodeId;
  readonly state: RaftState;
}

/** A read that may be served once the state machine has applied everything up to `index`. */
export interface ReadState {
  readonly index: number;
  /** The bytes that `readIndex` was called with. */
  readonly context: Uint8Array;
}

/**
 * One round of work for the driver.
 *
 * Without async storage writes: the driver writes `hardState`, `entries` and `snapshot` in one step, durably if
 * `mustSync` is true. It may send `messages` at any time, but `messagesAfterAppend` only after the write. Then it
 * applies `committedEntries` and calls `advance`.
 *
 * With async storage writes: the driver sends `messages` right away and hands `storageMessages` to the two storage
 * threads. Each thread processes its messages in order, and delivers the `responses` of a message after the work is
 * done: to this member through `step`, to others over the network. The other fields only repeat what those messages
 * hold. There is no `advance`, and `messagesAfterAppend` is empty because these messages are responses of the append
 * message. The append thread installs snapshots, so apply work that was queued earlier may arrive after a snapshot.
 * The driver then skips the entries at or below the index of the state machine, conf changes included.
 */
export interface Ready {
  /** The new SoftState, or undefined if it has not changed. */
  readonly softState: SoftState | undefined;
  /** The new HardState, or undefined if it has not changed. */
  readonly hardState: HardState | undefined;
  readonly readStates: readonly ReadState[];
  /** The entries to append to the log on disk. They replace any existing entries from the first new index on. */
  readonly entries: readonly Entry[];
  /**
   * The driver installs this snapshot in place of the log and the state machine, and then appends `entries`: entries
   * that arrived right after the snapshot are in the same round. A round with a snapshot has no committed entries.
   */
  readonly snapshot: Snapshot | undefined;
  readonly committedEntries: readonly Entry[];
  /** The driver may send these messages immediately. */
  readonly messages: readonly Message[];
  /** Messages that acknowledge this Ready's writes. The driver must send them only after those writes. */
  readonly messagesAfterAppend: readonly Message[];
  /** With async storage writes, this holds at most one MsgStorageAppend, followed by at most one MsgStorageApply. */
  readonly storageMessages: readonly Message[];
  /**
   * True when the write must be durable before the driver continues. A changed commit index alone may reach the disk
   * later.
   */
  readonly mustSync: boolean;
}
