// Forwards the network's reports about peers to Raft while the member runs: lost messages, a peer process that has
// exited, and the outcome of sent snapshots.

import type { NodeId } from "../../lib/ids.ts";
import type { ApplyLoop } from "./apply-loop.ts";
import { GoneLeader } from "./leader/gone-leader.ts";
import type { ReplicaOptions } from "./options.ts";
import type { RaftLoop } from "./raft-loop.ts";
import { SnapshotReports } from "./snapshot/snapshot-reports.ts";

export interface PeerReportsParts {
  readonly applyLoop: ApplyLoop;
  readonly loop: RaftLoop;
  readonly isRunning: () => boolean;
}

export class PeerReports {
  readonly #parts: PeerReportsParts;
  readonly #snapshots: SnapshotReports;
  readonly #goneLeader: GoneLeader;

  constructor(options: ReplicaOptions, parts: PeerReportsParts) {
    const { nodeId, clock, heartbeatIntervalMs, preVote } = options;
    const { applyLoop, loop } = parts;
    this.#parts = parts;
    this.#snapshots = new SnapshotReports({
      clock,
      report: (peer, ok, index) => this.#callRaft(() => loop.rawNode.reportSnapshot(peer, ok, index)),
    });
    this.#goneLeader = new GoneLeader({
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

  /** Messages to this peer were lost. */
  onUnreachable(id: NodeId): void {
    this.#callRaft(() => this.#parts.loop.rawNode.reportUnreachable(id));
  }

  /** Reports that the process of peer `id` has exited: its address refuses connections. */
  onGone(id: NodeId): void {
    if (this.#parts.isRunning()) this.#goneLeader.onGone(id);
  }

  /** Reports whether the snapshot at `index` was delivered to this peer. */
  onSnapshotSent(id: NodeId, ok: boolean, index?: number): void {
    if (!this.#parts.isRunning()) return;
    if (ok) this.#snapshots.succeeded(id, index);
    else this.#snapshots.failed(id);
  }

  /** Called when this member stops being the leader. Pending snapshot reports no longer matter to Raft. */
  onDemoted(): void {
    this.#snapshots.clear();
  }

  #callRaft(call: () => void): void {
    const { loop, isRunning } = this.#parts;
    if (!isRunning()) return;
    call();
    loop.driveSoon();
  }
}
