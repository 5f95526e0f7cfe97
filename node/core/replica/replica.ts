// The replica is one member without network and disk. This file has its interface and its life cycle; replica-parts.ts
// connects its parts. raft-loop.ts drives Raft and the WAL, proposals/ puts requests into the log and waits for them, and
// apply-loop.ts applies what is committed. The replica uses the WAL, the engine, the clock and the network through ports
// with submit and completion calls, never promises, so that a real member and the simulator make the same
// `new Replica({...})`. It must not know sockets, files, gRPC or the texts of errors. It is tested by the simulator.
//
// Everything rests on this order: an entry is synced before its append is acknowledged, committed before it is applied, and
// applied before its proposer gets the result. The store is flushed behind the WAL (flusher.ts).

import { assert } from "../../lib/assert.ts";
import type { DefragmentOutcome, StoreGeneration } from "../../lib/backend.ts";
import type { NodeId } from "../../lib/ids.ts";
import { compatibleVersions } from "../../lib/version.ts";
import type { Message } from "../../wire/raft.ts";
import type { Applier } from "../apply/applier.ts";
import { nobody, type Requester } from "../auth/requester.ts";
import type { Lessor } from "../lease/lessor.ts";
import type { MembershipChange } from "../membership/change.ts";
import type { Members } from "../membership/members.ts";
import type { Store } from "../mvcc/store.ts";
import type { Status } from "../raft/raw-node.ts";
import type { RecentUsage } from "../usage/recent-usage.ts";
import type { WatchHub } from "../watch/watch-hub.ts";
import type { AppliedLog } from "./entry-feed.ts";
import type { Renewals } from "./leader/renewals.ts";
import { claimedDataVersion, minLeaseTtlSeconds, type ReplicaOptions, requestTimeoutMs } from "./options.ts";
import type { ProposalDone } from "./proposals/proposals.ts";
import type { Operation } from "./proposals/proposer.ts";
import type { ReadDone } from "./read-barrier.ts";
import { ReplicaParts } from "./replica-parts.ts";
import { SnapshotSource } from "./snapshot/snapshot-source.ts";
import type { AppliedState } from "./snapshot/snapshotter.ts";
import type { TimeMarks } from "./time-marks.ts";

type Lifecycle = "created" | "running" | "stopping" | "stopped";

export class Replica {
  readonly store: Store;
  readonly lessor: Lessor;
  readonly renewals: Renewals;
  readonly members: Members;
  readonly hub: WatchHub;
  readonly applier: Applier;
  readonly usage: RecentUsage;
  readonly #options: ReplicaOptions;
  readonly #parts: ReplicaParts;
  #lifecycle: Lifecycle = "created";

  /** Throws FatalError STORE_DAMAGED when store and log do not belong together. */
  constructor(options: ReplicaOptions) {
    this.#options = options;
    this.#parts = new ReplicaParts(options, this, () => this.#lifecycle === "running");
    this.renewals = this.#parts.renewals;
    const { machines } = this.#parts;
    this.members = machines.members;
    this.lessor = machines.lessor;
    this.store = machines.store;
    this.hub = machines.hub;
    this.applier = machines.applier;
    this.usage = machines.usage;
  }

