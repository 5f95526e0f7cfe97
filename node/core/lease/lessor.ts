// The lessor keeps the leases and their attached keys. On the leader, it also reports expired leases.
//
// Leases and attachments are replicated: they change only when entries are applied, and are the same on every member.
// Expiry is not replicated. Only the primary, which is the leader's lessor, has deadlines. It measures them on its own
// monotonic clock, and the resulting revocations go through the Raft log. The caller passes in all times, and none is
// ever stored. Deadlines are in lease time (lease-clock.ts), to which the public methods convert.
// The lessor does not know Raft or proposals, and treats revisions as opaque bytes. Attachments are only in the backend.
// Leases are also in memory, as columns of numbers, so that a member can hold far more of them than it would accept itself.
// It is covered by table tests, and by random histories against a naive model.

import { assert } from "../../lib/assert.ts";
import type { Backend } from "../../lib/backend.ts";
import { emptyBytes, successor } from "../../lib/bytes.ts";
import { Column } from "../../lib/collections/column.ts";
import { type LeaseId, noLease } from "../../lib/ids.ts";
import { DeadlineHeap } from "./deadline-heap.ts";
import { LeaseClock } from "./lease-clock.ts";
import { LeaseList } from "./lease-list.ts";
import { LeaseSlots } from "./lease-slots.ts";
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
  #slots = new LeaseSlots();
  readonly #ttlSeconds = new Column(Float64Array);
  /** The remaining TTL at the last checkpoint, or zero if the full TTL applies. */
  readonly #remainingTtlSeconds = new Column(Float64Array);
  /** The checkpoints that this primary has returned as due, and not applied since. One that was lost stays counted. */
  readonly #proposedCheckpoints = new Column(Int32Array);
  /** When a lease expires, on the lease clock. Only the primary has this column and the heaps. */
  readonly #expiriesMs = new Column(Float64Array);
  /** Invariant: a lease's deadline is no later than its expiry, unless the lease was reported as expired. */
  readonly #expiries = new DeadlineHeap();
  readonly #checkpoints = new DeadlineHeap();
  /** Everything that is indexed by slot. */
  readonly #columns = [
    this.#ttlSeconds,
    this.#remainingTtlSeconds,
    this.#proposedCheckpoints,
    this.#expiriesMs,
    this.#expiries,
    this.#checkpoints,
  ];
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
    return this.#slots.size;
  }

  has(id: LeaseId): boolean {
    return this.#slots.slotOf(id) !== undefined;
  }

  /** Applies a LeaseGrant. If the client sent no lease ID, the caller must already have generated one. */
  grant(id: LeaseId, ttlSeconds: number, memberNowMs: number): GrantOutcome {
    if (id === noLease) return { ok: false, reason: "leaseNotFound" };
    if (ttlSeconds > ttlMaxSeconds) return { ok: false, reason: "leaseTtlTooLarge" };
    if (this.has(id)) return { ok: false, reason: "leaseExists" };
    const slot = this.#add(id, ttlSeconds);
    this.#persist(slot);
    const [nowMs, grantedSeconds] = [this.clock.at(memberNowMs), this.#ttlSeconds.get(slot)];
    if (this.#isPrimary) this.#setExpiry(slot, nowMs + grantedSeconds * 1000, nowMs);
    return { ok: true, ttlSeconds: grantedSeconds };
  }

  /** Applies a revocation, after the caller has deleted the lease's keys. Returns false if there is no such lease. */
  revoke(id: LeaseId): boolean {
    const slot = this.#slots.slotOf(id);
    if (slot === undefined) return false;
    for (const column of this.#columns) column.replaceWithLast(slot, this.size - 1);
    this.#slots.remove(slot);
    this.#backend.delete("lease", leaseKey(id));
    return true;
  }

  /** Attaches a version of `key` to the lease. `revision` is that of the put (17 bytes). The lessor keeps `key`. */
  attach(id: LeaseId, key: Uint8Array, revision: Uint8Array): void {
    assert(this.has(id), "a key was attached to a lease that does not exist", { id });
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
    const slot = this.#slots.slotOf(id);
    if (slot === undefined) return { ok: false, reason: "not found" };
    // The revocation may already be in the Raft log, so the renewal must not succeed.
    if (this.#expiriesMs.get(slot) <= nowMs) return { ok: false, reason: "expired" };
    const ttlSeconds = this.#ttlSeconds.get(slot);
    const expiryMs = nowMs + ttlSeconds * 1000;
    this.#expiriesMs.set(slot, expiryMs);
    // To keep renewals cheap, the heap entry is usually not moved until it is due. After a leader change, however, it
    // may be scheduled later than the new expiry.
    if (this.#expiries.dueMsOf(slot) > expiryMs) this.#expiries.schedule(slot, expiryMs);
    this.#scheduleCheckpoint(slot, nowMs);
    const hasCheckpoint = this.#remainingTtlSeconds.get(slot) > 0 || this.#proposedCheckpoints.get(slot) > 0;
    return { ok: true, ttlSeconds, hasCheckpoint };
  }

  status(id: LeaseId, memberNowMs: number): LeaseStatus | undefined {
    const nowMs = this.clock.at(memberNowMs);
    const slot = this.#slots.slotOf(id);
    if (slot === undefined) return undefined;
    const ttlSeconds = this.#ttlSeconds.get(slot);
    if (!this.#isPrimary) return { ttlSeconds, remainingSeconds: Number.MAX_SAFE_INTEGER };
    // Adding zero turns -0 into 0, for a lease that expired less than a second ago.
    return { ttlSeconds, remainingSeconds: Math.trunc((this.#expiriesMs.get(slot) - nowMs) / 1000) + 0 };
  }

  /** Returns the ids of all leases, sorted by expiry and then by id. A member uses `list` instead. */
  leases(): readonly LeaseId[] {
    return this.list().read(Number.POSITIVE_INFINITY);
  }

  /** Returns a copy of the current leases, which the caller sorts in slices. */
  list(): LeaseList {
    const [ids, expiriesMs] = [new BigInt64Array(this.size), new Float64Array(this.size)];
    for (let slot = 0; slot < ids.length; slot++) {
      ids[slot] = this.#slots.idAt(slot);
      expiriesMs[slot] = this.#expiriesMs.get(slot);
    }
    return new LeaseList(ids, expiriesMs);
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
    const sorted = this.#slotsByTtl();
    const { expiriesPerSecondMax } = this.#options;
    for (let i = 0; i < sorted.length; i++) {
      const slot = sorted[i] as number;
      const earlier = i < expiriesPerSecondMax ? undefined : sorted[i - expiriesPerSecondMax];
      const earliestMs =
        earlier === undefined ? Number.NEGATIVE_INFINITY : this.#expiriesMs.get(earlier) + 1000;
      this.#setExpiry(slot, Math.max(nowMs + extendMs + this.#effectiveTtl(slot) * 1000, earliestMs), nowMs);
    }
  }

  /** Demotes this lessor, because its member is no longer the leader. It then expires no leases. */
  demote(): void {
    this.#isPrimary = false;
    this.#expiries.clear();
    this.#checkpoints.clear();
    this.#expiriesMs.clear();
    this.#proposedCheckpoints.clear();
  }

  /**
   * Returns up to `max` leases to revoke, in expiry order. A lease that is not revoked is returned again after
   * `expiredRetryMs`. The caller checks `isExpired` again right before it proposes the revocation.
   */
  expired(memberNowMs: number, max: number): LeaseId[] {
    const nowMs = this.clock.at(memberNowMs);
    const ids: LeaseId[] = [];
    for (;;) {
      const slot = this.#expiries.firstDue(nowMs);
      if (slot === undefined || ids.length >= max) return ids;
      const expiryMs = this.#expiriesMs.get(slot);
      if (expiryMs > nowMs) {
        this.#expiries.schedule(slot, expiryMs);
      } else {
        ids.push(this.#slots.idAt(slot));
        this.#expiries.schedule(slot, nowMs + this.#options.expiredRetryMs);
      }
    }
  }

  /** Says whether the lease has expired. Always false after a demotion, even for a lease that `expired` has returned. */
  isExpired(id: LeaseId, memberNowMs: number): boolean {
    const slot = this.#isPrimary ? this.#slots.slotOf(id) : undefined;
    return slot !== undefined && this.#expiriesMs.get(slot) <= this.clock.at(memberNowMs);
  }

  /** Returns up to `max` checkpoints to propose. If checkpoints are enabled, the caller polls about twice a second. */
  checkpointsDue(memberNowMs: number, max = 500): LeaseCheckpoint[] {
    const nowMs = this.clock.at(memberNowMs);
    const due: LeaseCheckpoint[] = [];
    for (;;) {
      const slot = this.#checkpoints.firstDue(nowMs);
      if (slot === undefined || due.length >= max) return due;
      this.#checkpoints.remove(slot);
      this.#scheduleCheckpoint(slot, nowMs);
      const remainingTtlSeconds = Math.ceil((this.#expiriesMs.get(slot) - nowMs) / 1000);
      // Leases that have their whole TTL left and those that have expired need no checkpoint.
      if (remainingTtlSeconds <= 0 || remainingTtlSeconds >= this.#ttlSeconds.get(slot)) continue;
      this.#proposedCheckpoints.set(slot, this.#proposedCheckpoints.get(slot) + 1);
      due.push({ id: this.#slots.idAt(slot), remainingTtlSeconds });
    }
  }

  /**
   * Applies a checkpoint. Returns false if the lease no longer exists. `isPersisted` depends on the cluster version and
   * on a flag, and is the same on all members.
   */
  applyCheckpoint({ id, remainingTtlSeconds }: LeaseCheckpoint, isPersisted: boolean): boolean {
    const slot = this.#slots.slotOf(id);
    if (slot === undefined) return false;
    const proposedCount = this.#proposedCheckpoints.get(slot);
    if (remainingTtlSeconds > 0 && proposedCount > 0) this.#proposedCheckpoints.set(slot, proposedCount - 1);
    this.#remainingTtlSeconds.set(slot, remainingTtlSeconds);
    if (isPersisted) this.#persist(slot);
    return true;
  }

  /** Drops everything and reads the leases again, because a snapshot replaced the backend. */
  restored(): void {
    this.demote();
    this.#slots = new LeaseSlots();
    for (const column of this.#columns) column.clear();
    this.#load();
  }

  #load(): void {
    const cursor = this.#backend.cursor("lease", { start: emptyBytes, isTransient: true });
    while (cursor.next()) {
      const { id, ttlSeconds, remainingTtlSeconds } = decodeLease(cursor.value);
      this.#remainingTtlSeconds.set(this.#add(id, ttlSeconds), remainingTtlSeconds);
    }
    cursor.close();
  }

  #add(id: LeaseId, ttlSeconds: number): number {
    const slot = this.#slots.add(id);
    this.#ttlSeconds.set(slot, Math.max(ttlSeconds, this.#options.minTtlSeconds));
    return slot;
  }

  #persist(slot: number): void {
    const id = this.#slots.idAt(slot);
    const [ttlSeconds, remainingTtlSeconds] = [
      this.#ttlSeconds.get(slot),
      this.#remainingTtlSeconds.get(slot),
    ];
    this.#backend.put("lease", leaseKey(id), encodeLease({ id, ttlSeconds, remainingTtlSeconds }));
  }

  #setExpiry(slot: number, expiryMs: number, nowMs: number): void {
    this.#expiriesMs.set(slot, expiryMs);
    this.#expiries.schedule(slot, expiryMs);
    this.#scheduleCheckpoint(slot, nowMs);
  }

  #scheduleCheckpoint(slot: number, nowMs: number): void {
    const { checkpointIntervalMs } = this.#options;
    if (this.#expiriesMs.get(slot) - nowMs <= checkpointIntervalMs) return;
    if (this.#checkpoints.dueMsOf(slot) === Number.POSITIVE_INFINITY)
      this.#checkpoints.schedule(slot, nowMs + checkpointIntervalMs);
  }

  #effectiveTtl(slot: number): number {
    const remainingSeconds = this.#remainingTtlSeconds.get(slot);
    return remainingSeconds > 0 ? remainingSeconds : this.#ttlSeconds.get(slot);
  }

  /** A counting sort would need memory for each distinct TTL, so the TTLs are sorted natively, and then searched. */
  #slotsByTtl(): Int32Array {
    const ttls = new Float64Array(this.size);
    for (let slot = 0; slot < ttls.length; slot++) ttls[slot] = this.#effectiveTtl(slot);
    ttls.sort();
    const sorted = new Int32Array(ttls.length);
    /** At the first position of each TTL, the number of its leases that have been placed. */
    const placedCounts = new Column(Int32Array);
    let first = 0;
    for (let slot = 0; slot < ttls.length; slot++) {
      const ttlSeconds = this.#effectiveTtl(slot);
      if (ttls[first] !== ttlSeconds) first = firstIndexOf(ttls, ttlSeconds);
      const placedCount = placedCounts.get(first);
      sorted[first + placedCount] = slot;
      placedCounts.set(first, placedCount + 1);
    }
    return sorted;
  }
}

function firstIndexOf(sorted: Float64Array, value: number): number {
  let start = 0;
  for (let end = sorted.length; start < end;) {
    const middle = (start + end) >> 1;
    if ((sorted[middle] as number) < value) start = middle + 1;
    else end = middle;
  }
  return start;
}
