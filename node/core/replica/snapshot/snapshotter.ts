// Raft log snapshots: every `snapshotCount` applied entries, the `.snap` file and the WAL's snapshot record are written
// for an index that the store holds durably. Older WAL segments are released, and the Raft log in memory keeps only
// what slow followers may still need. Between snapshots, every flush releases the in-memory entries beyond that window
// that no follower lacks; etcd 3.6 also compacts its in-memory log between snapshots.
//
// The window shrinks to `catchupBytesMin` while every member and every reader has its entries. Followers learn that from
// the leader, so whichever of them leads next has the whole window for a member that lags.

import { utf8 } from "../../../lib/bytes.ts";
import { hexId } from "../../../lib/ids.ts";
import { encodeV2Document } from "../../membership/v2-document.ts";
import type { AppliedState } from "../applied.ts";
import type { MemberReports } from "../leader/member-reports.ts";
import type { ReplicaOptions, ReplicaSettings } from "../options.ts";
import type { RaftNode } from "../raft-node.ts";

type Options = ReplicaSettings & Pick<ReplicaOptions, "nodeId" | "log" | "logger" | "random">;
type Raft = Pick<RaftNode, "storage" | "appliedIndex" | "matchIndexes">;

export interface LogReader {
  readonly nextIndex: number;
}

interface Parts {
  readonly raft: Raft;
  readonly reports: Pick<MemberReports, "replicatedIndex">;
}

/** The log message for a saved snapshot. Administrators and tests search for this text. */
export const savedSnapshot = "saved snapshot to disk";

export class Snapshotter {
  readonly #options: Options;
  readonly #raft: Raft;
  readonly #reports: Parts["reports"];
  #snapshotIndex: number;
  /** `storage.totalBytes` at the last snapshot. A restart must read the entries after it. */
  #snapshotBytes = 0;
  /** The flushes of the catch-up window with `storage.totalBytes` at their time, and first the last one before it. */
  #window: { readonly index: number; readonly bytes: number }[];
  /** The size of the entries after the last snapshot at which the next one is due. */
  #dueBytes: number;
  #isSaving = false;
  #savedDowngradeCount = 0;
  /** The indexes of the snapshots that are being sent. The entries after each index must stay in memory. */
  readonly #pins = new Set<{ readonly index: number }>();
  readonly #readers = new Set<LogReader>();

  constructor(options: Options, { raft, reports }: Parts, snapshotIndex: number) {
    this.#options = options;
    this.#raft = raft;
    this.#reports = reports;
    this.#snapshotIndex = snapshotIndex;
    this.#window = [{ index: snapshotIndex, bytes: 0 }];
    this.#dueBytes = this.#drawDueBytes();
    // Entries after the snapshot that are not in memory were too large to load, so the next snapshot is due
    // immediately.
    if (raft.storage.firstIndex() > snapshotIndex + 1) this.#snapshotBytes = Number.NEGATIVE_INFINITY;
  }

  /** The index of the newest snapshot. */
  get index(): number {
    return this.#snapshotIndex;
  }

  /** Keeps the entries after `index` in memory until the returned function is called. */
  pin(index: number): () => void {
    const pin = { index };
    this.#pins.add(pin);
    return () => this.#pins.delete(pin);
  }

  /** Keeps a reader's next entries in memory as for a follower, within the window, until the returned function is called. */
  addReader(reader: LogReader): () => void {
    this.#readers.add(reader);
    return () => this.#readers.delete(reader);
  }

  /** Resets the state after a snapshot at `index` was received. The Raft log now begins after that index. */
  restart(index: number): void {
    this.#snapshotIndex = index;
    this.#snapshotBytes = this.#raft.storage.totalBytes;
    this.#window = [{ index, bytes: this.#snapshotBytes }];
  }

