// Injects faults into a simulated cluster until the run heals. All choices come from one random stream.

import { assert } from "../../../node/lib/assert.ts";
import { FatalError } from "../../../node/lib/fatal.ts";
import type { NodeId } from "../../../node/lib/ids.ts";
import type { Random } from "../../../node/lib/random.ts";
import { newestOf, type SimCluster } from "./cluster.ts";
import { clockErrorPercent } from "./lease-clients.ts";
import { MemberChanges } from "./member-changes.ts";
import type { SimMember } from "./sim-member.ts";

const pauseMsMax = 4_000;
/** After a pause, a member reads its queued messages immediately, or takes up to this long for each. */
const backlogReadMsMax = 3;
const stallMsMax = 6_000;
const restartMsMax = 3_000;
/** A member that crashes right after voting restarts within this time, before the election is over. */
const quickRestartMsMax = 20;

export class Faults {
  readonly #cluster: SimCluster;
  readonly #random: Random;
  readonly #changes: MemberChanges;
  readonly #table: readonly (readonly [weight: number, inject: (member: SimMember) => void])[];

  constructor(cluster: SimCluster, random: Random) {
    this.#cluster = cluster;
    this.#random = random;
    this.#changes = new MemberChanges(cluster, random);
    this.#table = [
      [13, (member) => this.#crashIfUp(member, true)],
      [8, (member) => this.#crashIfUp(member, false)],
      [2, () => this.#blackOut()],
      [11, (member) => this.#pause(member)],
      [4, (member) => this.#stallDisk(member)],
      [9, (member) => this.#partition(member)],
      [6, (member) => this.#cutOneWay(member)],
      [6, () => this.#cutRandomLinks()],
      [14, () => cluster.network.reconnect()],
      [6, (member) => this.#setClockRate(member)],
      [3, (member) => this.#failDisk(member)],
      [5, (member) => this.#transferTo(member)],
      [4, (member) => this.#misreport(member)],
      [13, () => this.#changes.begin()],
    ];
  }

  start(): void {
    this.#cluster.after(200 + this.#random.below(1_500), "fault", () => {
      if (this.#cluster.isHealed) return;
      this.#inject();
      this.start();
    });
  }

  /** Removes all faults, and starts every member that can run. */
  heal(): void {
    const { network, members } = this.#cluster;
    this.#cluster.isHealed = true;
    network.heal();
    for (const member of members.values()) {
      member.setClockRate(1);
      member.pausedUntilUs = 0;
      member.diskStalledUntilMs = 0;
      member.disk.failAfter(Number.POSITIVE_INFINITY, "EIO");
      this.#start(member);
    }
  }

  /** Sometimes crashes a member right after it has sent its vote, and restarts it before the election is over. */
  onVoted(id: NodeId): void {
    const member = this.#cluster.members.get(id);
    if (member === undefined || this.#cluster.isHealed || this.#random.below(4) > 0) return;
    const run = (): void => {
      if (member.replica === undefined) return;
      this.#cluster.note("crashes after a vote");
      this.#cluster.crash(member, true);
      this.#startLater(member, quickRestartMsMax);
    };
    this.#cluster.scheduler.at(0, { incarnation: member.incarnation, kind: "crash after a vote", run });
  }

  /** Sometimes pauses a leader after it sends ReadIndex heartbeats, so that the responses are stale when it reads them. */
  onReadHeartbeat(id: NodeId): void {
    const member = this.#cluster.members.get(id);
    if (member === undefined || this.#cluster.isHealed || this.#random.below(100) > 0) return;
    const run = (): void => {
      if (member.replica === undefined) return;
      this.#cluster.note("pauses amid a read");
      this.#pause(member);
    };
    this.#cluster.scheduler.at(0, { incarnation: member.incarnation, kind: "pause amid a read", run });
  }

  /** After a disk failure, a member exits and restarts. A member that reports a damaged WAL or store stays down. */
  onFatal(member: SimMember, { reason, message }: FatalError): void {
    const { flipped, disk } = member;
    const isFound =
      (reason === "WAL_DAMAGED" && flipped === "log") || (reason === "STORE_DAMAGED" && flipped === "store");
    if (isFound) {
      if (!member.isLost) this.#cluster.note(`damaged ${flipped}s rejected`);
      member.isLost = true;
      return;
    }
    const isInjected = disk.failures > member.failuresSeen;
    assert(
      isInjected && (reason === "IO_ERROR" || reason === "DISK_FULL"),
      "a member exited without a fault",
      {
        member: member.id,
        reason,
        message,
      },
    );
    member.failuresSeen = disk.failures;
    this.#cluster.note("disk errors");
    const { incarnation } = member;
    this.#cluster.after(1, "exit", () => {
      if (member.incarnation === incarnation) this.#crash(member, this.#random.below(2) === 0);
    });
  }

  #inject(): void {
    const alive = [...this.#cluster.members.values()].filter(({ isRemoved }) => !isRemoved);
    const member = alive[this.#random.below(alive.length)] as SimMember;
    const sum = this.#table.reduce((total, [weight]) => total + weight, 0);
    let left = this.#random.below(sum);
    for (const [weight, inject] of this.#table) {
      if (left < weight) {
        inject(member);
        return;
      }
      left -= weight;
    }
  }

  #othersThan(member: SimMember): NodeId[] {
    return this.#ids().filter((id) => id !== member.id);
  }

  #ids(): NodeId[] {
    return [...this.#cluster.members.values()].filter(({ isRemoved }) => !isRemoved).map(({ id }) => id);
  }

  // Processes and machines.

  /** Tells most other members that this member's process has exited, whether or not it has. */
  #misreport({ id }: SimMember): void {
    this.#cluster.note("false exit reports");
    for (const other of this.#cluster.members.values()) {
      if (other.id !== id && this.#random.below(4) > 0) other.replica?.peers.reportGone(id);
    }
  }

  #crashIfUp(member: SimMember, isPowerCut: boolean): void {
    if (member.replica !== undefined) this.#crash(member, isPowerCut);
  }

  #crash(member: SimMember, isPowerCut: boolean): void {
    this.#cluster.note(isPowerCut ? "power cuts" : "kills");
    // Decide before the crash, because this may be the only member that knows how few voters are left.
    const mayLoseIt = this.#mayLoseOne();
    this.#cluster.crash(member, isPowerCut);
    if (mayLoseIt) this.#loseDisk(member);
    this.#startLater(member, restartMsMax);
  }

  /** Cuts the power of all members simultaneously. */
  #blackOut(): void {
    this.#cluster.note("blackouts");
    for (const member of this.#cluster.members.values()) this.#crashIfUp(member, true);
  }

  #pause(member: SimMember): void {
    this.#cluster.note("pauses");
    member.backlogCount = 0;
    member.backlogReadMs = this.#random.below(1 + backlogReadMsMax);
    member.pausedUntilUs = this.#cluster.scheduler.nowUs + this.#random.below(pauseMsMax * 1000);
  }

  #setClockRate(member: SimMember): void {
    this.#cluster.note("clock rates");
    const percent = 100 + this.#random.below(2 * clockErrorPercent + 1) - clockErrorPercent;
    member.setClockRate(percent / 100);
  }

  #transferTo(member: SimMember): void {
    this.#cluster.note("transfers");
    const leader = this.#cluster.leader();
    if (leader !== undefined && leader.nodeId !== member.id) leader.transferLeadership(member.id);
  }

  #startLater(member: SimMember, withinMs: number): void {
    this.#cluster.after(this.#random.below(withinMs), "restart", () => this.#start(member));
  }

  #start(member: SimMember): void {
    if (member.isRemoved || member.isLost || member.replica !== undefined) return;
    try {
      member.start();
    } catch (error) {
      if (!(error instanceof FatalError)) throw error;
      // Store damage was already reported where the record was read.
      if (error.reason !== "STORE_DAMAGED" || !member.isLost) this.onFatal(member, error);
      if (member.isLost) this.#cluster.crash(member, false);
    }
  }

  // The network.

  #partition(member: SimMember): void {
    this.#cluster.note("partitions");
    this.#cluster.network.partition([member.id], this.#othersThan(member));
  }

  /** Drops messages from the member to some of the others, and sometimes also from some of them to the member. */
  #cutOneWay(member: SimMember): void {
    this.#cluster.note("one-way cuts");
    const cutsInbound = this.#random.below(2) === 0;
    for (const other of this.#othersThan(member)) {
      if (this.#random.below(2) === 0) this.#cluster.network.cut(member.id, other);
      if (cutsInbound && this.#random.below(2) === 0) this.#cluster.network.cut(other, member.id);
    }
  }

  #cutRandomLinks(): void {
    this.#cluster.note("random link cuts");
    this.#cluster.network.cutRandomLinks(this.#ids());
  }

  // Disks.

  /** Delays the writes and syncs of the WAL and the store, while the process keeps running. */
  #stallDisk(member: SimMember): void {
    this.#cluster.note("disk stalls");
    member.diskStalledUntilMs = this.#cluster.scheduler.nowMs + this.#random.below(stallMsMax);
  }

  /** Fails an upcoming disk operation, and sometimes cuts the power shortly afterwards. */
  #failDisk(member: SimMember): void {
    const random = this.#random;
    member.disk.failAfter(random.below(12), random.below(3) === 0 ? "ENOSPC" : "EIO");
    const { incarnation } = member;
    const run = (): void => {
      if (member.incarnation === incarnation && !this.#cluster.isHealed) this.#crashIfUp(member, true);
    };
    if (random.below(2) === 0) this.#cluster.after(random.below(1_000), "power cut", run);
  }

  /** A quorum must remain, so only one member is lost at a time, and only with at least three voters. */
  #mayLoseOne(): boolean {
    const isAnyLost = [...this.#cluster.members.values()].some(
      (one) => (one.isLost || one.flipped !== "nothing") && !one.isRemoved,
    );
    if (isAnyLost || this.#cluster.isHealed || this.#changes.isChanging) return false;
    if (this.#random.below(8) > 0) return false;
    const replicas = this.#cluster.running();
    if (replicas.length === 0) return false;
    const voters = newestOf(replicas)
      .members.list()
      .filter(({ isLearner }) => !isLearner);
    return voters.length >= 3;
  }

  #loseDisk(member: SimMember): void {
    const choice = this.#random.below(3);
    if (choice === 0) {
      if (member.flipLogBit()) this.#cluster.note("bit flips in logs");
    } else if (choice === 1) {
      if (member.flipStoreBit()) this.#cluster.note("bit flips in stores");
    } else {
      // A real member learns this from its peers at startup: it has lost its vote, and must not rejoin.
      member.isLost = true;
      this.#cluster.note("wiped disks");
    }
  }
}
