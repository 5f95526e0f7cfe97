// The replica is a member's deterministic core, without network or disk I/O. This file has its interface and lifecycle;
// replica-parts.ts wires its parts. raft-loop.ts drives Raft and the WAL, proposals/ proposes requests and waits for
// them, and apply-loop.ts applies committed entries. The replica uses the WAL, the engine, the clock and the network
// through interfaces with callbacks, never promises, so that a real member and the simulator construct the same `new
// Replica({...})`. It must not know sockets, files, gRPC or error texts. It is tested by the simulator.
//
// Everything rests on this order: an entry is synced before its append is acknowledged, committed before it is applied,
// and applied before its proposer gets the result. The store is never flushed ahead of the WAL (flusher.ts).

import { assert } from "../../lib/assert.ts";
import type { DefragmentOutcome, StoreGeneration } from "../../lib/backend.ts";
import type { NodeId } from "../../lib/ids.ts";
import { compatibleVersions } from "../../lib/version.ts";
import type { Message } from "../../wire/raft.ts";
import type { Applier } from "../apply/applier.ts";
import { anonymous, type Requester } from "../auth/requester.ts";
import type { Lessor } from "../lease/lessor.ts";
import type { MembershipChange } from "../membership/change.ts";
import type { Members } from "../membership/members.ts";
import type { Store } from "../mvcc/store.ts";
import type { Status } from "../raft/raw-node.ts";
import type { RecentUsage } from "../usage/recent-usage.ts";
import type { WatchHub } from "../watch/watch-hub.ts";
import type { AppliedLog } from "./entry-feed.ts";
import type { LeaseRenewals } from "./leader/renewals.ts";
import type { Maintenance } from "./maintenance/maintenance.ts";
import { minLeaseTtlSeconds, offeredDataVersion, type ReplicaOptions, requestTimeoutMs } from "./options.ts";
import type { ProposalDone } from "./proposals/proposals.ts";
import type { Operation } from "./proposals/proposer.ts";
import type { ReadDone } from "./read-barrier.ts";
import { ReplicaComponents } from "./replica-parts.ts";
import { SnapshotSource } from "./snapshot/snapshot-source.ts";
import type { AppliedState } from "./snapshot/snapshotter.ts";
import type { TimeMarks } from "./time-marks.ts";

type Lifecycle = "created" | "running" | "stopping" | "stopped";

export class Replica {
  readonly store: Store;
  readonly lessor: Lessor;
  readonly renewals: LeaseRenewals;
  readonly members: Members;
  readonly hub: WatchHub;
  readonly applier: Applier;
  readonly usage: RecentUsage;
  readonly maintenance: Maintenance;
  readonly #options: ReplicaOptions;
  readonly #parts: ReplicaComponents;
  #lifecycle: Lifecycle = "created";

  /** Throws FatalError STORE_DAMAGED when the store and the WAL do not match. */
  constructor(options: ReplicaOptions) {
    this.#options = options;
    this.#parts = new ReplicaComponents(options, this, () => this.#lifecycle === "running");
    this.renewals = this.#parts.renewals;
    this.maintenance = this.#parts.maintenance;
    const { machines } = this.#parts;
    this.members = machines.members;
    this.lessor = machines.lessor;
    this.store = machines.store;
    this.hub = machines.hub;
    this.applier = machines.applier;
    this.usage = machines.usage;
  }

