// The Lease service. Grants and revocations go through Raft. Keepalives do not, because only the leader tracks expiry.

import type { RevokedKeys } from "../core/apply/outcome.ts";
import { anonymous, type Requester } from "../core/auth/requester.ts";
import { listedLeaseBytes } from "../core/lease/lease-list.ts";
import type { ReadOutcome } from "../core/replica/read-barrier.ts";
import { compareBytes, equalBytes } from "../lib/bytes.ts";
import { mapAhead } from "../lib/collections/map-ahead.ts";
import { hashedKeyBytesMax, sortKeyOf } from "../lib/collections/sort-key.ts";
import { type Failpoints, failpoints } from "../lib/failpoints.ts";
import { type LeaseId, leaseId } from "../lib/ids.ts";
import { codecs } from "../wire/codecs.ts";
import type {
  LeaseGrantRequest,
  LeaseGrantResponse,
  LeaseKeepAliveRequest,
  LeaseKeepAliveResponse,
  LeaseRevokeRequest,
  LeaseRevokeResponse,
  LeaseTimeToLiveRequest,
  LeaseTimeToLiveResponse,
} from "../wire/rpc.ts";
import type { Call, Reply } from "./call.ts";
import { ApiError, apiError } from "./errors.ts";
import type { LeaderCalls, LeaderClient } from "./leader-calls.ts";
import type { Admission } from "./limits/admission.ts";
import { checkLeaseQuota } from "./limits/quota.ts";
import type { MemberApi } from "./member-api.ts";

/** How long a keepalive for an expired lease waits for the lease's revocation. This is etcd's request timeout. */
const revokeTimeoutMs = 7000;
const revokePollMs = 50;
/**
 * A client renews all its leases on one stream, and each renewal takes a round trip to a quorum. One after the other, a
 * slow cluster would not finish them within their TTL.
 */
const renewalsPerStreamMax = 64;

/** The batch sizes for listing leases, with and without permission checks, and their keys. Other work runs between batches. */
const leasesPerSlice = { checked: 200, unchecked: 2000 } as const;
const keysPerSlice = 5000;
/** The largest size of a lease in a LeaseLeasesResponse. */
const encodedLeaseBytes = 13;

export interface LeaseServiceOptions {
  readonly api: MemberApi;
  readonly leader: LeaderClient;
  readonly calls: LeaderCalls;
  readonly newLeaseId: () => bigint;
  readonly admission: Admission;
}

export interface LeaseStatus {
  readonly ttlSeconds: number;
  readonly grantedTtlSeconds: number;
  readonly keys: readonly Uint8Array[];
}

/** `revoked` is for the audit log, and is not sent to the client. */
export type RevokeResponse = LeaseRevokeResponse & { readonly revoked?: RevokedKeys };

export class LeaseService {
  readonly #api: MemberApi;
  readonly #leader: LeaderClient;
  readonly #calls: LeaderCalls;
  /** Returns a random nonzero 63-bit ID, for clients that let the server choose the lease ID. */
  readonly #newLeaseId: () => bigint;
  readonly #admission: Admission;
  /** The grants that this member has proposed and not yet applied. They count toward the limit. */
  #pendingGrantCount = 0;

  constructor({ api, leader, calls, newLeaseId, admission }: LeaseServiceOptions) {
    this.#admission = admission;
    this.#api = api;
    this.#leader = leader;
    this.#calls = calls;
    this.#newLeaseId = newLeaseId;
  }

