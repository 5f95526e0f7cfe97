// Records what the demo's page shows. Roles and terms come from the members' logs, because an election can be over between
// two status requests.

import type { ClusterMember } from "../../local/types.ts";
import type { DemoGap, DemoMember, DemoPhase, DemoState } from "../console/calls.ts";

/** The number of phases that are kept for each member, and the number of gaps. */
const historyMax = 40;
/** A pause between acknowledged writes counts as a gap if it is this long, or if the term has changed. */
const gapMsMin = 1_000;

export class Recorder {
  /** Empty until the cluster has started. */
  members: readonly ClusterMember[] = [];
  /** The last known log indexes, by the member's name. */
  readonly indexes = new Map<string, Pick<DemoMember, "commitIndex" | "appliedIndex">>();
  readonly #phases = new Map<string, readonly DemoPhase[]>();
  #gaps: readonly DemoGap[] = [];
  #lastWrite = { timeMs: Date.now(), term: 0 };
  #writeCount = 0;

  onLog(name: string, line: string): void {
    this.observe();
    const [, time = "", role, term] =
      /"ts":"([^"]+)".*"msg":"\w+ became (?:pre-)?(leader|follower|candidate) at term (\d+)"/.exec(line) ??
      [];
    const last = this.#phases.get(name)?.at(-1);
    // A line can arrive after the member has been paused or killed.
    if (role === undefined || last?.role === "paused" || last?.role === "stopped") return;
    this.#enter(name, { role: role as DemoPhase["role"], term: Number(term), startMs: Date.parse(time) });
  }

  /** Records the members that have been killed, paused, resumed or restarted since the last call. */
  observe(): void {
    for (const { name, state } of this.members) {
      // A resumed member continues in its old role, until it hears of a newer term.
      const last = this.#phases.get(name)?.findLast(({ role }) => role !== "paused");
      const running = last === undefined || last.role === "stopped" ? "starting" : last.role;
      this.#enter(name, {
        role: state === "running" ? running : state,
        term: last?.term ?? 0,
        startMs: Date.now(),
      });
    }
  }

  /** Records a write that was acknowledged in this Raft term. */
  onWrite(term: number): void {
    const [last, timeMs] = [this.#lastWrite, Date.now()];
    if (this.#writeCount++ > 0 && (term > last.term || timeMs - last.timeMs >= gapMsMin))
      this.#gaps = [...this.#gaps.slice(-historyMax), { startMs: last.timeMs, endMs: timeMs }];
    this.#lastWrite = { timeMs, term: Math.max(term, last.term) };
  }

  state(): DemoState {
    this.observe();
    const nowMs = Date.now();
    const isWaiting = nowMs - this.#lastWrite.timeMs >= gapMsMin;
    return {
      nowMs,
      writeCount: this.#writeCount,
      gaps: isWaiting ? [...this.#gaps, { startMs: this.#lastWrite.timeMs, endMs: null }] : this.#gaps,
      members: this.members.map(({ name }) => ({
        name,
        phases: this.#phases.get(name) ?? [],
        ...(this.indexes.get(name) ?? { commitIndex: 0, appliedIndex: 0 }),
      })),
    };
  }

  #enter(name: string, phase: DemoPhase): void {
    const phases = this.#phases.get(name) ?? [];
    const last = phases.at(-1);
    if (last?.role !== phase.role || last.term !== phase.term)
      this.#phases.set(name, [...phases.slice(-historyMax), phase]);
  }
}
