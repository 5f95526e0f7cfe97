// Puts requests into the log and waits for their entries. A request gets a number and is encoded; it waits here until
// Raft takes it, and then until its entry is applied. Whoever asked is answered once: with the outcome, a refusal or a
// timeout. The proposer must not know the log, nor what an entry does. Tested by the simulator.
//
// Every put passes here, so nothing is made for a request but its entry: no closure and no object of its own.

import { noNode } from "../../../lib/ids.ts";
import { codecs } from "../../../wire/codecs.ts";
import { encodePutEntry, encodeTxnEntry } from "../../../wire/hot-entry.ts";
import type { ConfChange } from "../../../wire/raft.ts";
import type { InternalRaftRequest } from "../../../wire/rpc.ts";
import { type Outcome, refused } from "../../apply/outcome.ts";
import { nobody, type Requester, root } from "../../auth/requester.ts";
import { confChangeOf, type MembershipChange } from "../../membership/change.ts";
import type { ApplyLoop } from "../apply-loop.ts";
import type { Machines } from "../machines.ts";
import { electionTimeoutMs, type ReplicaOptions, requestTimeoutMs } from "../options.ts";
import type { RaftLoop } from "../raft-loop.ts";
import { type ProposalDone, Proposals } from "./proposals.ts";
import type { RequestIds } from "./request-ids.ts";
import { timeoutReason } from "./timeout-reason.ts";
import { Unproposed } from "./unproposed.ts";

/** A client's request; the proposer adds the header. */
export type Operation = Partial<Omit<InternalRaftRequest, "header">>;

export interface ProposerParts {
  readonly requestIds: RequestIds;
  readonly loop: RaftLoop;
  readonly applyLoop: ApplyLoop;
  readonly machines: Machines;
  readonly isRunning: () => boolean;
}

/** Committed entries that wait to be applied: above this new proposals are turned away, as in etcd. */
const applyLagMax = 5000;
/** Requests of this member that wait at a time: far above what the streams of a busy member hold. */
const waitingCountMax = 100_000;
/** Requests that wait for a leader, or for Raft to take more. */
const unproposedBytesMax = 64 * 1024 * 1024;
/**
 * Requests that go to Raft together without waiting for the turn to end: the log gets to work while more are decoded.
 */
const proposedTogether = 250;
/** Membership changes that wait for a leader: one at a time can be made. */
const unproposedChangesMax = 64;

export class Proposer {
  readonly #options: ReplicaOptions;
  readonly #parts: ProposerParts;
  readonly #requestIds: RequestIds;
  readonly #loop: RaftLoop;
  readonly #applyLoop: ApplyLoop;
  readonly #proposals = new Proposals(waitingCountMax);
  /** Requests on their way to Raft: they go together, once a turn, as soon as there is a leader. */
  readonly #unproposed = new Unproposed(unproposedBytesMax);
  readonly #unproposedChanges: { readonly request: number; readonly change: ConfChange }[] = [];
  /** Membership changes that are applied, and that Raft does not know as applied yet. */
  #appliedChanges: { readonly request: number; readonly outcome: Outcome }[] = [];

  constructor(options: ReplicaOptions, parts: ProposerParts) {
    this.#options = options;
    this.#parts = parts;
    this.#requestIds = parts.requestIds;
    this.#loop = parts.loop;
    this.#applyLoop = parts.applyLoop;
  }

  /** Requests that wait for their entry to be applied. */
  get count(): number {
    return this.#proposals.count;
  }

