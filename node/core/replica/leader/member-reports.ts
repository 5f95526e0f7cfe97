// Tells the leader what Raft does not: each member's leader priority, the history that its watchers need, and whether it
// wants to defragment. The values travel in fields that Raft leaves unused in heartbeats and their responses. So they need no
// requests of their own, and members that do not know them, such as etcd, ignore them and report zeros.

import type { NodeId } from "../../../lib/ids.ts";
import type { Message } from "../../../wire/raft.ts";
import type { Members } from "../../membership/members.ts";

/** A wanted defragmentation waits while the quorum depends on its member. 0.3.0 neither sends nor grants that state. */
export const defragmentationStates = { none: 0, needed: 1, running: 2, wanted: 3 } as const;
/** Who has the permit to defragment, as a heartbeat's `index` tells its receiver. Up to 0.4.0, `taken` is not sent. */
export const permitStates = { unused: 0, yours: 1, taken: 2 } as const;

export interface MemberReport {
  /** Sent as `rejectHint`. */
  readonly priority: number;
  /** The oldest revision that a watcher has yet to read, or 0. Sent as `index`. */
  readonly watchedRevision: number;
  /** One of `defragmentationStates`. Sent as `logTerm`. */
  readonly defragmentation: number;
}

export class MemberReports {
  /** This member's report. */
  own: MemberReport = { priority: 0, watchedRevision: 0, defragmentation: 0 };
  /** On the leader, the member that may defragment. */
  permitHolder: NodeId | undefined;
  /** On a follower, the one of `permitStates` that a heartbeat has brought since the last tick, if any. */
  heardPermit: number | undefined;
  /** The last term in which this member campaigned because of a leadership transfer. */
  transferTerm = 0;
  readonly #others = new Map<NodeId, MemberReport & { ageTicks: number }>();
  readonly #ageTicksMax: number;
  readonly #members: Members;

  /** A report is dropped after `ageTicksMax` ticks. */
  constructor(ageTicksMax: number, members: Members) {
    this.#ageTicksMax = ageTicksMax;
    this.#members = members;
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
    for (const [id, report] of this.#others)
      if (++report.ageTicks > this.#ageTicksMax) this.#others.delete(id);
  }

  onReceived({ type, from, term, rejectHint, index, logTerm }: Message): void {
    if (type === "MsgTimeoutNow") this.transferTerm = term + 1;
    else if (type === "MsgHeartbeat") this.heardPermit = index;
    else if (type !== "MsgHeartbeatResp") return;
    else if (this.#members.get(from) === undefined) this.#others.delete(from);
    else {
      const report = { priority: rejectHint, watchedRevision: index, defragmentation: logTerm };
      this.#others.set(from, { ...report, ageTicks: 0 });
    }
  }

  /** Returns the outgoing messages with the report and the permit filled in. */
  annotate(messages: readonly Message[]): readonly Message[] {
    const { priority, watchedRevision, defragmentation } = this.own;
    if (priority + watchedRevision + defragmentation === 0 && this.permitHolder === undefined)
      return messages;
    return messages.map((message) => {
      if (message.type === "MsgHeartbeatResp")
        return { ...message, rejectHint: priority, index: watchedRevision, logTerm: defragmentation };
      if (message.type !== "MsgHeartbeat" || this.permitHolder === undefined) return message;
      return {
        ...message,
        index: message.to === this.permitHolder ? permitStates.yours : permitStates.taken,
      };
    });
  }
}
