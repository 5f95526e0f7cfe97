// Lets one member defragment at a time. Members say in their reports what they want, and the leader gives out one permit.

import type { NodeId } from "../../../lib/ids.ts";
import type { RawNode } from "../../raft/raw-node.ts";
import { defragmentationStates, type MemberReports, permitStates } from "../leader/member-reports.ts";
import type { ReplicaOptions } from "../options.ts";

export class Permits {
  readonly #options: ReplicaOptions;
  readonly #rawNode: RawNode;
  readonly #reports: MemberReports;
  /** On the leader, the commit index at each tick of the last election timeout, oldest first. */
  readonly #commits: number[] = [];
  /** The ticks for which this member has needed the permit while heartbeats said that no member has it. */
  #unansweredTicks = 0;

  constructor(options: ReplicaOptions, rawNode: RawNode, reports: MemberReports) {
    this.#options = options;
    this.#rawNode = rawNode;
    this.#reports = reports;
  }

  /** `ownState` is one of `defragmentationStates`. Returns true if this member has the permit. */
  onTick(ownState: number): boolean {
    const reports = this.#reports;
    const { state, hardState } = this.#rawNode.basicStatus();
    if (state !== "StateLeader") this.#commits.length = 0;
    else {
      reports.heardPermit = undefined;
      if (this.#knowsMembers) this.#commits.shift();
      this.#commits.push(hardState.commit);
    }
    reports.permitHolder = this.#knowsMembers ? this.#nextHolder(ownState) : undefined;
    if (ownState !== defragmentationStates.needed || reports.heardPermit) this.#unansweredTicks = 0;
    else if (reports.heardPermit === permitStates.unused) this.#unansweredTicks++;
    return reports.heardPermit === permitStates.yours || reports.permitHolder === this.#options.nodeId;
  }

  /** True if the leader seems to give out no permits, like an etcd. A new leader begins after one election timeout. */
  get isOverdue(): boolean {
    return this.#unansweredTicks > 2 * this.#options.electionTicks;
  }

  /** True if this member leads, and `id` is no member, or has been silent or behind for an election timeout. */
  isAbsent(id: NodeId): boolean {
    if (!this.#knowsMembers || id === this.#options.nodeId) return false;
    const match = this.#rawNode.status().progress.find((one) => one.id === id)?.match ?? -1;
    return !this.#reports.others.has(id) || match < (this.#commits[0] ?? 0);
  }

  /** A new leader first waits for reports, because a member may still be using the former leader's permit. */
  get #knowsMembers(): boolean {
    return this.#commits.length > this.#options.electionTicks;
  }

  #nextHolder(ownState: number): NodeId | undefined {
    const { others, permitHolder } = this.#reports;
    const states = new Map([...others].map(([id, { defragmentation }]) => [id, defragmentation]));
    states.set(this.#options.nodeId, ownState);
    // A permit is not taken back, because its member may have started already.
    if (permitHolder !== undefined && states.get(permitHolder)) return permitHolder;
    const withState = (state: number) => [...states.keys()].filter((id) => states.get(id) === state);
    const { running, needed, wanted } = defragmentationStates;
    return (
      withState(running)[0] ?? withState(needed)[0] ?? withState(wanted).find((id) => this.#canSpare(id))
    );
  }

  /** A cluster of one or two members can never spare one, so there it is enough that no other is absent. */
  #canSpare(id: NodeId): boolean {
    const voters = this.#rawNode.status().progress.filter(({ isLearner }) => !isLearner);
    const others = voters.filter((one) => one.id !== id);
    const presentCount = others.filter((one) => !this.isAbsent(one.id)).length;
    return presentCount === others.length || presentCount > voters.length / 2;
  }
}
