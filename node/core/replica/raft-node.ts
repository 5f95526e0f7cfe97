// The Raft state machine with its WAL. It keeps the state of the last Ready, writes entries and HardStates, and tells Raft
// when they are synced. It must not know what an entry contains or who waits for it. Tested by the simulator.

import { assert } from "../../lib/assert.ts";
import { hexId, type NodeId, noNode } from "../../lib/ids.ts";
import type { ConfState, HardState, Message } from "../../wire/raft.ts";
import type { MemoryStorage } from "../raft/memory-storage.ts";
import { RawNode } from "../raft/raw-node.ts";
import type { Ready, SoftState } from "../raft/ready.ts";
import { AppendAcks, areAppendAcks } from "./acknowledgements.ts";
import type { Loop, ReplicaOptions } from "./options.ts";
import { raftFields, raftLogger } from "./raft-logger.ts";
import type { RecoveredState } from "./recover.ts";

const messageBytesMax = 1024 * 1024;
const inflightMessagesMax = 512;
/**
 * The maximum bytes in flight to one member. It fills a 1 Gbit/s link for 250 ms, and is well below the size of a peer
 * stream's queue. With more, a member that is far behind would overflow that queue, and be sent everything again.
 */
const inflightBytesMax = 32 * 1024 * 1024;
/** The limit on uncommitted bytes, above which Raft drops proposals. It is well below the size of the WAL's queue. */
const uncommittedBytesMax = 256 * 1024 * 1024;
/** How long a commit index may wait for a WAL write under load, before it is passed to `hintCommit`. */
const hintDelayMs = 10;

export class RaftNode {
  /** Code that changes its state must call `Loop.driveSoon` afterwards. */
  readonly rawNode: RawNode;
  /** The entries that the WAL has synced. */
  readonly storage: MemoryStorage;
  readonly #options: ReplicaOptions;
  readonly #loop: Loop;
  readonly #acknowledgements = new AppendAcks((responses) => this.#onAppendDone(responses));
  #softState: SoftState = { lead: noNode, state: "StateFollower" };
  #leaderElectedMs = Number.NEGATIVE_INFINITY;
  // Invariant: the applied index is at most #hardState.commit.
  #hardState: HardState;
  /** The highest commit index that was submitted to the WAL. It may be ahead of Raft's; see `#stateForWal`. */
  #writtenCommit: number;
  /** The highest commit index that the WAL has synced, together with every entry up to it. */
  #syncedCommit: number;
  /** The appends that have asked for a sync, and those that are synced. */
  #submittedCount = 0;
  #syncedCount = 0;
  /** The highest commit index that was passed to the port `hintCommit`. */
  #hintedCommit = 0;
  #isHintScheduled = false;
  /** The WAL's responses since `holdResponses`. Raft's inflight limit bounds their number. */
  #held: Message[] | undefined;

