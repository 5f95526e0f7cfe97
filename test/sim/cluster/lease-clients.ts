// Clients that grant leases, renew them at the leader, and sometimes revoke them. The remaining leases must not expire
// early.

import type { Replica } from "../../../node/core/replica/replica.ts";
import type { LeaseId } from "../../../node/lib/ids.ts";
import { leaseId } from "../../../node/lib/ids.ts";
import type { Random } from "../../../node/lib/random.ts";
import { codecs } from "../../../node/wire/codecs.ts";
import type { SimCluster } from "./cluster.ts";

/** The maximum clock drift in either direction, in percent. */
export const clockErrorPercent = 10;

/** A former leader gets renewals this long after an election, when its lease state has diverged from the new leader's. */
const staleRenewalDelayMs = 2_000;

interface HeldLease {
  readonly ttlMs: number;
  /** When the last acknowledged renewal was sent. */
  renewedAtMs: number;
}

export class LeaseClients {
  readonly #cluster: SimCluster;
  readonly #random: Random;
  /** The leases that no client has tried to revoke. */
  readonly #held = new Map<LeaseId, HeldLease>();
  /** The revoked leases. The response to a grant may arrive after the revocation. */
  readonly #gone = new Set<LeaseId>();
  /** True when clients stop renewing and revoking leases, so that the held leases expire. */
  isAbandoned = false;
  #leader: Replica | undefined;

  constructor(cluster: SimCluster, random: Random) {
    this.#cluster = cluster;
    this.#random = random;
  }

  /** The key that is put with the lease. */
  keyOf(id: LeaseId): string {
    return `lease${id}`;
  }

  grant(replica: Replica, done: (id: LeaseId | undefined) => void): void {
    const id = leaseId(BigInt(1 + this.#random.below(1_000_000)));
    const ttl = 2 + this.#random.below(4);
    const beganMs = this.#cluster.scheduler.nowMs;
    const leaseGrant = codecs.LeaseGrantRequest.create({ ID: id, TTL: ttl });
    replica.writes.propose({ leaseGrant }, (outcome) => {
      if (!outcome.ok || outcome.applied.case !== "leaseGrant") {
        done(undefined);
        return;
      }
      this.#cluster.note("leases");
      if (!this.#gone.has(id))
        this.#held.set(id, { ttlMs: outcome.applied.ttlSeconds * 1000, renewedAtMs: beganMs });
      done(id);
    });
  }

  /** Renews a random lease at the current leader. */
  renew(done: () => void): void {
    const leader = this.#cluster.leader();
    const id = this.#any();
    if (leader === undefined || id === undefined || this.isAbandoned) {
      done();
      return;
    }
    this.#renewAt(leader, id, done);
  }

  /** After an election, schedules renewals at the former leader, as a client unaware of the change would send. */
  onElected(leader: Replica): void {
    const former = this.#leader;
    this.#leader = leader;
    if (former === undefined || former === leader) return;
    this.#cluster.after(staleRenewalDelayMs, "renewals", () => {
      if (former.isLeader || !this.#cluster.running().includes(former)) return;
      this.#cluster.note("renewals at a former leader");
      for (const id of this.#held.keys()) this.#renewAt(former, id, () => {});
    });
  }

  /** Renews after a read barrier, which shows that the member has applied all earlier acknowledged writes. */
  #renewAt(replica: Replica, id: LeaseId, done: () => void): void {
    const beganMs = this.#cluster.scheduler.nowMs;
    replica.readBarrier((outcome) => {
      done();
      const nowMs = this.#cluster.members.get(replica.nodeId)?.nowMs();
      if (!outcome.ok || nowMs === undefined) return;
      const renewal = replica.lessor.renew(id, nowMs);
      const lease = this.#held.get(id);
      if (!renewal.ok || lease === undefined || renewal.hasCheckpoint) return;
      this.#cluster.note("renewals");
      lease.renewedAtMs = Math.max(lease.renewedAtMs, beganMs);
    });
  }

  /** Revokes a random lease. Its key must be gone once the revocation is acknowledged. */
  revoke(replica: Replica, done: () => void): void {
    const id = this.#any();
    if (id === undefined || this.isAbandoned) {
      done();
      return;
    }
    this.#held.delete(id);
    replica.writes.propose({ leaseRevoke: codecs.LeaseRevokeRequest.create({ ID: id }) }, (outcome) => {
      done();
      if (!outcome.ok) return;
      this.#cluster.note("revocations");
      this.#cluster.history.revokedLease(id, this.keyOf(id), outcome.revision);
    });
  }

  /** Called when a member applies a revocation. If no client requested it, the lease has expired. */
  onRevoked(id: LeaseId): void {
    this.#gone.add(id);
    const lease = this.#held.get(id);
    if (lease === undefined) return;
    this.#held.delete(id);
    this.#cluster.note("expiries");
    const elapsedMs = this.#cluster.scheduler.nowMs - lease.renewedAtMs;
    const shortestMs = (lease.ttlMs * 100) / (100 + clockErrorPercent) - 1;
    this.#cluster.history.leaseExpiry(id, elapsedMs, shortestMs);
  }

  /** The number of leases that are neither revoked nor expired. */
  get heldCount(): number {
    return this.#held.size;
  }

  #any(): LeaseId | undefined {
    const ids = [...this.#held.keys()];
    return ids[this.#random.below(Math.max(1, ids.length))];
  }
}
