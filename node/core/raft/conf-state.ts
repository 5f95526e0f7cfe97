// The membership against which Raft counts votes and acknowledgements. A ConfState with sorted, valid lists serves as
// the configuration itself. It is immutable: a change creates a new ConfState, so a rejected change has no effect.

import { assert } from "../../lib/assert.ts";
import type { NodeId } from "../../lib/ids.ts";
import type { ConfState } from "../../wire/raft.ts";
import { describeMajority, sortedIds } from "./quorum.ts";

export const emptyConfState: ConfState = {
  voters: [],
  learners: [],
  votersOutgoing: [],
  learnersNext: [],
  autoLeave: false,
};

/** Says whether the cluster is between two configurations. Decisions then need a majority of both. */
export function isJoint(config: ConfState): boolean {
  return config.votersOutgoing.length > 0;
}

/** Returns the incoming and outgoing voters, sorted. */
export function votersOf(config: ConfState): readonly NodeId[] {
  return isJoint(config) ? sortedIds([...config.voters, ...config.votersOutgoing]) : config.voters;
}

/** Returns all members that the leader replicates to, sorted. Those in learnersNext are included as outgoing voters. */
export function membersOf(config: ConfState): readonly NodeId[] {
  return sortedIds([...config.voters, ...config.votersOutgoing, ...config.learners]);
}

/** Validates a ConfState from disk or from a leader's snapshot, and returns it with sorted lists. */
export function canonicalConfState(state: ConfState): ConfState {
  const config: ConfState = {
    voters: sortedIds(state.voters),
    learners: sortedIds(state.learners),
    votersOutgoing: sortedIds(state.votersOutgoing),
    learnersNext: sortedIds(state.learnersNext),
    autoLeave: state.autoLeave,
  };
  assertValid(config);
  const sizes = (of: ConfState): number =>
    of.voters.length + of.learners.length + of.votersOutgoing.length + of.learnersNext.length;
  assert(sizes(config) === sizes(state), "a member is listed twice in one list of a ConfState", {
    state: describeConfig(state),
  });
  return config;
}

/** Asserts the invariants between the voter and learner lists that hold in every active configuration. */
export function assertValid(config: ConfState): void {
  const details = { config: describeConfig(config) };
  assert(config.voters.length > 0 || membersOf(config).length === 0, "members but no voters", details);
  for (const id of config.learners) {
    assert(!config.voters.includes(id), "a learner is also a voter", details);
    assert(!config.votersOutgoing.includes(id), "a learner is also an outgoing voter", details);
  }
  for (const id of config.learnersNext) {
    assert(config.votersOutgoing.includes(id), "a next learner is not an outgoing voter", details);
    assert(!config.voters.includes(id), "a next learner is also a voter", details);
  }
  assert(isJoint(config) || !config.autoLeave, "auto-leave outside of a joint configuration", details);
}

/** Returns a text such as "voters=(1 2)&&(1) learners=(3) learners_next=(4) autoleave", without the empty parts. */
export function describeConfig(config: ConfState): string {
  let text = `voters=${describeMajority(config.voters)}`;
  if (isJoint(config)) text += `&&${describeMajority(config.votersOutgoing)}`;
  if (config.learners.length > 0) text += ` learners=${describeMajority(config.learners)}`;
  if (config.learnersNext.length > 0) text += ` learners_next=${describeMajority(config.learnersNext)}`;
  if (config.autoLeave) text += " autoleave";
  return text;
}
