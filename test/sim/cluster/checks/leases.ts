// Tracks how long each lease must live from its clients' point of view: one TTL from the grant, or from the last
// acknowledged keepalive.

import type { Guarantees } from "./guarantees.ts";
import type { Lease } from "./model.ts";

/** Allows for truncated fractions. */
const toleranceMs = 1;

export class LeaseLedger {
  readonly #guarantees: Guarantees;
  /** The speed of the fastest clock that a member has had, relative to virtual time. */
  readonly #clockRateMax: () => number;
  readonly #sinceMs = new Map<Lease, number>();
  /** The leases that a leader has found to be expired. */
  readonly #expired = new Set<Lease>();

  constructor(guarantees: Guarantees, clockRateMax: () => number) {
    this.#guarantees = guarantees;
    this.#clockRateMax = clockRateMax;
  }

  /** Records a grant, or an acknowledged keepalive, that took effect at `atMs`. */
  renewed(lease: Lease, atMs: number): void {
    this.#sinceMs.set(lease, Math.max(this.#sinceMs.get(lease) ?? 0, atMs));
  }

  /** A leader proposes to revoke an expired lease. A deposed leader may be wrong, but then its proposal must be lost. */
  expiring(lease: Lease, nowMs: number, isDeposed: boolean): void {
    this.#expired.add(lease);
    if (!isDeposed) this.revoked(lease, nowMs);
  }

  /** A revocation that no client has sent takes effect. It may be meant for an earlier lease with this ID, as in etcd. */
  revoked(lease: Lease, nowMs: number): void {
    if (!this.#expired.has(lease)) return;
    const livedMs = nowMs - (this.#sinceMs.get(lease) ?? 0);
    this.#guarantees.check(
      "leasesAreNotRevokedEarly",
      livedMs * this.#clockRateMax() + toleranceMs >= lease.ttlSeconds * 1000,
      () => `a lease of ${lease.ttlSeconds} s is revoked after ${livedMs} ms`,
    );
  }
}
