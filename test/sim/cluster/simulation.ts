// Runs one seed: one, three or five whole members except sockets and threads, in one process, on virtual time, with random
// faults (faults.ts) and clients (clients/). The first phase checks only safety (checks/). Then the faults end, and the
// cluster must make progress and converge. The seed determines everything that happens.

import type { Replica } from "../../../node/core/replica/replica.ts";
import { utf8 } from "../../../node/lib/bytes.ts";
import { hexId, leaseId } from "../../../node/lib/ids.ts";
import { SeededRandom } from "../../../node/lib/random.ts";
import { codecs } from "../../../node/wire/codecs.ts";
import { AlarmAction } from "../../../node/wire/rpc.ts";
import type { GuaranteeName } from "./checks/guarantees.ts";
import { Clients } from "./clients/clients.ts";
import { LeaseHolder } from "./clients/lease-holder.ts";
import { newestOf, SimCluster } from "./cluster.ts";
import { Faults } from "./faults.ts";
import { drawSettings, type RunSettings } from "./settings.ts";
import { type MemberDefect, replicaSettingsOf } from "./sim-member.ts";

export interface RunOptions {
  readonly seed: number;
  /** The length of the first phase. */
  readonly events: number;
  /** The defect of every member. Each run needs a new instance, because a defect may keep state. */
  readonly defect?: MemberDefect;
  readonly print?: ((line: string) => void) | undefined;
}

/** How often each fault, coverage point and check occurred, and the totals "events" and "virtualMs". */
export type Counts = Map<string, number>;

const checkEveryEvents = 250;
/** The time for each step of the second phase. Leases with a longer TTL need not expire. */
const livenessMs = 60_000;
/** The retry interval of a write, which may have been lost with its leader. */
const retryMs = 1_000;

/** Throws GuaranteeViolation, or the error of a failed assertion in a member. */
export function runSeed(options: RunOptions): Counts {
  return new Simulation(options).run();
}

export function settingsOf(seed: number): RunSettings {
  return drawSettings(streamOf(seed, 0));
}

/** Separate random streams, so that an extra draw in one component does not affect the others. */
function streamOf(seed: number, number: number): SeededRandom {
  return new SeededRandom(seed * 16 + number);
}

class Simulation {
  readonly #events: number;
  readonly #settings: RunSettings;
  readonly #cluster: SimCluster;
  readonly #clients: Clients;
  readonly #holder: LeaseHolder;
  readonly #faults: Faults;