  /** Called when the store holds `state` durably. Saves a snapshot if enough entries have accumulated. */
  onFlushed(state: AppliedState): void {
    const { nodeId, log, logger, snapshotCount } = this.#options;
    const releaseIndex = this.#options.keepsWindowInWal ? this.#advanceWindow(state.index) : state.index;
    if (this.#isSaving) return;
    // A downgrade forces a snapshot: an older release exits if it replays the entry that set the higher version.
    const { downgradeCount = 0 } = state;
    const isForced = downgradeCount > this.#savedDowngradeCount && state.index > this.#snapshotIndex;
    this.#savedDowngradeCount = downgradeCount;
    if (!isForced && !this.isDue(state.index)) {
      this.#release(state);
      this.#pack(state);
      return;
    }
    logger.info("triggering snapshot", {
      "local-member-id": hexId(nodeId),
      "local-member-applied-index": state.index,
      "local-member-snapshot-index": this.#snapshotIndex,
      "local-member-snapshot-count": snapshotCount,
      "snapshot-forced": isForced,
    });
    this.#isSaving = true;
    this.#dueBytes = this.#drawDueBytes();
    const { index, term, confState } = state;
    const data = snapshotDataOf(state);
    log.saveSnapshot({ index, term, confState, data }, releaseIndex, () => {
      this.#isSaving = false;
      this.#snapshotIndex = index;
      logger.info(savedSnapshot, { "snapshot-index": index });
      this.#raft.storage.createSnapshot(index, { confState, data });
      this.#compact(state);
      this.#pack(state);
    });
  }

  /** Returns true if a flush up to `index` is followed by a snapshot. */
  isDue(index: number): boolean {
    if (index - this.#snapshotIndex > this.#options.snapshotCount) return true;
    return (
      index > this.#snapshotIndex && this.#raft.storage.totalBytes - this.#snapshotBytes > this.#dueBytes
    );
  }

  /**
   * Records a flush, and returns an index at or just before the start of the catch-up window. The WAL keeps the entries
   * from there on for a reader that reconnects, because they may have left the memory.
   */
  #advanceWindow(index: number): number {
    const { snapshotCatchupEntries, catchupBytesMax } = this.#options;
    const window = this.#window;
    const bytes = this.#raft.storage.totalBytes;
    const oldest = { index: index - snapshotCatchupEntries, bytes: bytes - catchupBytesMax };
    if (index !== window.at(-1)?.index) window.push({ index, bytes });
    while (window[1] !== undefined && (window[1].index <= oldest.index || window[1].bytes <= oldest.bytes))
      window.shift();
    return Math.max(oldest.index, window[0]?.index ?? 0);
  }

  /** A snapshot stops the WAL while it deletes a segment, so the members should not take theirs at the same entry. */
  #drawDueBytes(): number {
    const { catchupBytesMax, random } = this.#options;
    return catchupBytesMax - random.below(Math.ceil(catchupBytesMax / 4));
  }

  /** Returns the highest index up to which the Raft log in memory may be compacted once `state` is durable. */
  #compactableIndex({ index, members }: AppliedState): number {
    const { snapshotCatchupEntries, catchupBytesMin, catchupBytesMax, keepsWindowInWal } = this.#options;
    // A reader that reconnects needs the window in one of the two places.
    const mayShrink = keepsWindowInWal || members.length === 1;
    const { storage } = this.#raft;
    const pinned = [...this.#pins].map((pin) => pin.index);
    const read = [...this.#readers].map(({ nextIndex }) => nextIndex - 1);
    const needless = Math.min(
      this.#reports.replicatedIndex,
      ...read,
      storage.compactIndexFor(catchupBytesMin),
    );
    const wanted = Math.max(
      index - snapshotCatchupEntries,
      storage.compactIndexFor(catchupBytesMax),
      mayShrink ? needless : 0,
    );
    // Never release entries beyond the flushed index, even if more were appended meanwhile.
    return Math.min(wanted, index, this.#raft.appliedIndex, ...pinned);
  }

  #release(state: AppliedState): void {
    const { storage, matchIndexes } = this.#raft;
    const lastIndex = Math.min(this.#compactableIndex(state), ...matchIndexes);
    if (lastIndex < storage.firstIndex()) return;
    storage.createSnapshot(state.index, { confState: state.confState, data: snapshotDataOf(state) });
    storage.compact(lastIndex);
  }

  #compact(state: AppliedState): void {
    const { storage } = this.#raft;
    this.#dropPins();
    // The first entry is always compacted, as in etcd, so a member that joins from now on starts from a snapshot.
    const compactIndex = Math.max(Math.min(1, this.#raft.appliedIndex), this.#compactableIndex(state));
    if (storage.firstIndex() <= compactIndex) {
      storage.compact(compactIndex);
      this.#options.logger.debug("compacted Raft logs", { "compact-index": compactIndex });
    }
    this.#snapshotBytes = storage.totalBytes;
  }

  /** Packs the retained applied entries into byte blocks, since only a lagging follower needs them again. */
  #pack({ index }: AppliedState): void {
    this.#raft.storage.pack(Math.min(index, this.#raft.appliedIndex));
  }

  #dropPins(): void {
    const { logger, pinnedBytesMax } = this.#options;
    const { storage } = this.#raft;
    const keptIndex = storage.compactIndexFor(pinnedBytesMax);
    for (const pin of this.#pins) {
      if (pin.index >= keptIndex) continue;
      this.#pins.delete(pin);
      logger.warn("gave up log entries that a snapshot on its way needs behind it", {
        "snapshot-index": pin.index,
        "log-bytes": storage.bytes,
        "log-bytes-max": pinnedBytesMax,
      });
    }
  }
}

function snapshotDataOf({ members, clusterVersion }: AppliedState): Uint8Array {
  return utf8(encodeV2Document(members, clusterVersion));
}
