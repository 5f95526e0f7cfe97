// How far the replica has applied its log. The apply loop writes this position, and the other parts read it.

import type { ConfState } from "../../wire/raft.ts";
import type { Member } from "../membership/member.ts";
import type { Members } from "../membership/members.ts";
import type { DurableState } from "./durable-state.ts";

/** The applied index, term and configuration, with the members and cluster version at that index. */
export interface AppliedState extends DurableState {
  readonly members: readonly Member[];
  readonly clusterVersion: string | undefined;
  /** How often the cluster version was lowered since this member started. Defaults to 0. */
  readonly downgradeCount?: number;
}

export class AppliedPosition {
  // The index, term and configuration after the last fully applied entry.
  index: number;
  term: number;
  confState: ConfState;
  /** The index of the last entry that is at least partly applied: `index` or `index + 1`. */
  startedIndex: number;
  readonly #members: Members;

  constructor({ index, term, confState }: DurableState, members: Members) {
    this.index = this.startedIndex = index;
    this.term = term;
    this.confState = confState;
    this.#members = members;
  }

  /** Returns a copy of the state after the last fully applied entry. */
  state(): AppliedState {
    const { index, term, confState } = this;
    const { clusterVersion, downgradeCount } = this.#members;
    return { index, term, confState, members: this.#members.list(), clusterVersion, downgradeCount };
  }
}
