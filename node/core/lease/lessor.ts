// The lessor keeps the leases and their attached keys. On the leader, it also reports expired leases.
//
// Leases and attachments are replicated: they change only when entries are applied, and are the same on every member.
// Expiry is not replicated. Only the primary, which is the leader's lessor, has deadlines. It measures them on its own
// monotonic clock, and the resulting revocations go through the Raft log. The caller passes in all times, and none is
// ever stored. Deadlines are in lease time (lease-clock.ts), to which the public methods convert.
// The lessor does not know Raft or proposals, and treats revisions as opaque bytes. Leases are in memory, their
// attachments only in the backend. It is covered by table tests, and by random histories against a naive model.

import { assert } from "../../lib/assert.ts";
import type { Backend } from "../../lib/backend.ts";
import { emptyBytes, successor } from "../../lib/bytes.ts";
import { type LeaseId, noLease } from "../../lib/ids.ts";
import { type Deadline, DeadlineHeap, newDeadline } from "./deadline-heap.ts";
import { LeaseClock } from "./lease-clock.ts";
import { attachmentKey, attachmentRange, decodeLease, encodeLease, leaseKey } from "./record.ts";

/** The maximum TTL. A grant with a longer TTL is rejected. */
export const ttlMaxSeconds = 9_000_000_000;

export interface LessorOptions {
  /** The minimum TTL. Shorter TTLs are raised to it, because a lease must outlive an election. */
  readonly minTtlSeconds: number;
  /** The time between two checkpoints of a lease. Leases with less time left get no checkpoint. */
  readonly checkpointIntervalMs: number;
  /** The time after which an expired lease is reported again, in case its revocation was lost. */
  readonly expiredRetryMs: number;
  /** After a change of leader, at most this many leases expire within one second. */
  readonly expiriesPerSecondMax: number;
}

export const defaultCheckpointIntervalMs = 300_000;

const defaultLessorOptions: LessorOptions = {
  minTtlSeconds: 2,
  checkpointIntervalMs: defaultCheckpointIntervalMs,
  expiredRetryMs: 3_000,
  expiriesPerSecondMax: 500,
};

interface Lease {
  readonly id: LeaseId;
  readonly ttlSeconds: number;
  /** The remaining TTL at the last checkpoint, or zero if the full TTL applies. */
  remainingTtlSeconds: number;
  /** The checkpoints that this primary has returned as due, and not applied since. One that was lost stays counted. */
  proposedCheckpoints: number;
  /** When the lease expires, on the lease clock. Infinite unless this lessor is the primary. */
  expiryMs: number;
  /**
   * Invariant: on the primary this deadline is scheduled no later than `expiryMs`, unless the lease was reported as
   * expired.
   */
  readonly expiry: Deadline<Lease>;
  readonly checkpoint: Deadline<Lease>;
}

/** Each reason is the name of the error that the client gets. */
export type GrantOutcome =
  | { readonly ok: true; readonly ttlSeconds: number }
  | { readonly ok: false; readonly reason: "leaseNotFound" | "leaseExists" | "leaseTtlTooLarge" };

export type RenewOutcome =
  | {
      readonly ok: true;
      readonly ttlSeconds: number;
      /**
       * True if a checkpoint, applied or only proposed, would shorten the lease after a change of leader. The caller then
       * applies a checkpoint of zero before it responds.
       */
      readonly hasCheckpoint: boolean;
    }
  /**
   * "expired" means that the lease is about to be revoked. The caller responds "not found" once the lease is gone, or
   * "not primary" if this member loses the leadership first.
   */
  | { readonly ok: false; readonly reason: "not primary" | "not found" | "expired" };

export interface LeaseStatus {
  readonly ttlSeconds: number;
  /** The whole seconds that are left, or MAX_SAFE_INTEGER when this lessor is not the primary. */
  readonly remainingSeconds: number;
}

export interface LeaseKeys {
  readonly keys: readonly Uint8Array[];
  readonly next: Uint8Array;
  /** True if no further keys are currently attached. */
  readonly isLast: boolean;
}

export interface LeaseCheckpoint {
  readonly id: LeaseId;
  readonly remainingTtlSeconds: number;
}

