// Automatic compaction, as in etcd with `--auto-compaction-mode` and `--auto-compaction-retention`. Only the leader
// proposes compactions. Followers also sample the revision, so that a new leader has the past samples.

import type { Clock, Timer } from "../../../lib/clock.ts";
import type { Logger } from "../../../lib/log.ts";
import { formatDuration } from "../../../lib/text/duration.ts";
import type { ProposalDone } from "../proposals/proposals.ts";

export type AutoCompaction =
  /** Keeps the history of the last `retentionMs`. */
  | { readonly mode: "periodic"; readonly retentionMs: number }
  /** Keeps the last `retentionRevisions` revisions. */
  | { readonly mode: "revision"; readonly retentionRevisions: number };

export interface AutoCompactorOptions {
  readonly policy: AutoCompaction;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly isLeader: () => boolean;
  readonly currentRevision: () => number;
  readonly compact: (revision: number, done: ProposalDone) => void;
}

const hourMs = 3_600_000;
const revisionCheckMs = 300_000;
/** The number of times that the revision is sampled per compaction interval. */
const stepsPerInterval = 10;

export class AutoCompactor {
  readonly #options: AutoCompactorOptions;
  readonly #stepMs: number;
  /** The revisions that were sampled during the retention period, oldest first. */
  #sampledRevisions: number[] = [];
  #stepsSinceCompaction = 0;
  #compactedRevision = 0;
  #timer: Timer | undefined;

  constructor(options: AutoCompactorOptions) {
    this.#options = options;
    const { policy } = options;
    this.#stepMs =
      policy.mode === "revision" ? revisionCheckMs : Math.min(policy.retentionMs, hourMs) / stepsPerInterval;
  }

  start(): void {
    this.#timer = this.#options.clock.after(this.#stepMs, () => {
      this.start();
      this.#step();
    });
  }

  /** Cancels the timer, because it runs for minutes and would keep the process alive. */
  stop(): void {
    this.#timer?.cancel();
  }

  #step(): void {
    const { policy, currentRevision } = this.#options;
    if (policy.mode === "revision") {
      this.#compact(currentRevision() - policy.retentionRevisions);
      return;
    }
    this.#sampledRevisions.push(currentRevision());
    this.#stepsSinceCompaction++;
    const stepsKept = Math.ceil(policy.retentionMs / this.#stepMs);
    if (this.#sampledRevisions.length <= stepsKept) return;
    this.#sampledRevisions = this.#sampledRevisions.slice(-stepsKept - 1);
    if (this.#stepsSinceCompaction >= stepsPerInterval) this.#compact(this.#sampledRevisions[0] ?? 0);
  }

  #compact(revision: number): void {
    const { policy, clock, logger, isLeader, compact } = this.#options;
    if (!isLeader() || revision <= this.#compactedRevision || revision <= 0) return;
    const fields = { revision, ...policyFields(policy) };
    const startedMs = clock.nowMs();
    logger.info(`starting auto ${policy.mode} compaction`, fields);
    compact(revision, (outcome) => {
      if (!outcome.ok && outcome.rejection !== "compacted") {
        logger.warn(`failed auto ${policy.mode} compaction`, { ...fields, error: outcome.rejection });
        return;
      }
      this.#compactedRevision = revision;
      this.#stepsSinceCompaction = 0;
      const took = formatDuration(clock.nowMs() - startedMs);
      logger.info(`completed auto ${policy.mode} compaction`, { ...fields, took });
    });
  }
}

/** Returns the log fields that describe the compaction policy. */
function policyFields(policy: AutoCompaction): Readonly<Record<string, number | string>> {
  return policy.mode === "periodic"
    ? { "compact-period": `${policy.retentionMs / 1000}s` }
    : { "revision-compaction-retention": policy.retentionRevisions };
}
