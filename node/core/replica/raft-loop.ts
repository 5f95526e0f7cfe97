// The loop that drives Raft and the log: it ticks Raft, takes what Raft has ready, appends entries, sends messages, and
// answers Raft when the log has synced. Committed entries go to the apply loop, and a store from a leader to its
// installation. The loop must not know what an entry says or who waits for it. Tested by the simulator.

import { assert } from "../../lib/assert.ts";
import { asStateBreaking } from "../../lib/broken-state.ts";
import { hexId, type NodeId, noNode } from "../../lib/ids.ts";
import type { HardState, Message } from "../../wire/raft.ts";
import type { Members } from "../membership/members.ts";
import type { MemoryStorage } from "../raft/memory-storage.ts";
import { RawNode } from "../raft/raw-node.ts";
import type { Ready, SoftState } from "../raft/ready.ts";
import { Acknowledgements, areAcknowledgements } from "./acknowledgements.ts";
import type { ApplyLoop } from "./apply-loop.ts";
import { hastenFirstElection } from "./leader/first-election.ts";
import { LateHeartbeats } from "./leader/late-heartbeats.ts";
import { StalledLeader } from "./leader/stalled-leader.ts";
import { type ReplicaOptions, requestTimeoutMs } from "./options.ts";
import type { RequestIds } from "./proposals/request-ids.ts";
import { raftLines } from "./raft-lines.ts";
import { ReadBarrier, type ReadDone } from "./read-barrier.ts";
import { readReports } from "./read-reports.ts";
import type { Recovered } from "./recover.ts";
import type { StoreInstallation } from "./snapshot/store-installation.ts";

export interface RaftLoopParts {
  readonly recovered: Recovered;
  readonly requestIds: RequestIds;
  readonly members: Members;
  readonly applyLoop: ApplyLoop;
  readonly installation: StoreInstallation;
  readonly isRunning: () => boolean;
  /** Gives Raft the requests that wait for it. The loop calls this before it asks Raft what is ready. */
  readonly proposeWaiting: () => void;
  /** Runs after every tick of Raft, before the loop handles what came of the tick. */
  readonly onTick: () => void;
  /** This member was the leader and is no longer. */
  readonly onDemoted: () => void;
  /** This member has learned of a new leader, which may be itself. */
  readonly onLeaderFound: () => void;
}

const messageBytesMax = 1024 * 1024;
const inflightMessagesMax = 512;
/**
 * What may be on its way to a member. It fills a line of 1 Gbit/s over 250 ms, and is a part of what the queue of a
 * stream holds. With more, a member that lacks much would overflow that queue, and be sent everything again.
 */
const inflightBytesMax = 32 * 1024 * 1024;
/** Above this Raft takes no more, and new requests are turned away: well below what the log's queue holds. */
const uncommittedBytesMax = 256 * 1024 * 1024;
const readRetryMs = 500;
/** Reads that wait at a time: far above what the streams of a busy member hold. */
const waitingReadsMax = 100_000;

export class RaftLoop {
  /** Whoever tells Raft something calls `driveSoon` afterwards. */
  readonly rawNode: RawNode;
  readonly #options: ReplicaOptions;
  readonly #parts: RaftLoopParts;
  readonly #storage: MemoryStorage;
  readonly #applyLoop: ApplyLoop;
  readonly #installation: StoreInstallation;
  readonly #barrier: ReadBarrier;
  readonly #heartbeats: LateHeartbeats;
  readonly #stalledLeader: StalledLeader;
  readonly #acknowledgements = new Acknowledgements((responses) => this.#answerAppend(responses));
  #softState: SoftState = { lead: noNode, state: "StateFollower" };
  #leaderElectedMs = Number.NEGATIVE_INFINITY;
  // Invariant: the applied index is at most #hardState.commit.
  #hardState: HardState;
  /** The highest commit index that was given to the log. It may be ahead of Raft's, see `#stateForLog`. */
  #writtenCommit: number;
  /** A HardState with this commit is durable, and so is every entry up to it. */
  #loggedCommit: number;
  #isDriving = false;
  #isDriveDue = false;
  #isReadRoundDue = false;
  #isStopped = false;

