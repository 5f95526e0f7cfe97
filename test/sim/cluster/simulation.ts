// Runs one seed: a cluster of one, three or five members on virtual time, with random faults (faults.ts) and client
// traffic (clients.ts). The first phase checks only safety. Then the faults end, and the cluster must make progress and
// converge.

import type { Replica } from "../../../node/core/replica/replica.ts";
import { hexId, type NodeId, nodeId, noLease } from "../../../node/lib/ids.ts";
import { SeededRandom } from "../../../node/lib/random.ts";
import { LeaseHolder } from "./clients/lease-holder.ts";
import { Clients } from "./clients.ts";
import { firstEntries, newestOf, SimCluster } from "./cluster.ts";
import { Faults } from "./faults.ts";
import type { RuleName } from "./rules.ts";
import { drawSettings } from "./settings.ts";
import type { MemberDefect } from "./sim-member.ts";

export interface ClusterRunOptions {
  readonly seed: number;
  readonly events: number;
  /** The defect of every member. Each run needs a new instance, because a defect may keep state. */
  readonly defect?: MemberDefect;
  readonly print?: (line: string) => void;
}

export interface ClusterRunResult {
  readonly seed: number;
  readonly members: number;
  readonly events: number;
  readonly virtualMs: number;
  readonly checked: ReadonlyMap<RuleName, number>;
  readonly happened: ReadonlyMap<string, number>;
}

const livenessMs = 60_000;
/** Only one in this many runs waits until all unrenewed leases have expired, because that is slow. */
const leaseRuns = 16;
/** One in this many runs has quotas and priorities. Runs with a defect do not, so that their known seeds stay valid. */
const quotaRuns = 4;
/** The retry interval of a write, which may have been lost with its leader. */
const retryMs = 10_000;

/** Throws RuleViolation, or the error of a failed assertion in a member. */
export function runCluster(options: ClusterRunOptions): ClusterRunResult {
  return new ClusterSimulation(options).run();
}

class ClusterSimulation {
  readonly #options: ClusterRunOptions;
  readonly #cluster: SimCluster;
  readonly #clients: Clients;
  readonly #holder: LeaseHolder;
  readonly #faults: Faults;

  constructor(options: ClusterRunOptions) {
    this.#options = options;
    // Separate random streams, so that an extra draw in one component does not affect the others.
    const stream = (number: number): SeededRandom => new SeededRandom(options.seed * 16 + number);
    const faultRandom = stream(2);
    this.#cluster = new SimCluster({
      settings: drawSettings(stream(0), options.defect === undefined && options.seed % quotaRuns === 3),
      defect: options.defect,
      print: options.print,
      faultRandom,
      networkRandom: stream(3),
      hooks: {
        onVoted: (id) => this.#faults.onVoted(id),
        onReadHeartbeat: (id) => this.#faults.onReadHeartbeat(id),
        onFatal: (member, error) => this.#faults.onFatal(member, error),
        onElected: (leader) => {
          this.#clients.leases.onElected(leader);
          this.#holder.onElected(leader);
        },
        onLeaseExpiring: (leader, id) => this.#holder.onExpiring(leader, id),
        onLeaseRevoked: (id) => {
          this.#clients.leases.onRevoked(id);
          this.#holder.onRevoked(id);
        },
        onExit: (replica, isReadable) => {
          this.#clients.forget(replica, isReadable);
          this.#holder.forget(replica);
        },
      },
    });
    this.#clients = new Clients(this.#cluster, stream(1));
    this.#holder = new LeaseHolder(this.#cluster);
    this.#faults = new Faults(this.#cluster, faultRandom);
  }

  run(): ClusterRunResult {
    const cluster = this.#cluster;
    const { voterCount } = cluster.settings;
    const ids = Array.from({ length: voterCount }, (_, i) => nodeId(BigInt(i + 1)));
    const bootstrap = firstEntries(ids);
    for (const id of ids) cluster.add(id, bootstrap);
    for (const member of cluster.members.values()) member.start();
    this.#clients.start();
    this.#holder.start();
    this.#faults.start();
    while (cluster.events < this.#options.events) cluster.step();
    this.#faults.heal();
    this.#checkLiveness();
    return {
      seed: this.#options.seed,
      members: voterCount,
      events: cluster.events,
      virtualMs: cluster.scheduler.nowMs,
      checked: cluster.rules.checked,
      happened: cluster.happened,
    };
  }

  /** Every current member must complete a write, leases must expire, and then all members must have the same data. */
  #checkLiveness(): void {
    const { scheduler, history } = this.#cluster;
    const untilMs = scheduler.nowMs + livenessMs;
    const acknowledged = new Set<NodeId>();
    const { leases } = this.#clients;
    const awaitsLeases = this.#options.seed % leaseRuns === 0;
    leases.isAbandoned = awaitsLeases;
    if (awaitsLeases) this.#holder.stop();
    for (let nextWriteMs = 0; !this.#hasConverged(acknowledged) || (awaitsLeases && leases.heldCount > 0); ) {
      if (!this.#hasQuorum()) {
        this.#cluster.note("quorums lost");
        return;
      }
      history.liveness(scheduler.nowMs < untilMs, () => this.#describeStall());
      if (scheduler.nowMs >= nextWriteMs) {
        this.#writeToAll(acknowledged);
        nextWriteMs = scheduler.nowMs + retryMs;
      }
      this.#cluster.step();
    }
    this.#cluster.attempt(() => this.#cluster.check());
    for (const replica of this.#currentMembers()) this.#cluster.attempt(() => this.#clients.drain(replica));
  }

  #writeToAll(acknowledged: Set<NodeId>): void {
    for (const replica of this.#currentMembers()) {
      const { nodeId: id } = replica;
      if (acknowledged.has(id)) continue;
      if (this.#clients.leases.isAbandoned) this.#clients.leases.grant(replica, () => {});
      this.#clients.put(replica, "last", noLease, () => acknowledged.add(id));
    }
  }

  #hasConverged(acknowledged: ReadonlySet<NodeId>): boolean {
    const replicas = this.#currentMembers();
    const indexes = new Set(replicas.map(({ appliedIndex }) => appliedIndex));
    return replicas.every(({ nodeId: id }) => acknowledged.has(id)) && indexes.size === 1;
  }

  /** Reports whether the members that can run form a quorum. */
  #hasQuorum(): boolean {
    const replicas = this.#cluster.running();
    if (replicas.length === 0) return false;
    const voters = newestOf(replicas)
      .members.list()
      .filter(({ isLearner }) => !isLearner);
    // The most up-to-date running member may not know yet that a member was removed, which never runs again.
    const { members } = this.#cluster;
    const able = voters.filter(({ id }) => {
      const member = members.get(id);
      return member?.isLost !== true && member?.isRemoved !== true;
    });
    return 2 * able.length > voters.length;
  }

  /** Returns the running replicas that are in the membership. One whose addition was never committed is excluded. */
  #currentMembers(): Replica[] {
    const replicas = this.#cluster.running();
    if (replicas.length === 0) return [];
    const newest = newestOf(replicas);
    return replicas.filter(({ nodeId: id }) => newest.members.get(id) !== undefined);
  }

  #describeStall(): string {
    const states = this.#cluster
      .running()
      .map(
        (one) =>
          `${hexId(one.nodeId)} ${one.isLeader ? "leads" : `follows ${hexId(one.leader)}`} term ${one.term} ` +
          `commit ${one.committedIndex} applied ${one.appliedIndex}`,
      );
    const { heldCount } = this.#clients.leases;
    return `no progress in time after the faults ended, ${heldCount} leases: ${states.join("; ")}`;
  }
}
