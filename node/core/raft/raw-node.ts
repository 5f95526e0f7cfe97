// Raft lets a group of members agree on one log. This directory is the pure core: it takes messages, ticks and
// proposals, and returns the work to do as a Ready. It follows the protocol of etcd-io/raft, including its names and
// log lines, so it can share a cluster with real etcd members and replay the same transcripts.
//
// The core does not know what an entry means (except for conf changes), how anything is stored or sent, what time it
// is, or whether other members are in the same process. It gets randomness and storage through ports. It is synchronous
// and does nothing between calls, so the same calls give the same results.
//
// It is tested by unit and property tests beside the files, by a random cluster that checks Raft's invariants
// (cluster.test.ts), and by transcripts (testdata/, replayed by testing/, whose main.ts also replays others).
//
// The files, from the outside in:
// - raw-node: this file, which has the whole API
// - step*: the effect of each message
// - raft: the state and the roles
// - election, replication, reads, follow, membership, tick: one part of the protocol each
// - log, unstable: the log
// - tracker, progress, inflights: the logs of the other members, as the leader knows them
// - quorum, conf-state, conf-changer: the voters and the configuration

import { assert } from "../../lib/assert.ts";
import { type NodeId, noNode } from "../../lib/ids.ts";
import { newMessage, noMessages } from "../../wire/new-message.ts";
import type { ConfState, Entry, HardState, Message } from "../../wire/raft.ts";
import { type AnyConfChange, asV2, encodeConfChange, encodeConfChangeV2 } from "./conf-change.ts";
import type { RaftConfig } from "./config.ts";
import { encodedBytesOf } from "./entry-size.ts";
import type { RaftLog } from "./log.ts";
import { applyConfChange } from "./membership.ts";
import { appendThread, applyThread, isLocalType, isResponseType, isStorageThread } from "./message.ts";
import type { ProgressStatus } from "./progress.ts";
import { Raft } from "./raft.ts";
import type { RaftState, ReadState, Ready, SoftState } from "./ready.ts";
import { step } from "./step.ts";
import type { StepOutcome } from "./step-outcome.ts";
import { tick } from "./tick.ts";

export interface BasicStatus {
  readonly id: NodeId;
  readonly hardState: HardState;
  readonly lead: NodeId;
  readonly state: RaftState;
  readonly applied: number;
  readonly leadTransferee: NodeId;
}

export interface Status extends BasicStatus {
  readonly config: ConfState;
  /** The progress of every member by ascending id; empty unless this member is the leader. */
  readonly progress: readonly ProgressStatus[];
}

const emptyBytes = new Uint8Array(0);
const noReadStates: readonly ReadState[] = [];

export class RawNode {
  readonly #raft: Raft;
  readonly #asyncStorageWrites: boolean;
  /** The SoftState and HardState that were last reported in a Ready. */
  #softState: SoftState;
  #hardState: HardState;
  /** Messages from this member to itself. `advance` steps them after the driver has processed the Ready. */
  #stepsOnAdvance: Message[] = [];
  #awaitsAdvance = false;

  constructor(config: RaftConfig) {
    this.#raft = new Raft(config);
    this.#asyncStorageWrites = this.#raft.config.asyncStorageWrites;
    this.#softState = this.#raft.softState();
    this.#hardState = this.#raft.hardState();
  }

  /**
   * Starts a new cluster: puts the initial members into the log as committed conf changes of term 1, the same on every
   * member. Storage must be empty.
   */
  bootstrap(members: readonly { readonly id: NodeId; readonly context: Uint8Array }[]): void {
    const raft = this.#raft;
    assert(members.length > 0, "a cluster starts with at least one member");
    assert(raft.log.lastIndex() === 0, "only an empty log can be bootstrapped", {
      last: raft.log.lastIndex(),
    });
    this.#hardState = { term: 0, vote: noNode, commit: 0 };
    raft.becomeFollower(1, noNode);
    const changes = members.map(({ id, context }) => {
      return { id: 0n, type: "ConfChangeAddNode", nodeId: id, context } as const;
    });
    raft.log.append(
      changes.map((change, at) => {
        return { type: "EntryConfChange", term: 1, index: at + 1, data: encodeConfChange(change) } as const;
      }),
    );
    raft.log.commitTo(members.length);
    // The changes take effect before they are applied, so that the member can campaign. Applying them again changes
    // nothing.
    for (const change of changes) applyConfChange(raft, asV2(change));
  }