  /** The etcd release that this member names as its own, such as "3.6.14". */
  get compatibleVersion(): string {
    return compatibleVersions[claimedDataVersion(this.#options, this.applier.dataVersion)];
  }

  /**
   * Begins. `onReady` runs once the member has applied an entry of its leader's term, and so everything that was
   * ever acknowledged before, and the cluster knows its name and client URLs.
   */
  start(onReady: () => void): void {
    assert(this.#lifecycle === "created", "a replica starts once");
    this.#lifecycle = "running";
    this.#parts.ownProposals.onPublished(() => {
      // The entries so far were replayed or caught up with, long after they were committed.
      this.#parts.timeMarks.note(this.appliedIndex, this.store.currentRevision);
      this.#parts.timeMarks.reset();
      onReady();
    });
    const { network } = this.#options;
    for (const { id, peerUrls } of this.members.list()) if (id !== this.nodeId) network.addPeer(id, peerUrls);
    if (this.members.isRemoved(this.nodeId)) this.#parts.onRemoved();
    this.#parts.loop.logBootstrap(() => {
      this.#parts.flusher.start();
      this.#parts.ownProposals.start();
      this.#parts.background.start();
      this.#parts.loop.start();
    });
  }

  /** Stops taking requests, makes everything applied durable, closes log and engine, then calls `done`. */
  stop(done: () => void): void {
    assert(this.#lifecycle === "running", "a running replica is stopped", { lifecycle: this.#lifecycle });
    this.#lifecycle = "stopping";
    this.#parts.ownProposals.stop();
    this.#parts.background.stop();
    this.#parts.proposer.stop();
    this.#parts.loop.stopReads();
    // Nothing more is applied, or a flush could begin, and save a snapshot, behind the last one.
    this.#parts.applyLoop.stop();
    // An earlier version of this program can then open the store.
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

  /** As the members are stored; false for a member that has not read of its own addition yet. */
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

  /** The applied entries in memory, as of this turn of the event loop. */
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

  /** Shorter TTLs are raised to this one. */
  get minLeaseTtlSeconds(): number {
    return minLeaseTtlSeconds(this.#options);
  }

  /** The last entry of the log on disk, committed or not. */
  get lastLogEntry(): { readonly term: number; readonly index: number } {
    const index = this.#parts.storage.lastIndex();
    return { term: this.#parts.storage.term(index) ?? 0, index };
  }

  /** Returns a function that tells whether the log has synced everything that it was given before this call. */
  markLog(): () => boolean {
    return this.#parts.loop.markLog();
  }

  /** Runs `fn` while no entry is applied in part: what has no revision, as a lease's keys, can be read then. */
  whenWhole(fn: () => void): void {
    this.#parts.applyLoop.whenWhole(fn);
  }

  /** A snapshot of another member is taking the place of what this one has. */
  get isInstalling(): boolean {
    return this.#parts.installation.isUnderWay;
  }

  /** Raft's own view. Progress is known to a leader only. */
  get raftStatus(): Status {
    return this.#parts.loop.rawNode.status();
  }

  /** Since when the member has been connected, on the replica's clock; undefined while it is out of reach. */
  activeSinceMs(id: NodeId): number | undefined {
    return this.#options.network.activeSinceMs(id);
  }

  /** `--max-learners`. */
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

  /** Makes everything applied so far durable in the store. */
  flush(done: () => void): void {
    this.#parts.flusher.flushAll(done);
  }

  /** The state that the engine holds. Undefined before the first flush, and while the engine holds part of an entry. */
  get flushedState(): AppliedState | undefined {
    return this.#parts.flusher.wholeState;
  }

  /** Gives the free space in the store's file back to the disk. The member goes on meanwhile. `done` runs once. */
  defragment(done: (outcome: DefragmentOutcome) => void): void {
    if (this.#lifecycle === "running") this.#parts.defragmenter.run(done);
    else done({ ok: false, reason: "interrupted" });
  }

  get isDefragmenting(): boolean {
    return this.#parts.defragmenter.isUnderWay;
  }

  /** Opens a snapshot of this moment. The caller must close it, because it holds compactions back. */
  openSnapshot(): SnapshotSource {
    return new SnapshotSource(this.#parts.overlay, this.store, this.#parts.appliedState());
  }

  /**
   * Puts a request into the log. `done` runs once: when the request was applied on this member, was refused before
   * it was proposed, or took too long (then it may still be applied later). `who` is held against what the request does
   * when it is applied.
   */
  propose(operation: Operation, done: ProposalDone, who: Requester = nobody): void {
    this.#parts.proposer.propose(operation, done, who);
  }

  /** Proposes what only a leader may decide: the request goes to Raft at once or not at all. */
  proposeAsLeader(operation: Operation, done: ProposalDone): void {
    this.#parts.proposer.proposeAsLeader(operation, done);
  }

  /**
   * Puts a membership change into the log. `done` runs once, as with `propose`; while another change is under way
   * Raft drops this one, and it times out.
   */
  proposeChange(change: MembershipChange, done: ProposalDone): void {
    this.#parts.proposer.proposeChange(change, done);
  }

  /** Asks Raft to make a voter the leader. Whether it came to that shows in `leader`. */
  transferLeadership(to: NodeId): void {
    if (this.#lifecycle !== "running") return;
    this.#parts.loop.rawNode.transferLeader(to);
    this.#parts.loop.driveSoon();
  }

  /** Calls back when a read may be served that reflects everything committed before this call. */
  readBarrier(done: ReadDone): void {
    if (this.#lifecycle === "running") this.#parts.loop.read(done);
    else done({ ok: false, reason: "stopped" });
  }

  /** Takes a MsgSnap and the store built from it. The store is installed if it is ahead, and discarded otherwise. */
  receiveSnapshot(message: Message, generation: StoreGeneration): void {
    if (this.#lifecycle === "running") this.#parts.installation.receive(message, generation);
    else generation.discard();
  }

  /** Keeps log entries behind `index` in memory until the returned function is called: a snapshot is on its way. */
  pinLog(index: number): () => void {
    return this.#parts.snapshotter.pin(index);
  }

  /** A message from another member, but a snapshot. Throws FatalError DATA_LOST when entries of this one are gone. */
  receive(message: Message): void {
    this.#parts.inbox.receive(message);
  }

  /** A message from somebody who says to be another member. It cannot end this one. */
  receiveUnproven(message: Message): void {
    this.#parts.inbox.receiveUnproven(message);
  }

  /** Messages to this peer were lost. */
  reportUnreachable(id: NodeId): void {
    this.#parts.peerReports.onUnreachable(id);
  }

  /** The process of this member has ended: its address refuses connections. */
  reportGone(id: NodeId): void {
    this.#parts.peerReports.onGone(id);
  }

  /** A snapshot (MsgSnap) to this peer arrived, or did not. `index` is that of the store which was sent. */
  reportSnapshot(id: NodeId, ok: boolean, index?: number): void {
    this.#parts.peerReports.onSnapshotSent(id, ok, index);
  }
}
