// Takes the network's reports about other members: messages that were lost, a process that has ended, snapshots that
// arrived or did not. Raft hears of them while the member runs.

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
      report: (peer, ok, index) => this.#tellRaft(() => loop.rawNode.reportSnapshot(peer, ok, index)),
    });
    this.#goneLeader = new GoneLeader({
      nodeId,
      clock,
      heartbeatIntervalMs,
      preVote,
      voters: () => applyLoop.state.confState.voters,
      leader: () => loop.leader,
      term: () => loop.term,
      forgetLeader: () => this.#tellRaft(() => loop.rawNode.forgetLeader()),
      campaign: () => this.#tellRaft(() => loop.rawNode.campaign()),
    });
  }

  /** Messages to this peer were lost. */
  onUnreachable(id: NodeId): void {
    this.#tellRaft(() => this.#parts.loop.rawNode.reportUnreachable(id));
  }

  /** The process of this member has ended: its address refuses connections. */
  onGone(id: NodeId): void {
    if (this.#parts.isRunning()) this.#goneLeader.onGone(id);
  }

  /** A snapshot of `index` to this peer arrived, or did not. */
  onSnapshotSent(id: NodeId, ok: boolean, index?: number): void {
    if (!this.#parts.isRunning()) return;
    if (ok) this.#snapshots.succeeded(id, index);
    else this.#snapshots.failed(id);
  }

  /** This member leads no longer: reports about snapshots that it sent as leader mean nothing to Raft now. */
  onDemoted(): void {
    this.#snapshots.clear();
  }

  #tellRaft(tell: () => void): void {
    const { loop, isRunning } = this.#parts;
    if (!isRunning()) return;
    tell();
    loop.driveSoon();
  }
}
