// Creates the proposals that do not come from clients: the member's own name and client URLs and, on the leader,
// revocations of expired leases and automatic compactions. All of them take effect through the Raft log.

import { noNode } from "../../../lib/ids.ts";
import type { ApplyLoop } from "../apply-loop.ts";
import { AutoCompactor } from "../leader/auto-compactor.ts";
import { LeaseKeeper } from "../leader/lease-keeper.ts";
import type { StateMachines } from "../machines.ts";
import { offeredDataVersion, type ReplicaOptions } from "../options.ts";
import type { RaftLoop } from "../raft-loop.ts";
import type { ProposalDone } from "./proposals.ts";
import type { Operation } from "./proposer.ts";
import { Publisher } from "./publisher.ts";

/** The replica's propose methods. The simulator wraps them to observe the member's own proposals. */
interface ProposalSink {
  propose(operation: Operation, done: ProposalDone): void;
  proposeAsLeader(operation: Operation, done: ProposalDone): void;
}

export interface InternalProposerDependencies {
  readonly machines: StateMachines;
  readonly applyLoop: ApplyLoop;
  readonly loop: RaftLoop;
  readonly replica: ProposalSink;
}

export class InternalProposer {
  readonly #publisher: Publisher;
  readonly #leaseKeeper: LeaseKeeper;
  readonly #autoCompactor: AutoCompactor | undefined;

  constructor(options: ReplicaOptions, deps: InternalProposerDependencies) {
    this.#publisher = createPublisher(options, deps);
    this.#leaseKeeper = createLeaseKeeper(options, deps);
    this.#autoCompactor = createAutoCompactor(options, deps);
  }

  /** Runs `fn` once the member has caught up and the cluster knows its name and client URLs. */
  onPublished(fn: () => void): void {
    this.#publisher.onReady(fn);
  }

  start(): void {
    this.#leaseKeeper.start();
    this.#autoCompactor?.start();
  }

  stop(): void {
    this.#leaseKeeper.stop();
    this.#autoCompactor?.stop();
    this.#publisher.stop();
  }

  /** Publishes this member's name and client URLs if they are outdated. Called when the leader or applied state changes. */
  publish(): void {
    this.#publisher.check();
  }
}

function createPublisher(
  options: ReplicaOptions,
  { machines, applyLoop, loop, replica }: InternalProposerDependencies,
): Publisher {
  const { nodeId, name, clientUrls, clock, logger, heartbeatIntervalMs } = options;
  return new Publisher({
    nodeId,
    name,
    clientUrls,
    members: machines.members,
    clock,
    logger,
    retryMs: heartbeatIntervalMs,
    hasCaughtUp: () => loop.leader !== noNode && applyLoop.state.term === loop.term,
    isLeader: () => loop.isLeader,
    ownVersion: () => offeredDataVersion(options, machines.applier.dataVersion),
    propose: (request, done) => replica.propose(request, done),
  });
}

function createLeaseKeeper(
  { clock, hasLeaseCheckpoints, metrics }: ReplicaOptions,
  { machines, loop, replica }: InternalProposerDependencies,
): LeaseKeeper {
  return new LeaseKeeper({
    lessor: machines.lessor,
    clock,
    isLeader: () => loop.isLeader,
    revoke: (ID, done) => replica.proposeAsLeader({ leaseRevoke: { ID } }, done),
    checkpoint: (due) => {
      const checkpoints = due.map(({ id, remainingTtlSeconds }) => ({
        ID: id,
        remainingTTL: remainingTtlSeconds,
      }));
      // A lost checkpoint is proposed again in the next interval.
      replica.proposeAsLeader({ leaseCheckpoint: { checkpoints } }, () => {});
    },
    hasCheckpoints: hasLeaseCheckpoints,
    onExpired: () => metrics.leasesExpired.increment(),
  });
}

function createAutoCompactor(
  { autoCompaction: policy, clock, logger }: ReplicaOptions,
  { machines, loop, replica }: InternalProposerDependencies,
): AutoCompactor | undefined {
  if (policy === undefined) return undefined;
  return new AutoCompactor({
    policy,
    clock,
    logger,
    isLeader: () => loop.isLeader,
    currentRevision: () => machines.store.currentRevision,
    compact: (revision, done) => replica.propose({ compaction: { revision, physical: false } }, done),
  });
}
