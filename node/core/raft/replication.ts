// Replicates the leader's log: sends appends, snapshots and heartbeats to the other members.

import { assert } from "../../lib/assert.ts";
import { emptyBytes } from "../../lib/bytes.ts";
import { hexId, type NodeId } from "../../lib/ids.ts";
import { noEntries } from "../../wire/new-message.ts";
import { payloadBytesOf } from "./entry-size.ts";
import { describeProgress, type Progress } from "./progress.ts";
import type { Raft } from "./raft.ts";

/** Sends a MsgApp with new entries, or with only the commit index, unless replication to the member is paused. */
export function sendAppend(raft: Raft, to: Progress): void {
  maybeSendAppend(raft, to, true);
}

/**
 * Sends the next entries to a member that can take some, or a snapshot if the leader has compacted what the member
 * needs. Without entries to send, it sends an empty message only if `sendIfEmpty` is true. Returns whether it sent
 * anything. This runs for every follower and batch.
 */
export function maybeSendAppend(raft: Raft, to: Progress, sendIfEmpty: boolean): boolean {
  if (to.isPaused) return false;
  const { log } = raft;
  const previous = to.next - 1;
  const previousTerm = log.term(previous);
  if (previousTerm === undefined) return sendSnapshot(raft, to);

  const canSendEntries =
    to.state === "StateReplicate"
      ? !to.windowIsFull
      : !(to.hasProbedWithEntries && raft.config.retriesWithEmptyProbes);
  const entries = canSendEntries ? log.entriesFrom(to.next, raft.config.messageBytesMax) : noEntries;
  if (entries === undefined) return sendIfEmpty ? sendSnapshot(raft, to) : false;
  if (entries.length === 0 && !sendIfEmpty) return false;
  raft.send({
    type: "MsgApp",
    to: to.id,
    index: previous,
    logTerm: previousTerm,
    entries,
    commit: log.committed,
  });
  to.sentEntries(entries.length, payloadBytesOf(entries));
  to.sentCommit(log.committed);
  return true;
}

function sendSnapshot(raft: Raft, to: Progress): boolean {
  const { log, logger } = raft;
  if (!to.recentActive) {
    logger.debug(`ignore sending snapshot to ${hexId(to.id)} since it is not recently active`);
    return false;
  }
  const snapshot = log.snapshot();
  if (snapshot === undefined) {
    logger.debug(
      `${raft.name} failed to send snapshot to ${hexId(to.id)} because snapshot is temporarily unavailable`,
    );
    return false;
  }
  const { index, term } = snapshot.metadata;
  assert(index > 0, "storage returned an empty snapshot");
  logger.debug(
    `${raft.name} [firstindex: ${log.firstIndex()}, commit: ${log.committed}] sent snapshot[index: ${index}, ` +
      `term: ${term}] to ${hexId(to.id)} [${describeProgress(to.status())}]`,
  );
  to.becomeSnapshot(index);
  logger.debug(
    `${raft.name} paused sending replication messages to ${hexId(to.id)} [${describeProgress(to.status())}]`,
  );
  raft.send({ type: "MsgSnap", to: to.id, snapshot });
  return true;
}

export function broadcastAppend(raft: Raft): void {
  for (const member of raft.tracker.members) if (member.id !== raft.id) sendAppend(raft, member);
}

/** Sends new entries to all other members, but no empty messages. */
export function broadcastNewEntries(raft: Raft): void {
  for (const member of raft.tracker.members) if (member.id !== raft.id) maybeSendAppend(raft, member, false);
}

/**
 * Sends a heartbeat to all other members. Their responses also confirm pending reads, by showing that this member still
 * leads.
 */
export function broadcastHeartbeat(raft: Raft): void {
  const context = raft.readOnly.heartbeatContext();
  for (const member of raft.tracker.members) if (member.id !== raft.id) sendHeartbeat(raft, member, context);
}

/**
 * Sends a heartbeat. Its commit index is at most the last index that the member is known to have, because the member
 * may lack later entries.
 */
function sendHeartbeat(raft: Raft, to: Progress, context = emptyBytes): void {
  const commit = Math.min(to.match, raft.log.committed);
  raft.send({ type: "MsgHeartbeat", to: to.id, commit, context });
  to.sentCommit(commit);
}

export function sendTimeoutNow(raft: Raft, to: NodeId): void {
  raft.send({ type: "MsgTimeoutNow", to });
}
