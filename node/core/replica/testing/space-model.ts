// A small model of a store, its maintenance and one client, which follows the decisions of space-decision.ts in ticks.

import assert from "node:assert/strict";
import { defragmentationRetryMs } from "../../../lib/maintenance-limits.ts";
import type { SeededRandom } from "../../../lib/random.ts";
import type { CompactionGoal, CompactionPlan } from "../../mvcc/usage/history-profile.ts";
import {
  initialTrend,
  type Scan,
  type SpaceDecision,
  type SpaceState,
  usedBytesOf,
  withDefragmentation,
  withMeasurement,
} from "../maintenance/space-decision.ts";

export type Decide = (state: SpaceState) => SpaceDecision;

export const quotaBytes = 1_000_000;
export const percent = quotaBytes / 100;
export const tickMs = 100;
export const requestTimeoutMs = 7_000;
/** The time after which a member notices that its leader gives out no permits. */
export const overdueMs = 2_000;

export interface Traits {
  /** A `busy` leader lets only urgent defragmentations run, as when a member is down. An etcd lets none. */
  readonly leader: "self" | "other" | "busy" | "etcd";
  readonly failsToDefragment: boolean;
  /** The share of the compacted bytes that stays within pages. */
  readonly sparseShare: number;
  /** The share of the live data that a sample of the pages mistakes for unused space. */
  readonly errorShare: number;
  /** The longest time that a scan, a compaction or a defragmentation takes. */
  readonly workTicksMax: number;
}

/** One revision, and the bytes that its compaction frees. */
interface Change {
  readonly revision: number;
  readonly freedBytes: number;
}

export class SpaceModel {
  nowMs = 0;
  liveBytes = 0;
  sizeBytes = 0;
  writtenBytes = 0;
  hasAlarm = false;
  hasSilentMember = false;
  revision = 1;
  compactRevision = 0;
  /** No test runs for an hour, so it sets the revision up to which the history counts as old. */
  oldRevision = 0;
  readonly counts = { rejections: 0, alarms: 0, scans: 0, samples: 0, defragmentations: 0 };
  /** The longest wait of a write, and the longest part of a wait during which no work ran. */
  readonly longest = { waitMs: 0, idleWaitMs: 0 };
  /** `writtenBytes` at the start of each defragmentation that freed nothing. */
  readonly futileAt: number[] = [];
  readonly #traits: Traits;
  readonly #decide: Decide;
  readonly #random: SeededRandom;
  #historyBytes = 0;
  #sparseBytes = 0;
  #bufferedBytes = 0;
  /** The pages that the last two flushes have freed, which LMDB cannot use yet. */
  #heldBytes = [0, 0];
  #changes: Change[] = [];
  #trend = initialTrend;
  #scan: Scan | undefined;
  #write: SpaceState["write"];
  #idleWaitMs = 0;
  #neededMs = 0;
  #retryAtMs = 0;
  readonly #jobs = new Map<"history" | "defragmentation", { readonly endMs: number; end(): void }>();

  constructor(traits: Traits, decide: Decide, random: SeededRandom) {
    this.#traits = traits;
    this.#decide = decide;
    this.#random = random;
  }

  /** Puts `bytes`, of which `newBytes` are new live data, and waits as long as the decision says. Takes a tick at least. */
  put(bytes: number, newBytes: number): void {
    const write = { bytes, sinceMs: this.nowMs };
    let verdict = "waits";
    for (this.#idleWaitMs = 0; this.nowMs - write.sinceMs < 60_000; this.tick()) {
      const fits = this.#state().usedBytes + this.#bufferedBytes + bytes < quotaBytes;
      this.#write = fits ? undefined : write;
      verdict = this.#decide(this.#state()).write;
      if (verdict !== "waits") break;
    }
    this.longest.waitMs = Math.max(this.longest.waitMs, this.nowMs - write.sinceMs);
    if (verdict === "noSpace" && !this.hasAlarm) this.counts.alarms++;
    this.hasAlarm ||= verdict === "noSpace";
    if (verdict === "fits" && !this.hasAlarm) {
      this.#bufferedBytes += bytes;
      this.writtenBytes += bytes;
      this.liveBytes += bytes;
      this.delete(bytes - newBytes);
    } else this.counts.rejections++;
    this.#write = verdict === "noSpace" ? { bytes, sinceMs: this.nowMs } : undefined;
    this.tick();
    this.#write = undefined;
  }

  delete(freedBytes: number): void {
    this.liveBytes -= freedBytes;
    this.#historyBytes += freedBytes;
    this.#changes.push({ revision: ++this.revision, freedBytes });
  }

