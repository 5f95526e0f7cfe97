// Creates the parts of a replica and wires them together. It contains no other logic.

import { Overlay } from "../mvcc/overlay/overlay.ts";
import type { MemoryStorage } from "../raft/memory-storage.ts";
import { ApplyLoop } from "./apply-loop.ts";
import { Background } from "./background.ts";
import { ConfChanges } from "./conf-changes.ts";
import { type DurableState, readDurableState, writeConfState } from "./durable-state.ts";
import { Flusher } from "./flusher.ts";
import { Inbox } from "./inbox.ts";
import { LeaderPlacement } from "./leader/leader-placement.ts";
import { MemberReports } from "./leader/member-reports.ts";
import { LeaseRenewals } from "./leader/renewals.ts";
import { createStateMachines, type StateMachines } from "./machines.ts";
import { Maintenance, type MaintenanceParts } from "./maintenance/maintenance.ts";
import type { ReplicaOptions } from "./options.ts";
import { PeerReports } from "./peer-reports.ts";
import { InternalProposer, type InternalProposerDependencies } from "./proposals/internal-proposer.ts";
import { Proposer } from "./proposals/proposer.ts";
import { RequestIds } from "./proposals/request-ids.ts";
import { RaftLoop } from "./raft-loop.ts";
import type { ReadDone } from "./read-barrier.ts";
import { type RecoveredState, recover } from "./recover.ts";
import { type AppliedState, Snapshotter } from "./snapshot/snapshotter.ts";
import { SnapshotInstaller } from "./snapshot/store-installation.ts";
import { TimeMarks } from "./time-marks.ts";

/** How long a removed member keeps running, so that the others learn that its removal is committed. */
const removedLingerMs = 1000;

/** The subset of Replica that its parts call. */
type ReplicaView = InternalProposerDependencies["replica"] &
  MaintenanceParts["replica"] & {
    readonly limitsHistory: boolean;
    readBarrier(done: ReadDone): void;
  };

export class ReplicaComponents {
  readonly machines: StateMachines;
  readonly renewals: LeaseRenewals;
  readonly overlay: Overlay;
  readonly storage: MemoryStorage;
  readonly applyLoop: ApplyLoop;
  readonly snapshotter: Snapshotter;
  readonly flusher: Flusher;
  readonly installation: SnapshotInstaller;
  readonly loop: RaftLoop;
  readonly proposer: Proposer;
  readonly internalProposer: InternalProposer;
  readonly peerReports: PeerReports;
  readonly inbox: Inbox;
  readonly background: Background;
  readonly timeMarks: TimeMarks;
  readonly reports: MemberReports;
  readonly maintenance: Maintenance;
  readonly #placement: LeaderPlacement;
  readonly #options: ReplicaOptions;
  readonly #isRunning: () => boolean;

  /** `replica` is still being constructed, and is used only after it has started. */
  constructor(options: ReplicaOptions, replica: ReplicaView, isRunning: () => boolean) {
    this.#options = options;
    this.#isRunning = isRunning;
    const monotonicMs = () => options.clock.nowMs();
    this.timeMarks = new TimeMarks(options.wallMs ?? monotonicMs, monotonicMs);
    this.overlay = new Overlay(options.engine, options.postponing);
    const recovered = recover(options.contents, options.bootstrap, readDurableState(this.overlay));
    this.storage = recovered.storage;

    const machines = createStateMachines(this.overlay, options, () => this.background.onSyncWanted());
    this.machines = machines;

    // The components call each other. Earlier ones reach later ones through closures, which run only after `start`.
    this.renewals = new LeaseRenewals(options, {
      lessor: this.machines.lessor,
      isLeader: () => replica.isLeader,
      readBarrier: (done) => replica.readBarrier(done),
    });
    const requestIds = new RequestIds(options.nodeId, options.startMs);
    this.applyLoop = this.#createApplyLoop(recovered.applied);
    this.snapshotter = this.#createSnapshotter();
    this.flusher = this.#createFlusher(recovered.applied.index);
    this.installation = this.#createInstallation(machines);
    this.loop = this.#createLoop(recovered, requestIds);

    const parts = {
      machines,
      requestIds,
      applyLoop: this.applyLoop,
      loop: this.loop,
      isRunning: this.#isRunning,
    };
    this.proposer = new Proposer(options, parts);
    this.internalProposer = new InternalProposer(options, { ...parts, replica });
    this.peerReports = new PeerReports(options, parts);
    this.inbox = this.#createInbox();
    this.background = new Background({ ...options, ...machines, limitsHistory: () => replica.limitsHistory });
    const reports = new MemberReports(options.electionTicks, (id) => machines.members.get(id) !== undefined);
    this.reports = reports;
    this.#placement = new LeaderPlacement(options, this.loop.rawNode, reports);
    const { overlay, flusher, loop } = this;
    this.maintenance = new Maintenance(options, {
      ...machines,
      ...{ overlay, flusher, reports, isRunning, replica },
      rawNode: loop.rawNode,
    });
  }

