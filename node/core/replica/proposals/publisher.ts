// Decides when a member that has started is ready to serve. It first catches up with its cluster. Then it publishes its
// name and client URLs through the Raft log and, on the leader, the cluster version.

import { hexId, noNode } from "../../../lib/ids.ts";
import type { Outcome } from "../../apply/outcome.ts";
import type { AppliedPosition } from "../applied.ts";
import type { StateMachines } from "../machines.ts";
import { type Loop, offeredDataVersion, type ReplicaOptions } from "../options.ts";
import type { RaftNode } from "../raft-node.ts";
import type { ReadBarrier } from "../read-barrier.ts";
import type { Operation, Proposer } from "./proposer.ts";

interface Parts extends StateMachines {
  readonly applied: AppliedPosition;
  readonly raft: RaftNode;
  readonly proposer: Proposer;
  readonly reads: Pick<ReadBarrier, "add">;
  readonly loop: Loop;
}

export class Publisher {
  readonly #options: ReplicaOptions;
  readonly #parts: Parts;
  #isWaiting = false;
  #hasPassedBarrier = false;
  #whenReady: (() => void)[] = [];

  constructor(options: ReplicaOptions, parts: Parts) {
    this.#options = options;
    this.#parts = parts;
  }

  onReady(fn: () => void): void {
    this.#whenReady.push(fn);
  }

  /** Proposes the next unpublished value (attributes, then cluster version). Called whenever state may have changed. */
  check(): void {
    if (this.#isWaiting || !this.#parts.loop.isRunning || !this.#isInLeadersTerm()) return;
    if (!this.#hasPassedBarrier) {
      this.#passBarrier();
      return;
    }
    const { nodeId, name, clientUrls } = this.#options;
    const { members, applier } = this.#parts;
    const known = members.get(nodeId);
    if (known === undefined) return;
    if (known.name !== name || !areSame(known.clientUrls, clientUrls)) {
      const memberAttributes = { name, clientUrls };
      this.#propose({ clusterMemberAttrSet: { memberID: nodeId, memberAttributes } }, (outcome) =>
        this.#logPublished(outcome),
      );
    } else if (this.#parts.raft.isLeader && members.clusterVersion === undefined && members.count === 1) {
      // Only a single-member cluster gets its version here. A larger cluster needs every member's version.
      const ver = offeredDataVersion(this.#options, applier.dataVersion);
      this.#propose({ clusterVersionSet: { ver } });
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
  #isInLeadersTerm(): boolean {
    const { raft, applied } = this.#parts;
    return raft.leader !== noNode && applied.term === raft.term;
  }

  #logPublished(outcome: Outcome): void {
    const { nodeId, name, clientUrls, contents, logger } = this.#options;
    const fields = {
      "local-member-id": hexId(nodeId),
      "local-member-attributes": `{Name:${name} ClientURLs:[${clientUrls.join(" ")}]}`,
      "cluster-id": hexId(contents.clusterId),
    };
    if (outcome.ok) logger.info("published local member to cluster through raft", fields);
    else if (outcome.rejection !== "stopped") {
      logger.warn("failed to publish local member to cluster through raft", {
        ...fields,
        error: outcome.rejection,
      });
    }
  }

  /**
   * Waits for all that was committed before the start. A member that returns within the same term has entries of that
   * term already, but its WAL may lack the commit index of the last ones, even of those that it has acknowledged.
   */
  #passBarrier(): void {
    const finish = this.#beginStep();
    this.#parts.reads.add(({ ok }) => {
      this.#hasPassedBarrier = ok;
      finish(ok);
    });
  }

  #propose(request: Operation, onDone?: (outcome: Outcome) => void): void {
    const finish = this.#beginStep();
    this.#parts.proposer.propose(request, (outcome) => {
      onDone?.(outcome);
      finish(outcome.ok);
    });
  }

  /** Returns the function that ends the step. A step that fails is repeated after a heartbeat interval. */
  #beginStep(): (isOk: boolean) => void {
    const { clock, heartbeatIntervalMs: retryMs } = this.#options;
    this.#isWaiting = true;
    return (isOk) => {
      this.#isWaiting = false;
      if (isOk) this.check();
      else clock.after(retryMs, () => this.check());
    };
  }
}

function areSame(a: readonly string[], b: readonly string[]): boolean {
  return a.length === b.length && a.every((text, i) => text === b[i]);
}