  constructor(options: ReplicaOptions, parts: RaftLoopParts) {
    const { storage, hardState, applied } = parts.recovered;
    this.#options = options;
    this.#parts = parts;
    this.#storage = storage;
    this.#applyLoop = parts.applyLoop;
    this.#installation = parts.installation;
    this.#hardState = hardState;
    this.#loggedCommit = options.contents.hardState.commit;
    this.#writtenCommit = this.#loggedCommit;
    this.rawNode = createRawNode(options, storage, applied.index);
    this.#barrier = this.#createBarrier(applied.index);
    const { nodeId, electionTicks, heartbeatIntervalMs, clock, logger, metrics } = options;
    this.#stalledLeader = new StalledLeader({ nodeId, rawNode: this.rawNode, electionTicks, logger });
    this.#heartbeats = new LateHeartbeats({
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

  /** When this member learned of its present or last leader; before any time when there never was one. */
  get leaderElectedMs(): number {
    return this.#leaderElectedMs;
  }

  get term(): number {
    return this.#hardState.term;
  }

  get committedIndex(): number {
    return this.#hardState.commit;
  }

  /** As `Replica.markLog`. */
  markLog(): () => boolean {
    return this.#acknowledgements.mark();
  }

  /** Calls `done` once the first entries of a new cluster and their commit are on disk, since Raft counts on them. */
  logBootstrap(done: () => void): void {
    const { bootstrap, log } = this.#options;
    if (bootstrap.length === 0) {
      done();
      return;
    }
    const hardState = this.#stateForLog();
    log.append({ hardState, entries: bootstrap }, () => {
      this.onLogged(hardState.commit);
      done();
    });
  }

  start(): void {
    this.#tickLater();
    this.campaignIfAlone();
    if (this.#options.advancesFirstElection) this.#hastenFirstElection();
    this.drive();
  }

  /** Raft is not driven any more. */
  stop(): void {
    this.#isStopped = true;
  }

  /**
   * Drives Raft at the end of this turn of the event loop, so that what arrives within the turn goes through together.
   */
  driveSoon(): void {
    if (this.#isDriveDue || this.#isDriving) return;
    this.#isDriveDue = true;
    this.#options.clock.defer(() => {
      this.#isDriveDue = false;
      this.drive();
    });
  }

  /** Proposes what waits, and handles what Raft has ready until there is nothing left. */
  drive(): void {
    if (this.#isDriving || this.#isStopped) return;
    this.#isDriving = true;
    try {
      this.#parts.proposeWaiting();
      while (this.rawNode.hasReady()) {
        this.#handle(this.rawNode.ready());
        this.#parts.proposeWaiting();
      }
    } catch (error) {
      // A request's handler may be the caller, and must not take this for a failure of that request alone.
      throw asStateBreaking(error);
    }
    this.#isDriving = false;
    this.#beginReadsSoon();
  }

  /** Gives responses of the log, of the apply loop or of an installation to Raft here and to other members. */
  deliver(responses: readonly Message[]): void {
    const remote: Message[] = [];
    for (const response of responses) {
      if (response.to === this.#options.nodeId) this.rawNode.step(response);
      else remote.push(response);
    }
    if (remote.length > 0) this.#options.network.send(remote);
  }

  /** Calls `done` when a HardState whose commit is at least `index` is durable, and with it every entry up to there. */
  whenLogged(index: number, done: () => void): void {
    assert(index <= this.committedIndex, "only committed entries are applied", { index });
    if (this.#loggedCommit >= index) {
      done();
      return;
    }
    const hardState = this.#stateForLog();
    this.#options.log.append({ hardState, entries: [] }, () => {
      this.onLogged(hardState.commit);
      done();
    });
  }

  /** The log holds everything up to `index` durably, as committed. */
  onLogged(index: number): void {
    this.#loggedCommit = Math.max(this.#loggedCommit, index);
  }

  /** Everything up to `index` is applied: reads that waited for it are served. */
  onApplied(index: number): void {
    this.#barrier.onApplied(index);
  }

  /** Calls back when a read may be served that reflects everything committed before this call. */
  read(done: ReadDone): void {
    this.#barrier.add(done);
    this.#beginReadsSoon();
  }

  /** Answers all waiting reads that the member stops. */
  stopReads(): void {
    this.#barrier.failAll({ ok: false, reason: "stopped" });
  }

  /** Campaigns in a cluster of one, which need not wait an election timeout for a vote of its own. */
  campaignIfAlone(): void {
    const { voters } = this.#applyLoop.state.confState;
    const isAlone = voters.length === 1 && voters[0] === this.#options.nodeId;
    if (isAlone && this.#softState.state === "StateFollower") this.rawNode.campaign();
  }

  #tickLater(): void {
    const { clock, heartbeatIntervalMs } = this.#options;
    clock.after(heartbeatIntervalMs, () => {
      if (!this.#parts.isRunning()) return;
      this.rawNode.tick();
      this.#stalledLeader.onTick(this.isLeader, {
        committed: this.committedIndex,
        synced: this.#storage.lastIndex(),
      });
      this.#parts.onTick();
      this.#barrier.onTick();
      this.drive();
      this.#tickLater();
    });
  }