  constructor({ seed, events, defect, print }: RunOptions) {
    const settings = settingsOf(seed);
    this.#events = events;
    this.#settings = settings;
    print?.(`seed ${seed}: ${JSON.stringify(settings)}`);
    this.#cluster = new SimCluster({
      settings,
      defect,
      print,
      memberRandom: streamOf(seed, 1),
      networkRandom: streamOf(seed, 2),
      hooks: {
        onSend: (message) => {
          this.#faults.onSend(message);
          return 0;
        },
        onFatal: (member, error) => this.#faults.onFatal(member, error),
        onPowerCut: (member) => this.#faults.onPowerCut(member),
        onFlushed: (member) => this.#faults.onFlushed(member),
        onElected: (leader) => {
          this.#clients.onElected(leader);
          this.#holder.onElected(leader);
        },
        onCommitted: (step) => {
          this.#clients.onCommitted(step);
          if (step.request?.leaseRevoke !== undefined)
            this.#holder.onRevoked(leaseId(step.request.leaseRevoke.ID));
        },
        onLeaseExpiring: (leader, id) => {
          this.#clients.onExpiring(leader, id);
          this.#holder.onExpiring(leader, id);
        },
        onExit: (replica, isReadable) => {
          this.#clients.forget(replica, isReadable);
          this.#holder.forget(replica);
        },
      },
    });
    this.#faults = new Faults(this.#cluster, streamOf(seed, 3), settings.faults);
    this.#clients = new Clients(
      this.#cluster,
      streamOf(seed, 4),
      settings.load,
      () => this.#faults.clockRateMax,
    );
    this.#holder = new LeaseHolder(this.#cluster, this.#clients);
  }

  run(): Counts {
    const cluster = this.#cluster;
    this.#noteSettings();
    cluster.attempt(() => this.#faults.start());
    this.#clients.start();
    this.#holder.start();
    for (let checkAt = checkEveryEvents; cluster.events < this.#events; cluster.step()) {
      if (cluster.events < checkAt) continue;
      cluster.attempt(() => cluster.check());
      checkAt += checkEveryEvents;
    }
    cluster.attempt(() => this.#faults.heal());
    this.#clients.stop();
    this.#holder.stop();
    this.#settle();
    const totals = Object.entries({ events: cluster.events, virtualMs: cluster.scheduler.nowMs });
    return new Map([...cluster.happened, ...cluster.guarantees.checked, ...totals]);
  }

  #noteSettings(): void {
    const { voterCount, isShipped, member } = this.#settings;
    const { defersFlushes, compactsNearQuota } = replicaSettingsOf(member);
    if (voterCount === 1) this.#cluster.note("runs of one member");
    if (isShipped) this.#cluster.note("runs with the shipped settings");
    if (defersFlushes) this.#cluster.note("runs with deferred flushes");
    if (compactsNearQuota && member.quotaBytes) this.#cluster.note("runs that compact near a small quota");
  }

  /** Every current member must complete a write, leases must expire, watches must catch up, and all members must stop. */
  #settle(): void {
    const cluster = this.#cluster;
    const { watchers } = this.#clients;
    const acknowledged = new Set<Replica>();
    let nextWriteMs = 0;
    this.#runUntil("progressAfterFaults", () => {
      const silent = this.#currentMembers().filter((replica) => !acknowledged.has(replica));
      if (cluster.scheduler.nowMs >= nextWriteMs) {
        for (const replica of silent) this.#write(replica, () => acknowledged.add(replica));
        nextWriteMs = cluster.scheduler.nowMs + retryMs;
      }
      return silent.length === 0 && this.#hasConverged();
    });
    this.#runUntil("leasesAreRevokedEventually", () => {
      const { leases } = cluster.oracle.stepAt(cluster.oracle.committedIndex).model;
      const isGone = [...leases.values()].every(({ ttlSeconds }) => ttlSeconds * 1000 > livenessMs);
      return isGone || !this.#settings.awaitsLeases;
    });
    this.#runUntil("watchCompleteOrCanceled", () => {
      cluster.attempt(() => {
        for (const watcher of watchers) watcher.drain();
      });
      return watchers.every(({ isCaughtUp }) => isCaughtUp) && this.#hasConverged();
    });
    if (!this.#hasQuorum()) return;
    for (const watcher of watchers) watcher.check(true);
    cluster.attempt(() => cluster.check());
    const members = this.#currentMembers().map((replica) => cluster.memberOf(replica));
    for (const member of members) cluster.attempt(() => cluster.stop(member, () => member.crash(false)));
    this.#runUntil("stopLosesNothing", () => members.every(({ phase }) => phase !== "stopping"));
  }

  /** The condition must hold in time, unless too many members have lost their disks. */
  #runUntil(guarantee: GuaranteeName, condition: () => boolean): void {
    const { scheduler, guarantees } = this.#cluster;
    const untilMs = scheduler.nowMs + livenessMs;
    while (!condition() && this.#hasQuorum()) {
      guarantees.check(guarantee, scheduler.nowMs < untilMs, () => this.#describeStall());
      this.#cluster.step();
    }
  }

  /** Puts a key. If an alarm rejects that, frees space and disarms the alarm for the next try. */
  #write(replica: Replica, onAcknowledged: () => void): void {
    const clients = this.#clients;
    const [key, all] = [utf8("k00"), Uint8Array.of(0)];
    clients.propose(
      replica,
      { put: codecs.PutRequest.create({ key, value: utf8("settled") }) },
      (outcome) => {
        if (outcome.ok) onAcknowledged();
        if (outcome.ok || outcome.rejection !== "noSpace") return;
        clients.propose(replica, { deleteRange: codecs.DeleteRangeRequest.create({ key, rangeEnd: all }) });
        for (const alarm of replica.applier.alarms.raised())
          clients.propose(replica, { alarm: { ...alarm, action: AlarmAction.DEACTIVATE } });
      },
    );
  }

  /** True if every member that can run is ready, and has applied all committed entries. */
  #hasConverged(): boolean {
    const { members, oracle } = this.#cluster;
    return oracle.memberIds.every((id) => {
      const member = members.get(id);
      if (member === undefined || member.isLost) return true;
      return (
        member.phase === "ready" &&
        !member.hasFailed &&
        member.replica?.appliedIndex === oracle.committedIndex
      );
    });
  }

  /** Reports whether the members that can run form a quorum. */
  #hasQuorum(): boolean {
    const { members, oracle } = this.#cluster;
    // The most up-to-date running member may not know yet that a member was removed, which never runs again.
    const replicas = this.#cluster.running();
    const known = replicas.length > 0 ? newestOf(replicas).members.list() : [];
    const knownVoters = known.filter(({ isLearner }) => !isLearner).map(({ id }) => id);
    return [knownVoters, oracle.voters].every((voters) => {
      const gone = voters.filter((id) => members.get(id)?.isLost || members.get(id)?.isRemoved);
      return gone.length === 0 || 2 * gone.length < voters.length;
    });
  }

  /** Returns the running replicas that are in the membership. One whose addition was never committed is excluded. */
  #currentMembers(): Replica[] {
    const { memberIds } = this.#cluster.oracle;
    return this.#cluster.running().filter(({ nodeId }) => memberIds.includes(nodeId));
  }

  #describeStall(): string {
    const states = this.#cluster
      .running()
      .map(
        (one) =>
          `${hexId(one.nodeId)} ${this.#cluster.memberOf(one).phase}, leader ${hexId(one.leader)} term ${one.term} ` +
          `commit ${one.committedIndex} applied ${one.appliedIndex}`,
      );
    return `not within ${livenessMs} ms after the faults: ${states.join("; ")}`;
  }
}