export class Lessor {
  readonly clock = new LeaseClock();
  readonly #backend: Backend;
  readonly #options: LessorOptions;
  readonly #leases = new Map<LeaseId, Lease>();
  readonly #expiries = new DeadlineHeap<Lease>();
  readonly #checkpoints = new DeadlineHeap<Lease>();
  #isPrimary = false;

  /** Loads all leases from the backend, in time proportional to their number. */
  constructor(backend: Backend, options: Partial<LessorOptions> = {}) {
    this.#backend = backend;
    this.#options = { ...defaultLessorOptions, ...options };
    this.#load();
  }

  get isPrimary(): boolean {
    return this.#isPrimary;
  }

  get size(): number {
    return this.#leases.size;
  }

  has(id: LeaseId): boolean {
    return this.#leases.has(id);
  }

  /** Applies a LeaseGrant. If the client sent no lease ID, the caller must already have generated one. */
  grant(id: LeaseId, ttlSeconds: number, memberNowMs: number): GrantOutcome {
    if (id === noLease) return { ok: false, reason: "leaseNotFound" };
    if (ttlSeconds > ttlMaxSeconds) return { ok: false, reason: "leaseTtlTooLarge" };
    if (this.#leases.has(id)) return { ok: false, reason: "leaseExists" };
    const lease = newLease(id, Math.max(ttlSeconds, this.#options.minTtlSeconds), 0);
    this.#leases.set(id, lease);
    this.#persist(lease);
    const nowMs = this.clock.at(memberNowMs);
    if (this.#isPrimary) this.#setExpiry(lease, nowMs + lease.ttlSeconds * 1000, nowMs);
    return { ok: true, ttlSeconds: lease.ttlSeconds };
  }

  /** Applies a revocation, after the caller has deleted the lease's keys. Returns false if there is no such lease. */
  revoke(id: LeaseId): boolean {
    const lease = this.#leases.get(id);
    if (lease === undefined) return false;
    this.#leases.delete(id);
    this.#expiries.remove(lease.expiry);
    this.#checkpoints.remove(lease.checkpoint);
    this.#backend.delete("lease", leaseKey(id));
    return true;
  }

  /** Attaches a version of `key` to the lease. `revision` is that of the put (17 bytes). The lessor keeps `key`. */
  attach(id: LeaseId, key: Uint8Array, revision: Uint8Array): void {
    assert(this.#leases.has(id), "a key was attached to a lease that does not exist", { id });
    this.#backend.put("lease_keys", attachmentKey(id, revision), key);
  }

  /** Detaches the version of `key` that was put at `revision`, because it is no longer the newest version. */
  detach(id: LeaseId, _key: Uint8Array, revision: Uint8Array): void {
    this.#backend.delete("lease_keys", attachmentKey(id, revision));
  }

  /** Says whether the version that was put at `revision` is attached to the lease. */
  isAttached(id: LeaseId, revision: Uint8Array): boolean {
    return this.#backend.get("lease_keys", attachmentKey(id, revision)) !== undefined;
  }

  /** Returns the keys attached to a lease, in the order of their revisions. */
  keysOf(id: LeaseId): readonly Uint8Array[] {
    return this.keysFrom(id, undefined, Number.POSITIVE_INFINITY).keys;
  }

  /**
   * Returns up to `countMax` of a lease's keys in revision order. To continue, pass the previous result's `next` as
   * `start`. Keys that are attached later come after all others.
   */
  keysFrom(id: LeaseId, start: Uint8Array | undefined, countMax: number): LeaseKeys {
    const range = attachmentRange(id);
    const cursor = this.#backend.cursor("lease_keys", start === undefined ? range : { ...range, start });
    const keys: Uint8Array[] = [];
    let last: Uint8Array | undefined;
    while (keys.length < countMax && cursor.next()) {
      keys.push(cursor.value);
      last = cursor.key;
    }
    cursor.close();
    const next = last === undefined ? (start ?? range.start) : successor(last);
    return { keys, next, isLast: keys.length < countMax };
  }

  /** Renews a lease for its full TTL. Only the primary can renew, and the caller must have confirmed its leadership. */
  renew(id: LeaseId, memberNowMs: number): RenewOutcome {
    const nowMs = this.clock.at(memberNowMs);
    if (!this.#isPrimary) return { ok: false, reason: "not primary" };
    const lease = this.#leases.get(id);
    if (lease === undefined) return { ok: false, reason: "not found" };
    // The revocation may already be in the Raft log, so the renewal must not succeed.
    if (lease.expiryMs <= nowMs) return { ok: false, reason: "expired" };
    lease.expiryMs = nowMs + lease.ttlSeconds * 1000;
    // To keep renewals cheap, the heap entry is usually not moved until it is due. After a leader change, however, it
    // may be scheduled later than the new expiry.
    if (lease.expiry.dueMs > lease.expiryMs) this.#expiries.schedule(lease.expiry, lease.expiryMs);
    this.#scheduleCheckpoint(lease, nowMs);
    const hasCheckpoint = lease.remainingTtlSeconds > 0 || lease.proposedCheckpoints > 0;
    return { ok: true, ttlSeconds: lease.ttlSeconds, hasCheckpoint };
  }

  status(id: LeaseId, memberNowMs: number): LeaseStatus | undefined {
    const nowMs = this.clock.at(memberNowMs);
    const lease = this.#leases.get(id);
    if (lease === undefined) return undefined;
    const { ttlSeconds, expiryMs } = lease;
    if (expiryMs === Number.POSITIVE_INFINITY)
      return { ttlSeconds, remainingSeconds: Number.MAX_SAFE_INTEGER };
    // Adding zero turns -0 into 0, for a lease that expired less than a second ago.
    return { ttlSeconds, remainingSeconds: Math.trunc((expiryMs - nowMs) / 1000) + 0 };
  }

  /** Returns the ids of all leases, sorted by expiry and then by id. */
  leases(): readonly LeaseId[] {
    return this.#sorted().map(({ id }) => id);
  }

  /**
   * Makes this lessor the primary, because its member became leader. Every lease gets its TTL, or the remaining TTL
   * from its checkpoint, plus `extendMs` for the time in which it could not be renewed. If too many leases would expire
   * within one second, some are extended further.
   */
  promote(memberNowMs: number, extendMs: number): void {
    const nowMs = this.clock.at(memberNowMs);
    this.#isPrimary = true;
    this.#expiries.clear();
    this.#checkpoints.clear();
    // Group by TTL instead of sorting all leases: there are few distinct TTLs, and heartbeats must not be delayed.
    const byTtl = Map.groupBy(this.#leases.values(), effectiveTtl);
    const sorted = [...byTtl].sort(([a], [b]) => a - b).flatMap(([, leases]) => leases);
    const { expiriesPerSecondMax } = this.#options;
    for (const [i, lease] of sorted.entries()) {
      const earlier = sorted[i - expiriesPerSecondMax];
      const earliestMs = earlier === undefined ? Number.NEGATIVE_INFINITY : earlier.expiryMs + 1000;
      this.#setExpiry(lease, Math.max(nowMs + extendMs + effectiveTtl(lease) * 1000, earliestMs), nowMs);
    }
  }

  /** Demotes this lessor, because its member is no longer the leader. It then expires no leases. */
  demote(): void {
    this.#isPrimary = false;
    this.#expiries.clear();
    this.#checkpoints.clear();
    for (const lease of this.#leases.values()) {
      lease.expiryMs = Number.POSITIVE_INFINITY;
      lease.proposedCheckpoints = 0;
    }
  }

  /**
   * Returns up to `max` leases to revoke, in expiry order. A lease that is not revoked is returned again after
   * `expiredRetryMs`. The caller checks `isExpired` again right before it proposes the revocation.
   */
  expired(memberNowMs: number, max: number): LeaseId[] {
    const nowMs = this.clock.at(memberNowMs);
    const ids: LeaseId[] = [];
    for (;;) {
      const first = this.#expiries.first();
      if (first === undefined || first.dueMs > nowMs || ids.length >= max) return ids;
      const lease = first.item;
      if (lease.expiryMs > nowMs) {
        this.#expiries.schedule(first, lease.expiryMs);
      } else {
        ids.push(lease.id);
        this.#expiries.schedule(first, nowMs + this.#options.expiredRetryMs);
      }
    }
  }

  /** Says whether the lease has expired. Always false after a demotion, even for a lease that `expired` has returned. */
  isExpired(id: LeaseId, memberNowMs: number): boolean {
    const lease = this.#leases.get(id);
    return lease !== undefined && lease.expiryMs <= this.clock.at(memberNowMs);
  }

  /** Returns up to `max` checkpoints to propose. If checkpoints are enabled, the caller polls about twice a second. */
  checkpointsDue(memberNowMs: number, max = 500): LeaseCheckpoint[] {
    const nowMs = this.clock.at(memberNowMs);
    const due: LeaseCheckpoint[] = [];
    for (;;) {
      const first = this.#checkpoints.first();
      if (first === undefined || first.dueMs > nowMs || due.length >= max) return due;
      const lease = first.item;
      this.#checkpoints.remove(first);
      this.#scheduleCheckpoint(lease, nowMs);
      const remainingTtlSeconds = Math.ceil((lease.expiryMs - nowMs) / 1000);
      // Leases that have their whole TTL left and those that have expired need no checkpoint.
      if (remainingTtlSeconds <= 0 || remainingTtlSeconds >= lease.ttlSeconds) continue;
      lease.proposedCheckpoints++;
      due.push({ id: lease.id, remainingTtlSeconds });
    }
  }

  /**
   * Applies a checkpoint. Returns false if the lease no longer exists. `isPersisted` depends on the cluster version and
   * on a flag, and is the same on all members.
   */
  applyCheckpoint({ id, remainingTtlSeconds }: LeaseCheckpoint, isPersisted: boolean): boolean {
    const lease = this.#leases.get(id);
    if (lease === undefined) return false;
    if (remainingTtlSeconds > 0 && lease.proposedCheckpoints > 0) lease.proposedCheckpoints--;
    lease.remainingTtlSeconds = remainingTtlSeconds;
    if (isPersisted) this.#persist(lease);
    return true;
  }

  /** Drops everything and reads the leases again, because a snapshot replaced the backend. */
  restored(): void {
    this.demote();
    this.#leases.clear();
    this.#load();
  }

  #load(): void {
    const cursor = this.#backend.cursor("lease", { start: emptyBytes });
    while (cursor.next()) {
      const { id, ttlSeconds, remainingTtlSeconds } = decodeLease(cursor.value);
      const lease = newLease(id, Math.max(ttlSeconds, this.#options.minTtlSeconds), remainingTtlSeconds);
      this.#leases.set(id, lease);
    }
    cursor.close();
  }

  #persist(lease: Lease): void {
    this.#backend.put("lease", leaseKey(lease.id), encodeLease(lease));
  }

  #setExpiry(lease: Lease, expiryMs: number, nowMs: number): void {
    lease.expiryMs = expiryMs;
    this.#expiries.schedule(lease.expiry, expiryMs);
    this.#scheduleCheckpoint(lease, nowMs);
  }

  #scheduleCheckpoint(lease: Lease, nowMs: number): void {
    const { checkpointIntervalMs } = this.#options;
    if (lease.checkpoint.position >= 0 || lease.expiryMs - nowMs <= checkpointIntervalMs) return;
    this.#checkpoints.schedule(lease.checkpoint, nowMs + checkpointIntervalMs);
  }

  #sorted(): Lease[] {
    return [...this.#leases.values()].sort((a, b) => {
      if (a.expiryMs !== b.expiryMs) return a.expiryMs < b.expiryMs ? -1 : 1;
      return a.id < b.id ? -1 : 1;
    });
  }
}

function newLease(id: LeaseId, ttlSeconds: number, remainingTtlSeconds: number): Lease {
  const lease: { -readonly [K in keyof Lease]?: Lease[K] } = {};
  return Object.assign(lease, {
    id,
    ttlSeconds,
    remainingTtlSeconds,
    proposedCheckpoints: 0,
    expiryMs: Number.POSITIVE_INFINITY,
    expiry: newDeadline(lease as Lease),
    checkpoint: newDeadline(lease as Lease),
  });
}

function effectiveTtl(lease: Lease): number {
  return lease.remainingTtlSeconds > 0 ? lease.remainingTtlSeconds : lease.ttlSeconds;
}