  /** Tells Raft that one tick of the clock has passed. */
  tick(): void {
    tick(this.#raft);
  }

  /** Starts an election, if this member is allowed to. */
  campaign(): StepOutcome {
    return step(this.#raft, newMessage({ type: "MsgHup", to: noNode }));
  }

  /** Proposes an entry. Raft keeps `data` and does not copy it. */
  propose(data: Uint8Array): StepOutcome {
    return this.#propose([{ type: "EntryNormal", term: 0, index: 0, data }]);
  }

  /** Proposes a batch of entries, in this order. Either all are accepted or none, and each follower gets one message. */
  proposeAll(data: readonly Uint8Array[]): StepOutcome {
    const entries = new Array<Entry>(data.length);
    for (let i = 0; i < data.length; i++) {
      entries[i] = { type: "EntryNormal", term: 0, index: 0, data: data[i] as Uint8Array };
    }
    return this.#propose(entries);
  }

  /**
   * Proposes a membership change in the form in which it is given. "accepted" does not mean that the change was
   * appended: a leader replaces a change that is invalid for the active configuration with an empty entry.
   */
  proposeConfChange(change: AnyConfChange): StepOutcome {
    const isV2 = "changes" in change;
    return this.#propose([
      {
        type: isV2 ? "EntryConfChangeV2" : "EntryConfChange",
        term: 0,
        index: 0,
        data: isV2 ? encodeConfChangeV2(change) : encodeConfChange(change),
      },
    ]);
  }

  #propose(entries: readonly Entry[]): StepOutcome {
    return step(this.#raft, newMessage({ type: "MsgProp", to: noNode, from: this.#raft.id, entries }));
  }

