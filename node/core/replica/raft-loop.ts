// The loop that drives Raft and the WAL: it ticks Raft, takes each Ready, appends entries, sends messages, and notifies
// Raft when the WAL has synced. Committed entries go to the apply loop, and a snapshot from the leader goes to
// SnapshotInstaller. The loop must not know what an entry contains or who waits for it. Tested by the simulator.

import { assert } from "../../lib/assert.ts";
import { markFatal } from "../../lib/broken-state.ts";
import { hexId, type NodeId, noNode } from "../../lib/ids.ts";
import type { HardState, Message } from "../../wire/raft.ts";
import type { Members } from "../membership/members.ts";
import type { MemoryStorage } from "../raft/memory-storage.ts";
import { RawNode } from "../raft/raw-node.ts";
import type { Ready, SoftState } from "../raft/ready.ts";
import { AppendAcks, areAppendAcks } from "./acknowledgements.ts";
import type { ApplyLoop } from "./apply-loop.ts";
import { advanceFirstElection } from "./leader/first-election.ts";
import { HeartbeatMonitor } from "./leader/late-heartbeats.ts";
import { DiskStallMonitor } from "./leader/stalled-leader.ts";
import { type ReplicaOptions, requestTimeoutMs } from "./options.ts";
import type { RequestIds } from "./proposals/request-ids.ts";
import { raftLogger } from "./raft-logger.ts";
import { ReadBarrier, type ReadDone } from "./read-barrier.ts";
import { readReports } from "./read-reports.ts";
import type { RecoveredState } from "./recover.ts";
import type { SnapshotInstaller } from "./snapshot/store-installation.ts";

export interface RaftLoopDependencies {
  readonly recovered: RecoveredState;
  readonly requestIds: RequestIds;
  readonly members: Members;
  readonly applyLoop: ApplyLoop;
  readonly installation: SnapshotInstaller;
  readonly isRunning: () => boolean;
  /** Passes the queued requests to Raft. The loop calls this before it asks Raft for a Ready. */
  readonly proposeWaiting: () => void;
  /** Runs after every Raft tick, before the loop handles the resulting Ready. */
  readonly onTick: () => void;
  /** See `MemberReports.annotate`. */
  readonly annotate: (messages: readonly Message[]) => readonly Message[];
  /** Called when this member stops being the leader. */
  readonly onDemoted: () => void;
  /** Called when this member learns of a new leader, which may be itself. */
  readonly onLeaderFound: () => void;
}

const messageBytesMax = 1024 * 1024;
const inflightMessagesMax = 512;
/**
 * The maximum bytes in flight to one member. It fills a 1 Gbit/s link for 250 ms, and is well below the size of a peer
 * stream's queue. With more, a member that is far behind would overflow that queue, and be sent everything again.
 */
const inflightBytesMax = 32 * 1024 * 1024;
/** The limit on uncommitted bytes, above which Raft drops proposals. It is well below the size of the WAL's queue. */
const uncommittedBytesMax = 256 * 1024 * 1024;
const readRetryMs = 500;
/** The maximum number of waiting reads. It is far above the number of concurrent requests on a busy member. */
const waitingReadsMax = 100_000;

export class RaftLoop {
  /** The Raft node. Code that changes its state directly must call `driveSoon` afterwards. */
  readonly rawNode: RawNode;
  readonly #options: ReplicaOptions;
  readonly #deps: RaftLoopDependencies;
  readonly #storage: MemoryStorage;
  readonly #applyLoop: ApplyLoop;
  readonly #installation: SnapshotInstaller;
  readonly #barrier: ReadBarrier;
  readonly #heartbeats: HeartbeatMonitor;
  readonly #diskStallMonitor: DiskStallMonitor;
  readonly #acknowledgements = new AppendAcks((responses) => this.#onAppendDone(responses));
  #softState: SoftState = { lead: noNode, state: "StateFollower" };
  #leaderElectedMs = Number.NEGATIVE_INFINITY;
  // Invariant: the applied index is at most #hardState.commit.
  #hardState: HardState;
  /** The highest commit index that was submitted to the WAL. It may be ahead of Raft's; see `#stateForWal`. */
  #writtenCommit: number;
  /** The highest commit index that the WAL has synced, together with every entry up to it. */
  #syncedCommit: number;
  #isDriving = false;
  #isDriveScheduled = false;
  #isReadRoundScheduled = false;
  #isStopped = false;

