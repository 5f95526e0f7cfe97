// `--compact-near-quota`: keeps anything but live data from filling the store. It compacts the oldest history, asks for
// defragmentations, and disarms NOSPACE alarms. All changes to the replicated state are ordinary requests.

import { hexId, type NodeId } from "../../../lib/ids.ts";
import { defragmentationRetryMs } from "../../../lib/maintenance-limits.ts";
import { AlarmAction, AlarmType } from "../../../wire/rpc.ts";
import type { Applier } from "../../apply/applier.ts";
import { HistoryProfile } from "../../mvcc/usage/history-profile.ts";
import type { MemberReports } from "../leader/member-reports.ts";
import type { Loop, ReplicaOptions } from "../options.ts";
import type { Proposer } from "../proposals/proposer.ts";
import type { RaftNode } from "../raft-node.ts";
import { sizeFields } from "../size-fields.ts";
import type { Compactor, CompactorParts } from "./compactor.ts";
import type { Defragmenter } from "./defragmenter.ts";
import type { Turns } from "./turns.ts";

const scanSliceEntries = 250;
const proposalRetryMs = 1_000;
const sampleIntervalMs = 1_000;

export interface SpaceKeeperParts extends CompactorParts {
  readonly applier: Applier;
  readonly reports: MemberReports;
  readonly compactor: Compactor;
  readonly defragmenter: Defragmenter;
  readonly turns: Turns;
  readonly raft: RaftNode;
  readonly proposer: Proposer;
  readonly loop: Loop;
}

export class SpaceKeeper {
  /** The steps that this member has completed since it started. */
  readonly counts = { compaction: 0, defragmentation: 0, disarm: 0 };
  /** The last time at which the store had space, or something was left that could free some. */
  hopefulAtMs: number;
  wantsDefragmentation = false;
  readonly #options: ReplicaOptions;
  readonly #parts: SpaceKeeperParts;
  #isPlanning = false;
  #isDisarming = false;
  /** The last scan, if it led to no compaction. It is final if it had no watchers to spare. */
  #fruitless: { revision: number; inUseBytes: number; retryAtMs: number; isFinal: boolean } | undefined;
  /** The unused space within pages. `baseBytes` of it were also estimated right after a defragmentation. */
  #sparse = { bytes: 0, baseBytes: 0, sampledAtMs: -Infinity, nextAtMs: 0 };
  #defragmented = { revision: 0, compactRevision: 0, retryAtMs: 0 };

  constructor(options: ReplicaOptions, parts: SpaceKeeperParts) {
    this.#options = options;
    this.#parts = parts;
    this.hopefulAtMs = options.clock.nowMs();
  }

