// The log's snapshots: every `snapshotCount` applied entries the `.snap` file and the log's snapshot record name a
// position that the store holds durably; older segments go, and the log in memory keeps only what slow followers
// may still ask for. Between two snapshots every flush releases the entries in memory that are beyond that and that no
// follower lacks; etcd 3.6 compacts its log in memory between snapshots, too.

import { utf8 } from "../../../lib/bytes.ts";
import { hexId, type NodeId } from "../../../lib/ids.ts";
import type { Logger } from "../../../lib/log.ts";
import type { Member } from "../../membership/member.ts";
import { encodeV2Document } from "../../membership/v2-document.ts";
import type { MemoryStorage } from "../../raft/memory-storage.ts";
import type { DurableState } from "../durable-state.ts";
import type { LogStore } from "../log-store.ts";

/** The applied state with the membership of the same moment. */
export interface AppliedState extends DurableState {
  readonly members: readonly Member[];
  readonly clusterVersion: string | undefined;
  /** As in Members; 0 by default. */
  readonly lowerings?: number;
}

export interface SnapshotterOptions {
  readonly nodeId: NodeId;
  readonly log: LogStore;
  readonly storage: MemoryStorage;
  readonly logger: Logger;
  readonly snapshotCount: number;
  readonly catchupEntries: number;
  /**
   * What the entries kept for slow followers may take. As much again comes at most until the next snapshot, and a
   * follower that needs more gets a snapshot.
   */
  readonly catchupBytesMax: number;
  /**
   * What they may take while a snapshot is on its way. Beyond it the oldest go all the same, and the follower, which
   * will miss them, is sent another snapshot.
   */
  readonly pinnedBytesMax: number;
  /**
   * Up to where Raft knows that entries are applied. It learns that for many entries at once, so it may be far
   * behind the store, and still reads those in between.
   */
  readonly raftAppliedIndex: () => number;
  /** Up to where each member has the log; empty unless this member leads. */
  readonly matchIndexes: () => readonly number[];
}

/** A member without others keeps only this much for one that may join. Beyond it, that one gets a snapshot. */
const loneBytesMax = 4 * 1024 * 1024;

/** A line that operators and tests look for. */
export const savedSnapshot = "saved snapshot to disk";

export class Snapshotter {
  readonly #options: SnapshotterOptions;
  #snapshotIndex: number;
  /**
   * Of the entries in memory, what the last snapshot kept, less what was released since. So the bytes in memory exceed it
   * by what came after that snapshot, which a start has to read. At the start all of them came after it.
   */
  #keptBytes = 0;
  #isSaving = false;
  #savedLowerings = 0;
  /** Indexes behind which somebody still needs every entry. */
  readonly #pins = new Set<{ readonly index: number }>();

  constructor(options: SnapshotterOptions, snapshotIndex: number) {
    this.#options = options;
    this.#snapshotIndex = snapshotIndex;
    // Entries after the snapshot that are not in memory were too large to be read, so the next one is due at once.
    if (options.storage.firstIndex() > snapshotIndex + 1) this.#keptBytes = Number.NEGATIVE_INFINITY;
  }

  /** The last entry that the newest snapshot holds. */
  get index(): number {
    return this.#snapshotIndex;
  }

  /** Keeps the entries behind `index` in memory until the returned function is called. */
  pin(index: number): () => void {
    const pin = { index };
    this.#pins.add(pin);
    return () => this.#pins.delete(pin);
  }

  /** A snapshot was received, and the log begins behind it. */
  restart(index: number): void {
    this.#snapshotIndex = index;
    this.#keptBytes = this.#options.storage.bytes;
  }

  /** The store holds `state` durably: saves a snapshot of it when enough came since the last one. */
  onFlushed(state: AppliedState): void {
    const { nodeId, log, storage, logger, snapshotCount } = this.#options;
    if (this.#isSaving) return;
    // A member of the lower version exits when it replays the entry that set the higher one, so no replay may include it.
    const { lowerings = 0 } = state;
    const isForced = lowerings > this.#savedLowerings && state.index > this.#snapshotIndex;
    this.#savedLowerings = lowerings;
    if (!isForced && !this.#isDue(state.index)) {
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
    const { index, term, confState } = state;
    const data = documentOf(state);
    log.saveSnapshot({ index, term, confState, data }, index, () => {
      this.#isSaving = false;
      this.#snapshotIndex = index;
      logger.info(savedSnapshot, { "snapshot-index": index });
      storage.createSnapshot(index, { confState, data });
      this.#compact(state);
      this.#pack(state);
    });
  }

  #isDue(index: number): boolean {
    const { storage, snapshotCount, catchupBytesMax } = this.#options;
    if (index - this.#snapshotIndex > snapshotCount) return true;
    return index > this.#snapshotIndex && storage.bytes - this.#keptBytes > catchupBytesMax;
  }

  /** Returns the last entry that need not stay in memory when the store holds `state`. */
  #lastUnneeded({ index, members }: AppliedState): number {
    const { storage, catchupEntries, catchupBytesMax, raftAppliedIndex } = this.#options;
    const pinned = [...this.#pins].map((pin) => pin.index);
    const bytesMax = members.length === 1 ? Math.min(catchupBytesMax, loneBytesMax) : catchupBytesMax;
    const wanted = Math.max(index - catchupEntries, storage.indexBeforeLast(bytesMax));
    // No further than the store, whatever came behind it meanwhile.
    return Math.min(wanted, index, raftAppliedIndex(), ...pinned);
  }

  #release(state: AppliedState): void {
    const { storage, matchIndexes } = this.#options;
    const lastIndex = Math.min(this.#lastUnneeded(state), ...matchIndexes());
    if (lastIndex < storage.firstIndex()) return;
    const bytesBefore = storage.bytes;
    storage.createSnapshot(state.index, { confState: state.confState, data: documentOf(state) });
    storage.compact(lastIndex);
    this.#keptBytes -= bytesBefore - storage.bytes;
  }

  #compact(state: AppliedState): void {
    const { storage, logger, raftAppliedIndex } = this.#options;
    this.#dropPins();
    // The first entry always goes, as in etcd: a member that joins from now on begins with a snapshot.
    const compactIndex = Math.max(Math.min(1, raftAppliedIndex()), this.#lastUnneeded(state));
    if (storage.firstIndex() <= compactIndex) {
      storage.compact(compactIndex);
      logger.debug("compacted Raft logs", { "compact-index": compactIndex });
    }
    this.#keptBytes = storage.bytes;
  }

  /** The applied entries that stay are read again only for a follower that is behind. */
  #pack({ index }: AppliedState): void {
    const { storage, raftAppliedIndex } = this.#options;
    storage.pack(Math.min(index, raftAppliedIndex()));
  }

  #dropPins(): void {
    const { storage, logger, pinnedBytesMax } = this.#options;
    const keptIndex = storage.indexBeforeLast(pinnedBytesMax);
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

function documentOf({ members, clusterVersion }: AppliedState): Uint8Array {
  return utf8(encodeV2Document(members, clusterVersion));
}
