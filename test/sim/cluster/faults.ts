// Injects faults into a simulated cluster until the run heals. All choices come from one random stream.

import { FatalError, type FatalReason } from "../../../node/lib/fatal.ts";
import { hexId, type NodeId } from "../../../node/lib/ids.ts";
import type { Random } from "../../../node/lib/random.ts";
import type { Message } from "../../../node/wire/raft.ts";
import { PowerCut } from "../disk.ts";
import { newestOf, type SimCluster } from "./cluster.ts";
import { MemberChanges } from "./member-changes.ts";
import type { SimMember } from "./sim-member.ts";

/** The faults that strike at random times, with their weights. */
const weights = {
  "power cut": 10,
  "power cut in a disk operation": 6,
  kill: 8,
  stop: 5,
  blackout: 2,
  pause: 9,
  "pause of all members": 1,
  "clock drift": 4,
  "disk stall": 3,
  "WAL stall": 2,
  "store stall": 2,
  "disk error": 4,
  "full disk": 1,
  "flush error": 1,
  "membership change": 13,
  partition: 7,
  "isolated leader": 6,
  "one-way cut": 6,
  "random link cuts": 6,
  "leadership transfer": 5,
  "false exit report": 4,
} as const;
type TimedFault = keyof typeof weights;

/** These faults need several members. */
const peerFaults: readonly TimedFault[] = [
  "partition",
  "isolated leader",
  "one-way cut",
  "random link cuts",
  "leadership transfer",
  "false exit report",
];

/** The faults that wait for an occasion. */
const triggeredFaults = [
  "power cut after a vote",
  "rival candidate",
  "pause amid a read",
  "stale response to a read",
  "kill inside an entry",
  "power cut after a flush",
  "power cut at startup",
  "disk error at startup",
  "bit flip in a WAL",
  "bit flip in a store",
  "wiped disk",
] as const;

export type FaultName = TimedFault | (typeof triggeredFaults)[number];
export const faultNames: readonly FaultName[] = [
  ...(Object.keys(weights) as TimedFault[]),
  ...triggeredFaults,
];

/** The maximum clock drift in either direction, in percent. */
const clockErrorPercent = 10;
const pauseMsMax = 4_000;
/** Longer than the shipped interval of lease checkpoints. */
const longPauseMs = 310_000;
/** The most modifying disk operations before an armed fault fires. */
const diskCallsMax = 12;
/** The share of faults before which all links are restored. */
const reconnectPercent = 14;
/** After a pause, a member reads its queued messages immediately, or takes up to this long for each. */
const backlogReadMsMax = 3;
/** Longer than the request timeout. */
const stallMsMax = 8_000;
const restartMsMax = 3_000;
/** A member that crashes right after voting restarts within this time, before the election is over. */
const quickRestartMsMax = 20;

export class Faults {
  readonly #cluster: SimCluster;
  readonly #random: Random;
  readonly #changes: MemberChanges;
  readonly #enabled: Set<FaultName>;
  /** The reason with which each member must exit when its armed disk error fires. */
  readonly #armed = new Map<SimMember, FatalReason>();
  /** The latest message of each type between two members, which may arrive again. */
  readonly #latest = new Map<string, Message>();
  /** The speed of the fastest clock so far, relative to virtual time. */
  clockRateMax = 1;

  constructor(cluster: SimCluster, random: Random, enabled: readonly FaultName[]) {
    this.#cluster = cluster;
    this.#random = random;
    this.#changes = new MemberChanges(cluster, random);
    this.#enabled = new Set(enabled);
  }