  onTick(nowMs: number): void {
    const { space, raft, compactor, defragmenter } = this.#parts;
    // A follower does not rely on the leader, whose store may be smaller, once its own writes are about to stop.
    const isDue = space.isNearlyFull
      ? space.hasInUse("compactedTo")
      : raft.isLeader && space.hasInUse("compactAt");
    if (!isDue || compactor.isPending) this.#fruitless = undefined;
    else if (!this.#isPlanning && this.#mayFindHistory(nowMs)) this.#scan(nowMs);
    this.wantsDefragmentation = nowMs >= this.#defragmented.retryAtMs && this.#isFragmented(nowMs);
    const mayCompact = compactor.isPending || (isDue && this.#fruitless?.isFinal !== true);
    if (!space.isNearlyFull || mayCompact || this.wantsDefragmentation || defragmenter.isInProgress)
      this.hopefulAtMs = nowMs;
    if (space.usedBytes < space.bytes("nearlyFull")) this.#disarm();
  }

  defragment(): void {
    const { clock, logger } = this.#options;
    const { store, space, defragmenter, readers } = this.#parts;
    const { currentRevision: revision, compactRevision } = store;
    logger.warn("defragmenting because the file has reached the quota", {
      "quota-size-bytes": space.quotaBytes,
    });
    defragmenter.run((outcome) => {
      if (outcome.ok) {
        this.counts.defragmentation++;
        this.#defragmented = { revision, compactRevision, retryAtMs: 0 };
      } else if (outcome.reason !== "interrupted" && !readers.ask("disk"))
        this.#defragmented.retryAtMs = clock.nowMs() + defragmentationRetryMs;
    });
  }

  #mayFindHistory(nowMs: number): boolean {
    const { store, space } = this.#parts;
    const last = this.#fruitless;
    if (last === undefined || (!last.isFinal && space.isNearlyFull)) return true;
    if (last.isFinal && last.revision === store.currentRevision) return false;
    const grownBytes = this.#options.engine.size().sizeInUseBytes - last.inUseBytes;
    return nowMs >= last.retryAtMs || grownBytes >= space.bytes("freedMin") || space.blocksWrites;
  }

  #scan(startedMs: number): void {
    const { clock, engine } = this.#options;
    const { store, overlay, space, budget, reports, loop } = this.#parts;
    const { replacements, compactRevision, currentRevision } = store;
    const inUseBytes = engine.size().sizeInUseBytes;
    const profile = new HistoryProfile({ reader: overlay, compactRevision, currentRevision });
    const step = (): void => {
      const sliceStartMs = clock.nowMs();
      // After another compaction, the profile is outdated and its records may be gone.
      this.#isPlanning =
        loop.isRunning && store.replacements === replacements && store.compactRevision === compactRevision;
      if (!this.#isPlanning) return;
      if (!profile.step(scanSliceEntries)) {
        budget.resume(space.isNearlyFull ? "awaited" : "behind", clock.nowMs() - sliceStartMs, step);
        return;
      }
      const watched = [reports.own, ...reports.others.values()].map((one) => one.watchedRevision || Infinity);
      // A watcher with `prev_kv` also reads the revision before its next one.
      const revisionMax = space.isNearlyFull ? Infinity : Math.min(...watched) - 1;
      const wantedBytes = engine.size().sizeInUseBytes - space.bytes("compactedTo");
      const plan = profile.plan({ wantedBytes, keptBytes: space.bytes("keptHistory"), revisionMax });
      this.#isPlanning = plan.freedBytes >= space.bytes("freedMin");
      if (this.#isPlanning) this.#compact(plan);
      else {
        const retryAtMs = clock.nowMs() + budget.pauseAfter("check", clock.nowMs() - startedMs);
        this.#fruitless = {
          revision: currentRevision,
          inUseBytes,
          retryAtMs,
          isFinal: revisionMax === Infinity,
        };
      }
    };
    this.#isPlanning = true;
    clock.defer(step);
  }

  #compact({ revision, freedBytes }: ReturnType<HistoryProfile["plan"]>): void {
    const size = this.#options.engine.size();
    this.#fruitless = undefined;
    this.#parts.proposer.propose({ compaction: { revision, physical: false } }, ({ ok }) => {
      this.#isPlanning = false;
      if (!ok) {
        const retryAtMs = this.#options.clock.nowMs() + proposalRetryMs;
        this.#fruitless = { revision: 0, inUseBytes: size.sizeInUseBytes, retryAtMs, isFinal: true };
        return;
      }
      this.counts.compaction++;
      this.#options.logger.warn("compacted the oldest history because the store is near its quota", {
        "compact-revision": revision,
        "expected-freed-bytes": freedBytes,
        "quota-size-bytes": this.#parts.space.quotaBytes,
        ...sizeFields(size),
      });
    });
  }

  /** A compaction leaves free pages, and pages that are partly empty. New records never go into the latter. */
  #isFragmented(nowMs: number): boolean {
    const { engine, clock } = this.#options;
    const { store, space, budget, defragmenter, applier } = this.#parts;
    const { sizeBytes, sizeInUseBytes } = engine.size();
    const isFresh = defragmenter.endedAtMs > this.#sparse.sampledAtMs;
    const isNear = space.hasInUse("compactAt") || space.isNearlyFull;
    if (isFresh || (isNear && nowMs >= this.#sparse.nextAtMs)) {
      const bytes = engine.sparseBytes();
      const pauseMs = Math.max(sampleIntervalMs, budget.pauseAfter("check", clock.nowMs() - nowMs));
      const baseBytes = isFresh ? bytes : Math.min(bytes, this.#sparse.baseBytes);
      this.#sparse = { bytes, baseBytes, sampledAtMs: nowMs, nextAtMs: nowMs + pauseMs };
    }
    // The base keeps an error of the estimate from causing endless defragmentations, but must not cause NOSPACE.
    const { revision, compactRevision } = this.#defragmented;
    const isLastResort =
      (space.blocksWrites || !applier.alarms.isEmpty) &&
      (store.currentRevision > revision || store.compactRevision > compactRevision);
    const sparseBytes = isNear ? this.#sparse.bytes - (isLastResort ? 0 : this.#sparse.baseBytes) : 0;
    const freeBytes = sizeBytes >= space.quotaBytes ? sizeBytes - sizeInUseBytes : 0;
    return Math.max(sparseBytes, freeBytes) >= space.bytes("spare");
  }

  /** Each member disarms its own NOSPACE alarm, since only it knows its store. The leader stands in for absent ones. */
  #disarm(): void {
    const { applier, proposer, turns } = this.#parts;
    const alarm = applier.alarms
      .raised(AlarmType.NOSPACE)
      .find(({ memberID }) => memberID === this.#options.nodeId || turns.isAbsent(memberID as NodeId));
    if (alarm === undefined || this.#isDisarming) return;
    this.#isDisarming = true;
    proposer.propose({ alarm: { ...alarm, action: AlarmAction.DEACTIVATE } }, ({ ok }) => {
      this.#isDisarming = false;
      if (!ok) return;
      this.counts.disarm++;
      this.#options.logger.info("disarmed the NOSPACE alarm because the store has space again", {
        "member-id": hexId(alarm.memberID),
        ...sizeFields(this.#options.engine.size()),
      });
    });
  }
}