  tick(): void {
    this.nowMs += tickMs;
    if (this.nowMs % (3 * tickMs) === 0) this.#flush();
    for (const [name, job] of this.#jobs) if (job.endMs <= this.nowMs && this.#jobs.delete(name)) job.end();
    const state = this.#state();
    const { history, defragmentation, disarms } = this.#decide(state);
    if (history !== "none") assert.ok(!state.isCompacting, "one scan or compaction runs at a time");
    if (history === "scan") this.#startScan(state);
    else if (history !== "none") this.#compact(history);
    if (disarms) this.hasAlarm = false;
    const { leader } = this.#traits;
    const isUrgent = state.write !== undefined || state.usedBytes >= 95 * percent;
    assert.ok(defragmentation !== "needed" || isUrgent, "the quorum is risked only if writes would stop");
    this.#neededMs = defragmentation === "needed" && leader === "etcd" ? this.#neededMs + tickMs : 0;
    if (leader === "busy" ? defragmentation === "needed" : defragmentation !== "none" && leader !== "etcd")
      this.#defragment();
    const isIdle = this.#jobs.size === 0 && this.#bufferedBytes === 0;
    if (this.#write !== undefined && isIdle) this.#idleWaitMs += tickMs;
    this.longest.idleWaitMs = Math.max(this.longest.idleWaitMs, this.#idleWaitMs);
  }

  get #inUseBytes(): number {
    return this.liveBytes + this.#historyBytes + this.#sparseBytes - this.#bufferedBytes;
  }

  #flush(freedBytes = 0): void {
    this.#bufferedBytes = 0;
    const [older = 0, newer = 0] = this.#heldBytes;
    this.sizeBytes = Math.max(this.sizeBytes, this.#inUseBytes + freedBytes + older + newer);
    this.#heldBytes = [newer, freedBytes];
  }

  #state(): SpaceState {
    const size = { sizeBytes: this.sizeBytes, sizeInUseBytes: this.#inUseBytes };
    const hold =
      this.nowMs < this.#retryAtMs ? "failed" : this.#neededMs > overdueMs ? "unpermitted" : "ready";
    const measured = {
      sizeBytes: size.sizeBytes,
      sizeInUseBytes: size.sizeInUseBytes,
      nowMs: this.nowMs,
      quotaBytes,
      usedBytes: usedBytesOf(size, quotaBytes, 0),
      currentRevision: this.revision,
      compactRevision: this.compactRevision,
      oldRevision: () => this.oldRevision,
      putBytes: this.writtenBytes,
      hasSilentMember: this.hasSilentMember,
      watchedRevision: Infinity,
      compactedLast: this.compactRevision > 0,
      requestTimeoutMs,
      compactsNearQuota: true,
      hasAlarm: this.hasAlarm,
      write: this.#write,
      scan: this.#scan,
      isLeader: this.#traits.leader === "self",
      isCompacting: this.#jobs.has("history"),
      defragmenter: this.#jobs.has("defragmentation") ? "running" : hold,
    } as const;
    this.#trend = withMeasurement(this.#trend, measured, () => {
      this.counts.samples++;
      return this.#sparseBytes + this.#traits.errorShare * this.liveBytes;
    });
    return Object.assign(measured, { trend: this.#trend });
  }

  #start(name: "history" | "defragmentation", end: () => void): void {
    const endMs = this.nowMs + tickMs * (1 + this.#random.below(this.#traits.workTicksMax));
    this.#jobs.set(name, { endMs, end });
  }

  #startScan({ nowMs: startedMs, sizeInUseBytes, compactRevision, currentRevision }: SpaceState): void {
    const changes = this.#changes.filter(({ freedBytes }) => freedBytes > 0);
    const plan = (goal: CompactionGoal) => planOf(changes, goal);
    this.counts.scans++;
    this.#start("history", () => {
      const tookMs = this.nowMs - startedMs;
      this.#scan = {
        plan,
        startedMs,
        tookMs,
        sizeInUseBytes,
        compactRevision,
        coveredRevision: currentRevision,
      };
    });
  }

  #compact({ revision, freedBytes }: CompactionPlan): void {
    this.compactRevision = revision;
    this.#changes = this.#changes.filter((change) => change.revision > revision);
    this.#start("history", () => {
      this.#historyBytes -= freedBytes;
      this.#sparseBytes += this.#traits.sparseShare * freedBytes;
      this.#flush((1 - this.#traits.sparseShare) * freedBytes);
    });
  }

  /** Pages that a compaction thins out during the copy stay so in the new file. */
  #defragment(): void {
    assert.ok(!this.#jobs.has("defragmentation"), "one defragmentation runs at a time");
    const [before, packedBytes, writtenBytes] = [this.#trend, this.#sparseBytes, this.writtenBytes];
    const gainBytes = this.sizeBytes - this.#inUseBytes + packedBytes;
    this.counts.defragmentations++;
    this.#start("defragmentation", () => {
      if (this.#traits.failsToDefragment) {
        this.#retryAtMs = this.nowMs + defragmentationRetryMs;
        return;
      }
      if (gainBytes < percent) this.futileAt.push(writtenBytes);
      this.#sparseBytes -= packedBytes;
      this.sizeBytes = this.#inUseBytes;
      this.#heldBytes = [0, 0];
      this.#trend = withDefragmentation(this.#trend, before);
    });
  }
}

function planOf(changes: readonly Change[], goal: CompactionGoal): CompactionPlan {
  const historyBytes = changes.reduce((sum, { freedBytes }) => sum + freedBytes, 0);
  const plan = { revision: 0, freedBytes: 0 };
  for (const { revision, freedBytes } of changes) {
    if (plan.freedBytes >= Math.min(goal.wantedBytes, historyBytes - goal.keptBytes)) break;
    if (revision > goal.revisionMax) break;
    plan.revision = revision;
    plan.freedBytes += freedBytes;
  }
  return plan;
}