  /** As `Replica.propose`. */
  propose(operation: Operation, done: ProposalDone, who: Requester): void {
    if (!this.#parts.isRunning()) {
      done(refused("stopped"));
      return;
    }
    const hasPriority = operation.leaseRevoke !== undefined && this.#options.prioritizesRevocations === true;
    const lagMax = hasPriority ? 2 * applyLagMax : applyLagMax;
    if (this.#loop.committedIndex - this.#applyLoop.index > lagMax || this.#proposals.isFull) {
      done(refused("tooManyRequests"));
      return;
    }
    const request = this.#requestIds.next();
    const data = this.#encode(request, operation, who);
    if (data.length > this.#options.requestBytesMax) {
      done(refused("requestTooLarge"));
      return;
    }
    if (!this.#unproposed.hasRoom(data.length)) {
      done(refused("tooManyRequests"));
      return;
    }
    this.#await(request, done);
    this.#unproposed.push(request, data);
    if (this.#unproposed.count % proposedTogether === 0) this.#loop.drive();
    else this.#loop.driveSoon();
  }

  /**
   * Proposes what only a leader may decide, at this very moment: the request goes to Raft at once or not at all. If it
   * waited, it would be forwarded to the next leader, with which clients have renewed what the request ends. It is
   * asked for as root, as etcd does, so that members of both kinds carry it out.
   */
  proposeAsLeader(operation: Operation, done: ProposalDone): void {
    const { rawNode } = this.#loop;
    const isLeader = this.#parts.isRunning() && rawNode.basicStatus().state === "StateLeader";
    const request = this.#requestIds.next();
    if (!isLeader || rawNode.propose(this.#encode(request, operation, this.#root())) !== "accepted") {
      done(refused("notProposed"));
      return;
    }
    this.#await(request, done);
    this.#loop.driveSoon();
  }

  /** As `Replica.proposeChange`. */
  proposeChange(change: MembershipChange, done: ProposalDone): void {
    if (!this.#parts.isRunning()) {
      done(refused("stopped"));
      return;
    }
    if (this.#proposals.isFull || this.#unproposedChanges.length >= unproposedChangesMax) {
      done(refused("tooManyRequests"));
      return;
    }
    const request = this.#requestIds.next();
    this.#await(request, done);
    this.#unproposedChanges.push({ request, change: confChangeOf(change, this.#requestIds.wide(request)) });
    this.#loop.driveSoon();
  }

  /** Gives Raft the requests that wait for it, if there is a leader to take them. */
  proposeWaiting(): void {
    if (this.#loop.leader === noNode) return;
    this.#proposeChanges();
    if (this.#unproposed.isEmpty) return;
    // Requests that Raft does not take now stay here, and go with a later tick or time out.
    if (this.#loop.rawNode.proposeAll(this.#unproposed.entries) === "accepted") this.#unproposed.clear();
  }

  /** True while somebody on this member waits for the request. The id comes as its two halves. */
  isAwaited(idLow: number, idHigh: number): boolean {
    const request = this.#requestIds.request(idLow, idHigh);
    return request !== undefined && this.#proposals.has(request);
  }

  /** The request was applied: whoever waits for it on this member is answered. */
  onApplied(idLow: number, idHigh: number, outcome: Outcome): void {
    const request = this.#requestIds.request(idLow, idHigh);
    if (request !== undefined) this.#proposals.complete(request, outcome);
  }

  /** The membership change was applied. `answerChanges` answers for it. */
  onChangeApplied(changeId: bigint, outcome: Outcome): void {
    const request = this.#requestIds.requestOf(changeId);
    if (request !== undefined) this.#appliedChanges.push({ request, outcome });
  }

  /** Answers for membership changes, once Raft knows that they are applied: it takes no further change before. */
  answerChanges(): void {
    if (this.#appliedChanges.length === 0) return;
    const applied = this.#appliedChanges;
    this.#appliedChanges = [];
    for (const { request, outcome } of applied) this.#proposals.complete(request, outcome);
  }

  /** Answers the requests whose time is over. */
  expire(): void {
    const expired = this.#proposals.expire(this.#options.clock.nowMs(), (request, deadlineMs) =>
      this.#timeout(request, deadlineMs),
    );
    if (expired > 0) this.#options.metrics.proposalsFailed.increment(expired);
  }

  /** Answers all waiting requests that the member stops. */
  stop(): void {
    this.#proposals.failAll(refused("stopped"));
  }

  #await(request: number, done: ProposalDone): void {
    const deadlineMs = this.#options.clock.nowMs() + requestTimeoutMs(this.#options);
    this.#proposals.add(request, deadlineMs, done);
  }

  /** Drops a change whose request timed out meanwhile: it is not worth making any more. */
  #proposeChanges(): void {
    while (true) {
      const first = this.#unproposedChanges[0];
      if (first === undefined) return;
      const { request, change } = first;
      if (this.#proposals.has(request) && this.#loop.rawNode.proposeConfChange(change) !== "accepted") return;
      this.#unproposedChanges.shift();
    }
  }

  #timeout(request: number, deadlineMs: number): Outcome {
    if (this.#unproposed.takeBack(request)) return refused("notProposed");
    const { nodeId, network } = this.#options;
    const startedMs = deadlineMs - requestTimeoutMs(this.#options);
    const reason = timeoutReason(startedMs, {
      nodeId,
      leader: this.#loop.leader,
      leaderElectedMs: this.#loop.leaderElectedMs,
      electionTimeoutMs: electionTimeoutMs(this.#options),
      memberIds: this.#parts.machines.members.list().map(({ id }) => id),
      activeSinceMs: (id) => network.activeSinceMs(id),
    });
    return refused(reason);
  }

  #root(): Requester {
    const { auth } = this.#parts.machines.applier;
    return auth.isEnabled ? { username: root, authRevision: auth.revision } : nobody;
  }

  #encode(request: number, operation: Operation, { username, authRevision }: Requester): Uint8Array {
    const { put, txn } = operation;
    const idLow = this.#requestIds.low(request);
    const idHigh = this.#requestIds.high(request);
    if (put !== undefined) return encodePutEntry({ idLow, idHigh, username, authRevision, put });
    if (txn !== undefined) return encodeTxnEntry({ idLow, idHigh, username, authRevision, txn });
    const header = { ID: this.#requestIds.wide(request), username, authRevision };
    return codecs.InternalRaftRequest.encode(codecs.InternalRaftRequest.create({ ...operation, header }));
  }
}
