// `--compact-near-quota`: keeps history from filling the store. The leader compacts the oldest history, members defragment
// in turns that the leader gives out, and each member disarms its own NOSPACE alarm. All changes to the replicated state
// are ordinary requests. It is tested by the cluster simulator, and with real members in test/e2e/cluster.

import type { EngineSize } from "../../lib/backend.ts";
import { hexId, type NodeId } from "../../lib/ids.ts";
import { AlarmAction, AlarmType } from "../../wire/rpc.ts";
import { HistoryProfile } from "../mvcc/usage/history-profile.ts";
import type { Defragmenter } from "./defragmenter.ts";
import { defragmentationStates, type MemberReport, type MemberReports } from "./leader/member-reports.ts";
import type { StateMachines } from "./machines.ts";
import { electionTimeoutMs, type ReplicaOptions } from "./options.ts";
import type { ProposalDone } from "./proposals/proposals.ts";
import type { Operation } from "./proposals/proposer.ts";
import { sizeFields } from "./size-fields.ts";

/** Shares of the quota. */
const shares = {
  /** A compaction starts when this much is in use, and aims at `compactedTo`. */
  compactAt: 0.8,
  compactedTo: 0.7,
  keptHistory: 0.05,
  /** A compaction that would free less is not worth its cost. */
  freedMin: 0.01,
  /** From here on, watchers are not spared, and an alarm stays. */
  nearlyFull: 0.95,
  /** The free space in a file that is worth a defragmentation. */
  freeMin: 0.1,
} as const;
const scanSliceEntries = 250;
/** The pause after a scan that led to no compaction, as a multiple of its duration. */
const scanPauseFactor = 10;
const defragmentationRetryMs = 60_000;

export interface SpaceKeeperDependencies {
  readonly machines: StateMachines;
  readonly reports: MemberReports;
  readonly defragmenter: Defragmenter;
  readonly isRunning: () => boolean;
  readonly replica: {
    readonly isLeader: boolean;
    propose(operation: Operation, done: ProposalDone): void;
    flush(done: () => void): void;
  };
}

export class SpaceKeeper {
  /** The steps that this member has completed since it started. */
  readonly counts = { compaction: 0, defragmentation: 0, disarm: 0 };
  /** The last time at which a compaction or a defragmentation was about to free space. */
  reclaimingAtMs = Number.NEGATIVE_INFINITY;
  readonly #options: ReplicaOptions;
  readonly #deps: SpaceKeeperDependencies;
  readonly #quotaBytes: number;
  #isPlanning = false;
  #isDisarming = false;
  #nextScan = { atMs: 0, revision: 0 };
  #nextDefragmentationMs = 0;
  /** The compact revision whose removals the store's size reflects. */
  #flushedRevision: number;
  #isFlushing = false;
  #ledTicks = 0;

  constructor(options: ReplicaOptions, deps: SpaceKeeperDependencies, quotaBytes: number) {
    this.#options = options;
    this.#deps = deps;
    this.#quotaBytes = quotaBytes;
    this.#flushedRevision = deps.machines.store.compaction.finishedRevision;
  }

  /**
   * The bytes that count against the quota. Free space in the file is used again, so it counts half. The file and its
   * defragmented copy then fit into twice the quota, which is what a volume is sized for.
   */
  get usedBytes(): number {
    const { sizeBytes, sizeInUseBytes } = this.#size;
    // Two write buffers are admitted before the size shows them, which matters with a small quota.
    return Math.max(sizeInUseBytes, (sizeBytes + sizeInUseBytes) / 2 - this.#options.flushBytesMax);
  }

  get isNearQuota(): boolean {
    return this.#size.sizeInUseBytes >= shares.compactAt * this.#quotaBytes;
  }

  /** Takes the steps that are due, and returns this member's part of its report to the leader. */
  onTick(): Omit<MemberReport, "priority"> {
    const { machines, replica, reports } = this.#deps;
    const nowMs = this.#options.clock.nowMs();
    const isCompacting = this.#isCompacting();
    const defragmentation = this.#defragmentationState(nowMs);
    if (isCompacting || (defragmentation !== 0 && this.#size.sizeInUseBytes < this.#quotaBytes))
      this.reclaimingAtMs = nowMs;
    this.#giveTurn(defragmentation);
    const hasTurn = replica.isLeader ? reports.turn === this.#options.nodeId : reports.hasTurn;
    if (hasTurn && defragmentation === defragmentationStates.wanted) this.#defragment();
    if (replica.isLeader && this.isNearQuota && !isCompacting) this.#planCompaction(nowMs);
    if (this.usedBytes < shares.nearlyFull * this.#quotaBytes) this.#disarm();
    // The leader's store may be slightly fuller than this one.
    const isAsked = this.#size.sizeInUseBytes >= (shares.compactedTo / 2) * this.#quotaBytes;
    return { defragmentation, watchedRevision: isAsked ? (machines.hub.oldestNeededRevision() ?? 0) : 0 };
  }

  get #size(): EngineSize {
    return this.#options.engine.size();
  }

  /** Says whether a compaction has yet to show in the store's size, and flushes once it has finished. */
  #isCompacting(): boolean {
    const { revision, finishedRevision } = this.#deps.machines.store.compaction;
    if (finishedRevision > this.#flushedRevision && !this.#isFlushing) {
      this.#isFlushing = true;
      this.#deps.replica.flush(() => {
        this.#isFlushing = false;
        this.#flushedRevision = finishedRevision;
      });
    }
    return revision > this.#flushedRevision;
  }