  /** The etcd release that this member reports as its version, such as "3.6.14". */
  get compatibleVersion(): string {
    return compatibleVersions[offeredDataVersion(this.#options, this.applier.dataVersion)];
  }

  /**
   * Starts the replica. `onReady` runs once the member has applied an entry of its leader's term, and therefore every
   * write that was acknowledged before, and has published its name and client URLs.
   */
  start(onReady: () => void): void {
    assert(this.#lifecycle === "created", "a replica starts once");
    this.#lifecycle = "running";
    this.#parts.internalProposer.onPublished(() => {
      // The entries so far came from replay or catch-up, so their apply times say nothing about their commit times.
      this.#parts.timeMarks.note(this.appliedIndex, this.store.currentRevision);
      this.#parts.timeMarks.reset();
      onReady();
    });
    const { network } = this.#options;
    for (const { id, peerUrls } of this.members.list()) if (id !== this.nodeId) network.addPeer(id, peerUrls);
    if (this.members.isRemoved(this.nodeId)) this.#parts.onRemoved();
    this.#parts.loop.writeBootstrap(() => {
      this.#parts.flusher.start();
      this.#parts.internalProposer.start();
      this.#parts.background.start();
      this.maintenance.compactor.run();
      this.#parts.loop.start();
    });
  }

  /** Stops accepting requests, makes everything applied durable, closes the WAL and the engine, then calls `done`. */
  stop(done: () => void): void {
    assert(this.#lifecycle === "running", "a running replica is stopped", { lifecycle: this.#lifecycle });
    this.#lifecycle = "stopping";
    this.#parts.internalProposer.stop();
    this.#parts.background.stop();
    this.maintenance.stop();
    this.#parts.proposer.stop();
    this.#parts.loop.stopReads();
    // Stop applying first. Otherwise another flush could start, and save a snapshot, after the final flush.
    this.#parts.applyLoop.stop();
    // Merge all pending key index changes into the index, so that an earlier release can open the store.
    this.#parts.overlay.endPostponing();
    this.#parts.flusher.flushAll(() => {
      this.#lifecycle = "stopped";
      this.#parts.loop.stop();
      this.#parts.flusher.stop();
      this.#options.log.close(() => this.#options.engine.close(done));
    });
  }

  get isLeader(): boolean {
    return this.#parts.loop.isLeader;
  }

  /** The leader that this member knows, or `noNode`. */
  get leader(): NodeId {
    return this.#parts.loop.leader;
  }

  /** Whether the stored membership lists this member as a learner. False until it has applied its own addition. */
  get isLearner(): boolean {
    return this.members.get(this.nodeId)?.isLearner ?? false;
  }

  get nodeId(): NodeId {
    return this.#options.nodeId;
  }

  get clusterId(): bigint {
    return this.#options.contents.clusterId;
  }

  get term(): number {
    return this.#parts.loop.term;
  }

  get committedIndex(): number {
    return this.#parts.loop.committedIndex;
  }

  get appliedIndex(): number {
    return this.#parts.applyLoop.index;
  }

  /** The applied entries in memory. The view is valid only in the current event loop iteration. */
  get appliedLog(): AppliedLog {
    const { log } = this.#parts.loop.rawNode;
    return {
      appliedIndex: this.appliedIndex,
      firstIndex: log.firstIndex(),
      term: (index) => log.term(index),
      slice: (start, end, bytesMax) => log.slice(start, end, bytesMax),
    };
  }

  get timeMarks(): Omit<TimeMarks, "note" | "reset"> {
    return this.#parts.timeMarks;
  }

  /** The minimum lease TTL. Shorter TTLs are raised to it. */
  get minLeaseTtlSeconds(): number {
    return minLeaseTtlSeconds(this.#options);
  }

  /** The last entry in the WAL, committed or not. */
  get lastLogEntry(): { readonly term: number; readonly index: number } {
    const index = this.#parts.storage.lastIndex();
    return { term: this.#parts.storage.term(index) ?? 0, index };
  }

  /** Returns a function that says whether the WAL has synced all appends that were submitted before this call. */
  markWal(): () => boolean {
    return this.#parts.loop.markWal();
  }

  /** Runs `fn` while no entry is partly applied, so that unversioned state, such as a lease's keys, is consistent. */
  betweenEntries(fn: () => void): void {
    this.#parts.applyLoop.betweenEntries(fn);
  }

  /** True while a snapshot from the leader is replacing this member's store. */
  get isInstalling(): boolean {
    return this.#parts.installation.isInProgress;
  }

  /** Raft's status. Only a leader knows the progress of the members. */
  get raftStatus(): Status {
    return this.#parts.loop.rawNode.status();
  }

  /** Returns the time since which a peer is connected, on the replica's clock; undefined while it is unreachable. */
  activeSinceMs(id: NodeId): number | undefined {
    return this.#options.network.activeSinceMs(id);
  }

  /** The maximum number of learners (`--max-learners`). */
  get learnersMax(): number {
    return this.#options.learnersMax;
  }

  get heartbeatIntervalMs(): number {
    return this.#options.heartbeatIntervalMs;
  }

  /** How long a request may take. */
  get requestTimeoutMs(): number {
    return requestTimeoutMs(this.#options);
  }

  get pendingProposals(): number {
    return this.#parts.proposer.count;
  }

  get sizes(): { readonly sizeBytes: number; readonly sizeInUseBytes: number } {
    return this.#options.engine.size();
  }

  /** True while a prefix quota also limits the prefix's history: the store is filling up, and does not compact by itself. */
  get limitsHistory(): boolean {
    return this.maintenance.keeper === undefined && this.maintenance.space.hasInUse("historyLimitedAt");
  }

  /** Returns another member's leader priority. Only a leader knows it. */
  priorityOf(id: NodeId): number {
    return this.#parts.reports.others.get(id)?.priority ?? 0;
  }

  /** True while reads are likely to wait for the disk. */
  get isCold(): boolean {
    return this.#options.engine.readAhead?.isNeeded === true;
  }

  /** Makes everything applied so far durable in the store. */
  flush(done: () => void): void {
    this.#parts.flusher.flushAll(done);
  }

  /** The applied state on disk. Undefined before the first flush, and while the disk holds a partly applied entry. */
  get flushedState(): AppliedState | undefined {
    return this.#parts.flusher.flushedState;
  }

  /** Defragments the store, which releases free space to the file system. The member keeps serving. `done` runs once. */
  defragment(done: (outcome: DefragmentOutcome) => void): void {
    if (this.#lifecycle === "running") this.maintenance.defragmenter.run(done);
    else done({ ok: false, reason: "interrupted" });
  }

  get isDefragmenting(): boolean {
    return this.maintenance.defragmenter.isInProgress;
  }

  /** Opens a snapshot of the current state. The caller must close it, because it pauses compaction. */
  openSnapshot(): SnapshotSource {
    return new SnapshotSource(this.#parts.overlay, this.store, this.#parts.appliedState());
  }

  /**
   * Proposes a request. `done` runs once: when the request was applied on this member, was rejected before it was
   * proposed, or timed out (in which case it may still be applied later). The requester's permissions are checked when
   * the request is applied.
   */
  propose(operation: Operation, done: ProposalDone, requester: Requester = anonymous): void {
    this.#parts.proposer.propose(operation, done, requester);
  }

  /** Proposes a request that only the current leader may issue: Raft accepts it immediately or it fails. */
  proposeAsLeader(operation: Operation, done: ProposalDone): void {
    this.#parts.proposer.proposeAsLeader(operation, done);
  }

  /**
   * Proposes a membership change. `done` runs once, as with `propose`. While another change is in progress, Raft drops
   * this change, and it times out.
   */
  proposeChange(change: MembershipChange, done: ProposalDone): void {
    this.#parts.proposer.proposeChange(change, done);
  }

  /** Asks Raft to transfer leadership to a voter. `leader` shows whether the transfer succeeded. */
  transferLeadership(to: NodeId): void {
    if (this.#lifecycle !== "running") return;
    this.#parts.loop.rawNode.transferLeader(to);
    this.#parts.loop.driveSoon();
  }

  /** Calls `done` when a linearizable read may be served: everything committed before this call is applied. */
  readBarrier(done: ReadDone): void {
    if (this.#lifecycle === "running") this.#parts.loop.read(done);
    else done({ ok: false, reason: "stopped" });
  }

  /** Handles a MsgSnap and the store built from it, which is installed if it is newer than this member's state. */
  receiveSnapshot(message: Message, generation: StoreGeneration): void {
    if (this.#lifecycle === "running") this.#parts.installation.receive(message, generation);
    else generation.discard();
  }

  /** Keeps the Raft entries after `index` in memory while a snapshot is sent, until the returned function is called. */
  pinLog(index: number): () => void {
    return this.#parts.snapshotter.pin(index);
  }

  /** Handles a verified peer message other than MsgSnap. Throws FatalError DATA_LOST if this member has lost entries. */
  receive(message: Message): void {
    this.#parts.inbox.receive(message);
  }

  /** Handles a message from an unverified sender, which can never make this member exit. */
  receiveUnverified(message: Message): void {
    this.#parts.inbox.receiveUnverified(message);
  }

  /** Reports to Raft that messages to this peer were lost. */
  reportUnreachable(id: NodeId): void {
    this.#parts.peerReports.onUnreachable(id);
  }

  /** Reports that the process of peer `id` has exited: its address refuses connections. */
  reportGone(id: NodeId): void {
    this.#parts.peerReports.onGone(id);
  }

  /** Reports whether a snapshot (MsgSnap) was delivered to this peer. `index` is the sent snapshot's applied index. */
  reportSnapshot(id: NodeId, ok: boolean, index?: number): void {
    this.#parts.peerReports.onSnapshotSent(id, ok, index);
  }
}
