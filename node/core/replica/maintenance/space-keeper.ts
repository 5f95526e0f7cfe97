// Measures the state for space-decision.ts, and runs the steps that it decides on. All changes to the replicated state are
// ordinary requests.

import { hexId, type NodeId } from "../../../lib/ids.ts";
import { type Job, shortSlice } from "../../../lib/job.ts";
import { defragmentationRetryMs, keptHistoryMs } from "../../../lib/maintenance-limits.ts";
import { humanBytes } from "../../../lib/text/human-bytes.ts";
import { AlarmAction, AlarmType } from "../../../wire/rpc.ts";
import type { Applier } from "../../apply/applier.ts";
import { type CompactionPlan, HistoryProfile } from "../../mvcc/usage/history-profile.ts";
import type { MemberReports } from "../leader/member-reports.ts";
import { type Loop, type ReplicaOptions, requestTimeoutMs } from "../options.ts";
import type { Proposer } from "../proposals/proposer.ts";
import type { RaftNode } from "../raft-node.ts";
import type { JobEnd } from "../scheduler.ts";
import { sizeFields } from "../size-fields.ts";
import type { TimeMarks } from "../time-marks.ts";
import type { Compactor, CompactorParts } from "./compactor.ts";
import type { Defragmenter } from "./defragmenter.ts";
import type { Permits } from "./permits.ts";
import {
  decideSpace,
  initialTrend,
  type Scan,
  type SpaceDecision,
  type SpaceState,
  type Verdict,
  withDefragmentation,
  withMeasurement,
} from "./space-decision.ts";

const proposalRetryMs = 1_000;

export interface SpaceKeeperParts extends CompactorParts {
  readonly applier: Applier;
  readonly reports: MemberReports;
  readonly compactor: Compactor;
  readonly defragmenter: Defragmenter;
  readonly permits: Permits;
  readonly raft: RaftNode;
  readonly proposer: Proposer;
  readonly timeMarks: TimeMarks;
  readonly loop: Loop;
}

export class SpaceKeeper {
  /** True with `--compact-near-quota` and a quota. */
  readonly isEnabled: boolean;
  /** The steps that this member has completed since it started. */
  readonly counts = { compaction: 0, defragmentation: 0, disarm: 0 };
  readonly #options: ReplicaOptions;
  readonly #parts: SpaceKeeperParts;
  #trend = initialTrend;
  #scan: Scan | undefined;
  /** True during a scan, and while its compaction is being proposed. */
  #isPlanning = false;
  #isDisarming = false;
  /** The revision of the last compaction that this member proposed. */
  #compactedRevision = 0;
  /** The time from which a defragmentation that has failed may be repeated. */
  #retryAtMs = 0;

  constructor(options: ReplicaOptions, parts: SpaceKeeperParts) {
    this.#options = options;
    this.#parts = parts;
    this.isEnabled = options.compactsNearQuota && options.quotaBytes !== Infinity;
  }