  #createApplyLoop(state: DurableState): ApplyLoop {
    const { clock, logger, metrics, slowApplyMs, wallMs, heartbeatIntervalMs } = this.#options;
    const confChanges = this.#createConfChanges();
    return new ApplyLoop(
      {
        ...{ applier: this.machines.applier, clock, logger, metrics, slowApplyMs },
        sliceMsMax: heartbeatIntervalMs,
        isStoreFull: () => this.flusher.isFull,
        failpoints: this.#options.failpoints,
        isAwaited: (idLow, idHigh) => this.proposer.isAwaited(idLow, idHigh),
        onApplied: (idLow, idHigh, outcome) => this.proposer.onApplied(idLow, idHigh, outcome),
        applyConfChange: (change) => {
          const applied = confChanges.apply(change);
          writeConfState(this.overlay, applied.confState);
          return applied;
        },
        onConfChanged: (changeId, outcome) => this.proposer.onChangeApplied(changeId, outcome),
        onTermBegins: () => this.renewals.onTermBegins(),
        afterEntry: () => this.flusher.onApplied(),
        onMessageDone: (message) => {
          this.loop.deliver(message.responses);
          this.proposer.completeChanges();
          this.loop.campaignIfAlone();
        },
        onSliceDone: (index) => {
          if (wallMs !== undefined) this.timeMarks.note(index, this.machines.store.currentRevision);
          this.maintenance.compactor.run();
          this.internalProposer.publish();
          this.loop.onApplied(index);
          this.loop.driveSoon();
        },
      },
      state,
    );
  }

  #createConfChanges(): ConfChanges {
    const { nodeId, contents, network, logger, learnersMax } = this.#options;
    return new ConfChanges({
      ...{
        nodeId,
        clusterId: contents.clusterId,
        members: this.machines.members,
        network,
        logger,
        learnersMax,
      },
      applyToRaft: (change) => this.loop.rawNode.applyConfChange(change),
      currentRevision: () => this.machines.store.currentRevision,
      onRemoved: () => this.onRemoved(),
    });
  }

  #createSnapshotter(): Snapshotter {
    const { nodeId, log, logger, snapshotCount, snapshotCatchupEntries, contents } = this.#options;
    return new Snapshotter(
      {
        ...{ nodeId, log, storage: this.storage, logger, snapshotCount },
        catchupEntries: snapshotCatchupEntries,
        catchupBytesMax: this.#options.catchupBytesMax ?? Number.POSITIVE_INFINITY,
        pinnedBytesMax: this.#options.pinnedBytesMax ?? Number.POSITIVE_INFINITY,
        matchIndexes: () => this.loop.rawNode.status().progress.map(({ match }) => match),
        raftAppliedIndex: () => this.loop.rawNode.basicStatus().applied,
      },
      contents.snapshot.index,
    );
  }

  #createFlusher(durableIndex: number): Flusher {
    const { clock, flushIntervalMs, wasBusy, flushBytesMax, metrics } = this.#options;
    return new Flusher(
      {
        overlay: this.overlay,
        clock,
        intervalMs: flushIntervalMs,
        wasBusy,
        isSnapshotDue: (index) => this.snapshotter.isDue(index),
        layerBytesMax: flushBytesMax,
        appliedState: () => this.appliedState(),
        lastStartedIndex: () => this.applyLoop.lastStartedIndex,
        whenSynced: (index, done) => this.loop.whenSynced(index, done),
        onFlushed: (flushed) => {
          this.snapshotter.onFlushed(flushed);
          this.applyLoop.run();
        },
        beforeSeal: () => this.machines.store.beforeFlush(),
        observeSeconds: (seconds) => metrics.backendCommitSeconds.observe(seconds),
      },
      durableIndex,
    );
  }

  #createInstallation(machines: StateMachines): SnapshotInstaller {
    const { nodeId, log, engine, network, logger } = this.#options;
    return new SnapshotInstaller({
      ...{ nodeId, log, engine, network, logger },
      ...machines,
      overlay: this.overlay,
      storage: this.storage,
      applyLoop: this.applyLoop,
      flusher: this.flusher,
      snapshotter: this.snapshotter,
      isRunning: this.#isRunning,
      offer: (message) => {
        this.loop.rawNode.step(message);
        this.loop.drive();
      },
      onSynced: (index) => this.loop.onSynced(index),
      deliver: (responses) => this.loop.deliver(responses),
      drive: () => this.loop.drive(),
      onRemoved: () => this.onRemoved(),
      onInstalled: (index) => {
        this.loop.onApplied(index);
        this.internalProposer.publish();
      },
    });
  }

  #createLoop(recovered: RecoveredState, requestIds: RequestIds): RaftLoop {
    return new RaftLoop(this.#options, {
      recovered,
      requestIds,
      members: this.machines.members,
      applyLoop: this.applyLoop,
      installation: this.installation,
      isRunning: this.#isRunning,
      proposeWaiting: () => this.proposer.proposeWaiting(),
      onTick: () => {
        this.renewals.onTick();
        this.proposer.expire();
        const priority = this.#options.leaderPriority?.() ?? 0;
        if (this.#isRunning()) this.reports.onTick({ ...this.maintenance.onTick(), priority });
        this.#placement.onTick();
      },
      annotate: (messages) => this.reports.annotate(messages),
      onDemoted: () => {
        this.renewals.onDemoted();
        this.peerReports.onDemoted();
      },
      onLeaderFound: () => this.internalProposer.publish(),
    });
  }

  #createInbox(): Inbox {
    return new Inbox({
      rawNode: this.loop.rawNode,
      logger: this.#options.logger,
      isRunning: this.#isRunning,
      onStepped: (message) => {
        this.reports.onReceived(message);
        this.loop.driveSoon();
      },
    });
  }

  appliedState(): AppliedState {
    const { clusterVersion, downgradeCount } = this.machines.members;
    return { ...this.applyLoop.state, members: this.machines.members.list(), clusterVersion, downgradeCount };
  }

  onRemoved(): void {
    this.#options.clock.after(removedLingerMs, () => {
      if (this.#isRunning()) this.#options.onRemoved();
    });
  }
}
