// `--force-new-cluster` turns one member's data into a single-member cluster, when the other members are permanently
// lost. All uncommitted entries are dropped. Then committed entries are appended to the WAL: one that promotes this
// member, if it was a learner, one that removes each other member, learners included, and one that disarms each alarm of
// another member. Data, IDs and revisions are preserved. The operation is idempotent.

import { readEntry } from "../core/apply/entry.ts";
import { confChangeOf, type MembershipChange } from "../core/membership/change.ts";
import type { DurableState } from "../core/replica/durable-state.ts";
import type { LogContents } from "../core/replica/log-store.ts";
import { emptyBytes } from "../lib/bytes.ts";
import { hexId, type NodeId, noNode } from "../lib/ids.ts";
import type { Logger } from "../lib/log.ts";
import { type CommitHint, readCommitHint } from "../storage/commit-hint.ts";
import { runSteps } from "../storage/disk-steps.ts";
import { type LogOptions, type OpenedLog, openLog, walOptions } from "../storage/wal/open-log.ts";
import { Wal } from "../storage/wal/wal.ts";
import { alarmText } from "../wire/alarm-text.ts";
import { codecs } from "../wire/codecs.ts";
import type { Entry } from "../wire/raft.ts";
import { raftCodecs } from "../wire/raft-codec.ts";
import { AlarmAction, type AlarmMember } from "../wire/rpc.ts";
import type { StoredState } from "./stored-state.ts";

/**
 * Updates the WAL and returns it reopened. Throws an Error when the cluster has removed this member.
 */
export function forceNewCluster(
  location: LogOptions,
  opened: OpenedLog,
  stored: StoredState | undefined,
  log: Logger,
): OpenedLog {
  const { contents, position } = opened;
  const hinted = hintedCommit(contents, readCommitHint(location.memberDir));
  const commit = Math.max(contents.hardState.commit, stored?.index ?? 0, hinted);
  const roles = rolesAt(contents, stored, commit);
  const last = contents.snapshot.index + contents.entries.length;
  const term = termOf(contents, commit);
  const entries = soleVoterChanges(contents.nodeId, roles).map((change, at): Entry => {
    const data = raftCodecs.ConfChange.encode(confChangeOf(change, 0n));
    return { type: "EntryConfChange", term, index: commit + 1 + at, data };
  });
  // An alarm without a member ID may be about this member's data, so it stays.
  const alarms = alarmsAt(contents, stored, commit).filter(
    ({ memberID }) => memberID !== contents.nodeId && memberID !== noNode,
  );
  for (const alarm of alarms)
    entries.push({ type: "EntryNormal", term, index: commit + 1 + entries.length, data: disarmingOf(alarm) });
  if (entries.length === 0 && last > commit) {
    // An empty entry overwrites the first uncommitted entry, which also discards all later entries.
    entries.push({ type: "EntryNormal", term, index: commit + 1, data: emptyBytes });
  }
  log.warn("starting a new cluster that has only this member", {
    "local-member-id": hexId(contents.nodeId),
    "commit-index": commit,
    "discarded-entries": last - commit,
    "removed-members": [...roles.keys()].filter((id) => id !== contents.nodeId).map(hexId),
    "disarmed-alarms": alarms.map((alarm) => alarmText(alarm).trim()),
  });
  if (entries.length === 0 && commit === contents.hardState.commit) return opened;
  const wal = new Wal(walOptions(location), position);
  for (const entry of entries) wal.appendEntry(entry);
  const vote = term === contents.hardState.term ? contents.hardState.vote : noNode;
  wal.appendHardState({ term, vote, commit: commit + entries.length });
  runSteps(location.disk, wal.close());
  return openLog(location, contents.omittedIndex);
}

/**
 * Returns the last index of the WAL that the hint proves to be committed, or 0. The hint may be ahead of the WAL. An entry
 * of the hint's term is then committed too, because the same leader has appended it earlier.
 */
function hintedCommit({ entries }: LogContents, hint: CommitHint | undefined): number {
  if (hint === undefined) return 0;
  return entries.findLast(({ index, term }) => term === hint.term && index <= hint.index)?.index ?? 0;
}

type Role = "voter" | "learner";

/** Returns the members and their roles as of the commit index. */
function rolesAt(
  { snapshot, entries }: LogContents,
  stored: DurableState | undefined,
  commit: number,
): Map<NodeId, Role> {
  const { index, confState } = stored !== undefined && stored.index > snapshot.index ? stored : snapshot;
  const roles = new Map<NodeId, Role>();
  for (const id of confState.voters) roles.set(id, "voter");
  for (const id of confState.learners) roles.set(id, "learner");
  for (const entry of entries.slice(index - snapshot.index, commit - snapshot.index)) {
    if (entry.type !== "EntryConfChange") continue;
    const { type, nodeId } = raftCodecs.ConfChange.decode(entry.data);
    if (type === "ConfChangeAddNode") roles.set(nodeId, "voter");
    if (type === "ConfChangeAddLearnerNode") roles.set(nodeId, "learner");
    if (type === "ConfChangeRemoveNode") roles.delete(nodeId);
  }
  return roles;
}

/** Returns the active alarms as of the commit index. */
function alarmsAt(
  { snapshot, entries }: LogContents,
  stored: StoredState | undefined,
  commit: number,
): AlarmMember[] {
  const active = new Map(stored?.alarms.map((alarm) => [alarmText(alarm), alarm]));
  for (const entry of entries.slice(
    Math.max(0, (stored?.index ?? 0) - snapshot.index),
    commit - snapshot.index,
  )) {
    const alarm = entry.type === "EntryNormal" && entry.data.length > 0 ? readEntry(entry).alarm : undefined;
    if (alarm?.action === AlarmAction.ACTIVATE) active.set(alarmText(alarm), alarm);
    if (alarm?.action === AlarmAction.DEACTIVATE) active.delete(alarmText(alarm));
  }
  return [...active.values()];
}

function disarmingOf({ memberID, alarm }: AlarmMember): Uint8Array {
  const { create, encode } = codecs.InternalRaftRequest;
  const header = codecs.RequestHeader.create({});
  return encode(create({ header, alarm: { action: AlarmAction.DEACTIVATE, memberID, alarm } }));
}

function soleVoterChanges(self: NodeId, roles: ReadonlyMap<NodeId, Role>): MembershipChange[] {
  const own = roles.get(self);
  if (own === undefined) {
    throw new Error(
      `member ${hexId(self)} is not in the configuration: it was removed from the cluster, or never received the log`,
    );
  }
  const changes: MembershipChange[] = own === "learner" ? [{ kind: "promote", id: self }] : [];
  const others = [...roles.keys()].filter((id) => id !== self).sort((a, b) => (a < b ? -1 : 1));
  // The promotion comes first, because a configuration must always have a voter.
  return [...changes, ...others.map((id) => ({ kind: "remove", id }) as const)];
}

/** Returns the member's term. The last committed entry may have a higher term than the stored HardState. */
function termOf({ snapshot, entries, hardState }: LogContents, commit: number): number {
  const committed = entries[commit - snapshot.index - 1]?.term ?? snapshot.term;
  return Math.max(hardState.term, committed);
}
