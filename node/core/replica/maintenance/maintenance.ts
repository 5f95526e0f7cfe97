// Owns the work that keeps the store small: compactions, defragmentations and `--compact-near-quota`, with
// one table of thresholds (lib/maintenance-limits.ts). It must not know files or clients. Its rules
// (docs/internals/maintenance.md) are tested by the cluster simulator, and by seeded workloads on real members in test/space.

import type { RawNode } from "../../raft/raw-node.ts";
import type { WatchHub } from "../../watch/watch-hub.ts";
import { defragmentationStates, type MemberReport } from "../leader/member-reports.ts";
import { electionTimeoutMs, type ReplicaOptions, requestTimeoutMs } from "../options.ts";
import { Compactor, type CompactorParts } from "./compactor.ts";
import { type DefragmentDone, Defragmenter } from "./defragmenter.ts";
import { checkIndex } from "./index-check.ts";
import { Permits } from "./permits.ts";
import { Space } from "./space.ts";
import type { SpaceDecision } from "./space-decision.ts";
import { SpaceKeeper, type SpaceKeeperParts } from "./space-keeper.ts";

export interface MaintenanceParts
  extends Pick<
    SpaceKeeperParts,
    | "store"
    | "overlay"
    | "flusher"
    | "applier"
    | "reports"
    | "scheduler"
    | "raft"
    | "proposer"
    | "timeMarks"
    | "loop"
  > {
  readonly applyLoop: CompactorParts["applyLoop"];
  readonly hub: WatchHub;
  readonly rawNode: RawNode;
}

export class Maintenance {
  readonly space: Space;
  readonly compactor: Compactor;
  readonly defragmenter: Defragmenter;
  readonly keeper: SpaceKeeper;
  readonly #options: ReplicaOptions;
  readonly #hub: WatchHub;
  readonly #overlay: MaintenanceParts["overlay"];
  readonly #permits: Permits;
  #awaitingPermit: { readonly done: DefragmentDone; readonly untilMs: number } | undefined;

  constructor(options: ReplicaOptions, given: MaintenanceParts) {
    this.#options = options;
    this.#hub = given.hub;
    this.#overlay = given.overlay;
    this.space = new Space(options, given.overlay);
    const parts = { ...given, space: this.space };
    this.compactor = new Compactor(options, parts);
    this.defragmenter = new Defragmenter(options, { ...parts, compactor: this.compactor });
    this.#permits = new Permits(options, given.rawNode, given.reports);
    const { compactor, defragmenter } = this;
    this.keeper = new SpaceKeeper(options, { ...parts, compactor, defragmenter, permits: this.#permits });
  }

  /** True while a prefix quota also limits the prefix's history: the store is filling up, and does not compact by itself. */
  get limitsHistory(): boolean {
    return !this.keeper.isEnabled && this.space.hasInUse("historyLimitedAt");
  }

  /** Takes the steps that are due, and returns this member's part of its report to the leader. */
  onTick(): Omit<MemberReport, "priority"> {
    const nowMs = this.#options.clock.nowMs();
    this.compactor.run();
    const defragmentation = this.#defragmentationState(this.keeper.onTick(), nowMs);
    const asked = this.#awaitingPermit;
    if (this.#permits.onTick(defragmentation) && defragmentation !== 0 && !this.defragmenter.isInProgress) {
      this.#awaitingPermit = undefined;
      if (asked === undefined) this.keeper.defragment();
      else this.defragmenter.run(asked.done);
    } else if (asked !== undefined && nowMs >= asked.untilMs) this.#endWaiting("underWay");
    // The leader's store may be fuller than this one.
    const isAsked = this.keeper.isEnabled && this.space.usedBytes >= this.space.bytes("compactedTo") / 2;
    return { defragmentation, watchedRevision: isAsked ? (this.#hub.oldestNeededRevision() ?? 0) : 0 };
  }

  /**
   * Defragments when no other member does, if members start defragmentations by themselves, and otherwise at once. Fails
   * with `underWay` if the permit does not come within the request timeout.
   */
  defragmentWithPermit(done: DefragmentDone): void {
    const untilMs = this.#options.clock.nowMs() + requestTimeoutMs(this.#options);
    if (!this.keeper.isEnabled) this.defragmenter.run(done);
    else if (this.#awaitingPermit === undefined) this.#awaitingPermit = { done, untilMs };
    else done({ ok: false, reason: "underWay" });
  }

  /** Starts a check of the index. The caller runs its steps, but not while a snapshot is being installed. */
  checkIndex(): Generator<void, readonly string[]> {
    return checkIndex(this.#overlay);
  }

  stop(): void {
    this.compactor.stop();
    this.#endWaiting("interrupted");
  }

  #endWaiting(reason: "underWay" | "interrupted"): void {
    this.#awaitingPermit?.done({ ok: false, reason });
    this.#awaitingPermit = undefined;
  }

  #defragmentationState(decided: SpaceDecision["defragmentation"], nowMs: number): number {
    const { none, running, wanted } = defragmentationStates;
    if (this.defragmenter.isInProgress) return running;
    // After a defragmentation, the member asks for none during one election timeout. Only such a report makes the leader
    // take the permit back, so this member could otherwise keep it from the others.
    if (nowMs < this.defragmenter.endedAtMs + electionTimeoutMs(this.#options)) return none;
    return decided === "none" && this.#awaitingPermit !== undefined ? wanted : defragmentationStates[decided];
  }
}
