// Installs a snapshot (a whole store) from the leader, one at a time: it receives the store, lets Raft decide whether
// to use it, and then replaces this member's store between two entries. Tested by the simulator.

import { assert, must } from "../../../lib/assert.ts";
import type { StoreGeneration } from "../../../lib/backend.ts";
import type { Message } from "../../../wire/raft.ts";
import type { Overlay } from "../../mvcc/overlay/overlay.ts";
import type { AppliedPosition } from "../applied.ts";
import type { ApplyLoop } from "../apply-loop.ts";
import type { ConfChanges } from "../conf-changes.ts";
import { type DurableState, readDurableState } from "../durable-state.ts";
import type { Flusher } from "../flusher.ts";
import type { StateMachines } from "../machines.ts";
import type { Loop, ReplicaPorts } from "../options.ts";
import type { RaftNode } from "../raft-node.ts";
import type { Snapshotter } from "./snapshotter.ts";

interface Parts extends StateMachines {
  readonly overlay: Overlay;
  readonly applied: AppliedPosition;
  readonly raft: RaftNode;
  readonly applyLoop: ApplyLoop;
  readonly confChanges: ConfChanges;
  readonly flusher: Flusher;
  readonly snapshotter: Snapshotter;
  readonly loop: Loop;
}

export class SnapshotInstaller {
  readonly #ports: ReplicaPorts;
  readonly #parts: Parts;
  #received:
    | { readonly index: number; readonly generation: StoreGeneration; isInstalling: boolean }
    | undefined;

  constructor(ports: ReplicaPorts, parts: Parts) {
    this.#ports = ports;
    this.#parts = parts;
  }

  /** True from when Raft accepts a snapshot until it has replaced this member's store. */
  get isInProgress(): boolean {
    return this.#received?.isInstalling ?? false;
  }

  /** Handles a received store. It is installed if it is ahead of this member's state, and discarded otherwise. */
  receive(message: Message, generation: StoreGeneration): void {
    if (this.#received !== undefined || !this.#parts.loop.isRunning) {
      generation.discard();
      return;
    }
    const index = must(message.snapshot, "a snapshot message has a snapshot").metadata.index;
    this.#received = { index, generation, isInstalling: false };
    this.#parts.raft.rawNode.step(message);
    // If Raft accepts the snapshot, this calls `install`.
    this.#parts.loop.drive();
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
  install(message: Message, votes: readonly Message[]): void {
    const { log, logger } = this.#ports;
    const { raft, flusher, applyLoop, applied, snapshotter, loop } = this.#parts;
    const snapshot = must(message.snapshot, "what is installed is a snapshot");
    const { index, term, confState } = snapshot.metadata;
    const received = this.#received;
    assert(received !== undefined && received.index === index, "a snapshot comes with its store", { index });
    logger.info("applying snapshot", {
      "current-snapshot-index": snapshotter.index,
      "current-applied-index": applied.index,
      "incoming-leader-snapshot-index": index,
      "incoming-leader-snapshot-term": term,
    });
    received.isInstalling = true;
    applyLoop.hold();
    raft.holdResponses();
    log.installSnapshot({ index, term, confState, data: snapshot.data }, raft.hardState, () => {
      raft.storage.applySnapshot(snapshot);
      raft.onSynced(index);
    });
    log.append({ hardState: undefined, entries: message.entries }, () => {
      raft.storage.append(message.entries);
      flusher.hold(() => {
        if (!loop.isRunning) return;
        this.#replace(received.generation, { index, term, confState });
        this.#received = undefined;
        raft.releaseResponses([...message.responses, ...votes]);
        loop.apply();
        loop.drive();
      });
    });
  }

  #replace(generation: StoreGeneration, applied: DurableState): void {
    const { engine, logger } = this.#ports;
    const { overlay, members, lessor, store, applier, hub, raft, applyLoop } = this.#parts;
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
    for (const replaced of applyLoop.restart(applied)) raft.deliver(replaced.responses);
    this.#parts.flusher.restart(applied.index);
    this.#parts.snapshotter.restart(applied.index);
    hub.restored();
    this.#parts.confChanges.onMembersLoaded(peersBefore);
    logger.info("applied snapshot", {
      "current-snapshot-index": applied.index,
      "current-applied-index": applied.index,
      "incoming-leader-snapshot-index": applied.index,
      "incoming-leader-snapshot-term": applied.term,
    });
  }
}
