// Forwards the network's reports about peers to Raft while the member runs: lost messages, a peer process that has
// exited, and the outcome of sent snapshots.

import type { NodeId } from "../../lib/ids.ts";
import type { ApplyLoop } from "./apply-loop.ts";
import { FastFailover } from "./leader/fast-failover.ts";
import type { ReplicaOptions } from "./options.ts";
import type { RaftLoop } from "./raft-loop.ts";
import { SnapshotReports } from "./snapshot/snapshot-reports.ts";

export interface PeerReportsDependencies {
  readonly applyLoop: ApplyLoop;
  readonly loop: RaftLoop;
  readonly isRunning: () => boolean;
}

export class PeerReports {
  readonly #deps: PeerReportsDependencies;
  readonly #snapshots: SnapshotReports;
  readonly #fastFailover: FastFailover;

  constructor(options: ReplicaOptions, deps: PeerReportsDependencies) {
    const { nodeId, clock, heartbeatIntervalMs, preVote } = options;
    const { applyLoop, loop } = deps;
    this.#deps = deps;
    this.#snapshots = new SnapshotReports({
      clock,
      report: (peer, ok, index) => this.#callRaft(() => loop.rawNode.reportSnapshot(peer, ok, index)),
    });
    this.#fastFailover = new FastFailover({
      nodeId,
      clock,
      heartbeatIntervalMs,
      preVote,
      voters: () => applyLoop.state.confState.voters,
      leader: () => loop.leader,
      term: () => loop.term,
      forgetLeader: () => this.#callRaft(() => loop.rawNode.forgetLeader()),
      campaign: () => this.#callRaft(() => loop.rawNode.campaign()),
    });
  }

  /** Reports to Raft that messages to this peer were lost. */
  onUnreachable(id: NodeId): void {
    this.#callRaft(() => this.#deps.loop.rawNode.reportUnreachable(id));
  }

  /** Reports that the process of peer `id` has exited: its address refuses connections. */
  onGone(id: NodeId): void {
    if (this.#deps.isRunning()) this.#fastFailover.onGone(id);
  }

  /** Reports whether the snapshot at `index` was delivered to this peer. */
  onSnapshotSent(id: NodeId, ok: boolean, index?: number): void {
    if (!this.#deps.isRunning()) return;
    if (ok) this.#snapshots.succeeded(id, index);
    else this.#snapshots.failed(id);
  }

  /** Called when this member stops being the leader. Pending snapshot reports no longer matter to Raft. */
  onDemoted(): void {
    this.#snapshots.clear();
  }

  #callRaft(call: () => void): void {
    const { loop, isRunning } = this.#deps;
    if (!isRunning()) return;
    call();
    loop.driveSoon();
  }
}
