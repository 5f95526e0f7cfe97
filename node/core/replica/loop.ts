// The replica's main loop. Four events drive it, and each is a method that calls the parts in order:
//
// - `#tick`, every heartbeat interval, advances all timeouts.
// - `drive`, after any input to Raft, takes each Ready: it sends messages, appends to the WAL and queues committed entries.
// - `apply`, while entries are queued, applies a slice of them and serves the reads that waited.
// - The flusher's timer writes the applied changes to the store (flusher.ts).
//
// A part holds the parts that were created before it, and calls them directly. It reaches this loop only through the
// interface `Loop`. Tested by the simulator.

import { assert } from "../../lib/assert.ts";
import { markFatal } from "../../lib/broken-state.ts";
import { noNode } from "../../lib/ids.ts";
import type { Message } from "../../wire/raft.ts";
import { Overlay } from "../mvcc/overlay/overlay.ts";
import type { Ready } from "../raft/ready.ts";
import { AppliedPosition } from "./applied.ts";
import { ApplyLoop } from "./apply-loop.ts";
import { Background } from "./background.ts";
import { ConfChanges } from "./conf-changes.ts";
import { readDurableState } from "./durable-state.ts";
import { Flusher } from "./flusher.ts";
import { Inbox } from "./inbox.ts";
import { AutoCompactor } from "./leader/auto-compactor.ts";
import { advanceFirstElection } from "./leader/first-election.ts";
import { HeartbeatMonitor } from "./leader/late-heartbeats.ts";
import { LeaderPlacement } from "./leader/leader-placement.ts";
import { LeaseKeeper } from "./leader/lease-keeper.ts";
import { MemberReports } from "./leader/member-reports.ts";
import { LeaseRenewals } from "./leader/renewals.ts";
import { StalledLeader } from "./leader/stalled-leader.ts";
import { createStateMachines, type StateMachines } from "./machines.ts";
import { Maintenance } from "./maintenance/maintenance.ts";
import type { Loop, ReplicaOptions } from "./options.ts";
import { Proposer } from "./proposals/proposer.ts";
import { Publisher } from "./proposals/publisher.ts";
import { RequestIds } from "./proposals/request-ids.ts";
import { RaftNode } from "./raft-node.ts";
import { ReadBarrier } from "./read-barrier.ts";
import { recover } from "./recover.ts";
import { Scheduler } from "./scheduler.ts";
import { Snapshotter } from "./snapshot/snapshotter.ts";
import { SnapshotInstaller } from "./snapshot/store-installation.ts";
import { StallMonitor } from "./stall-monitor.ts";
import { TimeMarks } from "./time-marks.ts";

export class ReplicaLoop implements Loop {
  readonly overlay: Overlay;
  readonly machines: StateMachines;
  readonly applied: AppliedPosition;
  readonly raft: RaftNode;
  readonly scheduler: Scheduler;
  readonly reports: MemberReports;
  readonly proposer: Proposer;
  readonly reads: ReadBarrier;
  readonly renewals: LeaseRenewals;
  readonly snapshotter: Snapshotter;
  readonly flusher: Flusher;
  readonly applyLoop: ApplyLoop;
  readonly installer: SnapshotInstaller;
  readonly inbox: Inbox;
  readonly maintenance: Maintenance;
  readonly timeMarks: TimeMarks;
  readonly stalls: StallMonitor;
  readonly #options: ReplicaOptions;
  readonly #confChanges: ConfChanges;
  readonly #background: Background;
  readonly #publisher: Publisher;
  readonly #leaseKeeper: LeaseKeeper;
  readonly #autoCompactor: AutoCompactor;
  readonly #placement: LeaderPlacement;
  readonly #heartbeats: HeartbeatMonitor;
  readonly #stalledLeader: StalledLeader;
  #lifecycle: "created" | "running" | "stopping" | "stopped" = "created";
  #isDriving = false;
  #isDriveScheduled = false;

