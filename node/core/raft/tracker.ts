// Keeps the active configuration, the replication progress of each member, and the votes of the current election.

import { must } from "../../lib/assert.ts";
import type { NodeId } from "../../lib/ids.ts";
import type { ConfState } from "../../wire/raft.ts";
import { emptyConfState, membersOf } from "./conf-state.ts";
import { Progress } from "./progress.ts";
import { type AckedIndexer, jointCommitted, jointVote, type VoteResult } from "./quorum.ts";

export interface InflightLimits {
  readonly inflightCountMax: number;
  readonly inflightBytesMax: number;
}

export class Tracker implements AckedIndexer {
  readonly #limits: InflightLimits;
  #config: ConfState = emptyConfState;
  #progress = new Map<NodeId, Progress>();
  #members: readonly Progress[] = [];
  #votes = new Map<NodeId, boolean>();

  constructor(limits: InflightLimits) {
    this.#limits = limits;
  }

  get config(): ConfState {
    return this.#config;
  }

  /** The progress of every member by ascending id. Messages are produced in this order. */
  get members(): readonly Progress[] {
    return this.#members;
  }

  progress(id: NodeId): Progress | undefined {
    return this.#progress.get(id);
  }

  /** Says whether this member is the only voter. It is false on a removed leader, even if only one voter remains. */
  isAlone(id: NodeId): boolean {
    const { voters, votersOutgoing } = this.#config;
    return voters.length === 1 && voters[0] === id && votersOutgoing.length === 0;
  }

  /**
   * Switches to another configuration. Members that stay keep their progress, unless they are in `fresh`. The progress
   * of a new member starts at the end of the log, and a probe finds out which entries it needs. A new member counts as
   * active, so that adding it does not by itself cost the leader its quorum.
   */
  switchTo(
    config: ConfState,
    options: { readonly fresh: ReadonlySet<NodeId>; readonly lastIndex: number },
  ): void {
    const progress = new Map<NodeId, Progress>();
    for (const id of membersOf(config)) {
      const isLearner = config.learners.includes(id);
      const known = options.fresh.has(id) ? undefined : this.#progress.get(id);
      const next = Math.max(options.lastIndex, 1);
      const member = known ?? new Progress(id, { isLearner, next, recentActive: true, ...this.#limits });
      member.isLearner = isLearner;
      progress.set(id, member);
    }
    this.#config = config;
    this.#progress = progress;
    this.#members = [...progress.values()];
  }

  /** Discards all progress and votes, and switches to `config` with every member treated as new. */
  restore(config: ConfState, lastIndex: number): void {
    this.#votes.clear();
    this.switchTo(config, { fresh: new Set(membersOf(config)), lastIndex });
  }

  ackedIndex(voter: NodeId): number | undefined {
    return this.#progress.get(voter)?.match;
  }

  /** Returns the highest index that a quorum has acknowledged. */
  committed(): number {
    return jointCommitted(this.#config.voters, this.#config.votersOutgoing, this);
  }

  /** Says whether a quorum of voters sent a message since `recentActive` was last cleared. */
  quorumIsActive(): boolean {
    const active = new Map<NodeId, boolean>();
    for (const member of this.#members) if (!member.isLearner) active.set(member.id, member.recentActive);
    return jointVote(this.#config.voters, this.#config.votersOutgoing, active) === "VoteWon";
  }

  clearVotes(): void {
    this.#votes.clear();
  }

  /** Records a vote. Only the first response of a voter counts, later ones are ignored. */
  recordVote(voter: NodeId, granted: boolean): void {
    this.#votes.getOrInsert(voter, granted);
  }

  /** Counts the votes of current voters, and returns the result of the election by the quorum rules. */
  tally(): { readonly granted: number; readonly rejected: number; readonly result: VoteResult } {
    let granted = 0;
    let rejected = 0;
    for (const member of this.#members) {
      if (member.isLearner || !this.#votes.has(member.id)) continue;
      if (must(this.#votes.get(member.id), "a vote just found")) granted++;
      else rejected++;
    }
    const result = jointVote(this.#config.voters, this.#config.votersOutgoing, this.#votes);
    return { granted, rejected, result };
  }
}