  #planCompaction(startedMs: number): void {
    const { clock } = this.#options;
    const { store } = this.#deps.machines;
    const { atMs, revision } = this.#nextScan;
    const hasNewHistory = store.currentRevision > Math.max(revision, store.compactRevision);
    if (this.#isPlanning || startedMs < atMs || !hasNewHistory) return;
    this.#isPlanning = true;
    const { replacements } = store;
    const view = store.openView();
    const profile = new HistoryProfile(view);
    const scan = (): void => {
      const isValid = this.#deps.isRunning() && store.replacements === replacements;
      if (isValid && !profile.step(scanSliceEntries)) {
        clock.defer(scan);
        return;
      }
      view.close();
      const nowMs = clock.nowMs();
      this.#nextScan = { atMs: nowMs + (nowMs - startedMs) * scanPauseFactor, revision: 0 };
      // If a client has compacted meanwhile, the profile is outdated.
      if (isValid && this.#deps.replica.isLeader && store.compactRevision === view.compactRevision)
        this.#compact(profile, view.currentRevision);
      else this.#isPlanning = false;
    };
    clock.defer(scan);
  }

  #compact(profile: HistoryProfile, scannedRevision: number): void {
    const { replica, reports } = this.#deps;
    const size = this.#size;
    const quotaBytes = this.#quotaBytes;
    const watched = [reports.own, ...reports.others.values()].map((one) => one.watchedRevision || Infinity);
    const sparesWatchers = size.sizeInUseBytes < shares.nearlyFull * quotaBytes;
    // A watcher with `prev_kv` also reads the revision before its next one.
    const revisionMax = sparesWatchers ? Math.min(...watched) - 1 : Infinity;
    const { revision, freedBytes } = profile.plan({
      wantedBytes: size.sizeInUseBytes - shares.compactedTo * quotaBytes,
      keptBytes: shares.keptHistory * quotaBytes,
      revisionMax,
    });
    if (freedBytes < shares.freedMin * quotaBytes) {
      if (revisionMax === Infinity) this.#nextScan.revision = scannedRevision;
      this.#isPlanning = false;
      return;
    }
    replica.propose({ compaction: { revision, physical: false } }, (outcome) => {
      this.#isPlanning = false;
      if (!outcome.ok) return;
      this.#nextScan.atMs = 0;
      this.counts.compaction++;
      this.#options.logger.warn("compacted the oldest history because the store is near its quota", {
        "compact-revision": revision,
        "expected-freed-bytes": freedBytes,
        "quota-size-bytes": quotaBytes,
        ...sizeFields(size),
      });
    });
  }

  #defragmentationState(nowMs: number): number {
    if (this.#deps.defragmenter.isInProgress) return defragmentationStates.running;
    const { sizeBytes, sizeInUseBytes } = this.#size;
    const isWanted =
      nowMs >= this.#nextDefragmentationMs &&
      sizeBytes >= this.#quotaBytes &&
      sizeBytes - sizeInUseBytes >= shares.freeMin * this.#quotaBytes;
    return isWanted ? defragmentationStates.wanted : defragmentationStates.none;
  }

  /** A new leader first waits for reports, because a member may still be using the former leader's turn. */
  #giveTurn(ownState: number): void {
    const { replica, reports } = this.#deps;
    this.#ledTicks = replica.isLeader ? this.#ledTicks + 1 : 0;
    const states = new Map<NodeId, number>([[this.#options.nodeId, ownState]]);
    for (const [id, { defragmentation }] of reports.others) states.set(id, defragmentation);
    const first = (state: number) => [...states].find(([, one]) => one === state)?.[0];
    if (replica.isLeader) reports.hasTurn = false;
    if (this.#ledTicks <= this.#options.electionTicks) reports.turn = undefined;
    else if (reports.turn === undefined || !states.get(reports.turn))
      reports.turn = first(defragmentationStates.running) ?? first(defragmentationStates.wanted);
  }

  #defragment(): void {
    const { clock, logger } = this.#options;
    logger.warn("defragmenting because the file has reached the quota", {
      "quota-size-bytes": this.#quotaBytes,
    });
    this.#deps.defragmenter.run(({ ok }) => {
      if (ok) this.counts.defragmentation++;
      // The turn ends when the leader sees that this member wants none, so it must say so for a while.
      this.#nextDefragmentationMs =
        clock.nowMs() + (ok ? electionTimeoutMs(this.#options) : defragmentationRetryMs);
    });
  }

  /** Disarms this member's NOSPACE alarm. The leader also disarms those of members that have been removed. */
  #disarm(): void {
    const { machines, replica } = this.#deps;
    const isOwn = (id: NodeId) =>
      id === this.#options.nodeId || (replica.isLeader && machines.members.isRemoved(id));
    const alarm = machines.applier.alarms
      .raised(AlarmType.NOSPACE)
      .find(({ memberID }) => isOwn(memberID as NodeId));
    if (alarm === undefined || this.#isDisarming) return;
    this.#isDisarming = true;
    replica.propose({ alarm: { ...alarm, action: AlarmAction.DEACTIVATE } }, ({ ok }) => {
      this.#isDisarming = false;
      if (!ok) return;
      this.counts.disarm++;
      this.#options.logger.info("disarmed the NOSPACE alarm because the store has space again", {
        "member-id": hexId(alarm.memberID),
        ...sizeFields(this.#size),
      });
    });
  }
}
