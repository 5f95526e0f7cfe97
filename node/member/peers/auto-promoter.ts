// `--auto-promote`: the leader promotes a learner once it has caught up, so that adding a member takes only one step.
// etcd has no such option; without the flag, this code does not run.

import { setTimeout as delay } from "node:timers/promises";
import type { ClusterService } from "../../api/cluster-service.ts";
import { ApiError } from "../../api/errors.ts";
import { hexId } from "../../lib/ids.ts";
import type { Logger } from "../../lib/log.ts";
import { untilStopped } from "../until-stopped.ts";

const intervalMs = 1000;

export class AutoPromoter {
  readonly #cluster: ClusterService;
  readonly #log: Logger;
  readonly #stopped = new AbortController();

  constructor(cluster: ClusterService, log: Logger) {
    this.#cluster = cluster;
    this.#log = log;
  }

  /** Promotes learners that have caught up, until `stop` is called. */
  async run(): Promise<void> {
    const { signal } = this.#stopped;
    while (!signal.aborted) {
      await untilStopped(this.#promote(), signal);
      await delay(intervalMs, undefined, { signal, ref: false }).catch(() => {});
    }
  }

  stop(): void {
    this.#stopped.abort();
  }

  /** Promotes one learner at a time, because each promotion changes the quorum that the next is checked against. */
  async #promote(): Promise<void> {
    const id = this.#cluster.caughtUpLearner();
    if (id === undefined) return;
    const fields = { "promoted-member-id": hexId(id) };
    try {
      await this.#cluster.promoteAsLeader(id);
      this.#log.info("promoted a learner that has caught up", fields);
    } catch (error) {
      // The promotion is retried at the next interval.
      if (!(error instanceof ApiError)) throw error;
      this.#log.warn("failed to promote a learner that has caught up", { ...fields, error: error.message });
    }
  }
}
