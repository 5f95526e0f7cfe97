// Applies a committed membership change.

import { assert } from "../../lib/assert.ts";
import { noNode } from "../../lib/ids.ts";
import type { ConfChangeV2, ConfState } from "../../wire/raft.ts";
import { changeConfig } from "./conf-changer.ts";
import { describeConfig, votersOf } from "./conf-state.ts";
import type { Raft } from "./raft.ts";
import { broadcastAppend, broadcastNewEntries } from "./replication.ts";

/** Applies a conf change and returns the new configuration, which is stored with the applied index. */
export function applyConfChange(raft: Raft, change: ConfChangeV2): ConfState {
  const { tracker } = raft;
  const outcome = changeConfig(tracker.config, change);
  assert(outcome.ok, "a committed conf change cannot be applied", {
    reason: outcome.ok ? "" : outcome.reason,
    config: describeConfig(tracker.config),
  });
  tracker.switchTo(outcome.config, { fresh: outcome.fresh, lastIndex: raft.log.lastIndex() });
  raft.logConfig();
  if (raft.state === "StateLeader") updateLeaderAfterConfChange(raft);
  return outcome.config;
}

function updateLeaderAfterConfChange(raft: Raft): void {
  const { config } = raft.tracker;
  const own = raft.tracker.progress(raft.id);
  if (own === undefined || own.isLearner) {
    // This leader is no longer a voter. It either steps down immediately or stays leader until another member takes
    // over. It sends nothing now, because it must not count or replicate for a configuration that it is not part of.
    if (raft.config.stepDownOnRemoval) raft.becomeFollower(raft.term, noNode);
    return;
  }
  // With fewer voters, more entries may be committed now. New members need a first message, which probes their log.
  if (raft.maybeCommit()) broadcastAppend(raft);
  else broadcastNewEntries(raft);
  if (raft.leadTransferee !== noNode && !votersOf(config).includes(raft.leadTransferee))
    raft.leadTransferee = noNode;
}
