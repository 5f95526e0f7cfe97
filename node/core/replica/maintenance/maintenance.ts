// Owns the work that keeps the store small: compactions, defragmentations and `--compact-near-quota`, with one budget
// (budget.ts) and one table of thresholds (lib/maintenance-limits.ts). It must not know files or clients. Its rules
// (docs/internals/maintenance.md) are tested by the cluster simulator, and by seeded workloads on real members in test/space.

import { fullGraceMs } from "../../../lib/maintenance-limits.ts";
import type { RawNode } from "../../raft/raw-node.ts";
import type { WatchHub } from "../../watch/watch-hub.ts";
import { defragmentationStates, type MemberReport } from "../leader/member-reports.ts";
import { electionTimeoutMs, type ReplicaOptions, requestTimeoutMs } from "../options.ts";
import { Budget } from "./budget.ts";
import { Compactor } from "./compactor.ts";
import { type DefragmentDone, Defragmenter } from "./defragmenter.ts";
import { checkIndex } from "./index-check.ts";
import { Readers } from "./readers.ts";
import { Space } from "./space.ts";
import { SpaceKeeper, type SpaceKeeperParts } from "./space-keeper.ts";
import { Turns } from "./turns.ts";

export interface MaintenanceParts
  extends Pick<
    SpaceKeeperParts,
    "store" | "overlay" | "flusher" | "applier" | "reports" | "raft" | "proposer" | "loop"
  > {
  readonly hub: WatchHub;
  readonly rawNode: RawNode;
}

export class Maintenance {
  readonly readers = new Readers();
  readonly space: Space;
  readonly budget: Budget;
  readonly compactor: Compactor;
  readonly defragmenter: Defragmenter;
  /** Undefined without `--compact-near-quota`. */
  readonly keeper: SpaceKeeper | undefined;
  readonly #options: ReplicaOptions;
  readonly #hub: WatchHub;
  readonly #overlay: MaintenanceParts["overlay"];
  readonly #turns: Turns;
  #awaitingTurn: { readonly done: DefragmentDone; readonly untilMs: number } | undefined;

  constructor(options: ReplicaOptions, given: MaintenanceParts) {
    this.#options = options;
    this.#hub = given.hub;
    this.#overlay = given.overlay;
    this.space = new Space(options, given.overlay);
    this.budget = new Budget(options, given.store);
    const parts = { ...given, space: this.space, budget: this.budget, readers: this.readers };
    this.compactor = new Compactor(options, parts);
    this.defragmenter = new Defragmenter(options, given.store, this.compactor);
    this.#turns = new Turns(options, given.rawNode, given.reports);
    const keeperParts = {
      ...parts,
      compactor: this.compactor,
      defragmenter: this.defragmenter,
      turns: this.#turns,
    };
    const keepsSpace = options.compactsNearQuota && options.quotaBytes !== Infinity;
    this.keeper = keepsSpace ? new SpaceKeeper(options, keeperParts) : undefined;
  }

  /** True while a prefix quota also limits the prefix's history: the store is filling up, and does not compact by itself. */
  get limitsHistory(): boolean {
    return this.keeper === undefined && this.space.hasInUse("historyLimitedAt");
  }

  /** Takes the steps that are due, and returns this member's part of its report to the leader. */
  onTick(): Omit<MemberReport, "priority"> {
    const nowMs = this.#options.clock.nowMs();
    this.compactor.run();
    this.keeper?.onTick(nowMs);
    const defragmentation = this.#defragmentationState(nowMs);
    const asked = this.#awaitingTurn;
    if (this.#turns.onTick(defragmentation) && defragmentation !== 0 && !this.defragmenter.isInProgress) {
      this.#awaitingTurn = undefined;
      if (asked === undefined) this.keeper?.defragment();
      else this.defragmenter.run(asked.done);
    } else if (asked !== undefined && nowMs >= asked.untilMs) this.#endWaiting("underWay");
    // The leader's store may be fuller than this one.
    const isAsked = this.keeper !== undefined && this.space.usedBytes >= this.space.bytes("compactedTo") / 2;
    return { defragmentation, watchedRevision: isAsked ? (this.#hub.oldestNeededRevision() ?? 0) : 0 };
  }

  /** Says whether a write that does not fit, and has waited for `waitedMs`, should go on waiting instead of raising NOSPACE. */
  expectsSpace(waitedMs: number): boolean {
    this.space.onWriteBlocked();
    if (this.keeper === undefined) return this.compactor.isPending;
    return Math.min(waitedMs, this.#options.clock.nowMs() - this.keeper.hopefulAtMs) < fullGraceMs;
  }

  /**
   * Defragments when no other member does, if members start defragmentations by themselves, and otherwise at once. Fails
   * with `underWay` if the turn does not come within the request timeout.
   */
  defragmentInTurn(done: DefragmentDone): void {
    const untilMs = this.#options.clock.nowMs() + requestTimeoutMs(this.#options);
    if (this.keeper === undefined) this.defragmenter.run(done);
    else if (this.#awaitingTurn === undefined) this.#awaitingTurn = { done, untilMs };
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
    this.#awaitingTurn?.done({ ok: false, reason });
    this.#awaitingTurn = undefined;
  }

  #defragmentationState(nowMs: number): number {
    const { none, running, needed, wanted } = defragmentationStates;
    if (this.defragmenter.isInProgress) return running;
    // The turn ends when the leader sees that this member wants none, so it must say so for a while.
    if (nowMs < this.defragmenter.endedAtMs + electionTimeoutMs(this.#options)) return none;
    const isUrgent = this.compactor.isPending ? this.space.blocksWrites : this.space.isNearlyFull;
    if (this.keeper?.wantsDefragmentation === true) return isUrgent ? needed : wanted;
    return this.#awaitingTurn === undefined ? none : wanted;
  }
}