  constructor(options: ReplicaOptions, { storage, hardState, applied }: RecoveredState, loop: Loop) {
    this.#options = options;
    this.#loop = loop;
    this.storage = storage;
    this.#hardState = hardState;
    this.#syncedCommit = options.contents.hardState.commit;
    this.#writtenCommit = this.#syncedCommit;
    this.rawNode = createRawNode(options, storage, applied.index);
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

  get hardState(): HardState {
    return this.#hardState;
  }

  /** The applied index that Raft knows. It may be far behind the store, and Raft still reads the entries in between. */
  get appliedIndex(): number {
    return this.rawNode.basicStatus().applied;
  }

  /** Each member's match index; empty unless this member is the leader. */
  get matchIndexes(): readonly number[] {
    return this.rawNode.status().progress.map(({ match }) => match);
  }

  /** Returns a function that says whether the WAL has synced all appends that were submitted before this call. */
  markWal(): () => boolean {
    const count = this.#submittedCount;
    return () => this.#syncedCount >= count;
  }

  /** Returns a function that says whether the entries that are in the Raft log now are committed, or were replaced. */
  markCommit(): () => boolean {
    const { log } = this.rawNode;
    const index = log.lastIndex();
    const term = log.term(index);
    return () => this.committedIndex >= index || log.term(index) !== term;
  }

  onTick(): void {
    this.rawNode.tick();
    this.#hintCommit();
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

  /** Returns Raft's next Ready, and records its state. */
  takeReady(): Ready {
    const ready = this.rawNode.ready();
    if (ready.hardState !== undefined) this.#hardState = ready.hardState;
    // A single entry waits for the next tick, so that a sequential writer causes no second system call for each write.
    if (this.committedIndex > this.#syncedCommit + 1) this.#hintCommitSoon();
    if (ready.softState !== undefined) this.#onSoftState(ready.softState);
    return ready;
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

  /** Says whether the WAL has synced all entries up to `index`, and a HardState that commits them. */
  hasSynced(index: number): boolean {
    return this.#syncedCommit >= index;
  }

  /** Calls `done` once `hasSynced(index)` is true. */
  whenSynced(index: number, done: () => void): void {
    assert(index <= this.committedIndex, "only committed entries are applied", { index });
    if (this.hasSynced(index)) {
      done();
      return;
    }
    const hardState = this.#stateForWal();
    this.#submittedCount++;
    this.#options.log.append({ hardState, entries: [] }, () => {
      this.#syncedCount++;
      this.onSynced(hardState.commit);
      done();
    });
  }

  /** Records that the WAL has synced all entries up to `index`, and a commit index that covers them. */
  onSynced(index: number): void {
    this.#syncedCommit = Math.max(this.#syncedCommit, index);
  }

  /**
   * Holds the WAL's responses while a snapshot is installed, because Raft must learn of the snapshot before any entry
   * after it. Responses for earlier entries then arrive late, which only repeats what the snapshot says.
   */
  holdResponses(): void {
    this.#held = [];
  }

  /** Delivers `first`, and then the responses that were held. */
  releaseResponses(first: readonly Message[]): void {
    const held = this.#held ?? [];
    this.#held = undefined;
    this.deliver([...first, ...held]);
  }

  /** Campaigns immediately if this member is the only voter, instead of waiting for an election timeout. */
  campaignIfAlone({ voters }: ConfState): void {
    const isAlone = voters.length === 1 && voters[0] === this.#options.nodeId;
    if (isAlone && this.#softState.state === "StateFollower") this.rawNode.campaign();
  }

  /** Writes a MsgStorageAppend to the WAL. `votes` are a candidate's vote requests, which are sent after the sync. */
  append(message: Message, ready: Ready, votes: readonly Message[]): void {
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
    this.#submittedCount++;
    this.#options.log.append({ hardState, entries }, () => {
      this.#syncedCount++;
      this.storage.append(entries);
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

  /**
   * While later entries are uncommitted, the load goes on, and the next WAL write usually brings the commit index. A hint
   * for each batch would cost 8% of the CPU time.
   */
  #hintCommitSoon(): void {
    const index = this.committedIndex;
    if (index >= this.rawNode.lastIndex()) this.#hintCommit();
    else if (!this.#isHintScheduled) {
      this.#isHintScheduled = true;
      this.#options.clock.after(hintDelayMs, () => {
        this.#isHintScheduled = false;
        if (!this.#loop.isRunning) return;
        if (!this.hasSynced(index)) this.#hintCommit();
        else if (!this.hasSynced(this.committedIndex)) this.#hintCommitSoon();
      });
    }
  }

  /** Reports a commit index that the WAL lacks. A WAL write for it alone would delay the next entries by a sync. */
  #hintCommit(): void {
    const index = this.committedIndex;
    if (index <= Math.max(this.#syncedCommit, this.#hintedCommit)) return;
    this.#hintedCommit = index;
    this.#options.hintCommit({ index, term: this.rawNode.log.term(index) ?? 0 });
  }

  #onAppendDone(responses: readonly Message[]): void {
    if (this.#held !== undefined) this.#held.push(...responses);
    else {
      this.deliver(responses);
      this.#loop.drive();
    }
  }

  #onSoftState(softState: SoftState): void {
    const before = this.#softState.lead;
    this.#softState = softState;
    if (softState.lead === before) return;
    this.#logLeader(before, softState.lead);
    if (softState.lead === noNode) return;
    this.#leaderElectedMs = this.#options.clock.nowMs();
    this.#options.metrics.leaderChanges.increment();
  }

  /** Logs leader changes with the messages that administrators and tools search for to find elections. */
  #logLeader(before: NodeId, lead: NodeId): void {
    const { nodeId, logger } = this.#options;
    const prefix = `raft.node: ${hexId(nodeId)}`;
    const at = `at term ${this.term}`;
    if (lead === noNode) logger.info(`${prefix} lost leader ${hexId(before)} ${at}`, raftFields);
    else if (before === noNode) logger.info(`${prefix} elected leader ${hexId(lead)} ${at}`, raftFields);
    else logger.info(`${prefix} changed leader from ${hexId(before)} to ${hexId(lead)} ${at}`, raftFields);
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
