// Reads from a member's metrics how much MVCC history it has, and what it has done about that near its quota.
import type { Clock } from "../lib/clock.ts";
import type { History, NearQuotaStep } from "../model/observation.ts";
import { fetchPage, metricValueOf } from "./metrics-page.ts";

const cacheTtlMs = 60_000;

export class HistoryCache {
  readonly #clock: Pick<Clock, "nowMs">;
  #history: History | undefined;
  readonly #stepCounts = { compaction: 0, defragmentation: 0, disarm: 0 };
  #readAtMs = Number.NEGATIVE_INFINITY;

  constructor(clock: Pick<Clock, "nowMs">) {
    this.#clock = clock;
  }

  /** `history` is at most a minute old, or undefined if the metrics could not be read. Each of `steps` is returned once. */
  async read(metricsAddress: string): Promise<{ history: History | undefined; steps: NearQuotaStep[] }> {
    const steps: NearQuotaStep[] = [];
    if (this.#clock.nowMs() - this.#readAtMs < cacheTtlMs) return { history: this.#history, steps };
    const metrics = (await fetchPage(metricsAddress, "/metrics")) ?? "";
    this.#history = historyOf(metrics);
    this.#readAtMs = this.#clock.nowMs();
    for (const step of ["compaction", "defragmentation", "disarm"] as const) {
      const count = metricValueOf(metrics, `etcdlike_near_quota_steps_total\\{step="${step}"\\}`);
      if (count === undefined || count === this.#stepCounts[step]) continue;
      this.#stepCounts[step] = count;
      if (count > 0) steps.push({ step, count });
    }
    return { history: this.#history, steps };
  }
}

function historyOf(metrics: string): History | undefined {
  const [revision, compacted, keyCount] = ["current_revision", "compact_revision", "keys_total"].map((name) =>
    metricValueOf(metrics, `etcd_debugging_mvcc_${name}`),
  );
  if (revision === undefined || compacted === undefined || keyCount === undefined) return undefined;
  return { revision, compactRevision: Math.max(0, compacted), keyCount };
}
