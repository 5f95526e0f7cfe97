// Proposes requests and waits for their entries. A request is numbered and encoded; it waits here until Raft accepts
// it, and then until its entry is applied. The caller is completed exactly once: with the outcome, a rejection or a
// timeout. The proposer must not know the WAL or what an entry does. Tested by the simulator.
//
// Every put passes through here, so nothing is allocated per request except its entry: no closure and no wrapper
// object.

import { noNode } from "../../../lib/ids.ts";
import { codecs } from "../../../wire/codecs.ts";
import { encodePutEntry, encodeTxnEntry } from "../../../wire/hot-entry.ts";
import type { ConfChange } from "../../../wire/raft.ts";
import type { InternalRaftRequest } from "../../../wire/rpc.ts";
import { type Outcome, rejected } from "../../apply/outcome.ts";
import { anonymous, type Requester, root } from "../../auth/requester.ts";
import { confChangeOf, type MembershipChange } from "../../membership/change.ts";
import type { AppliedPosition } from "../applied.ts";
import type { StateMachines } from "../machines.ts";
import { electionTimeoutMs, type Loop, type ReplicaOptions, requestTimeoutMs } from "../options.ts";
import type { RaftNode } from "../raft-node.ts";
import { ProposalQueue } from "./proposal-queue.ts";
import { type Origin, type ProposalDone, Proposals } from "./proposals.ts";
import type { RequestIds } from "./request-ids.ts";
import { timeoutReason } from "./timeout-reason.ts";

/** A client's request; the proposer adds the header. */
export type Operation = Partial<Omit<InternalRaftRequest, "header">>;

interface Parts extends StateMachines {
  readonly requestIds: RequestIds;
  readonly raft: RaftNode;
  readonly applied: AppliedPosition;
  readonly loop: Loop;
}

/** The most committed entries that may wait to be applied. Above that, new proposals are rejected, as in etcd. */
const applyLagMax = 5000;
/** The maximum number of pending proposals. It is far above the number of concurrent requests on a busy member. */
const pendingProposalsMax = 100_000;
/** The maximum size of the requests that wait for a leader, or for Raft to accept more. */
const queuedBytesMax = 64 * 1024 * 1024;
/** The batch size at which requests are proposed immediately, so that the WAL can write while more are decoded. */
const proposalBatchMax = 250;
/** The maximum number of membership changes that wait for a leader. Raft accepts only one at a time. */
const queuedChangesMax = 64;

export class Proposer {
  readonly #options: ReplicaOptions;
  readonly #parts: Parts;
  readonly #requestIds: RequestIds;
  readonly #raft: RaftNode;
  readonly #loop: Loop;
  readonly #proposals = new Proposals(pendingProposalsMax);
  /** Requests not yet passed to Raft. They are proposed as a batch per event loop iteration, once there is a leader. */
  readonly #queue = new ProposalQueue(queuedBytesMax);
  readonly #queuedChanges: { readonly request: number; readonly change: ConfChange }[] = [];
  /** Membership changes that are applied, but not yet reported to Raft as applied. */
  #appliedChanges: { readonly request: number; readonly outcome: Outcome }[] = [];

  constructor(options: ReplicaOptions, parts: Parts) {
    this.#options = options;
    this.#parts = parts;
    this.#requestIds = parts.requestIds;
    this.#loop = parts.loop;
    this.#raft = parts.raft;
  }

  /** The number of requests that wait for their entry to be applied. */
  get pendingCount(): number {
    return this.#proposals.count;
  }

