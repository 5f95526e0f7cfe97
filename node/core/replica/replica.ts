// The replica: one member without network and disk. This file is its face and its wiring. The parts: raft-loop.ts
// drives Raft and the log, proposer.ts puts requests into the log and waits for them, apply-loop.ts applies what is
// committed. The replica talks to log, engine, clock and network through ports by submit and completion calls, never
// promises, so that a real member and the simulator make the same `new Replica({...})`. It must not know sockets,
// files, gRPC or the texts of errors. Tested by the simulator.
//
// The order that everything rests on: an entry is appended and synced before its append is answered for, committed
// before it is applied, applied before its proposer hears of it; the store is flushed behind the log (flusher.ts).

import { assert } from "../../lib/assert.ts";
import type { DefragmentOutcome, StoreGeneration } from "../../lib/backend.ts";
import type { NodeId } from "../../lib/ids.ts";
import type { Message } from "../../wire/raft.ts";
import type { Applier } from "../apply/applier.ts";
import { nobody, type Requester } from "../auth/requester.ts";
import type { Lessor } from "../lease/lessor.ts";
import type { MembershipChange } from "../membership/change.ts";
import type { Members } from "../membership/members.ts";
import { Overlay } from "../mvcc/overlay/overlay.ts";
import type { Store } from "../mvcc/store.ts";
import type { MemoryStorage } from "../raft/memory-storage.ts";
import type { Status } from "../raft/raw-node.ts";
import type { WatchHub } from "../watch/watch-hub.ts";
import { ApplyLoop } from "./apply-loop.ts";
import { Background } from "./background.ts";
import { ConfChanges } from "./conf-changes.ts";
import { Defragmenter } from "./defragmenter.ts";
import { type DurableState, readDurableState, writeConfState } from "./durable-state.ts";
import { Flusher } from "./flusher.ts";
import { Inbox } from "./inbox.ts";
import { Renewals } from "./leader/renewals.ts";
import { createMachines, type Machines } from "./machines.ts";
import { type ReplicaOptions, requestTimeoutMs } from "./options.ts";
import { PeerReports } from "./peer-reports.ts";
import { OwnProposals } from "./proposals/own-proposals.ts";
import type { ProposalDone } from "./proposals/proposals.ts";
import { type Operation, Proposer } from "./proposals/proposer.ts";
import { RequestIds } from "./proposals/request-ids.ts";
import { RaftLoop } from "./raft-loop.ts";
import type { ReadDone } from "./read-barrier.ts";
import { type Recovered, recover } from "./recover.ts";
import { SnapshotSource } from "./snapshot/snapshot-source.ts";
import { type AppliedState, Snapshotter } from "./snapshot/snapshotter.ts";
import { StoreInstallation } from "./snapshot/store-installation.ts";

/** How long a member that was removed goes on, so that the others hear that its removal is committed. */
const removedLingerMs = 1000;

type Lifecycle = "created" | "running" | "stopping" | "stopped";

export class Replica {
  readonly store: Store;
  readonly lessor: Lessor;
  readonly renewals: Renewals;
  readonly members: Members;
  readonly hub: WatchHub;
  readonly applier: Applier;
  readonly #options: ReplicaOptions;
  readonly #overlay: Overlay;
  readonly #storage: MemoryStorage;
  readonly #applyLoop: ApplyLoop;
  readonly #snapshotter: Snapshotter;
  readonly #flusher: Flusher;
  readonly #installation: StoreInstallation;
  readonly #loop: RaftLoop;
  readonly #proposer: Proposer;
  readonly #ownProposals: OwnProposals;
  readonly #peerReports: PeerReports;
  readonly #inbox: Inbox;
  readonly #background: Background;
  readonly #defragmenter: Defragmenter;
  readonly #isRunning = (): boolean => this.#lifecycle === "running";
  #lifecycle: Lifecycle = "created";

