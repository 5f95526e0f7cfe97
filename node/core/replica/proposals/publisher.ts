// Publishes this member's name and client URLs through the Raft log and, on the leader, the cluster version. The member
// is ready to serve once these are applied.

import { hexId, noNode } from "../../../lib/ids.ts";
import type { ApplyLoop } from "../apply-loop.ts";
import type { StateMachines } from "../machines.ts";
import { offeredDataVersion, type ReplicaOptions } from "../options.ts";
import type { RaftLoop } from "../raft-loop.ts";
import type { ProposalDone } from "./proposals.ts";
import type { Operation } from "./proposer.ts";

export interface PublisherDependencies {
  readonly machines: StateMachines;
  readonly applyLoop: ApplyLoop;
  readonly loop: RaftLoop;
  readonly replica: { propose(operation: Operation, done: ProposalDone): void };
}

export class Publisher {
  readonly #options: ReplicaOptions;
  readonly #deps: PublisherDependencies;
  #isWaiting = false;
  #isStopped = false;
  #whenReady: (() => void)[] = [];

  constructor(options: ReplicaOptions, deps: PublisherDependencies) {
    this.#options = options;
    this.#deps = deps;
  }

  onReady(fn: () => void): void {
    this.#whenReady.push(fn);
  }

  stop(): void {
    this.#isStopped = true;
  }

  /** Proposes the next unpublished value (attributes, then cluster version). Called whenever state may have changed. */
  check(): void {
    if (this.#isWaiting || this.#isStopped || !this.#hasCaughtUp()) return;
    const { nodeId, name, clientUrls, logger } = this.#options;
    const { members, applier } = this.#deps.machines;
    const known = members.get(nodeId);
    if (known === undefined) return;
    if (known.name !== name || !areSame(known.clientUrls, clientUrls)) {
      const memberAttributes = { name, clientUrls };
      this.#propose({ clusterMemberAttrSet: { memberID: nodeId, memberAttributes } }, () =>
        logger.info("published local member to cluster through raft", { "local-member-id": hexId(nodeId) }),
      );
    } else if (this.#deps.loop.isLeader && members.clusterVersion === undefined && members.count === 1) {
      // Only a single-member cluster gets its version here. A larger cluster needs every member's version.
      const ver = offeredDataVersion(this.#options, applier.dataVersion);
      this.#propose({ clusterVersionSet: { ver } }, () =>
        logger.info("set initial cluster version", { "cluster-version": ver }),
      );
    } else {
      const waiting = this.#whenReady;
      this.#whenReady = [];
      for (const fn of waiting) fn();
    }
  }

  /**
   * Says whether an entry of the current leader's term is applied. Before that, entries that were acknowledged before a
   * restart may not even be known as committed, and a read would miss them.
   */
  #hasCaughtUp(): boolean {
    const { loop, applyLoop } = this.#deps;
    return loop.leader !== noNode && applyLoop.state.term === loop.term;
  }

  #propose(request: Operation, onDone: () => void): void {
    const { clock, heartbeatIntervalMs: retryMs } = this.#options;
    this.#isWaiting = true;
    this.#deps.replica.propose(request, (outcome) => {
      this.#isWaiting = false;
      if (outcome.ok) {
        onDone();
        this.check();
      } else clock.after(retryMs, () => this.check());
    });
  }
}

function areSame(a: readonly string[], b: readonly string[]): boolean {
  return a.length === b.length && a.every((text, i) => text === b[i]);
}
