// Tracks how long each lease must live from its clients' point of view: one TTL from the grant, or from the last
// acknowledged keepalive.

import type { Guarantees } from "./guarantees.ts";

interface LeaseGrant {
  readonly ttlSeconds: number;
  sinceMs: number;
}

/** Allows for timer jitter and truncated fractions. */
const toleranceMs = 1;

export class LeaseLedger {
  readonly #guarantees: Guarantees;
  readonly #grants = new Map<bigint, LeaseGrant>();
  constructor(guarantees: Guarantees) {
    this.#guarantees = guarantees;
  }

  granted(id: bigint, ttlSeconds: number, nowMs: number): void {
    this.#grants.set(id, { ttlSeconds, sinceMs: nowMs });
  }

  /** Records an acknowledged keepalive that renewed the lease at `renewedMs`. */
  renewed(id: bigint, renewedMs: number): void {
    const grant = this.#grants.get(id);
    if (grant !== undefined) grant.sinceMs = Math.max(grant.sinceMs, renewedMs);
  }

  revoked(id: bigint): void {
    this.#grants.delete(id);
  }

  /** Called when the member proposes to revoke an expired lease. */
  expiring(id: bigint, nowMs: number): void {
    const grant = this.#grants.get(id);
    if (grant === undefined) return;
    const livedMs = nowMs - grant.sinceMs;
    this.#guarantees.check(
      "leasesAreNotRevokedEarly",
      livedMs + toleranceMs >= grant.ttlSeconds * 1000,
      () => `lease ${id} of ${grant.ttlSeconds} s is revoked after ${livedMs} ms`,
    );
  }
}
