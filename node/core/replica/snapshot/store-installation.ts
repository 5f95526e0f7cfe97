// Installs a snapshot (a whole store) from the leader, one at a time: it receives the store, lets Raft decide whether
// to use it, and then replaces this member's store between two entries. Tested by the simulator.

import { assert, must } from "../../../lib/assert.ts";
import type { StoreGeneration } from "../../../lib/backend.ts";
import type { HardState, Message } from "../../../wire/raft.ts";
import type { Overlay } from "../../mvcc/overlay/overlay.ts";
import type { MemoryStorage } from "../../raft/memory-storage.ts";
import type { ApplyLoop } from "../apply-loop.ts";
import { type DurableState, readDurableState } from "../durable-state.ts";
import type { Flusher } from "../flusher.ts";
import type { StateMachines } from "../machines.ts";
import type { ReplicaOptions } from "../options.ts";
import type { Snapshotter } from "./snapshotter.ts";

export interface SnapshotInstallerDependencies
  extends StateMachines,
    Pick<ReplicaOptions, "nodeId" | "log" | "engine" | "network" | "logger"> {
  readonly overlay: Overlay;
  readonly storage: MemoryStorage;
  readonly applyLoop: ApplyLoop;
  readonly flusher: Flusher;
  readonly snapshotter: Snapshotter;
  readonly isRunning: () => boolean;
  /** Steps the MsgSnap and drives Raft synchronously, which calls `install` if Raft accepts the snapshot. */
  readonly offer: (message: Message) => void;
  /** Reports that the WAL is durable and committed up to this index. */
  readonly onSynced: (index: number) => void;
  /** Delivers responses to the local Raft node and to peers. */
  readonly deliver: (responses: readonly Message[]) => void;
  readonly drive: () => void;
  readonly onRemoved: () => void;
  /** Called after the installation, with the new applied index. */
  readonly onInstalled: (index: number) => void;
}

export class SnapshotInstaller {
  readonly #deps: SnapshotInstallerDependencies;
  #received:
    | {
        readonly index: number;
        readonly generation: StoreGeneration;
        isInstalling: boolean;
        /** WAL responses that are held back until the snapshot is installed. Raft's inflight limit bounds their number. */
        readonly held: Message[];
      }
    | undefined;

  constructor(deps: SnapshotInstallerDependencies) {
    this.#deps = deps;
  }

  /** True from when Raft accepts a snapshot until it has replaced this member's store. */
  get isInProgress(): boolean {
    return this.#received?.isInstalling ?? false;
  }

  /** Handles a received store. It is installed if it is ahead of this member's state, and discarded otherwise. */
  receive(message: Message, generation: StoreGeneration): void {
    if (this.#received !== undefined) {
      generation.discard();
      return;
    }
    const index = must(message.snapshot, "a snapshot message has a snapshot").metadata.index;
    this.#received = { index, generation, isInstalling: false, held: [] };
    this.#deps.offer(message);
    // If the installation has not started, Raft has ignored the snapshot.
    if (this.#received?.isInstalling === false) {
      this.#received = undefined;
      generation.discard();
    }
  }

  /**
   * Installs the snapshot of this MsgStorageAppend, and then sends its responses and `votes`. This order is crash-safe:
   * first the received store is durable and marked as pending (see StoreGeneration), then the WAL restarts after the
   * snapshot, and then the new store replaces the old one, between two entries.
   */
  install(message: Message, hardState: HardState, votes: readonly Message[]): void {
    const { log, storage, flusher, applyLoop, logger, snapshotter } = this.#deps;
    const snapshot = must(message.snapshot, "what is installed is a snapshot");
    const { index, term, confState } = snapshot.metadata;
    const received = this.#received;
    assert(received !== undefined && received.index === index, "a snapshot comes with its store", { index });
    logger.info("applying snapshot", {
      "current-snapshot-index": snapshotter.index,
      "current-applied-index": applyLoop.index,
      "incoming-leader-snapshot-index": index,
      "incoming-leader-snapshot-term": term,
    });
    received.isInstalling = true;
    applyLoop.hold();
    log.installSnapshot({ index, term, confState, data: snapshot.data }, hardState, () => {
      storage.applySnapshot(snapshot);
      this.#deps.onSynced(index);
    });
    log.append({ hardState: undefined, entries: message.entries }, () => {
      storage.append(message.entries);
      flusher.hold(() => {
        if (!this.#deps.isRunning()) return;
        this.#replace(received.generation, { index, term, confState });
        this.#received = undefined;
        this.#deps.deliver([...message.responses, ...votes, ...received.held]);
        this.#deps.drive();
      });
    });
  }

  /**
   * Holds WAL responses during an installation, because Raft must learn of the snapshot before any entry after it.
   * Responses for earlier entries then arrive late, which only repeats what the snapshot says. Returns true if held.
   */
  holdResponses(responses: readonly Message[]): boolean {
    if (this.#received?.isInstalling !== true) return false;
    this.#received.held.push(...responses);
    return true;
  }

  #replace(generation: StoreGeneration, applied: DurableState): void {
    const { engine, overlay, network, logger, members, lessor, store, applier, hub } = this.#deps;
    engine.install(generation);
    logger.info("applySnapshot: opened snapshot backend");
    overlay.reset();
    const stored = readDurableState(overlay);
    assert(stored?.index === applied.index, "the store is at the snapshot's index", {
      stored: stored?.index,
      index: applied.index,
    });
    const peersBefore = members.list();
    members.restored();
    lessor.restored();
    store.restored();
    applier.alarms.restored();
    applier.auth.restored();
    for (const replaced of this.#deps.applyLoop.restart(applied)) this.#deps.deliver(replaced.responses);
    this.#deps.flusher.restart(applied.index);
    this.#deps.snapshotter.restart(applied.index);
    hub.restored();
    for (const { id } of peersBefore) if (members.get(id) === undefined) network.removePeer(id);
    for (const { id, peerUrls } of members.list()) {
      if (id === this.#deps.nodeId) continue;
      network.addPeer(id, peerUrls);
      network.updatePeer(id, peerUrls);
    }
    if (members.isRemoved(this.#deps.nodeId)) this.#deps.onRemoved();
    logger.info("applied snapshot", {
      "current-snapshot-index": applied.index,
      "current-applied-index": applied.index,
      "incoming-leader-snapshot-index": applied.index,
      "incoming-leader-snapshot-term": applied.term,
    });
    this.#deps.onInstalled(applied.index);
  }
}
