// Creates the proposals that do not come from clients: the member's own name and client URLs and, on the leader,
// revocations of expired leases and automatic compactions. All of them take effect through the Raft log.

import { AutoCompactor } from "../leader/auto-compactor.ts";
import { LeaseKeeper, type LeaseKeeperDependencies } from "../leader/lease-keeper.ts";
import type { ReplicaOptions } from "../options.ts";
import { Publisher, type PublisherDependencies } from "./publisher.ts";

/** The proposals go through the replica's propose methods. The simulator wraps them to observe these proposals. */
export type InternalProposerDependencies = PublisherDependencies & LeaseKeeperDependencies;

export class InternalProposer {
  readonly #publisher: Publisher;
  readonly #leaseKeeper: LeaseKeeper;
  readonly #autoCompactor: AutoCompactor | undefined;

  constructor(options: ReplicaOptions, deps: InternalProposerDependencies) {
    this.#publisher = new Publisher(options, deps);
    this.#leaseKeeper = new LeaseKeeper(options, deps);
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