  async leaseGrant({ ID, TTL }: LeaseGrantRequest, call: Call): Promise<LeaseGrantResponse> {
    checkLeaseQuota(this.#api);
    const id = ID === 0n ? leaseId(this.#newLeaseId()) : leaseId(ID);
    const who = this.#api.callers.userOf(call);
    const { lessor, leaseCountMax } = this.#api.replica;
    if (lessor.size + this.#pendingGrantCount >= leaseCountMax)
      throw new ApiError("ResourceExhausted", "etcdlike: too many leases for a member's memory");
    this.#pendingGrantCount++;
    try {
      const grant = { leaseGrant: { ID: id, TTL } };
      const { revision, applied } = await this.#api.propose(grant, "leaseGrant", who, call);
      return { header: this.#api.header(revision), ID: applied.id, TTL: applied.ttlSeconds, error: "" };
    } finally {
      this.#pendingGrantCount--;
    }
  }

  async leaseRevoke({ ID }: LeaseRevokeRequest, call: Call): Promise<RevokeResponse> {
    const who = this.#api.callers.requireUser(call);
    const { revision, applied } = await this.#api.propose({ leaseRevoke: { ID } }, "leaseRevoke", who, call);
    const header = this.#api.header(revision);
    return applied.revoked === undefined ? { header } : { header, revoked: applied.revoked };
  }

  leaseKeepAlive(
    requests: AsyncIterable<LeaseKeepAliveRequest>,
    call: Call,
  ): AsyncGenerator<LeaseKeepAliveResponse> {
    return mapAhead(requests, renewalsPerStreamMax, async ({ ID }) => {
      if (call.isCancelled) throw apiError("canceled");
      // As in etcd, the header is built before the renewal, so it never reports a revision from after the renewal.
      const header = this.#api.header(this.#api.currentRevision);
      return { header, ID, TTL: await this.#renew(leaseId(ID), call) };
    });
  }

  async leaseTimeToLive({ ID, keys }: LeaseTimeToLiveRequest, call: Call): Promise<LeaseTimeToLiveResponse> {
    const { callers } = this.#api;
    const id = leaseId(ID);
    const who = keys ? await this.#requireLease(id, "read", call) : callers.requireUser(call);
    const status = this.#api.replica.isLeader
      ? await this.statusAsLeader(id, false)
      : await this.#forwardTimeToLive(id);
    const header = this.#api.header(this.#api.currentRevision);
    if (status === undefined) return { header, ID: id, TTL: -1, grantedTTL: 0, keys: [] };
    const { ttlSeconds: TTL, grantedTtlSeconds: grantedTTL } = status;
    if (!keys) return { header, ID: id, TTL, grantedTTL, keys: [] };
    // The lease's keys are read locally: every member has them, and they may not fit into a response from the leader.
    if (!this.#api.replica.isLeader) await this.#api.readBarrier();
    // More keys may have been attached since the first permission check.
    const attached = await this.#keysOf(id, call, (batch) => callers.requireKeys(batch, "read", who));
    callers.requireSameAuthRevision(who);
    return { header: this.#api.header(this.#api.currentRevision), ID: id, TTL, grantedTTL, keys: attached };
  }

  /** Returns the status of a lease, or undefined if it does not exist. This member must be the leader. */
  async statusAsLeader(id: LeaseId, withKeys: boolean): Promise<LeaseStatus | undefined> {
    await this.#api.readBarrier();
    const keys = withKeys ? await this.#keysOf(id, { isCancelled: false }, () => {}) : [];
    const { lessor, isLeader } = this.#api.replica;
    const status = lessor.status(id, this.#api.options.clock.nowMs());
    // Only the leader knows the remaining TTL, and this member may have lost leadership while it waited.
    if (!isLeader) throw apiError("leaderChanged");
    if (status === undefined) return undefined;
    return { ttlSeconds: status.remainingSeconds, grantedTtlSeconds: status.ttlSeconds, keys };
  }

  /** Responds with the parts of an encoded LeaseLeasesResponse, because an object for each lease would not fit the heap. */
  leaseLeases(call: Call, reply: Reply<readonly Uint8Array[]>): void {
    const attempt = (attempted: typeof reply): void => {
      this.#api.callers.requireUser(call);
      const count = this.#api.replica.lessor.size;
      const reservation = this.#admission.reserve("encoded", [call]);
      reservation.resize(count * (listedLeaseBytes + encodedLeaseBytes));
      this.#encodeLeases(call).then(
        (parts) => {
          reservation.resize(count * encodedLeaseBytes);
          attempted.succeed(parts, this.#admission.track(call, reservation.bytes, reservation.release));
        },
        (error: unknown) => {
          reservation.release();
          attempted.fail(error);
        },
      );
    };
    this.#admission.run({ call, requestBytes: () => 0, attempt }, reply);
  }

  async #encodeLeases(call: Call): Promise<readonly Uint8Array[]> {
    const { callers, replica } = this.#api;
    const { encode } = codecs.LeaseLeasesResponse;
    const list = replica.lessor.list();
    const parts: Uint8Array[] = [];
    let ids: readonly LeaseId[] = [];
    let checkedCount = 0;
    const step = (): boolean => {
      if (ids.length === 0) ids = list.read(leasesPerSlice[callers.isAuthEnabled ? "checked" : "unchecked"]);
      for (; callers.isAuthEnabled && checkedCount < ids.length; checkedCount++) {
        const id = ids[checkedCount] as LeaseId;
        if (!callers.prepareLease(id, "read", call)) return false;
        callers.requireLease(id, "read", call);
      }
      if (ids.length > 0) parts.push(encode({ header: undefined, leases: ids.map((ID) => ({ ID })) }));
      [ids, checkedCount] = [[], 0];
      return list.isDone;
    };
    await this.#api.run({ step, oldestRevision: Infinity }, call);
    return [encode({ header: this.#api.header(this.#api.currentRevision), leases: [] }), ...parts];
  }

  /** Throws ApiError if the caller lacks permission for any key that is attached to the lease. */
  async #requireLease(id: LeaseId, action: "read" | "write", call: Call): Promise<Requester> {
    const { callers } = this.#api;
    if (callers.isAuthEnabled) {
      await this.#api.run({ step: () => callers.prepareLease(id, action, call) }, call);
    }
    return callers.requireLease(id, action, call);
  }

  /**
   * Returns the keys attached to a lease. A key that is put again during a long scan moves to the end of the list, so
   * it may be seen twice, but is never missed. `check` receives all keys in batches, and may throw an ApiError.
   */
  async #keysOf(
    id: LeaseId,
    call: Pick<Call, "isCancelled">,
    check: (keys: readonly Uint8Array[]) => void,
  ): Promise<Uint8Array[]> {
    const { replica } = this.#api;
    await new Promise<void>((done) => replica.betweenEntries(done));
    const all: Uint8Array[] = [];
    let next: Uint8Array | undefined;
    const step = (): boolean => {
      const batch = replica.lessor.keysFrom(id, next, keysPerSlice);
      check(batch.keys);
      for (const key of batch.keys) all.push(key);
      next = batch.next;
      return batch.isLast;
    };
    await this.#api.run({ step }, call);
    if (all.length < keysPerSlice) return all;
    if (all.some(({ length }) => length > hashedKeyBytesMax))
      return all.sort(compareBytes).filter((key, i) => i === 0 || !equalBytes(key, all[i - 1] as Uint8Array));
    const unique = new Map(all.map((key) => [sortKeyOf(key), key]));
    return [...unique.values()];
  }

  /** Renews a lease. Returns its new TTL, or 0 if it does not exist. */
  async #renew(id: LeaseId, call: Call): Promise<number> {
    const check = (): Promise<Requester> => this.#requireLease(id, "write", call);
    // If this member has just lost leadership, it forwards the renewal like any follower.
    const renewed = this.#api.replica.isLeader ? await this.renewAsLeader(id, check) : undefined;
    if (renewed !== undefined) return renewed;
    await check();
    const response = await this.#leader.send(async (url) => {
      const result = await this.#calls.renewLease(url, id, call);
      return result.ok || result.reason === "notFound" ? result : undefined;
    });
    return response.ok ? response.ttlSeconds : 0;
  }

  async #forwardTimeToLive(id: LeaseId): Promise<LeaseStatus | undefined> {
    const response = await this.#leader.send(async (url) => {
      const result = await this.#calls.leaseTimeToLive(url, id, false);
      return result.ok || result.reason === "notFound" ? result : undefined;
    });
    return response.ok ? response : undefined;
  }

  /** Sleeps for the duration of the failpoint, without blocking other requests. */
  async #pause(points: Failpoints): Promise<void> {
    const { sleepMs } = points.check("beforeCheckpointInLeaseRenew");
    if (sleepMs > 0) await this.#api.delay(sleepMs);
  }

  /**
   * Renews a lease on the leader, for a local or a forwarded request. Returns undefined if this member is no longer the
   * leader. `check` throws an ApiError if the caller may not renew the lease.
   */
  async renewAsLeader(id: LeaseId, check?: () => Promise<unknown>): Promise<number | undefined> {
    const { lessor, renewals } = this.#api.replica;
    const { clock } = this.#api.options;
    const deadlineMs = clock.nowMs() + revokeTimeoutMs;
    while (true) {
      // The barrier proves that this member is still the leader, and has applied every acknowledged grant.
      const barrier = await new Promise<ReadOutcome>((resolve) => renewals.barrier(resolve));
      if (!barrier.ok && barrier.reason === "leaderChanged") return undefined;
      if (!barrier.ok) throw apiError(barrier.reason);
      await check?.();
      if (failpoints.active !== undefined) await this.#pause(failpoints.active);
      const outcome = lessor.renew(id, clock.nowMs());
      if (outcome.ok) {
        this.#api.options.metrics.leasesRenewed.increment();
        // A stored TTL checkpoint would shorten the renewed lease after a leader change, so the checkpoint is cleared
        // before the client gets its response.
        if (outcome.hasCheckpoint) {
          const checkpoints = [{ ID: id, remainingTTL: 0 }];
          await this.#api.propose({ leaseCheckpoint: { checkpoints } }, "leaseCheckpoint", anonymous);
        }
        return outcome.ttlSeconds;
      }
      if (outcome.reason === "not found") return 0;
      if (outcome.reason === "not primary") return undefined;
      // The lease has expired and is being revoked, so a renewal would not last. Wait for the revocation.
      if (clock.nowMs() > deadlineMs) throw apiError("timeout");
      await this.#api.delay(revokePollMs);
    }
  }
}