  constructor(options: ReplicaOptions, deps: RaftLoopDependencies) {
    const { storage, hardState, applied } = deps.recovered;
    this.#options = options;
    this.#deps = deps;
    this.#storage = storage;
    this.#applyLoop = deps.applyLoop;
    this.#installation = deps.installation;
    this.#hardState = hardState;
    this.#syncedCommit = options.contents.hardState.commit;
    this.#writtenCommit = this.#syncedCommit;
    this.rawNode = createRawNode(options, storage, applied.index);
    this.#barrier = this.#createBarrier(applied.index);
    const { nodeId, electionTicks, heartbeatIntervalMs, clock, logger, metrics } = options;
    this.#diskStallMonitor = new DiskStallMonitor({ nodeId, rawNode: this.rawNode, electionTicks, logger });
    this.#heartbeats = new HeartbeatMonitor({
      ...{ heartbeatIntervalMs, logger, metrics },
      nowMs: () => clock.nowMs(),
    });
  }

  get isLeader(): boolean {
    return this.#softState.state === "StateLeader";
  }

  /** The leader that this member knows, or `noNode`. */
  get leader(): NodeId {
    return this.#softState.lead;
  }

  /** When this member learned of its current or last leader, or negative infinity if there never was a leader. */
  get leaderElectedMs(): number {
    return this.#leaderElectedMs;
  }

  get term(): number {
    return this.#hardState.term;
  }

  get committedIndex(): number {
    return this.#hardState.commit;
  }

  /** See `Replica.markWal`. */
  markWal(): () => boolean {
    return this.#acknowledgements.mark();
  }

  /** Calls `done` once a new cluster's bootstrap entries and their commit index are on disk, as Raft assumes they are. */
  writeBootstrap(done: () => void): void {
    const { bootstrap, log } = this.#options;
    if (bootstrap.length === 0) {
      done();
      return;
    }
    const hardState = this.#stateForWal();
    log.append({ hardState, entries: bootstrap }, () => {
      this.onSynced(hardState.commit);
      done();
    });
  }

  start(): void {
    this.#tickLater();
    this.campaignIfAlone();
    if (this.#options.advancesFirstElection) this.#advanceFirstElection();
    this.drive();
  }

  /** Stops driving Raft. */
  stop(): void {
    this.#isStopped = true;
  }

  /** Drives Raft at the end of this event loop iteration, so that all input of the iteration is handled as one batch. */
  driveSoon(): void {
    if (this.#isDriveScheduled || this.#isDriving) return;
    this.#isDriveScheduled = true;
    this.#options.clock.defer(() => {
      this.#isDriveScheduled = false;
      this.drive();
    });
  }

  /** Proposes the queued requests, and handles Raft's Ready until there is no work left. */
  drive(): void {
    if (this.#isDriving || this.#isStopped) return;
    this.#isDriving = true;
    try {
      this.#deps.proposeWaiting();
      while (this.rawNode.hasReady()) {
        this.#handle(this.rawNode.ready());
        this.#deps.proposeWaiting();
      }
    } catch (error) {
      // Mark the error as fatal, so that a calling request handler does not treat it as a failure of one request.
      throw markFatal(error);
    }
    this.#isDriving = false;
    this.#beginReadsSoon();
  }

  /** Delivers responses from the WAL, the apply loop or a snapshot installation to the local Raft node or to peers. */
  deliver(responses: readonly Message[]): void {
    const remote: Message[] = [];
    for (const response of responses) {
      if (response.to === this.#options.nodeId) this.rawNode.step(response);
      else remote.push(response);
    }
    if (remote.length > 0) this.#options.network.send(remote);
  }

  /** Calls `done` once the WAL has synced all entries up to `index`, and a HardState that commits them. */
  whenSynced(index: number, done: () => void): void {
    assert(index <= this.committedIndex, "only committed entries are applied", { index });
    if (this.#syncedCommit >= index) {
      done();
      return;
    }
    const hardState = this.#stateForWal();
    this.#options.log.append({ hardState, entries: [] }, () => {
      this.onSynced(hardState.commit);
      done();
    });
  }

  /** Records that the WAL has synced all entries up to `index`, and a commit index that covers them. */
  onSynced(index: number): void {
    this.#syncedCommit = Math.max(this.#syncedCommit, index);
  }

  /** Serves the reads that waited for entries up to `index` to be applied. */
  onApplied(index: number): void {
    this.#barrier.onApplied(index);
  }

  /** Calls `done` when a linearizable read may be served: everything committed before this call is applied. */
  read(done: ReadDone): void {
    this.#barrier.add(done);
    this.#beginReadsSoon();
  }

  /** Fails all waiting reads because the member is stopping. */
  stopReads(): void {
    this.#barrier.failAll({ ok: false, reason: "stopped" });
  }

  /** Campaigns immediately if this member is the only voter, instead of waiting for an election timeout. */
  campaignIfAlone(): void {
    const { voters } = this.#applyLoop.state.confState;
    const isAlone = voters.length === 1 && voters[0] === this.#options.nodeId;
    if (isAlone && this.#softState.state === "StateFollower") this.rawNode.campaign();
  }

  #tickLater(): void {
    const { clock, heartbeatIntervalMs } = this.#options;
    clock.after(heartbeatIntervalMs, () => {
      if (!this.#deps.isRunning()) return;
      this.rawNode.tick();
      this.#diskStallMonitor.onTick(this.isLeader, {
        committed: this.committedIndex,
        synced: this.#storage.lastIndex(),
      });
      this.#deps.onTick();
      this.#barrier.onTick();
      this.drive();
      this.#tickLater();
    });
  }

  #advanceFirstElection(): void {
    const { nodeId, clock, electionTicks, logger, network } = this.#options;
    const { members, isRunning } = this.#deps;
    advanceFirstElection({
      nodeId,
      clock,
      electionTicks,
      logger,
      isRunning,
      leader: () => this.leader,
      activePeerCount: () =>
        members.list().filter(({ id }) => id !== nodeId && network.activeSinceMs(id) !== undefined).length,
      advance: (ticks) => {
        for (let i = 0; i < ticks; i++) this.rawNode.tick();
        this.drive();
      },
    });
  }

  #handle(ready: Ready): void {
    if (ready.hardState !== undefined) this.#hardState = ready.hardState;
    if (ready.softState !== undefined) this.#onSoftState(ready.softState);
    for (const { context, index } of ready.readStates) this.#barrier.onReadState(context, index);
    this.#options.failpoints?.beforeSend(this.isLeader);
    const { messages, votes } = splitVoteRequests(ready.messages);
    if (messages.length > 0) {
      this.#heartbeats.observe(messages);
      this.#options.network.send(this.#deps.annotate(messages));
    }
    for (const message of ready.storageMessages) {
      if (message.type === "MsgStorageAppend") this.#append(message, ready, votes);
      else this.#applyLoop.push(message);
    }
    this.#applyLoop.run();
  }

  /** Writes a MsgStorageAppend to the WAL. `votes` are a candidate's vote requests, which are sent after the sync. */
  #append(message: Message, ready: Ready, votes: readonly Message[]): void {
    if (message.snapshot !== undefined) {
      this.#installation.install(message, this.#hardState, votes);
      return;
    }
    const { entries } = message;
    const responses = votes.length === 0 ? message.responses : [...message.responses, ...votes];
    if (!ready.mustSync && areAppendAcks(responses)) {
      if (this.#hardState.commit > this.#writtenCommit)
        this.#options.log.append({ hardState: this.#stateForWal(), entries });
      this.#acknowledgements.withoutSync(responses, ready.hardState !== undefined);
      return;
    }
    const isCommitted = entries.length > 0 && this.rawNode.isSoleCommitter;
    const hardState =
      isCommitted || ready.hardState !== undefined
        ? this.#stateForWal(isCommitted ? entries.at(-1)?.index : undefined)
        : undefined;
    const commit = this.#writtenCommit;
    const respond = this.#acknowledgements.afterSync(responses);
    this.#options.log.append({ hardState, entries }, () => {
      this.#storage.append(entries);
      this.onSynced(commit);
      respond();
    });
  }

  /**
   * Returns the HardState to write. A sole voter's entries are committed as soon as they are durable, so the same WAL
   * write can record that, with `committed` as the index of the last entry. The WAL then needs no second write for the
   * commit index, not even before the next flush. The commit index in the WAL never decreases.
   */
  #stateForWal(committed = 0): HardState {
    const { term, vote, commit } = this.#hardState;
    this.#writtenCommit = Math.max(this.#writtenCommit, commit, committed);
    return { term, vote, commit: this.#writtenCommit };
  }

  #onAppendDone(responses: readonly Message[]): void {
    if (this.#installation.holdResponses(responses)) return;
    this.deliver(responses);
    this.drive();
  }

  #onSoftState(softState: SoftState): void {
    const before = this.#softState;
    this.#softState = softState;
    this.#heartbeats.reset();
    this.#logLeader(before.lead, softState.lead);
    if (before.state === "StateLeader" && softState.state !== "StateLeader") this.#deps.onDemoted();
    if (softState.lead === before.lead || softState.lead === noNode) return;
    this.#leaderElectedMs = this.#options.clock.nowMs();
    this.#options.metrics.leaderChanges.increment();
    this.#barrier.onLeaderChanged();
    this.#deps.onLeaderFound();
  }

  /** Logs leader changes with the messages that administrators and tools search for to find elections. */
  #logLeader(before: NodeId, lead: NodeId): void {
    if (lead === before) return;
    const { nodeId, logger } = this.#options;
    const prefix = `raft.node: ${hexId(nodeId)}`;
    const at = `at term ${this.term}`;
    if (lead === noNode) logger.info(`${prefix} lost leader ${hexId(before)} ${at}`);
    else if (before === noNode) logger.info(`${prefix} elected leader ${hexId(lead)} ${at}`);
    else logger.info(`${prefix} changed leader from ${hexId(before)} to ${hexId(lead)} ${at}`);
  }

  /** Starts one ReadIndex round for all reads of this event loop iteration. Later reads wait for the next round. */
  #beginReadsSoon(): void {
    if (!this.#barrier.wantsRound || this.#isReadRoundScheduled) return;
    this.#isReadRoundScheduled = true;
    this.#options.clock.defer(() => {
      this.#isReadRoundScheduled = false;
      this.#barrier.begin();
    });
  }

  #createBarrier(appliedIndex: number): ReadBarrier {
    const { requestIds } = this.#deps;
    const { logger, metrics } = this.#options;
    const timeoutMs = requestTimeoutMs(this.#options);
    return new ReadBarrier(
      {
        nextId: () => requestIds.fullId(requestIds.next()),
        startRound: (context) => {
          this.rawNode.readIndex(context);
          this.driveSoon();
        },
        nowMs: () => this.#options.clock.nowMs(),
        timeoutMs,
        retryMs: readRetryMs,
        countMax: waitingReadsMax,
        reports: readReports({ logger, metrics, timeoutMs, retryMs: readRetryMs }),
      },
      appliedIndex,
    );
  }
}

