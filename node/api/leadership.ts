// Transfers leadership, when a client asks for it and before a leader stops.

import type { ServingReplica } from "../core/replica/replica.ts";
import { hexId, type NodeId, noNode } from "../lib/ids.ts";
import type { LogFields, Logger } from "../lib/log.ts";
import { formatDuration } from "../lib/text/duration.ts";
import { AlarmAction, AlarmType } from "../wire/rpc.ts";
import { apiError } from "./errors.ts";
import type { MemberApi } from "./member-api.ts";

/** How long a stopping leader waits for its preferred voter to acknowledge an entry. Writes go on meanwhile. */
const preferredWaitHeartbeats = 5;

/** Resolves when `to` is the leader. Rejects with an ApiError after the request timeout. */
export async function moveLeadership(
  api: MemberApi,
  to: NodeId,
  call?: { readonly isCancelled: boolean },
): Promise<void> {
  const { replica, options } = api;
  const { clock, log } = options;
  const startedMs = clock.nowMs();
  const deadlineMs = startedMs + replica.requestTimeoutMs;
  const fields = leaderFields(replica);
  log.info("leadership transfer starting", { ...fields, "transferee-member-id": hexId(to) });
  replica.transferLeadership(to);
  while (replica.leader !== to) {
    if (call?.isCancelled === true) throw apiError("canceled");
    if (clock.nowMs() >= deadlineMs) throw apiError("timeoutLeaderTransfer");
    await api.delay(replica.settings.heartbeatIntervalMs);
  }
  log.info("leadership transfer finished", { ...fields, ...finishedFields(api, startedMs) });
}

function leaderFields({ nodeId, leader }: MemberApi["replica"]): LogFields {
  return { "local-member-id": hexId(nodeId), "current-leader-member-id": hexId(leader) };
}

function finishedFields({ replica, options }: MemberApi, startedMs: number): LogFields {
  return {
    "old-leader-member-id": hexId(replica.nodeId),
    "new-leader-member-id": hexId(replica.leader),
    took: formatDuration(options.clock.nowMs() - startedMs),
  };
}

/** Transfers leadership before this member stops. It tries each voter at most once, within the request timeout. */
export async function handOffLeadership(api: MemberApi, log: Logger): Promise<void> {
  const { replica } = api;
  const fields = leaderFields(replica);
  if (!replica.isLeader) {
    log.info("skipped leadership transfer; local server is not leader", fields);
    return;
  }
  const others = replica.members.list().filter(({ id, isLearner }) => !isLearner && id !== replica.nodeId);
  if (others.length === 0) {
    log.info("skipped leadership transfer for single voting member cluster", fields);
    return;
  }
  const { clock } = api.options;
  const startedMs = clock.nowMs();
  const deadlineMs = startedMs + replica.requestTimeoutMs;
  const untried = new Set(others.map(({ id }) => id));
  const isPending = () =>
    (replica.leader === noNode || replica.raftStatus.leadTransferee !== noNode) &&
    others.some(({ id }) => replica.activeSinceMs(id) !== undefined);
  while (replica.isLeader && clock.nowMs() < deadlineMs) {
    const transferee = await chooseTransferee(api, untried, deadlineMs);
    if (transferee === undefined) break;
    untried.delete(transferee);
    log.info("leadership transfer starting", { ...fields, "transferee-member-id": hexId(transferee) });
    replica.transferLeadership(transferee);
    // Raft aborts a transfer after one election timeout.
    while (isPending() && clock.nowMs() < deadlineMs) await api.delay(replica.settings.heartbeatIntervalMs);
  }
  if (replica.isLeader || replica.leader === noNode)
    log.warn("leadership transfer failed", {
      ...fields,
      error: "no connected voter with a current log took over",
    });
  else log.info("leadership transfer finished", { ...fields, ...finishedFields(api, startedMs) });
}

/** Resolves to the best of the voters that have this leader's log, or to undefined if there is none. */
async function chooseTransferee(
  api: MemberApi,
  voters: ReadonlySet<NodeId>,
  deadlineMs: number,
): Promise<NodeId | undefined> {
  const { replica, options } = api;
  if (ranked(replica, voters).length === 0) return undefined;
  const { commit } = replica.raftStatus.hardState;
  // In an idle cluster, a voter has the whole log even if its disk hangs. An entry that changes nothing exposes that.
  replica.writes.propose(
    { alarm: { action: AlarmAction.GET, memberID: noNode, alarm: AlarmType.NONE } },
    () => {},
  );
  for (let heartbeats = 1; options.clock.nowMs() < deadlineMs; heartbeats++) {
    await api.delay(replica.settings.heartbeatIntervalMs);
    const candidates = ranked(replica, voters);
    const [preferred] = candidates;
    if (preferred === undefined || preferred.match > commit) return preferred?.id;
    if (heartbeats < preferredWaitHeartbeats) continue;
    // No voter gets the entry if the proposal was dropped, as during another transfer.
    const next =
      candidates.find(({ match }) => match > commit) ?? candidates.find(({ match }) => match === commit);
    if (next !== undefined) return next.id;
  }
  return undefined;
}

/** Returns the connected voters without a CORRUPT alarm: by priority and then, as in etcd, by the longest connection. */
function ranked(replica: ServingReplica, voters: ReadonlySet<NodeId>) {
  const corrupt = replica.applier.alarms.raised(AlarmType.CORRUPT).map(({ memberID }) => memberID);
  return replica.raftStatus.progress
    .map(({ id, match }) => ({ id, match, sinceMs: replica.activeSinceMs(id) ?? Infinity }))
    .filter(({ id, sinceMs }) => voters.has(id) && sinceMs < Infinity && !corrupt.includes(id))
    .sort((a, b) => replica.priorityOf(b.id) - replica.priorityOf(a.id) || a.sinceMs - b.sinceMs);
}
