// Transfers leadership, when a client asks for it and before a leader stops.

import { hexId, type NodeId, noNode } from "../lib/ids.ts";
import type { Logger } from "../lib/log.ts";
import { apiError } from "./errors.ts";
import type { MemberApi } from "./member-api.ts";

/** Resolves when `to` is the leader. Rejects with an ApiError after the request timeout. */
export async function moveLeadership(
  api: MemberApi,
  to: NodeId,
  call?: { readonly isCancelled: boolean },
): Promise<void> {
  const { replica, options } = api;
  const { clock } = options;
  const deadlineMs = clock.nowMs() + replica.requestTimeoutMs;
  replica.transferLeadership(to);
  while (replica.leader !== to) {
    if (call?.isCancelled === true) throw apiError("canceled");
    if (clock.nowMs() >= deadlineMs) throw apiError("timeoutLeaderTransfer");
    await api.delay(replica.heartbeatIntervalMs);
  }
}

/**
 * Transfers leadership before this member stops. The new leader is the voter with the highest priority and, as in etcd, the
 * longest connection.
 */
export async function handOffLeadership(api: MemberApi, log: Logger): Promise<void> {
  const { replica } = api;
  const fields = {
    "local-member-id": hexId(replica.nodeId),
    "current-leader-member-id": hexId(replica.leader),
  };
  if (!replica.isLeader) {
    log.info("skipped leadership transfer; local server is not leader", fields);
    return;
  }
  const others = replica.members.list().filter(({ id, isLearner }) => !isLearner && id !== replica.nodeId);
  if (others.length === 0) {
    log.info("skipped leadership transfer for single voting member cluster", fields);
    return;
  }
  let transferee = noNode;
  let earliestMs = Number.POSITIVE_INFINITY;
  const priorityMax = Math.max(
    ...others.map(({ id }) => (replica.activeSinceMs(id) === undefined ? 0 : replica.priorityOf(id))),
  );
  for (const { id } of others.filter((one) => replica.priorityOf(one.id) === priorityMax)) {
    const sinceMs = replica.activeSinceMs(id) ?? Number.POSITIVE_INFINITY;
    if (sinceMs < earliestMs) [transferee, earliestMs] = [id, sinceMs];
  }
  if (transferee === noNode) {
    log.warn("leadership transfer failed", { ...fields, error: "no other voter is within reach" });
    return;
  }
  log.info("leadership transfer starting", { ...fields, "transferee-member-id": hexId(transferee) });
  try {
    await moveLeadership(api, transferee);
    log.info("leadership transfer finished", { ...fields, "new-leader-member-id": hexId(transferee) });
  } catch (error) {
    log.warn("leadership transfer failed", { ...fields, error });
  }
}