  #hastenFirstElection(): void {
    const { nodeId, clock, electionTicks, logger, network } = this.#options;
    const { members, isRunning } = this.#parts;
    hastenFirstElection({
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
    this.#options.interference?.beforeSend(this.isLeader);
    const { messages, votes } = withoutVotes(ready.messages);
    if (messages.length > 0) {
      this.#heartbeats.observe(messages);
      this.#options.network.send(messages);
    }
    for (const message of ready.storageMessages) {
      if (message.type === "MsgStorageAppend") this.#append(message, ready, votes);
      else this.#applyLoop.push(message);
    }
    this.#applyLoop.run();
  }

  /** `votes` are a candidate's requests for votes: they leave once its term and its log are on disk. */
  #append(message: Message, ready: Ready, votes: readonly Message[]): void {
    if (message.snapshot !== undefined) {
      this.#installation.install(message, this.#hardState, votes);
      return;
    }
    const { entries } = message;
    const responses = votes.length === 0 ? message.responses : [...message.responses, ...votes];
    if (!ready.mustSync && areAcknowledgements(responses)) {
      if (this.#hardState.commit > this.#writtenCommit)
        this.#options.log.append({ hardState: this.#stateForLog(), entries });
      this.#acknowledgements.withoutSync(responses, ready.hardState !== undefined);
      return;
    }
    const isCommitted = entries.length > 0 && this.rawNode.commitsAlone;
    const hardState =
      isCommitted || ready.hardState !== undefined
        ? this.#stateForLog(isCommitted ? entries.at(-1)?.index : undefined)
        : undefined;
    const commit = this.#writtenCommit;
    const answer = this.#acknowledgements.afterSync(responses);
    this.#options.log.append({ hardState, entries }, () => {
      this.#storage.append(entries);
      this.onLogged(commit);
      answer();
    });
  }

  /**
   * Returns the HardState to write. What the only voter appends is committed as soon as it is durable, so the log can say
   * so in the same write, with `committed` as the index of the last entry. The log needs no second write for the commit
   * then, and no other for the next flush. The commit index in the log never goes back.
   */
  #stateForLog(committed = 0): HardState {
    const { term, vote, commit } = this.#hardState;
    this.#writtenCommit = Math.max(this.#writtenCommit, commit, committed);
    return { term, vote, commit: this.#writtenCommit };
  }

  #answerAppend(responses: readonly Message[]): void {
    if (this.#installation.keepsBack(responses)) return;
    this.deliver(responses);
    this.drive();
  }

  #onSoftState(softState: SoftState): void {
    const before = this.#softState;
    this.#softState = softState;
    this.#heartbeats.reset();
    this.#logLeader(before.lead, softState.lead);
    if (before.state === "StateLeader" && softState.state !== "StateLeader") this.#parts.onDemoted();
    if (softState.lead === before.lead || softState.lead === noNode) return;
    this.#leaderElectedMs = this.#options.clock.nowMs();
    this.#options.metrics.leaderChanges.increment();
    this.#barrier.onLeaderChanged();
    this.#parts.onLeaderFound();
  }

  /** The lines by which people and tools find elections. */
  #logLeader(before: NodeId, lead: NodeId): void {
    if (lead === before) return;
    const { nodeId, logger } = this.#options;
    const who = `raft.node: ${hexId(nodeId)}`;
    const at = `at term ${this.term}`;
    if (lead === noNode) logger.info(`${who} lost leader ${hexId(before)} ${at}`);
    else if (before === noNode) logger.info(`${who} elected leader ${hexId(lead)} ${at}`);
    else logger.info(`${who} changed leader from ${hexId(before)} to ${hexId(lead)} ${at}`);
  }

  /** Begins one round for all reads that arrive until the turn ends. Those that come later wait for the next round. */
  #beginReadsSoon(): void {
    if (!this.#barrier.wantsRound || this.#isReadRoundDue) return;
    this.#isReadRoundDue = true;
    this.#options.clock.defer(() => {
      this.#isReadRoundDue = false;
      this.#barrier.begin();
    });
  }

  #createBarrier(appliedIndex: number): ReadBarrier {
    const { requestIds } = this.#parts;
    const { logger, metrics } = this.#options;
    const timeoutMs = requestTimeoutMs(this.#options);
    return new ReadBarrier(
      {
        nextId: () => requestIds.wide(requestIds.next()),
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
    logger: raftLines(logger),
    applied,
    asyncStorageWrites: true,
    // A member whose disk stalls goes on serving what the others commit. Flushes wait for the log (flusher.ts).
    appliesUnstable: true,
    messageBytesMax,
    uncommittedBytesMax,
    inflightMessagesMax,
    inflightBytesMax,
    repeatsProbesEmpty: true,
    checkQuorum: true,
    preVote,
  });
}

/**
 * Takes the requests for votes out of `messages`. Raft lets a candidate send them before its own term is on disk. If
 * the candidate lost power then, after the votes of others had elected it, it would begin the same term again with
 * another log, and win it again.
 */
function withoutVotes(messages: readonly Message[]): {
  readonly messages: readonly Message[];
  readonly votes: readonly Message[];
} {
  if (!messages.some(isVoteRequest)) return { messages, votes: [] };
  return { messages: messages.filter((one) => !isVoteRequest(one)), votes: messages.filter(isVoteRequest) };
}

function isVoteRequest({ type }: Message): boolean {
  return type === "MsgVote";
}