  constructor(options: ReplicaOptions) {
    this.#options = options;
    this.overlay = new Overlay(options.engine, options.postponing);
    const recovered = recover(options.contents, options.bootstrap, readDurableState(this.overlay));
    this.machines = createStateMachines(this.overlay, options, () => this.#background.onSyncWanted());
    this.applied = new AppliedPosition(recovered.applied, this.machines.members);
    this.raft = new RaftNode(options, recovered, this);
    this.scheduler = new Scheduler(options, this.machines.store);
    this.reports = new MemberReports(options, this.machines.members);

    const { overlay, applied, raft, scheduler, reports } = this;
    const requestIds = new RequestIds(options.nodeId, options.wallMs());
    const state = { ...this.machines, overlay, applied, raft, scheduler, reports, requestIds, loop: this };
    this.proposer = new Proposer(options, state);
    this.reads = new ReadBarrier(options, state);
    this.renewals = new LeaseRenewals(options, { ...state, reads: this.reads });
    this.snapshotter = new Snapshotter(options, state, options.contents.snapshot.index);
    this.flusher = new Flusher(options, { ...state, snapshotter: this.snapshotter });
    this.#confChanges = new ConfChanges(options, state);

    const { proposer, renewals, snapshotter, flusher } = this;
    const parts = { ...state, proposer, renewals, snapshotter, flusher, confChanges: this.#confChanges };
    this.applyLoop = new ApplyLoop(options, parts);
    this.installer = new SnapshotInstaller(options, { ...parts, applyLoop: this.applyLoop });
    this.inbox = new Inbox(options, { ...parts, installer: this.installer });
    this.timeMarks = new TimeMarks(options.wallMs, () => options.clock.nowMs());
    this.maintenance = new Maintenance(options, {
      ...parts,
      timeMarks: this.timeMarks,
      applyLoop: this.applyLoop,
      rawNode: raft.rawNode,
    });
    this.#background = new Background(options, { ...parts, maintenance: this.maintenance });
    this.#publisher = new Publisher(options, { ...parts, reads: this.reads });
    this.#leaseKeeper = new LeaseKeeper(options, parts);
    this.#autoCompactor = new AutoCompactor(options, parts);
    this.#placement = new LeaderPlacement(options, raft.rawNode, reports);
    this.#heartbeats = new HeartbeatMonitor(options);
    this.#stalledLeader = new StalledLeader(options, raft);
    this.stalls = new StallMonitor(options, parts);
  }

  get isRunning(): boolean {
    return this.#lifecycle === "running";
  }

  /** See `Replica.start`. */
  start(onReady: () => void): void {
    assert(this.#lifecycle === "created", "a replica starts once");
    this.#lifecycle = "running";
    this.#publisher.onReady(() => {
      // The entries so far came from replay or catch-up, so their apply times say nothing about their commit times.
      this.timeMarks.note(this.applied.index, this.machines.store.currentRevision);
      this.timeMarks.reset();
      onReady();
    });
    this.#confChanges.onMembersLoaded([]);
    this.raft.writeBootstrap(() => {
      this.flusher.start();
      this.#leaseKeeper.start();
      this.#autoCompactor.start();
      this.#background.start();
      this.maintenance.compactor.run();
      this.#tickLater();
      this.raft.campaignIfAlone(this.applied.confState);
      if (this.#options.advancesFirstElection)
        advanceFirstElection(this.#options, { raft: this.raft, members: this.machines.members, loop: this });
      this.drive();
    });
  }

  #tickLater(): void {
    this.#options.clock.after(
      this.#options.heartbeatIntervalMs,
      () => {
        if (!this.isRunning) return;
        this.#tick();
        this.#tickLater();
      },
      "periodic",
    );
  }

  #tick(): void {
    this.raft.onTick();
    this.stalls.onTick();
    this.#stalledLeader.onTick();
    this.renewals.onTick();
    this.proposer.expire();
    const priority = this.#options.leaderPriority();
    if (this.isRunning) {
      const maintenanceReport = this.maintenance.onTick();
      this.reports.onTick({ ...maintenanceReport, priority });
    }
    // `isLeader` is still true if this tick has made the leader step down.
    const { matchIndexes } = this.raft;
    if (matchIndexes.length > 0) this.reports.replicatedIndex = Math.min(...matchIndexes);
    this.#placement.onTick();
    this.reads.onTick();
    this.drive();
  }

