// Tells the leader what Raft does not: each member's leader priority, the history that its watchers need, whether it wants
// to defragment, and how many leases it can hold. It tells the followers who may defragment, how much of the log every member
// has, and how many leases all can hold.
// The values travel in fields that Raft leaves unused in heartbeats and their responses. So they need no
// requests of their own, and members that do not know them, such as etcd, ignore them and report zeros.

import type { NodeId } from "../../../lib/ids.ts";
import type { Message } from "../../../wire/raft.ts";
import type { Members } from "../../membership/members.ts";
import type { ReplicaSettings } from "../options.ts";

/** A wanted defragmentation waits while the quorum depends on its member. */
export const defragmentationStates = { none: 0, needed: 1, running: 2, wanted: 3 } as const;
/** Who has the permit to defragment, as a heartbeat's `index` tells its receiver. */
export const permitStates = { unused: 0, yours: 1, taken: 2 } as const;

export interface MemberReport {
  /** Sent as `rejectHint`. */
  readonly priority: number;
  /** The oldest revision that a watcher has yet to read, or 0. Sent as `index`. */
  readonly watchedRevision: number;
  /** One of `defragmentationStates`. Sent as `logTerm`. */
  readonly defragmentation: number;
}

/** A member that is acknowledging appends gets one heartbeat in this many ticks, for its report. */
const heartbeatTicksMax = 5;

export class MemberReports {
  /** This member's report. */
  own: MemberReport = { priority: 0, watchedRevision: 0, defragmentation: 0 };
  /** On the leader, the member that may defragment. */
  permitHolder: NodeId | undefined;
  /** On a follower, the one of `permitStates` that a heartbeat has brought since the last tick, if any. */
  heardPermit: number | undefined;
  /** An index up to which every member has the log: on the leader from Raft, and elsewhere from a heartbeat's `rejectHint`. */
  replicatedIndex = 0;
  /** The last term in which this member campaigned because of a leadership transfer. */
  transferTerm = 0;
  readonly #others = new Map<NodeId, MemberReport & { ageTicks: number; ackAgeTicks: number }>();
  readonly #ageTicksMax: number;
  readonly #members: Members;
  readonly #ownLeaseCountMax: number;
  /** From each follower's `commit`. It is kept while the follower is down, which must be able to start again. */
  readonly #leaseCountsMax = new Map<NodeId, number>();
  /** From the last heartbeat's `logTerm`, until this member is the leader itself. */
  #heardLeaseCountMax = Infinity;

  /** A report is dropped after an election timeout. */
  constructor(settings: Pick<ReplicaSettings, "electionTicks" | "leaseCountMax">, members: Members) {
    this.#ageTicksMax = settings.electionTicks;
    this.#ownLeaseCountMax = settings.leaseCountMax;
    this.#members = members;
  }

  /** The most leases that every member can hold, as far as this member knows. */
  get leaseCountMax(): number {
    return Math.min(this.#ownLeaseCountMax, this.#heardLeaseCountMax, ...this.#leaseCountsMax.values());
  }

  /** True if this member leads, and another sends no reports, like an etcd. */
  get hasSilentMember(): boolean {
    return this.#leaseCountsMax.values().some((count) => count === Infinity);
  }

  /** The recent reports of other members. Only a leader gets any. */
  get others(): ReadonlyMap<NodeId, MemberReport> {
    return this.#others;
  }

  /** Updates this member's report, and ages the others. */
  onTick(own: Partial<MemberReport>): void {
    this.own = { ...this.own, ...own };
    // A permit is used at the next tick or not at all, because the leader may be gone later.
    this.heardPermit = undefined;
    for (const [id, report] of this.#others) {
      report.ackAgeTicks++;
      if (++report.ageTicks > this.#ageTicksMax) this.#others.delete(id);
    }
    for (const id of this.#leaseCountsMax.keys())
      if (this.#members.get(id) === undefined) this.#leaseCountsMax.delete(id);
  }

  onReceived({ type, from, term, rejectHint, reject, index, logTerm, commit }: Message): void {
    if (type === "MsgAppResp") {
      const report = this.#others.get(from);
      if (report !== undefined) report.ackAgeTicks = reject ? Infinity : 0;
    } else if (type === "MsgTimeoutNow") this.transferTerm = term + 1;
    else if (type === "MsgHeartbeat") {
      this.heardPermit = index;
      this.replicatedIndex = rejectHint;
      this.#heardLeaseCountMax = logTerm || Infinity;
      this.#leaseCountsMax.clear();
    } else if (type !== "MsgHeartbeatResp") return;
    else if (this.#members.get(from) === undefined) this.#others.delete(from);
    else {
      this.#heardLeaseCountMax = Infinity;
      this.#leaseCountsMax.set(from, commit || Infinity);
      const report = { priority: rejectHint, watchedRevision: index, defragmentation: logTerm };
      this.#others.set(from, {
        ...report,
        ageTicks: 0,
        ackAgeTicks: this.#others.get(from)?.ackAgeTicks ?? Infinity,
      });
    }
  }

  /** Returns the outgoing messages without needless heartbeats, and with the report and the permit filled in. */
  annotate(all: readonly Message[]): readonly Message[] {
    const messages = all.some(this.#isNeedless) ? all.filter((one) => !this.#isNeedless(one)) : all;
    const { priority, watchedRevision, defragmentation } = this.own;
    if (!messages.some(isHeartbeatOrResponse)) return messages;
    return messages.map((message) => {
      if (message.type === "MsgHeartbeatResp")
        return {
          ...message,
          rejectHint: priority,
          index: watchedRevision,
          logTerm: defragmentation,
          commit: this.#ownLeaseCountMax,
        };
      if (message.type !== "MsgHeartbeat") return message;
      return {
        ...message,
        rejectHint: this.replicatedIndex,
        index: this.#permitFor(message.to),
        logTerm: this.leaseCountMax,
      };
    });
  }

  #permitFor(id: NodeId): number {
    if (this.permitHolder === undefined) return permitStates.unused;
    return id === this.permitHolder ? permitStates.yours : permitStates.taken;
  }

  /**
   * Appends and their acknowledgements reset both sides' election timeouts too. A heartbeat is still needed for a read,
   * for a permit, for a report that may be changing, and early enough that a slow response renews the report.
   */
  readonly #isNeedless = ({ type, to, context }: Message): boolean => {
    if (type !== "MsgHeartbeat" || context.length > 0 || this.permitHolder !== undefined) return false;
    const report = this.#others.get(to);
    return (
      report !== undefined &&
      report.ackAgeTicks <= 1 &&
      report.watchedRevision + report.defragmentation === 0 &&
      report.ageTicks < Math.min(heartbeatTicksMax, this.#ageTicksMax / 2)
    );
  };
}

function isHeartbeatOrResponse({ type }: Message): boolean {
  return type === "MsgHeartbeat" || type === "MsgHeartbeatResp";
}
