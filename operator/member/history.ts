// Reads the size of a member's MVCC history from its metrics. etcd's Status response lacks the compacted revision.
import type { Clock } from "../lib/clock.ts";
import type { History } from "../model/observation.ts";
import { fetchPage, metricValueOf } from "./metrics-page.ts";

const cacheTtlMs = 60_000;

export class HistoryCache {
  readonly #clock: Pick<Clock, "nowMs">;
  #history: History | undefined;
  #readAtMs = Number.NEGATIVE_INFINITY;

  constructor(clock: Pick<Clock, "nowMs">) {
    this.#clock = clock;
  }

  /** Resolves to values that are at most a minute old, or to undefined if the metrics could not be read. */
  async read(metricsAddress: string): Promise<History | undefined> {
    if (this.#clock.nowMs() - this.#readAtMs >= cacheTtlMs) {
      this.#history = historyOf((await fetchPage(metricsAddress, "/metrics")) ?? "");
      this.#readAtMs = this.#clock.nowMs();
    }
    return this.#history;
  }
}

function historyOf(metrics: string): History | undefined {
  const [revision, compacted, keyCount] = ["current_revision", "compact_revision", "keys_total"].map((name) =>
    metricValueOf(metrics, `etcd_debugging_mvcc_${name}`),
  );
  if (revision === undefined || compacted === undefined || keyCount === undefined) return undefined;
  return { revision, compactRevision: Math.max(0, compacted), keyCount };
}