function createRawNode(options: ReplicaOptions, storage: MemoryStorage, applied: number): RawNode {
  const { nodeId, electionTicks, random, logger, preVote } = options;
  return new RawNode({
    id: nodeId,
    electionTicks,
    heartbeatTicks: 1,
    storage,
    random,
    logger: raftLogger(logger),
    applied,
    asyncStorageWrites: true,
    // A member with a stalled disk still applies what the others commit. Only flushes wait for the WAL (flusher.ts).
    appliesUnstable: true,
    messageBytesMax,
    uncommittedBytesMax,
    inflightMessagesMax,
    inflightBytesMax,
    retriesWithEmptyProbes: true,
    checkQuorum: true,
    preVote,
  });
}

/**
 * Takes the requests for votes out of `messages`. Raft lets a candidate send them before its own term is on disk. If
 * the candidate lost power then, after the votes of others had elected it, it would begin the same term again with
 * another log, and win it again.
 */
function splitVoteRequests(messages: readonly Message[]): {
  readonly messages: readonly Message[];
  readonly votes: readonly Message[];
} {
  if (!messages.some(isVoteRequest)) return { messages, votes: [] };
  return { messages: messages.filter((one) => !isVoteRequest(one)), votes: messages.filter(isVoteRequest) };
}

function isVoteRequest({ type }: Message): boolean {
  return type === "MsgVote";
}
