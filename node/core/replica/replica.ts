// The replica is a member's deterministic core, without network or disk I/O. This file has its interface, and loop.ts its
// main loop. The replica uses the WAL, the engine, the clock and the network through interfaces with callbacks, never
// promises, so that a real member and the simulator construct the same `new Replica({...})`. It must not know sockets,
// files, gRPC or error texts. It is tested by the simulator.
//
// Everything rests on this order: an entry is synced before its append is acknowledged, committed before it is applied,
// and applied before its proposer gets the result. The store is never flushed ahead of the WAL (flusher.ts).

import type { DefragmentOutcome } from "../../lib/backend.ts";
import type { NodeId } from "../../lib/ids.ts";
import { compatibleVersions } from "../../lib/version.ts";
import type { Applier } from "../apply/applier.ts";
import type { Lessor } from "../lease/lessor.ts";
import type { Members } from "../membership/members.ts";
import type { Store } from "../mvcc/store.ts";
import type { Status } from "../raft/raw-node.ts";
import type { RecentUsage } from "../usage/recent-usage.ts";
import type { WatchHub } from "../watch/watch-hub.ts";
import type { AppliedState } from "./applied.ts";
import type { AppliedLog } from "./entry-feed.ts";
import type { Inbox } from "./inbox.ts";
import type { LeaseRenewals } from "./leader/renewals.ts";
import { ReplicaLoop } from "./loop.ts";
import type { Maintenance } from "./maintenance/maintenance.ts";
import {
  minLeaseTtlSeconds,
  offeredDataVersion,
  type ReplicaOptions,
  type ReplicaSettings,
  requestTimeoutMs,
} from "./options.ts";
import type { Proposer } from "./proposals/proposer.ts";
import type { ReadDone } from "./read-barrier.ts";
import type { Scheduler } from "./scheduler.ts";
import { SnapshotSource } from "./snapshot/snapshot-source.ts";
import type { LogReader } from "./snapshot/snapshotter.ts";
import type { StallMonitor } from "./stall-monitor.ts";
import type { TimeMarks } from "./time-marks.ts";

/** Proposes changes to the replicated state. */
export type ReplicaWrites = Pick<Proposer, "propose" | "proposeAsLeader" | "proposeChange" | "pendingCount">;
/** Takes the messages of other members, and the network's reports about them. */
export type ReplicaPeers = Omit<Inbox, "onDemoted">;
/** What the services may use: everything but the lifecycle and the peers' messages. */
export type ServingReplica = Omit<Replica, "start" | "stop" | "peers">;
/** The member's place in its cluster. */
export type ReplicaStatus = Pick<
  Replica,
  "nodeId" | "leader" | "isLeader" | "members" | "raftStatus" | "activeSinceMs" | "requestTimeoutMs"
>;

export class Replica {
  readonly settings: ReplicaSettings;
  readonly writes: ReplicaWrites;
  readonly peers: ReplicaPeers;
  readonly store: Store;
  readonly lessor: Lessor;
  readonly renewals: Pick<LeaseRenewals, "barrier">;
  readonly members: Members;
  readonly hub: WatchHub;
  readonly applier: Applier;
  readonly usage: RecentUsage;
  readonly scheduler: Scheduler;
  readonly maintenance: Maintenance;
  readonly stalls: Omit<StallMonitor, "onTick">;
  readonly timeMarks: Omit<TimeMarks, "note" | "reset">;
  readonly #options: ReplicaOptions;
  readonly #loop: ReplicaLoop;

  /** Throws FatalError STORE_DAMAGED when the store and the WAL do not match. */
  constructor(options: ReplicaOptions) {
    const loop = new ReplicaLoop(options);
    this.settings = this.#options = options;
    this.#loop = loop;
    this.writes = loop.proposer;
    this.peers = loop.inbox;
    this.renewals = loop.renewals;
    this.scheduler = loop.scheduler;
    this.maintenance = loop.maintenance;
    this.stalls = loop.stalls;
    this.timeMarks = loop.timeMarks;
    this.members = loop.machines.members;
    this.lessor = loop.machines.lessor;
    this.store = loop.machines.store;
    this.hub = loop.machines.hub;
    this.applier = loop.machines.applier;
    this.usage = loop.machines.usage;
  }

  /**
   * Starts the replica. `onReady` runs once the member has applied every write that was acknowledged before, and has
   * published its name and client URLs.
   */
  start(onReady: () => void): void {
    this.#loop.start(onReady);
  }

  /**
   * Stops accepting requests, makes everything applied durable, closes the WAL, then calls `done`. The state stays readable
   * until the caller closes the engine.
   */
  stop(done: () => void): void {
    this.#loop.stop(done);
  }