  /** Starts the members, and then the faults. */
  start(): void {
    for (const member of this.#cluster.members.values()) this.#start(member);
    this.#injectLater();
  }

  /** Removes all faults, and starts every member that can run. */
  heal(): void {
    const { network, members } = this.#cluster;
    this.#enabled.clear();
    network.heal();
    for (const member of members.values()) {
      member.setClockRate(1);
      member.recover();
      this.#start(member);
    }
  }

  /** Some faults strike right after a member has sent a certain message. */
  onSend(message: Message): void {
    const { type, from, to, reject, context } = message;
    const member = this.#cluster.members.get(from) as SimMember;
    const soon = (run: () => void) =>
      this.#cluster.scheduler.at(0, { incarnation: member.incarnation, kind: "fault", run });
    const repeat = (oldType: Message["type"]): void => {
      const old = this.#latest.get(`${oldType} ${to} ${from}`);
      if (old !== undefined) member.receive(old, undefined);
    };
    const confirmsRead = type === "MsgHeartbeat" && context.length > 0;
    if (
      type === "MsgVote" ||
      type === "MsgReadIndexResp" ||
      (type === "MsgHeartbeatResp" && context.length > 0)
    )
      this.#latest.set(`${type} ${from} ${to}`, message);
    // Another member campaigns in the same term, as after a delayed leadership transfer.
    if (type === "MsgVote" && this.#strikes("rival candidate", 8)) {
      const order = { ...message, type: "MsgTimeoutNow", term: message.term - 1 } as const;
      soon(() => this.#cluster.members.get(to)?.receive(order, undefined));
    }
    // The voter restarts before the election is over, and gets the request again.
    if (type === "MsgVoteResp" && this.#strikes("power cut after a vote", reject ? 2 : 4)) {
      soon(() => {
        this.#cluster.crash(member, true);
        this.#startLater(member, quickRestartMsMax);
        this.#cluster.after(quickRestartMsMax, "repeat MsgVote", () => repeat("MsgVote"));
      });
    }
    if ((confirmsRead || type === "MsgReadIndex") && this.#strikes("stale response to a read", 3))
      soon(() => repeat(confirmsRead ? "MsgHeartbeatResp" : "MsgReadIndexResp"));
    // The responses to these heartbeats are stale when the leader reads them.
    if (confirmsRead && this.#strikes("pause amid a read", 60))
      soon(() => this.#pause(member, pauseMsMax / 2));
  }

  onFlushed(member: SimMember): void {
    const isPartial = member.replica?.flushedState === undefined;
    if (isPartial && this.#strikes("kill inside an entry", 2)) this.#crash(member, false);
    else if (this.#strikes("power cut after a flush", 80)) this.#crash(member, true);
  }

  onPowerCut(member: SimMember): void {
    this.#cluster.note("power cuts inside a disk operation");
    this.#crash(member, true);
  }

  /** After a disk failure, a member exits and restarts. A member that reports a damaged WAL or store stays down. */
  onFatal(member: SimMember, error: FatalError): void {
    const cluster = this.#cluster;
    const { flipped, disk, incarnation } = member;
    const { reason, message } = error;
    const isFound =
      (reason === "WAL_DAMAGED" && flipped === "log") || (reason === "STORE_DAMAGED" && flipped === "store");
    if (isFound) {
      if (!member.isLost) cluster.note(`damaged ${flipped}s rejected`);
      member.isLost = true;
      return;
    }
    if (error === member.flushError) cluster.note("failed flushes");
    else {
      const expected = disk.failures > member.failuresSeen ? this.#armed.get(member) : "no exit";
      const guarantee =
        member.phase === "down" && expected === "no exit" ? "bootSucceeds" : "diskFailureIsFatal";
      cluster.guarantees.equal(
        guarantee,
        reason,
        expected,
        () => `${hexId(member.id)} exits with "${message}"`,
      );
      member.failuresSeen = disk.failures;
      cluster.note(reason === "DISK_FULL" ? "exits on a full disk" : "failed disk operations");
    }
    if (member.phase === "down") return;
    member.hasFailed = true;
    const run = (): void => this.#crash(member, this.#random.below(2) === 0);
    cluster.scheduler.at(this.#random.below(20), { incarnation, kind: "exit", run });
  }

  /** Decides whether a fault that waits for an occasion strikes now, as it does once in `oneIn` times. */
  #strikes(fault: FaultName, oneIn: number): boolean {
    if (!this.#enabled.has(fault) || this.#random.below(oneIn) > 0) return false;
    this.#cluster.note(fault);
    return true;
  }

  #injectLater(): void {
    this.#cluster.after(200 + this.#random.below(1_300), "fault", () => {
      if (this.#enabled.size === 0) return;
      const ids = this.#ids();
      const member = this.#cluster.members.get(ids[this.#random.below(ids.length)] as NodeId) as SimMember;
      const lots = (Object.keys(weights) as TimedFault[])
        .filter((name) => this.#enabled.has(name) && (ids.length > 1 || !peerFaults.includes(name)))
        .flatMap((name) => Array.from({ length: weights[name] }, () => name));
      const fault = lots[this.#random.below(lots.length)] as TimedFault;
      if (this.#random.below(100) < reconnectPercent) this.#cluster.network.reconnect();
      this.#cluster.trace?.(`a fault strikes m${member.id}`);
      this.#cluster.note(fault);
      this.#actions[fault](member);
      this.#injectLater();
    });
  }

  readonly #actions: Record<TimedFault, (member: SimMember) => void> = {
    "power cut": (member) => this.#crash(member, true),
    "power cut in a disk operation": ({ disk }) => disk.cutPowerAfter(this.#random.below(diskCallsMax)),
    kill: (member) => this.#crash(member, false),
    stop: (member) => this.#stop(member),
    blackout: () => {
      for (const member of this.#cluster.members.values()) this.#crash(member, true);
    },
    pause: (member) => this.#pause(member),
    "pause of all members": () => this.#cluster.scheduler.pause(longPauseMs),
    "clock drift": (member) => this.#setClockRate(member),
    "disk stall": (member) => {
      member.diskStalledUntilMs = this.#stallEndMs();
    },
    "WAL stall": ({ stalledUntilMs }) => {
      stalledUntilMs.log = this.#stallEndMs();
    },
    "store stall": ({ stalledUntilMs }) => {
      stalledUntilMs.store = this.#stallEndMs();
    },
    "disk error": (member) => this.#failDisk(member, "EIO"),
    "full disk": (member) => this.#failDisk(member, "ENOSPC"),
    "flush error": (member) => {
      member.flushError = new FatalError("IO_ERROR", "EIO: flush of the store");
    },
    "membership change": () => this.#changeMembers(),
    partition: (member) => this.#cluster.network.partition([member.id], this.#othersThan(member)),
    // The others take the leader for dead, and replace it long before it steps down.
    "isolated leader": () => {
      const leader = this.#cluster.leader();
      if (leader === undefined) return;
      this.#actions.partition(this.#cluster.memberOf(leader));
      this.#misreport(this.#cluster.memberOf(leader));
      this.#cluster.after(pauseMsMax / 2, "reconnect", () => this.#cluster.network.reconnect());
    },
    "one-way cut": (member) => this.#cutOneWay(member),
    "random link cuts": () => this.#cluster.network.cutRandomLinks(this.#ids()),
    "leadership transfer": ({ id }) => {
      const leader = this.#cluster.leader();
      if (leader?.nodeId !== id) leader?.transferLeadership(id);
    },
    "false exit report": (member) => this.#misreport(member),
  };

  /** Changes often come in series, as when a member is added and then promoted. */
  #changeMembers(): void {
    this.#changes.begin();
    this.#cluster.after(this.#random.below(2_000), "fault", () => {
      if (this.#strikes("membership change", 2)) this.#changeMembers();
    });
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
    for (const other of this.#cluster.members.values()) {
      if (other.id !== id && this.#random.below(4) > 0) other.replica?.peers.reportGone(id);
    }
  }

  #crash(member: SimMember, isPowerCut: boolean): void {
    if (member.replica === undefined) return;
    // Decide before the crash, because this may be the only member that knows how few voters are left.
    const mayLoseIt = this.#mayLoseOne();
    this.#cluster.crash(member, isPowerCut);
    if (mayLoseIt) this.#loseDisk(member);
    this.#startLater(member, this.#random.below(3) === 0 ? quickRestartMsMax : restartMsMax);
  }

  /** A member that is not ready exits at once on a signal. A power cut after a graceful stop must lose nothing. */
  #stop(member: SimMember): void {
    if (member.phase === "starting") this.#crash(member, false);
    if (member.phase === "ready")
      this.#cluster.stop(member, () => this.#crash(member, this.#random.below(2) === 0));
  }

  #pause(member: SimMember, msMin = 0): void {
    member.backlogCount = 0;
    member.backlogReadMs = this.#random.below(1 + backlogReadMsMax);
    member.pausedUntilUs =
      this.#cluster.scheduler.nowUs + 1000 * (msMin + this.#random.below(pauseMsMax - msMin));
  }

  #setClockRate(member: SimMember): void {
    const percent = 100 + this.#random.below(2 * clockErrorPercent + 1) - clockErrorPercent;
    member.setClockRate(percent / 100);
    this.clockRateMax = Math.max(this.clockRateMax, percent / 100);
  }

  #startLater(member: SimMember, withinMs: number): void {
    this.#cluster.after(this.#random.below(withinMs), "restart", () => this.#start(member));
  }

  #start(member: SimMember): void {
    if (member.isRemoved || member.isLost || member.replica !== undefined) return;
    const random = this.#random;
    member.recover();
    if (this.#strikes("power cut at startup", 4)) member.disk.cutPowerAfter(random.below(diskCallsMax));
    if (this.#strikes("disk error at startup", 8))
      this.#failDisk(member, random.below(2) === 0 ? "EIO" : "ENOSPC");
    try {
      member.start();
      member.recover();
      this.#cluster.guarantees.check("bootSucceeds", true, String);
    } catch (error) {
      if (error instanceof PowerCut) this.#cluster.note("power cuts at startup");
      else if (error instanceof FatalError) this.onFatal(member, error);
      else throw error;
      this.#cluster.crash(member, error instanceof PowerCut);
      this.#startLater(member, quickRestartMsMax);
    }
  }

  // The network.

  /** Drops messages from the member to some of the others, and sometimes also from some of them to the member. */
  #cutOneWay(member: SimMember): void {
    const cutsInbound = this.#random.below(2) === 0;
    for (const other of this.#othersThan(member)) {
      if (this.#random.below(2) === 0) this.#cluster.network.cut(member.id, other);
      if (cutsInbound && this.#random.below(2) === 0) this.#cluster.network.cut(other, member.id);
    }
  }

  // Disks.

  #stallEndMs(): number {
    return (
      this.#cluster.scheduler.nowMs + this.#random.below(this.#random.below(2) === 0 ? stallMsMax : 1_000)
    );
  }

  /** Fails an upcoming disk operation. */
  #failDisk(member: SimMember, code: "EIO" | "ENOSPC"): void {
    member.disk.failAfter(this.#random.below(diskCallsMax), code);
    this.#armed.set(member, code === "EIO" ? "IO_ERROR" : "DISK_FULL");
  }

  /** A quorum must remain, so only one member is lost at a time, and only with at least three voters. */
  #mayLoseOne(): boolean {
    const isAnyLost = [...this.#cluster.members.values()].some(
      (one) => (one.isLost || one.flipped !== "nothing") && !one.isRemoved,
    );
    if (isAnyLost || this.#changes.isChanging) return false;
    if (this.#random.below(4) > 0) return false;
    const replicas = this.#cluster.running();
    if (replicas.length === 0) return false;
    const voters = newestOf(replicas)
      .members.list()
      .filter(({ isLearner }) => !isLearner);
    return voters.length >= 3;
  }

  #loseDisk(member: SimMember): void {
    if (this.#strikes("bit flip in a WAL", 3)) member.flipLogBit();
    else if (this.#strikes("bit flip in a store", 2)) member.flipStoreBit();
    // A real member learns this from its peers at startup: it has lost its vote, and must not rejoin.
    else if (this.#strikes("wiped disk", 1)) member.isLost = true;
  }
}
