// Finds out which etcdlike release a member runs. etcd's Status only has the etcd version that it is compatible with.
import type { Clock } from "../lib/clock.ts";
import { fetchPage } from "./metrics-page.ts";

/** The retry delay after a failed metrics request, so that a blocked metrics port does not slow every reconcile. */
const retryMs = 60_000;

/** Caches the etcdlike release of the member at one address. The release is read again after a container restart. */
export class ReleaseCache {
  readonly #clock: Pick<Clock, "nowMs">;
  #cached:
    | { readonly run: string; readonly release: string | undefined; readonly untilMs: number }
    | undefined;

  constructor(clock: Pick<Clock, "nowMs">) {
    this.#clock = clock;
  }

  /** Resolves to undefined for a real etcd, and while the metrics cannot be read. */
  async read(metricsAddress: string, run: string): Promise<string | undefined> {
    if (this.#cached?.run !== run || this.#clock.nowMs() >= this.#cached.untilMs) {
      const metrics = await fetchPage(metricsAddress, "/metrics");
      this.#cached =
        metrics === undefined
          ? { run, release: undefined, untilMs: this.#clock.nowMs() + retryMs }
          : { run, release: releaseIn(metrics), untilMs: Number.POSITIVE_INFINITY };
    }
    return this.#cached.release;
  }
}

/** Returns the release that a member's /metrics page names. */
export function releaseIn(metrics: string): string | undefined {
  return /^etcdlike_build_info\{version="(\d+\.\d+\.\d+[\w.+-]{0,32})"\} 1$/m.exec(metrics)?.[1];
}