  /**
   * Proposes a request. `done` runs once: when the request was applied on this member, was rejected before it was
   * proposed, or timed out (in which case it may still be applied later). The requester's permissions are checked when
   * the request is applied.
   */
  propose(operation: Operation, done: ProposalDone, requester: Requester = anonymous, origin?: Origin): void {
    if (!this.#loop.isRunning) {
      done(rejected("stopped"));
      return;
    }
    const hasPriority = operation.leaseRevoke !== undefined && this.#options.prioritizesRevocations;
    const lagMax = hasPriority ? 2 * applyLagMax : applyLagMax;
    if (this.#raft.committedIndex - this.#parts.applied.index > lagMax || this.#proposals.isFull) {
      done(rejected("tooManyRequests"));
      return;
    }
    const request = this.#requestIds.next();
    const data = this.#encode(request, operation, requester);
    if (data.length > this.#options.requestBytesMax) {
      done(rejected("requestTooLarge"));
      return;
    }
    if (!this.#queue.hasSpace(data.length)) {
      done(rejected("tooManyRequests"));
      return;
    }
    this.#await(request, done, origin);
    this.#queue.push(request, data);
    if (this.#queue.count % proposalBatchMax === 0) this.#loop.drive();
    else this.#loop.driveSoon();
  }

  /**
   * Proposes a request that only the current leader may issue. Raft accepts it immediately or it fails: if a revocation
   * were queued, it could be forwarded to the next leader, where clients may have renewed the lease. The request is
   * proposed as root, as in etcd, so that both etcd and etcdlike members apply it.
   */
  proposeAsLeader(operation: Operation, done: ProposalDone): void {
    const { rawNode } = this.#raft;
    const isLeader = this.#loop.isRunning && rawNode.basicStatus().state === "StateLeader";
    const request = this.#requestIds.next();
    if (!isLeader || rawNode.propose(this.#encode(request, operation, this.#root())) !== "accepted") {
      done(rejected("notProposed"));
      return;
    }
    this.#await(request, done);
    this.#loop.driveSoon();
  }

  /**
   * Proposes a membership change. `done` runs once, as with `propose`. While another change is in progress, Raft drops
   * this change, and it times out.
   */
  proposeChange(change: MembershipChange, done: ProposalDone): void {
    if (!this.#loop.isRunning) {
      done(rejected("stopped"));
      return;
    }
    if (this.#proposals.isFull || this.#queuedChanges.length >= queuedChangesMax) {
      done(rejected("tooManyRequests"));
      return;
    }
    const request = this.#requestIds.next();
    this.#await(request, done);
    this.#queuedChanges.push({ request, change: confChangeOf(change, this.#requestIds.fullId(request)) });
    this.#loop.driveSoon();
  }

  /** Passes the queued requests to Raft, if there is a leader. */
  proposeWaiting(): void {
    if (this.#raft.leader === noNode) return;
    this.#proposeChanges();
    if (this.#queue.isEmpty) return;
    // Requests that Raft drops now stay queued, and are retried on a later tick or time out.
    if (this.#raft.rawNode.proposeAll(this.#queue.entries) === "accepted") this.#queue.clear();
  }

  /** True while a caller on this member waits for the request. The ID is passed as two 32-bit halves. */
  isAwaited(idLow: number, idHigh: number): boolean {
    const request = this.#requestIds.request(idLow, idHigh);
    return request !== undefined && this.#proposals.has(request);
  }

  /** Returns the address of the client that sent the request, if it sent it to this member. */
  remoteOf(idLow: number, idHigh: number): string | undefined {
    const request = this.#requestIds.request(idLow, idHigh);
    return request === undefined ? undefined : this.#proposals.originOf(request)?.address;
  }

  /** Completes the caller on this member, if any, that waits for the applied request. */
  onApplied(idLow: number, idHigh: number, outcome: Outcome): void {
    const request = this.#requestIds.request(idLow, idHigh);
    if (request !== undefined) this.#proposals.complete(request, outcome);
  }

  /** Records an applied membership change. `completeChanges` completes its caller later. */
  onChangeApplied(changeId: bigint, outcome: Outcome): void {
    const request = this.#requestIds.requestOf(changeId);
    if (request !== undefined) this.#appliedChanges.push({ request, outcome });
  }

  /** Responds to applied membership changes. Call it after Raft knows they are applied, or Raft drops the next change. */
  completeChanges(): void {
    if (this.#appliedChanges.length === 0) return;
    const applied = this.#appliedChanges;
    this.#appliedChanges = [];
    for (const { request, outcome } of applied) this.#proposals.complete(request, outcome);
  }

  /** Fails the requests that are past their deadline. */
  expire(): void {
    const expired = this.#proposals.expire(this.#options.clock.nowMs(), (request, deadlineMs) =>
      this.#timeout(request, deadlineMs),
    );
    if (expired > 0) this.#options.metrics.proposalsFailed.increment(expired);
  }

  /** Fails all waiting requests because the member is stopping. */
  stop(): void {
    this.#proposals.failAll(rejected("stopped"));
  }

  #await(request: number, done: ProposalDone, origin?: Origin): void {
    const deadlineMs = this.#options.clock.nowMs() + requestTimeoutMs(this.#options);
    this.#proposals.add(request, deadlineMs, done, origin);
  }

  /** Proposes the queued membership changes, and drops those whose request has timed out meanwhile. */
  #proposeChanges(): void {
    while (true) {
      const first = this.#queuedChanges[0];
      if (first === undefined) return;
      const { request, change } = first;
      if (this.#proposals.has(request) && this.#raft.rawNode.proposeConfChange(change) !== "accepted") return;
      this.#queuedChanges.shift();
    }
  }

  #timeout(request: number, deadlineMs: number): Outcome {
    if (this.#queue.withdraw(request)) return rejected("notProposed");
    const { nodeId, network } = this.#options;
    const startedMs = deadlineMs - requestTimeoutMs(this.#options);
    const reason = timeoutReason(startedMs, {
      nodeId,
      leader: this.#raft.leader,
      leaderElectedMs: this.#raft.leaderElectedMs,
      electionTimeoutMs: electionTimeoutMs(this.#options),
      memberIds: this.#parts.members.list().map(({ id }) => id),
      activeSinceMs: (id) => network.activeSinceMs(id),
    });
    return rejected(reason);
  }

  #root(): Requester {
    const { auth } = this.#parts.applier;
    return auth.isEnabled ? { username: root, authRevision: auth.revision } : anonymous;
  }

  #encode(request: number, operation: Operation, { username, authRevision }: Requester): Uint8Array {
    const { put, txn } = operation;
    const idLow = this.#requestIds.low(request);
    const idHigh = this.#requestIds.high(request);
    if (put !== undefined) return encodePutEntry({ idLow, idHigh, username, authRevision, put });
    if (txn !== undefined) return encodeTxnEntry({ idLow, idHigh, username, authRevision, txn });
    const header = { ID: this.#requestIds.fullId(request), username, authRevision };
    return codecs.InternalRaftRequest.encode(codecs.InternalRaftRequest.create({ ...operation, header }));
  }
}
