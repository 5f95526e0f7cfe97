// `--leader-priority`: the leader transfers leadership to a voter with a higher priority. Elections are not affected, so
// any voter still leads when it has to.
//
// A voter must have kept up for a minute, so one that flaps causes at most one transfer a minute. Right after an election,
// which has interrupted the clients anyway, any voter but the former leader qualifies at once. That does not apply after
// a transfer, so the member that `move-leader` has chosen leads for a minute.

import { hexId, type NodeId, noNode } from "../../../lib/ids.ts";
import type { RawNode } from "../../raft/raw-node.ts";
import type { ReplicaOptions } from "../options.ts";
import type { MemberReports } from "./member-reports.ts";

const stableMs = 60_000;
/** The time after an election in which a voter qualifies at once, in election timeouts. */
const graceElectionTimeouts = 10;
/** The ticks after an election that the reports of all voters get to arrive. */
const firstReportTicks = 3;

interface Candidate {
  /** A commit index that the voter has yet to acknowledge, and the ticks since it was noted. */
  awaitedIndex: number;
  lateTicks: number;
  stableTicks: number;
}

export class LeaderPlacement {
  readonly #options: ReplicaOptions;
  readonly #rawNode: RawNode;
  readonly #reports: MemberReports;
  #candidates = new Map<NodeId, Candidate>();
  /** The members that do not qualify at once: the former leader, and those to which a transfer has failed. */
  #suspects = new Set<NodeId>();
  #ledTicks = 0;

  constructor(options: ReplicaOptions, rawNode: RawNode, reports: MemberReports) {
    this.#options = options;
    this.#rawNode = rawNode;
    this.#reports = reports;
  }

  onTick(): void {
    const { state, lead } = this.#rawNode.basicStatus();
    if (state === "StateLeader") this.#ledTicks++;
    else {
      this.#ledTicks = 0;
      if (lead !== noNode) this.#suspects = new Set([lead]);
    }
    const hasPriorities = [...this.#reports.others.values()].some(({ priority }) => priority > 0);
    if (this.#ledTicks === 0 || !hasPriorities) this.#candidates.clear();
    else {
      const [best] = this.#qualified().sort((a, b) => b.priority - a.priority);
      if (best !== undefined && this.#ledTicks > firstReportTicks) this.#transferTo(best.id, best.priority);
    }
  }

  /** Updates the candidates, and returns those that may lead now. */
  #qualified(): { readonly id: NodeId; readonly priority: number }[] {
    const { electionTicks, heartbeatIntervalMs } = this.#options;
    const { others, own, transferTerm } = this.#reports;
    const { progress, hardState } = this.#rawNode.status();
    const { term, commit } = hardState;
    const isGrace = term !== transferTerm && this.#ledTicks <= graceElectionTimeouts * electionTicks;
    const before = this.#candidates;
    this.#candidates = new Map();
    return progress.flatMap(({ id, isLearner, match }) => {
      const priority = others.get(id)?.priority ?? 0;
      if (isLearner || priority <= own.priority) return [];
      const candidate = before.get(id) ?? { awaitedIndex: commit, lateTicks: 0, stableTicks: 0 };
      this.#candidates.set(id, candidate);
      const isCurrent = match >= candidate.awaitedIndex;
      if (isCurrent) candidate.awaitedIndex = commit;
      candidate.lateTicks = isCurrent ? 0 : candidate.lateTicks + 1;
      candidate.stableTicks = candidate.lateTicks > electionTicks ? 0 : candidate.stableTicks + 1;
      const isStable = candidate.stableTicks * heartbeatIntervalMs >= stableMs;
      return isCurrent && (isStable || (isGrace && !this.#suspects.has(id))) ? [{ id, priority }] : [];
    });
  }

  #transferTo(id: NodeId, priority: number): void {
    if (this.#rawNode.basicStatus().leadTransferee !== noNode) return;
    this.#options.logger.info("transferring leadership to a member with a higher priority", {
      "transferee-member-id": hexId(id),
      "transferee-priority": priority,
      "local-priority": this.#reports.own.priority,
    });
    // Raft accepts no writes during a transfer, so one that fails is not repeated for a minute.
    this.#candidates.delete(id);
    this.#suspects.add(id);
    this.#rawNode.transferLeader(id);
  }
}
