// A client that never misses a renewal. Like etcd's client, it renews all of its leases over one stream, one after the
// other, every third of their TTL. It always finds the newest leader, so that leader must not let these leases expire,
// whatever happens to its disk, its process or its links to the other members.

import type { Replica } from "../../../../node/core/replica/replica.ts";
import { hexId, type LeaseId, leaseId } from "../../../../node/lib/ids.ts";
import type { SimCluster } from "../cluster.ts";
import type { Clients } from "./clients.ts";

const ttlSeconds = 2;
const roundMs = (ttlSeconds * 1000) / 3;
const retryMs = 50;
/** These IDs are above the range that other clients use. */
const ids = [leaseId(2_000_001n), leaseId(2_000_002n)];

export class LeaseHolder {
  readonly #cluster: SimCluster;
  readonly #clients: Clients;
  /** The leases that were renewed since their grant, and so must not expire. */
  readonly #held = new Set<LeaseId>();
  #leader: Replica | undefined;
  #leaderTerm = 0;
  /** The renewal that waits for its response. */
  #waiting: { readonly replica: Replica; readonly at: number } | undefined;
  #roundStartMs = 0;
  #isStopped = false;

  constructor(cluster: SimCluster, clients: Clients) {
    this.#clients = clients;
    this.#cluster = cluster;
  }

  start(): void {
    this.#later(0, 0);
  }

  /** Lets the leases expire. */
  stop(): void {
    this.#isStopped = true;
    this.#held.clear();
  }

  /** The client abandons a partitioned former leader. A former leader that knows of its demotion must respond itself. */
  onElected(leader: Replica): void {
    if (leader.term < this.#leaderTerm) return;
    this.#leader = leader;
    this.#leaderTerm = leader.term;
    const former = this.#waiting?.replica;
    if (former !== leader && former?.isLeader === true) this.#retry();
  }

  /** The member's process exits, which breaks the stream. */
  forget(replica: Replica): void {
    if (this.#leader === replica) this.#leader = undefined;
    if (this.#waiting?.replica === replica) this.#retry();
  }

  /** A leader has decided that a lease has expired. */
  onExpiring(replica: Replica, id: LeaseId): void {
    if (replica !== this.#leader || replica.term !== this.#leaderTerm || !this.#held.has(id)) return;
    this.#cluster.guarantees.check(
      "renewedLeases",
      false,
      () => `${hexId(replica.nodeId)} expires lease ${id}`,
    );
  }

  /** A revocation was committed. An earlier leader may have proposed it while the client was connected to another member. */
  onRevoked(id: LeaseId): void {
    this.#held.delete(id);
  }

  #retry(): void {
    const at = this.#waiting?.at ?? 0;
    this.#waiting = undefined;
    this.#later(retryMs, at);
  }

  #later(delayMs: number, at: number): void {
    if (!this.#isStopped) this.#cluster.after(delayMs, "holder", () => this.#renew(at));
  }

  #renew(at: number): void {
    const { scheduler, members } = this.#cluster;
    const replica = this.#leader;
    const member = replica === undefined ? undefined : members.get(replica.nodeId);
    if (replica?.isLeader !== true || member === undefined) {
      this.#later(retryMs, at);
      return;
    }
    // A paused member reads the request as soon as it resumes, which a later fault can bring forward.
    const pausedMs = (member.pausedUntilUs - scheduler.nowUs) / 1000;
    if (pausedMs > 0) {
      this.#later(Math.min(retryMs, pausedMs), at);
      return;
    }
    if (at === 0) this.#roundStartMs = scheduler.nowMs;
    const waiting = { replica, at };
    this.#waiting = waiting;
    replica.renewals.barrier((outcome) => {
      if (this.#waiting !== waiting || this.#isStopped) return;
      if (outcome.ok) this.#renewNow(replica, at, member.nowMs());
      else {
        // A leader that responds to no renewal for the whole request timeout is not reachable.
        if (outcome.reason === "timeout") this.#held.clear();
        this.#retry();
      }
    });
  }

  #renewNow(replica: Replica, at: number, nowMs: number): void {
    const id = ids[at] as LeaseId;
    const renewal = replica.lessor.renew(id, nowMs);
    if (this.#held.has(id)) this.#cluster.guarantees.check("renewedLeases", true, String);
    if (renewal.ok) this.#held.add(id);
    else if (renewal.reason === "expired") this.onExpiring(replica, id);
    else if (renewal.reason === "not found") {
      this.#clients.propose(replica, { leaseGrant: { ID: id, TTL: ttlSeconds } });
    }
    this.#waiting = undefined;
    if (at + 1 < ids.length) this.#later(0, at + 1);
    else this.#later(this.#roundStartMs + roundMs - this.#cluster.scheduler.nowMs, 0);
  }
}
