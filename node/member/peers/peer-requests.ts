// Handles the non-Raft requests of other members. It calls the same services as clients do, and translates their
// results for the peer protocol.

import type { ClusterService } from "../../api/cluster-service.ts";
import { ApiError } from "../../api/errors.ts";
import type { LeaseService } from "../../api/lease-service.ts";
import type { MaintenanceService } from "../../api/maintenance-service.ts";
import type { MemberApi } from "../../api/member-api.ts";
import { encodeMembers } from "../../core/membership/member.ts";
import type { LeaseId } from "../../lib/ids.ts";
import type { LeaseErrorReason, MemberPort, PromoteResult } from "../../network/peer/port.ts";
import { type HashMonitor, localHash } from "../corruption/hash-monitor.ts";

export interface PeerHandlersOptions {
  readonly api: MemberApi;
  readonly cluster: ClusterService;
  readonly lease: LeaseService;
  readonly maintenance: MaintenanceService;
  readonly hashes: Pick<HashMonitor, "verify">;
}

export function peerHandlers({ api, cluster, lease, maintenance, hashes }: PeerHandlersOptions): MemberPort {
  const { replica } = api;
  return {
    serverVersion: () => replica.compatibleVersion,
    clusterVersion: () => replica.members.clusterVersion,
    storageVersion: () => replica.applier.storageVersion,
    membersJson: () => encodeMembers(replica.members.list()),
    async promote(id, authorization) {
      try {
        // The forwarding member passes on the client's token, which must belong to a user with the root role.
        api.callers.requireRoot({
          metadata: new Map(authorization === undefined ? [] : [["authorization", authorization]]),
        });
        return { ok: true, membersJson: encodeMembers(await cluster.promoteAsLeader(id)) };
      } catch (error) {
        return promoteFailure(error);
      }
    },
    async hashKv(revision, { first, verify, barrier } = {}) {
      // A leader that asks for the hash of a compaction, as etcd does with CompactHashCheck, will ask for the next one too.
      const { compaction } = replica.store;
      if (first === undefined && revision > 0 && revision <= compaction.revision) compaction.requestHash();
      try {
        if (verify) await hashes.verify(revision);
        if (barrier) await api.readBarrier();
        const hash = await localHash(maintenance, revision, { first });
        return barrier ? { ...hash, isUpToDate: true } : hash;
      } catch (error) {
        const { code, message } = asApiError(error);
        if (code !== "OutOfRange") return { ok: false, reason: "other", text: message };
        return { ok: false, reason: message.includes("compacted") ? "compacted" : "futureRevision" };
      }
    },
    async renewLease(id) {
      if (!replica.isLeader) return notPrimary;
      return leaseResult(async () => {
        const ttlSeconds = await lease.renewAsLeader(id);
        if (ttlSeconds === undefined) return notPrimary;
        return ttlSeconds === 0 ? notFound : { ok: true, ttlSeconds };
      });
    },
    async leaseTimeToLive(id: LeaseId, withKeys: boolean) {
      if (!replica.isLeader) return notPrimary;
      return leaseResult(async () => {
        const status = await lease.statusAsLeader(id, withKeys);
        return status === undefined ? notFound : { ok: true, ...status };
      });
    },
    async isDowngradeEnabled() {
      try {
        await api.readBarrier();
        return { ok: true, isEnabled: replica.members.downgrade.isEnabled };
      } catch (error) {
        return { ok: false, text: asApiError(error).message };
      }
    },
  };
}

const notPrimary = { ok: false, reason: "notPrimary" } as const;
const notFound = { ok: false, reason: "notFound" } as const;

async function leaseResult<T>(
  run: () => Promise<T>,
): Promise<T | { readonly ok: false; readonly reason: LeaseErrorReason }> {
  try {
    return await run();
  } catch (error) {
    const { code } = asApiError(error);
    return { ok: false, reason: code === "Unavailable" ? "applyTimeout" : "notPrimary" };
  }
}

function promoteFailure(error: unknown): PromoteResult {
  const { message } = asApiError(error);
  if (message.includes("member not found")) return { ok: false, reason: "notFound" };
  if (message.includes("in sync with leader")) return { ok: false, reason: "notReady" };
  if (message.includes("can only promote a learner")) return { ok: false, reason: "notLearner" };
  return { ok: false, reason: "other", text: message };
}

/** Returns the error if it is an ApiError. Any other error is a bug, and is rethrown so that the process exits. */
function asApiError(error: unknown): ApiError {
  if (error instanceof ApiError) return error;
  throw error;
}
