// Automatic compaction, as in etcd with `--auto-compaction-mode` and `--auto-compaction-retention`. Only the leader
// proposes compactions. Followers also sample the revision, so that a new leader has the past samples.

import type { Timer } from "../../../lib/clock.ts";
import { formatDuration } from "../../../lib/text/duration.ts";
import type { Store } from "../../mvcc/store.ts";
import type { AutoCompaction, ReplicaPorts, ReplicaSettings } from "../options.ts";
import type { Proposer } from "../proposals/proposer.ts";
import type { RaftNode } from "../raft-node.ts";

interface Parts {
  readonly store: Store;
  readonly raft: RaftNode;
  readonly proposer: Proposer;
}

const hourMs = 3_600_000;
const revisionCheckMs = 300_000;
/** The number of times that the revision is sampled per compaction interval. */
const stepsPerInterval = 10;

export class AutoCompactor {
  readonly #options: ReplicaPorts & ReplicaSettings;
  readonly #parts: Parts;
  /** The revisions that were sampled during the retention period, oldest first. */
  #sampledRevisions: number[] = [];
  #stepsSinceCompaction = 0;
  #compactedRevision = 0;
  #timer: Timer | undefined;

  constructor(options: ReplicaPorts & ReplicaSettings, parts: Parts) {
    this.#options = options;
    this.#parts = parts;
  }

  start(): void {
    const { clock, autoCompaction: policy } = this.#options;
    if (policy === undefined) return;
    const stepMs =
      policy.mode === "revision" ? revisionCheckMs : Math.min(policy.retentionMs, hourMs) / stepsPerInterval;
    this.#timer = clock.after(stepMs, () => {
      this.start();
      this.#step(policy, stepMs);
    });
  }

  /** Cancels the timer, because it runs for minutes and would keep the process alive. */
  stop(): void {
    this.#timer?.cancel();
  }

  #step(policy: AutoCompaction, stepMs: number): void {
    const { currentRevision } = this.#parts.store;
    if (policy.mode === "revision") {
      this.#compact(policy, currentRevision - policy.retentionRevisions);
      return;
    }
    this.#sampledRevisions.push(currentRevision);
    this.#stepsSinceCompaction++;
    const stepsKept = Math.ceil(policy.retentionMs / stepMs);
    if (this.#sampledRevisions.length <= stepsKept) return;
    this.#sampledRevisions = this.#sampledRevisions.slice(-stepsKept - 1);
    if (this.#stepsSinceCompaction >= stepsPerInterval) this.#compact(policy, this.#sampledRevisions[0] ?? 0);
  }

  #compact(policy: AutoCompaction, revision: number): void {
    const { clock, logger } = this.#options;
    if (!this.#parts.raft.isLeader || revision <= this.#compactedRevision || revision <= 0) return;
    const fields = { revision, ...policyFields(policy) };
    const startedMs = clock.nowMs();
    logger.info(`starting auto ${policy.mode} compaction`, fields);
    this.#parts.proposer.propose({ compaction: { revision, physical: false } }, (outcome) => {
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