  /** Calls `done` when a linearizable read may be served: everything committed before this call is applied. */
  readBarrier(done: ReadDone): void {
    this.#loop.reads.add(done);
  }

  /** Runs `fn` while no entry is partly applied, so that unversioned state, such as a lease's keys, is consistent. */
  betweenEntries(fn: () => void): void {
    this.#loop.applyLoop.betweenEntries(fn);
  }

  /** Makes everything applied so far durable in the store. */
  flush(done: () => void): void {
    this.#loop.flusher.flushAll(done);
  }

  /** Defragments the store, which releases free space to the file system. The member keeps serving. `done` runs once. */
  defragment(done: (outcome: DefragmentOutcome) => void): void {
    if (this.#loop.isRunning) this.maintenance.defragmenter.run(done);
    else done({ ok: false, reason: "interrupted" });
  }

  /** Returns a job that copies the current state. Its pin pauses compaction. */
  openSnapshot(): SnapshotSource {
    return new SnapshotSource(this.#loop.overlay, this.store, this.#loop.applied.state());
  }

  /** Keeps the Raft entries after `index` in memory while a snapshot is sent, until the returned function is called. */
  pinLog(index: number): () => void {
    return this.#loop.snapshotter.pin(index);
  }

  /** Asks Raft to transfer leadership to a voter. `leader` shows whether the transfer succeeded. */
  transferLeadership(to: NodeId): void {
    if (!this.#loop.isRunning) return;
    this.#loop.raft.rawNode.transferLeader(to);
    this.#loop.driveSoon();
  }

  get nodeId(): NodeId {
    return this.#options.nodeId;
  }

  get clusterId(): bigint {
    return this.#options.contents.clusterId;
  }

  get isLeader(): boolean {
    return this.#loop.raft.isLeader;
  }

  /** The leader that this member knows, or `noNode`. */
  get leader(): NodeId {
    return this.#loop.raft.leader;
  }

  /** Whether the stored membership lists this member as a learner. False until it has applied its own addition. */
  get isLearner(): boolean {
    return this.members.get(this.nodeId)?.isLearner ?? false;
  }

  get term(): number {
    return this.#loop.raft.term;
  }

  get committedIndex(): number {
    return this.#loop.raft.committedIndex;
  }

  get appliedIndex(): number {
    return this.#loop.applied.index;
  }

  /** The applied entries in memory. The view is valid only in the current event loop iteration. */
  get appliedLog(): AppliedLog {
    const { log } = this.#loop.raft.rawNode;
    return {
      appliedIndex: this.appliedIndex,
      firstIndex: log.firstIndex(),
      term: (index) => log.term(index),
      slice: (start, end, bytesMax) => log.slice(start, end, bytesMax),
    };
  }

  /** See `Snapshotter.addReader`. */
  addLogReader(reader: LogReader): () => void {
    return this.#loop.snapshotter.addReader(reader);
  }

  /** The last entry in the WAL, committed or not. */
  get lastLogEntry(): { readonly term: number; readonly index: number } {
    const { storage } = this.#loop.raft;
    const index = storage.lastIndex();
    return { term: storage.term(index) ?? 0, index };
  }

  /** The applied state on disk. Undefined before the first flush, and while the disk holds a partly applied entry. */
  get flushedState(): AppliedState | undefined {
    return this.#loop.flusher.flushedState;
  }

  /** True while a snapshot from the leader is replacing this member's store. */
  get isInstalling(): boolean {
    return this.#loop.installer.isInProgress;
  }

  /** Raft's status. Only a leader knows the progress of the members. */
  get raftStatus(): Status {
    return this.#loop.raft.rawNode.status();
  }

  /** Returns the time since which a peer is connected, on the replica's clock; undefined while it is unreachable. */
  activeSinceMs(id: NodeId): number | undefined {
    return this.#options.network.activeSinceMs(id);
  }

  /** Returns another member's leader priority. Only a leader knows it. */
  priorityOf(id: NodeId): number {
    return this.#loop.reports.others.get(id)?.priority ?? 0;
  }

  /** The etcd release that this member reports as its version, such as "3.6.14". */
  get compatibleVersion(): string {
    return compatibleVersions[offeredDataVersion(this.settings, this.applier.dataVersion)];
  }

  /** How long a request may take. */
  get requestTimeoutMs(): number {
    return requestTimeoutMs(this.settings);
  }

  /** The most leases for which every member has memory, as far as this member knows. */
  get leaseCountMax(): number {
    return this.#loop.reports.leaseCountMax;
  }

  /** The minimum lease TTL. Shorter TTLs are raised to it. */
  get minLeaseTtlSeconds(): number {
    return minLeaseTtlSeconds(this.settings);
  }

  get sizes(): { readonly sizeBytes: number; readonly sizeInUseBytes: number } {
    return this.#options.engine.size();
  }
}
