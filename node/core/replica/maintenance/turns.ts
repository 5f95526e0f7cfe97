// Lets one member defragment at a time. Members say in their reports what they want, and the leader gives out the turn.

import type { NodeId } from "../../../lib/ids.ts";
import type { RawNode } from "../../raft/raw-node.ts";
import { defragmentationStates, type MemberReports } from "../leader/member-reports.ts";
import type { ReplicaOptions } from "../options.ts";

export class Turns {
  readonly #options: ReplicaOptions;
  readonly #rawNode: RawNode;
  readonly #reports: MemberReports;
  /** On the leader, the commit index at each tick of the last election timeout, oldest first. */
  readonly #commits: number[] = [];

  constructor(options: ReplicaOptions, rawNode: RawNode, reports: MemberReports) {
    this.#options = options;
    this.#rawNode = rawNode;
    this.#reports = reports;
  }

  /** `ownState` is one of `defragmentationStates`. Returns true if it is this member's turn. */
  onTick(ownState: number): boolean {
    const reports = this.#reports;
    const { state, hardState } = this.#rawNode.basicStatus();
    if (state !== "StateLeader") this.#commits.length = 0;
    else {
      reports.hasTurn = false;
      if (this.#knowsMembers) this.#commits.shift();
      this.#commits.push(hardState.commit);
    }
    reports.turn = this.#knowsMembers ? this.#nextTurn(ownState) : undefined;
    return reports.hasTurn || reports.turn === this.#options.nodeId;
  }

  /** True if this member leads, and `id` is no member, or has been silent or behind for an election timeout. */
  isAbsent(id: NodeId): boolean {
    if (!this.#knowsMembers || id === this.#options.nodeId) return false;
    const match = this.#rawNode.status().progress.find((one) => one.id === id)?.match ?? -1;
    return !this.#reports.others.has(id) || match < (this.#commits[0] ?? 0);
  }

  /** A new leader first waits for reports, because a member may still be using the former leader's turn. */
  get #knowsMembers(): boolean {
    return this.#commits.length > this.#options.electionTicks;
  }

  #nextTurn(ownState: number): NodeId | undefined {
    const { others, turn } = this.#reports;
    const states = new Map([...others].map(([id, { defragmentation }]) => [id, defragmentation]));
    states.set(this.#options.nodeId, ownState);
    // A turn is not taken back, because its member may have started already.
    if (turn !== undefined && states.get(turn)) return turn;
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