  /** Decides about a write that adds `bytes`, and raises NOSPACE if that is the verdict. A waiting write asks again. */
  admit(bytes: number): Verdict {
    const { space, proposer } = this.#parts;
    if (space.blocked !== undefined && space.fits(space.blocked.bytes)) space.unblock();
    if (space.fits(bytes)) return "fits";
    space.onWriteWaiting(bytes);
    const { write } = decideSpace(this.#measure());
    if (write === "fits") space.unblock();
    else if (write === "noSpace") {
      space.onWriteRejected(bytes);
      if (!this.#parts.applier.alarms.has(AlarmType.NOSPACE)) this.#logQuotaExceeded();
      // The response does not wait for the alarm. If raising it fails, the next write that does not fit tries again.
      proposer.propose(
        { alarm: { action: AlarmAction.ACTIVATE, memberID: this.#options.nodeId, alarm: AlarmType.NOSPACE } },
        () => {},
      );
    }
    return write;
  }

  #logQuotaExceeded(): void {
    const { logger, quotaBytes } = this.#options;
    logger.warn("message exceeded backend quota; raising alarm", {
      "quota-size-bytes": quotaBytes,
      "quota-size": humanBytes(quotaBytes),
      error: "etcdserver: no space",
    });
  }

  /** Takes the steps that are due, except for a defragmentation, which needs the leader's permit. */
  onTick(): SpaceDecision["defragmentation"] {
    const { space } = this.#parts;
    const { blocked } = space;
    if (blocked?.isWaiting) this.admit(blocked.bytes);
    else if (blocked !== undefined) {
      // A rejected write keeps the alarm for a while, which would otherwise come and go with each retry of a large one.
      const isOld = this.#options.clock.nowMs() - blocked.sinceMs >= requestTimeoutMs(this.#options);
      if (isOld || space.fits(blocked.bytes)) space.unblock();
    }
    return this.isEnabled ? this.#advance() : "none";
  }

  defragment(): void {
    const { clock, logger } = this.#options;
    const { space, defragmenter, scheduler } = this.#parts;
    const before = this.#trend;
    logger.warn("defragmenting because the file has reached the quota", {
      "quota-size-bytes": space.quotaBytes,
    });
    defragmenter.run((outcome) => {
      if (outcome.ok) {
        this.counts.defragmentation++;
        this.#trend = withDefragmentation(this.#trend, before);
      } else if (outcome.reason !== "interrupted" && !scheduler.freeDisk())
        this.#retryAtMs = clock.nowMs() + defragmentationRetryMs;
    });
  }

  #advance(): SpaceDecision["defragmentation"] {
    const state = this.#measure();
    const { history, defragmentation, disarms } = decideSpace(state);
    if (history === "scan") this.#startScan(state);
    else if (history !== "none") this.#compact(history);
    if (disarms) this.#disarm();
    return defragmentation;
  }

  #measure(): SpaceState {
    const { clock, engine } = this.#options;
    const { store, space, raft, applier, compactor, defragmenter, permits, reports, timeMarks, loop } =
      this.#parts;
    const watched = [reports.own, ...reports.others.values()].map((one) => one.watchedRevision || Infinity);
    const nowMs = clock.nowMs();
    const hold = nowMs < this.#retryAtMs ? "failed" : permits.isOverdue ? "unpermitted" : "ready";
    const measured = {
      ...engine.size(),
      nowMs,
      quotaBytes: space.quotaBytes,
      usedBytes: space.usedBytes,
      currentRevision: store.currentRevision,
      compactRevision: store.compactRevision,
      oldRevision: () => timeMarks.at(timeMarks.nowMs() - keptHistoryMs)?.revision ?? 0,
      putBytes: store.putBytes,
      hasSilentMember: reports.hasSilentMember,
      watchedRevision: Math.min(...watched),
      compactedLast: store.compactRevision === this.#compactedRevision,
      compactsNearQuota: this.isEnabled && loop.isRunning,
      isLeader: raft.isLeader,
      hasAlarm: !applier.alarms.isEmpty,
      write: space.blocked,
      requestTimeoutMs: requestTimeoutMs(this.#options),
      isCompacting: this.#isPlanning || compactor.isPending,
      defragmenter: defragmenter.isInProgress ? "running" : hold,
      scan: this.#scan,
    } as const;
    this.#trend = withMeasurement(this.#trend, measured, () => engine.sparseBytes());
    return { ...measured, trend: this.#trend };
  }

  #startScan({ nowMs: startedMs, sizeInUseBytes, compactRevision, currentRevision }: SpaceState): void {
    const { clock } = this.#options;
    const { store, overlay, space, scheduler } = this.#parts;
    const profile = new HistoryProfile({ reader: overlay, compactRevision, currentRevision });
    // After another compaction, the profile is outdated. So the scan ends, and need not delay that compaction.
    const isOutdated = () => store.compactRevision !== compactRevision;
    const job: Job = { oldestRevision: Infinity, step: (limits) => isOutdated() || profile.step(limits) };
    const onEnd = (end: JobEnd): void => {
      this.#isPlanning = false;
      if (end !== "finished" || isOutdated()) return;
      this.#scan = {
        plan: (goal) => profile.plan(goal),
        startedMs,
        tookMs: clock.nowMs() - startedMs,
        sizeInUseBytes,
        compactRevision,
        coveredRevision: currentRevision,
      };
      this.#advance();
    };
    this.#isPlanning = true;
    const pace = () => (space.isNearlyFull ? "awaited" : "behind");
    scheduler.run(job, { pace, limits: () => shortSlice, waitsFirst: true }, onEnd);
  }

  #compact({ revision, freedBytes }: CompactionPlan): void {
    const { clock, engine, logger } = this.#options;
    const size = engine.size();
    const end = (): void => {
      this.#isPlanning = false;
    };
    this.#isPlanning = true;
    this.#parts.proposer.propose({ compaction: { revision, physical: false } }, ({ ok }) => {
      if (!ok) {
        clock.after(proposalRetryMs, end);
        return;
      }
      end();
      this.#compactedRevision = revision;
      this.counts.compaction++;
      logger.warn("compacted the oldest history because the store is near its quota", {
        "compact-revision": revision,
        "expected-freed-bytes": freedBytes,
        "quota-size-bytes": this.#parts.space.quotaBytes,
        ...sizeFields(size),
      });
    });
  }

  /** Each member disarms its own NOSPACE alarm, since only it knows its store. The leader stands in for absent ones. */
  #disarm(): void {
    const { applier, proposer, permits } = this.#parts;
    const alarm = applier.alarms
      .raised(AlarmType.NOSPACE)
      .find(({ memberID }) => memberID === this.#options.nodeId || permits.isAbsent(memberID as NodeId));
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