  driveSoon(): void {
    if (this.#isDriveScheduled || this.#isDriving) return;
    this.#isDriveScheduled = true;
    this.#options.afterInput(this.#driveScheduled);
  }

  readonly #driveScheduled = (): void => {
    this.#isDriveScheduled = false;
    this.drive();
  };

  drive(): void {
    if (this.#isDriving || this.#lifecycle === "stopped") return;
    this.#isDriving = true;
    try {
      this.proposer.proposeWaiting();
      while (this.raft.rawNode.hasReady()) {
        this.#handleReady();
        this.proposer.proposeWaiting();
      }
    } catch (error) {
      // Mark the error as fatal, so that a calling request handler does not treat it as a failure of one request.
      throw markFatal(error);
    }
    this.#isDriving = false;
    this.reads.beginSoon();
  }

  #handleReady(): void {
    const { raft } = this;
    const { isLeader: wasLeader, leader: leaderBefore } = raft;
    const ready = raft.takeReady();
    if (ready.softState !== undefined) this.#heartbeats.reset();
    if (wasLeader && !raft.isLeader) {
      this.renewals.onDemoted();
      this.inbox.onDemoted();
    }
    if (raft.leader !== leaderBefore && raft.leader !== noNode) {
      this.reads.onLeaderChanged();
      this.#publisher.check();
    }
    for (const { context, index } of ready.readStates) this.reads.onReadState(context, index);

    this.#options.failpoints?.beforeSend(raft.isLeader);
    const { messages, votes } = splitVoteRequests(ready);
    if (messages.length > 0) {
      this.#heartbeats.observe(messages);
      this.#options.network.send(this.reports.annotate(messages));
    }
    for (const message of ready.storageMessages) {
      if (message.type === "MsgStorageApply") this.applyLoop.push(message);
      else if (message.snapshot === undefined) raft.append(message, ready, votes);
      else this.installer.install(message, votes);
    }
    this.apply();
  }

  apply(): void {
    if (!this.applyLoop.runSlice()) return;
    const { index } = this.applied;
    this.timeMarks.note(index, this.machines.store.currentRevision);
    this.maintenance.compactor.run();
    this.#publisher.check();
    this.reads.onApplied(index);
    this.driveSoon();
  }

  /** See `Replica.stop`. */
  stop(done: () => void): void {
    assert(this.isRunning, "a running replica is stopped", { lifecycle: this.#lifecycle });
    this.#lifecycle = "stopping";
    this.#autoCompactor.stop();
    this.scheduler.stop();
    this.maintenance.stop();
    this.proposer.stop();
    this.reads.failAll({ ok: false, reason: "stopped" });
    // Merge all pending key index changes into the index, so that an earlier release can open the store.
    this.overlay.endPostponing();
    // Applying has ended, so no other flush can start, and save a snapshot, after this one.
    this.flusher.flushAll(() => {
      this.#lifecycle = "stopped";
      this.flusher.stop();
      this.#options.log.close(done);
    });
  }
}

/**
 * Takes the requests for votes out of a Ready's messages. Raft lets a candidate send them before its own term is on
 * disk. If the candidate lost power then, after the votes of others had elected it, it would begin the same term again
 * with another log, and win it again.
 */
function splitVoteRequests({ messages }: Ready): Record<"messages" | "votes", readonly Message[]> {
  if (!messages.some(isVoteRequest)) return { messages, votes: [] };
  return { messages: messages.filter((one) => !isVoteRequest(one)), votes: messages.filter(isVoteRequest) };
}

function isVoteRequest({ type }: Message): boolean {
  return type === "MsgVote";
}