  /** Throws FatalError STORE_DAMAGED when store and log do not belong together. */
  constructor(options: ReplicaOptions) {
    this.#options = options;
    this.#overlay = new Overlay(options.engine, options.postponing);
    const recovered = recover(options.contents, options.bootstrap, readDurableState(this.#overlay));
    this.#storage = recovered.storage;

    const machines = createMachines(this.#overlay, options, () => this.#background.onSyncWanted());
    this.members = machines.members;
    this.lessor = machines.lessor;
    this.store = machines.store;
    this.hub = machines.hub;
    this.applier = machines.applier;

    // The parts call each other. Those made first reach the later ones through functions, which run only after `start`.
    this.renewals = new Renewals(options, {
      lessor: this.lessor,
      isLeader: () => this.isLeader,
      readBarrier: (done) => this.readBarrier(done),
    });
    const requestIds = new RequestIds(options.nodeId, options.startMs);
    this.#applyLoop = this.#createApplyLoop(recovered.applied);
    this.#snapshotter = this.#createSnapshotter();
    this.#flusher = this.#createFlusher(recovered.applied.index);
    this.#installation = this.#createInstallation(machines);
    this.#loop = this.#createLoop(recovered, requestIds);

    const parts = {
      machines,
      requestIds,
      applyLoop: this.#applyLoop,
      loop: this.#loop,
      isRunning: this.#isRunning,
    };
    this.#proposer = new Proposer(options, parts);
    this.#ownProposals = new OwnProposals(options, { ...parts, replica: this });
    this.#peerReports = new PeerReports(options, parts);
    this.#inbox = this.#createInbox();
    this.#background = this.#createBackground();
    this.#defragmenter = new Defragmenter(options);
  }

  /**
   * Begins. `onReady` runs once the member has applied an entry of its leader's term, and so everything that was
   * ever acknowledged before, and the cluster knows its name and client URLs.
   */
  start(onReady: () => void): void {
    assert(this.#lifecycle === "created", "a replica starts once");
    this.#lifecycle = "running";
    this.#ownProposals.onPublished(onReady);
    const { network } = this.#options;
    for (const { id, peerUrls } of this.members.list()) if (id !== this.nodeId) network.addPeer(id, peerUrls);
    if (this.members.isRemoved(this.nodeId)) this.#onRemoved();
    this.#loop.logBootstrap(() => {
      this.#flusher.start();
      this.#ownProposals.start();
      this.#background.start();
      this.#loop.start();
    });
  }

  /** Stops taking requests, makes everything applied durable, closes log and engine, then calls `done`. */
  stop(done: () => void): void {
    assert(this.#lifecycle === "running", "a running replica is stopped", { lifecycle: this.#lifecycle });
    this.#lifecycle = "stopping";
    this.#ownProposals.stop();
    this.#background.stop();
    this.#proposer.stop();
    this.#loop.stopReads();
    // Nothing more is applied, or a flush could begin, and save a snapshot, behind the last one.
    this.#applyLoop.stop();
    // An earlier version of this program can then open the store.
    this.#overlay.endPostponing();
    this.#flusher.flushAll(() => {
      this.#lifecycle = "stopped";
      this.#loop.stop();
      this.#flusher.stop();
      this.#options.log.close(() => this.#options.engine.close(done));
    });
  }

  get isLeader(): boolean {
    return this.#loop.isLeader;
  }

  /** The leader that this member knows, or `noNode`. */
  get leader(): NodeId {
    return this.#loop.leader;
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
    return this.#loop.term;
  }

  get committedIndex(): number {
    return this.#loop.committedIndex;
  }

  get appliedIndex(): number {
    return this.#applyLoop.index;
  }

  /** The last entry of the log on disk, committed or not. */
  get lastLogEntry(): { readonly term: number; readonly index: number } {
    const index = this.#storage.lastIndex();
    return { term: this.#storage.term(index) ?? 0, index };
  }

  /** Returns a function that tells whether the log has synced everything that it was given before this call. */
  markLog(): () => boolean {
    return this.#loop.markLog();
  }

  /** Runs `fn` while no entry is applied in part: what has no revision, as a lease's keys, can be read then. */
  whenWhole(fn: () => void): void {
    this.#applyLoop.whenWhole(fn);
  }

  /** A snapshot of another member is taking the place of what this one has. */
  get isInstalling(): boolean {
    return this.#installation.isUnderWay;
  }

  /** Raft's own view. Progress is known to a leader only. */
  get raftStatus(): Status {
    return this.#loop.rawNode.status();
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
    return this.#proposer.count;
  }

  get sizes(): { readonly sizeBytes: number; readonly sizeInUseBytes: number } {
    return this.#options.engine.size();
  }

  /** Makes everything applied so far durable in the store. */
  flush(done: () => void): void {
    this.#flusher.flushAll(done);
  }

  /** Gives the free space in the store's file back to the disk. The member goes on meanwhile. `done` runs once. */
  defragment(done: (outcome: DefragmentOutcome) => void): void {
    if (this.#lifecycle === "running") this.#defragmenter.run(done);
    else done({ ok: false, reason: "interrupted" });
  }

  get isDefragmenting(): boolean {
    return this.#defragmenter.isUnderWay;
  }

  /** Opens a snapshot of this moment. The caller must close it, because it holds compactions back. */
  openSnapshot(): SnapshotSource {
    return new SnapshotSource(this.#overlay, this.store, this.#appliedState());
  }

  /**
   * Puts a request into the log. `done` runs once: when the request was applied on this member, was refused before
   * it was proposed, or took too long (then it may still be applied later). `who` is held against what the request does
   * when it is applied.
   */
  propose(operation: Operation, done: ProposalDone, who: Requester = nobody): void {
    this.#proposer.propose(operation, done, who);
  }

  /** Proposes what only a leader may decide: the request goes to Raft at once or not at all. */
  proposeAsLeader(operation: Operation, done: ProposalDone): void {
    this.#proposer.proposeAsLeader(operation, done);
  }

  /**
   * Puts a membership change into the log. `done` runs once, as with `propose`; while another change is under way
   * Raft drops this one, and it times out.
   */
  proposeChange(change: MembershipChange, done: ProposalDone): void {
    this.#proposer.proposeChange(change, done);
  }

  /** Asks Raft to make a voter the leader. Whether it came to that shows in `leader`. */
  transferLeadership(to: NodeId): void {
    if (this.#lifecycle !== "running") return;
    this.#loop.rawNode.transferLeader(to);
    this.#loop.driveSoon();
  }

  /** Calls back when a read may be served that reflects everything committed before this call. */
  readBarrier(done: ReadDone): void {
    if (this.#lifecycle === "running") this.#loop.read(done);
    else done({ ok: false, reason: "stopped" });
  }

  /** Takes a MsgSnap and the store built from it. The store is installed if it is ahead, and discarded otherwise. */
  receiveSnapshot(message: Message, generation: StoreGeneration): void {
    if (this.#lifecycle === "running") this.#installation.receive(message, generation);
    else generation.discard();
  }

  /** Keeps log entries behind `index` in memory until the returned function is called: a snapshot is on its way. */
  pinLog(index: number): () => void {
    return this.#snapshotter.pin(index);
  }

  /** A message from another member, but a snapshot. Throws FatalError DATA_LOST when entries of this one are gone. */
  receive(message: Message): void {
    this.#inbox.receive(message);
  }

  /** A message from somebody who says to be another member. It cannot end this one. */
  receiveUnproven(message: Message): void {
    this.#inbox.receiveUnproven(message);
  }

  /** Messages to this peer were lost. */
  reportUnreachable(id: NodeId): void {
    this.#peerReports.onUnreachable(id);
  }

  /** The process of this member has ended: its address refuses connections. */
  reportGone(id: NodeId): void {
    this.#peerReports.onGone(id);
  }

  /** A snapshot (MsgSnap) to this peer arrived, or did not. `index` is that of the store which was sent. */
  reportSnapshot(id: NodeId, ok: boolean, index?: number): void {
    this.#peerReports.onSnapshotSent(id, ok, index);
  }

  #createApplyLoop(state: DurableState): ApplyLoop {
    const { clock, logger, metrics, slowApplyMs } = this.#options;
    const confChanges = this.#createConfChanges();
    return new ApplyLoop(
      {
        ...{ applier: this.applier, clock, logger, metrics, slowApplyMs },
        isStoreFull: () => this.#flusher.isFull,
        interference: this.#options.interference,
        isAwaited: (idLow, idHigh) => this.#proposer.isAwaited(idLow, idHigh),
        onApplied: (idLow, idHigh, outcome) => this.#proposer.onApplied(idLow, idHigh, outcome),
        applyConfChange: (change) => {
          const applied = confChanges.apply(change);
          writeConfState(this.#overlay, applied.confState);
          return applied;
        },
        onConfChanged: (changeId, outcome) => this.#proposer.onChangeApplied(changeId, outcome),
        onTermBegins: () => this.renewals.onTermBegins(),
        afterEntry: () => this.#flusher.onApplied(),
        onMessageDone: (message) => {
          this.#loop.deliver(message.responses);
          this.#proposer.answerChanges();
          this.#loop.campaignIfAlone();
        },
        onSliceDone: (index) => {
          this.#background.scrub();
          this.#ownProposals.publish();
          this.#loop.onApplied(index);
          this.#loop.driveSoon();
        },
      },
      state,
    );
  }

  #createConfChanges(): ConfChanges {
    const { nodeId, contents, network, logger, learnersMax } = this.#options;
    return new ConfChanges({
      ...{ nodeId, clusterId: contents.clusterId, members: this.members, network, logger, learnersMax },
      applyToRaft: (change) => this.#loop.rawNode.applyConfChange(change),
      currentRevision: () => this.store.currentRevision,
      onRemoved: () => this.#onRemoved(),
    });
  }

  #createSnapshotter(): Snapshotter {
    const { nodeId, log, logger, snapshotCount, snapshotCatchupEntries, contents } = this.#options;
    return new Snapshotter(
      {
        ...{ nodeId, log, storage: this.#storage, logger, snapshotCount },
        catchupEntries: snapshotCatchupEntries,
        catchupBytesMax: this.#options.catchupBytesMax ?? Number.POSITIVE_INFINITY,
        pinnedBytesMax: this.#options.pinnedBytesMax ?? Number.POSITIVE_INFINITY,
        matchIndexes: () => this.raftStatus.progress.map(({ match }) => match),
        raftAppliedIndex: () => this.#loop.rawNode.basicStatus().applied,
      },
      contents.snapshot.index,
    );
  }

  #createFlusher(durableIndex: number): Flusher {
    const { clock, flushIntervalMs, flushBytesMax, metrics } = this.#options;
    return new Flusher(
      {
        overlay: this.#overlay,
        clock,
        intervalMs: flushIntervalMs,
        layerBytesMax: flushBytesMax,
        appliedState: () => this.#appliedState(),
        touchedIndex: () => this.#applyLoop.touchedIndex,
        whenLogged: (index, done) => this.#loop.whenLogged(index, done),
        onFlushed: (flushed) => {
          this.#snapshotter.onFlushed(flushed);
          this.#applyLoop.run();
        },
        beforeCut: () => this.store.beforeFlush(),
        observeSeconds: (seconds) => metrics.backendCommitSeconds.observe(seconds),
      },
      durableIndex,
    );
  }

  #createInstallation(machines: Machines): StoreInstallation {
    const { nodeId, log, engine, network, logger } = this.#options;
    return new StoreInstallation({
      ...{ nodeId, log, engine, network, logger },
      ...machines,
      overlay: this.#overlay,
      storage: this.#storage,
      applyLoop: this.#applyLoop,
      flusher: this.#flusher,
      snapshotter: this.#snapshotter,
      isRunning: this.#isRunning,
      offer: (message) => {
        this.#loop.rawNode.step(message);
        this.#loop.drive();
      },
      onLogged: (index) => this.#loop.onLogged(index),
      deliver: (responses) => this.#loop.deliver(responses),
      drive: () => this.#loop.drive(),
      onRemoved: () => this.#onRemoved(),
      onInstalled: (index) => {
        this.#loop.onApplied(index);
        this.#ownProposals.publish();
      },
    });
  }

  #createLoop(recovered: Recovered, requestIds: RequestIds): RaftLoop {
    return new RaftLoop(this.#options, {
      recovered,
      requestIds,
      members: this.members,
      applyLoop: this.#applyLoop,
      installation: this.#installation,
      isRunning: this.#isRunning,
      proposeWaiting: () => this.#proposer.proposeWaiting(),
      onTick: () => {
        this.renewals.onTick();
        this.#proposer.expire();
      },
      onDemoted: () => {
        this.renewals.onDemoted();
        this.#peerReports.onDemoted();
      },
      onLeaderFound: () => this.#ownProposals.publish(),
    });
  }

  #createInbox(): Inbox {
    return new Inbox({
      rawNode: this.#loop.rawNode,
      logger: this.#options.logger,
      isRunning: this.#isRunning,
      onStepped: () => this.#loop.driveSoon(),
    });
  }

  #createBackground(): Background {
    const { clock, engine, logger, metrics, compactionBatchRecords, compactionPauseMs } = this.#options;
    return new Background({
      ...{
        clock,
        store: this.store,
        hub: this.hub,
        compactionBatchRecords,
        compactionPauseMs,
        logger,
        metrics,
      },
      isStoreFull: () => this.#flusher.isFull,
      sizes: () => engine.size(),
    });
  }

  #appliedState(): AppliedState {
    const { clusterVersion } = this.members;
    return { ...this.#applyLoop.state, members: this.members.list(), clusterVersion };
  }

  #onRemoved(): void {
    this.#options.clock.after(removedLingerMs, () => {
      if (this.#lifecycle === "running") this.#options.onRemoved();
    });
  }
}