  /**
   * Applies a conf change. The application calls this for every committed conf change entry, in order. For a change
   * that it rejects, it sets `nodeId` to zero. It stores the result together with the applied index.
   */
  applyConfChange(change: AnyConfChange): ConfState {
    return applyConfChange(this.#raft, asV2(change));
  }

  /** Handles a message that arrived from a peer or from a storage thread. */
  step(message: Message): StepOutcome {
    if (!isStorageThread(message.from)) {
      if (isLocalType(message.type)) return "localMessage";
      const isUnknown = this.#raft.tracker.progress(message.from) === undefined;
      if (isUnknown && isResponseType(message.type)) return "unknownPeer";
    }
    return step(this.#raft, message);
  }

  /**
   * Requests the index that must be applied before a read is linearizable. The result is a ReadState with the same
   * context. It never arrives if there is no leader, a message is lost, or the term changes. The caller then retries
   * with a new context.
   */
  readIndex(context: Uint8Array): void {
    const entries: readonly Entry[] = [{ type: "EntryNormal", term: 0, index: 0, data: context }];
    step(this.#raft, newMessage({ type: "MsgReadIndex", to: noNode, entries }));
  }

  /** Asks the leader to hand leadership to a voter. */
  transferLeader(to: NodeId): void {
    step(this.#raft, newMessage({ type: "MsgTransferLeader", to: noNode, from: to }));
  }

  /** Makes a follower forget its leader, so that it can vote for another member before its election timeout. */
  forgetLeader(): StepOutcome {
    return step(this.#raft, newMessage({ type: "MsgForgetLeader", to: noNode }));
  }

  /** Reports that the last message to `peer` could not be delivered. */
  reportUnreachable(peer: NodeId): void {
    step(this.#raft, newMessage({ type: "MsgUnreachable", to: noNode, from: peer }));
  }

  /**
   * Reports whether a MsgSnap was delivered. The driver must call this for each MsgSnap, or replication to the peer
   * stops. `index` is the index of the snapshot actually sent, if it is newer than the one in the MsgSnap. Without
   * `index`, every heartbeat would resend entries that the peer already has, until its acknowledgement arrives.
   */
  reportSnapshot(peer: NodeId, ok: boolean, index = 0): void {
    step(this.#raft, newMessage({ type: "MsgSnapStatus", to: noNode, from: peer, reject: !ok, index }));
  }

  /**
   * Says whether each entry that this member appends is committed as soon as it is on disk. That is true while it leads
   * as the only voter, and the log holds no unapplied conf change.
   */
  get isSoleCommitter(): boolean {
    const { id, state, tracker, log, pendingConfIndex } = this.#raft;
    return state === "StateLeader" && tracker.isAlone(id) && pendingConfIndex <= log.applied;
  }

  /** Says whether `ready` would return any work. */
  hasReady(): boolean {
    const raft = this.#raft;
    return (
      raft.messages.length > 0 ||
      raft.messagesAfterAppend.length > 0 ||
      raft.readStates.length > 0 ||
      raft.log.hasNextUnstable() ||
      raft.log.hasNextCommitted(this.#appliesUnstable) ||
      raft.log.nextSnapshot() !== undefined ||
      this.#softStateChanged() ||
      this.#hardStateChanged()
    );
  }

  /** Returns the pending work as a Ready, and marks it as in progress so that it is not returned again. */
  ready(): Ready {
    assert(!this.#awaitsAdvance, "ready again before advance");
    const raft = this.#raft;
    const { log } = raft;
    const isAsync = this.#asyncStorageWrites;
    const softState = this.#softStateChanged() ? raft.softState() : undefined;
    const hardState = this.#hardStateChanged() ? raft.hardState() : undefined;
    const entries = log.nextUnstable();
    const snapshot = log.nextSnapshot();
    const committedEntries = log.nextCommitted(this.#appliesUnstable);
    const hasAppend =
      entries.length > 0 ||
      hardState !== undefined ||
      snapshot !== undefined ||
      raft.messagesAfterAppend.length > 0;
    const round: StorageWork = { hardState, entries, snapshot, committedEntries };

    let messagesAfterAppend = noMessages;
    let storageMessages = noMessages;
    if (isAsync) {
      const work: Message[] = [];
      if (hasAppend) work.push(storageAppend(raft, round));
      if (committedEntries.length > 0) work.push(storageApply(raft, committedEntries));
      storageMessages = work;
    } else {
      messagesAfterAppend = raft.messagesAfterAppend.filter((message) => message.to !== raft.id);
      this.#stepsOnAdvance = raft.messagesAfterAppend.filter((message) => message.to === raft.id);
      if (hasAppendResponse(raft, round)) this.#stepsOnAdvance.push(storageAppendResponse(raft, round));
      if (committedEntries.length > 0)
        this.#stepsOnAdvance.push(storageApplyResponse(raft, committedEntries));
      this.#awaitsAdvance = true;
    }
    const ready: Ready = {
      softState,
      hardState,
      readStates: raft.readStates.length > 0 ? raft.readStates : noReadStates,
      entries,
      snapshot,
      committedEntries,
      messages: raft.messages,
      messagesAfterAppend,
      storageMessages,
      mustSync: this.#mustSync(entries.length),
    };
    this.#accept(ready);
    return ready;
  }

  #accept(ready: Ready): void {
    const raft = this.#raft;
    if (ready.softState !== undefined) this.#softState = ready.softState;
    if (ready.hardState !== undefined) this.#hardState = ready.hardState;
    raft.readStates = [];
    raft.messages = [];
    raft.messagesAfterAppend = [];
    raft.log.acceptUnstable();
    const last = ready.committedEntries.at(-1);
    if (last === undefined) return;
    raft.log.acceptApplying(last.index, encodedBytesOf(ready.committedEntries), this.#appliesUnstable);
  }

  get #appliesUnstable(): boolean {
    return !this.#asyncStorageWrites || this.#raft.config.appliesUnstable;
  }

  /** Reports that the last Ready was written and applied. Used only without async storage writes. */
  advance(): void {
    assert(!this.#asyncStorageWrites, "advance is not used with async storage writes");
    const steps = this.#stepsOnAdvance;
    this.#stepsOnAdvance = [];
    this.#awaitsAdvance = false;
    for (const message of steps) step(this.#raft, message);
  }

  /** Returns the last index of the log, whether that entry is on disk or not. */
  lastIndex(): number {
    return this.#raft.log.lastIndex();
  }

  /** Read access to the Raft log in memory, including entries that are not on disk yet. */
  get log(): Pick<RaftLog, "firstIndex" | "lastIndex" | "term" | "slice"> {
    return this.#raft.log;
  }

  basicStatus(): BasicStatus {
    const raft = this.#raft;
    return {
      id: raft.id,
      hardState: raft.hardState(),
      lead: raft.lead,
      state: raft.state,
      applied: raft.log.applied,
      leadTransferee: raft.leadTransferee,
    };
  }

  status(): Status {
    const { tracker, state } = this.#raft;
    return {
      ...this.basicStatus(),
      config: tracker.config,
      progress: state === "StateLeader" ? tracker.members.map((member) => member.status()) : [],
    };
  }

  /** Replaces the random election timeout of the current term, for tests that need a certain value. */
  setRandomizedElectionTicks(ticks: number): void {
    this.#raft.randomizedElectionTicks = ticks;
  }

  #softStateChanged(): boolean {
    return this.#raft.lead !== this.#softState.lead || this.#raft.state !== this.#softState.state;
  }

  #hardStateChanged(): boolean {
    const { term, vote, log } = this.#raft;
    const reported = this.#hardState;
    return term !== reported.term || vote !== reported.vote || log.committed !== reported.commit;
  }

  /** Says whether the write must be synced. A lost commit index is harmless, because Raft learns it again. */
  #mustSync(entryCount: number): boolean {
    const { term, vote } = this.#raft;
    return entryCount > 0 || vote !== this.#hardState.vote || term !== this.#hardState.term;
  }
}

type StorageWork = Pick<Ready, "hardState" | "entries" | "snapshot" | "committedEntries">;

function storageAppend(raft: Raft, round: StorageWork): Message {
  const { hardState, entries, snapshot } = round;
  const responses = raft.messagesAfterAppend;
  return newMessage({
    type: "MsgStorageAppend",
    to: appendThread,
    from: raft.id,
    term: hardState?.term ?? 0,
    vote: hardState?.vote ?? noNode,
    commit: hardState?.commit ?? 0,
    entries,
    snapshot,
    responses: hasAppendResponse(raft, round)
      ? [...responses, storageAppendResponse(raft, round)]
      : responses,
  });
}

/**
 * Says whether the MsgStorageAppend needs a response. It does while there are unstable entries, even if the message
 * carries no entries: responses from an older term are ignored, so after a term change the next response must
 * acknowledge those entries again.
 */
function hasAppendResponse(raft: Raft, round: StorageWork): boolean {
  return raft.log.hasUnstable() || round.snapshot !== undefined;
}

/**
 * Creates the response that says "everything up to this entry is on disk". It carries the current term, because the
 * entry (index, logTerm) may be overwritten and appended again later, but never within one term.
 */
function storageAppendResponse(raft: Raft, round: StorageWork): Message {
  const hasEntries = raft.log.hasUnstable();
  return newMessage({
    type: "MsgStorageAppendResp",
    to: raft.id,
    from: appendThread,
    term: raft.term,
    index: hasEntries ? raft.log.lastIndex() : 0,
    logTerm: hasEntries ? raft.log.lastTerm() : 0,
    snapshot: round.snapshot,
  });
}

function storageApply(raft: Raft, entries: readonly Entry[]): Message {
  const responses = [storageApplyResponse(raft, entries)];
  return newMessage({ type: "MsgStorageApply", to: applyThread, from: raft.id, entries, responses });
}

/** Creates the response to applied entries. It has no term, because committed entries are applied in any term. */
function storageApplyResponse(raft: Raft, entries: readonly Entry[]): Message {
  return newMessage({
    type: "MsgStorageApplyResp",
    to: raft.id,
    from: applyThread,
    context: emptyBytes,
    entries,
  });
}
