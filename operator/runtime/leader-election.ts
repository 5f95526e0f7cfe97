// Leader election with a Lease. Another operator takes over when the Lease has not been renewed for its duration. It measures
// that by its own clock from the last change that it saw, never by timestamps that another machine wrote.
//
// `mayAct` is checked before every write. It becomes false several seconds before others may take over, even if this process was
// suspended meanwhile. If the Lease is unchanged after an API server outage, no other operator has acted, and this one continues.

import { isStatus, type KubeClient } from "../kube/client.ts";
import { kinds, resourcePath } from "../kube/objects.ts";
import { ignoreStatuses } from "../kube/requests.ts";
import { type Clock, pause } from "../lib/clock.ts";
import { describeError, type Logger } from "../lib/log.ts";
import type * as k8s from "../lib/manifests.ts";
import { microTime } from "../lib/time.ts";

export interface LeaderElectionOptions {
  readonly client: KubeClient;
  readonly clock: Clock;
  readonly log: Logger;
  readonly namespace: string;
  readonly name: string;
  /** The unique name of this process. */
  readonly identity: string;
  /** Called when the Lease is renewed after failed attempts. */
  readonly onReconnect?: () => void;
}

const leaseDurationSeconds = 15;
const renewDeadlineMs = 10_000;
const retryMs = 2_000;
const requestTimeoutMs = 5_000;

type Lease = k8s.StoredLease;

export class LeaderElection {
  readonly #options: LeaderElectionOptions;
  readonly #path: string;
  #renewedAtMs = Number.NEGATIVE_INFINITY;
  #lease: Lease | undefined;
  #observed: { readonly resourceVersion: string; readonly atMs: number } | undefined;

  constructor(options: LeaderElectionOptions) {
    this.#options = options;
    this.#path = resourcePath(kinds.lease, { namespace: options.namespace, name: options.name });
  }

  /** True while it is certain that this process still holds the Lease. */
  get mayAct(): boolean {
    return this.#options.clock.nowMs() - this.#renewedAtMs < renewDeadlineMs;
  }

  /** Waits until this process leads or the signal is aborted. Returns whether it leads. */
  async acquire(signal: AbortSignal): Promise<boolean> {
    while (!signal.aborted) {
      if ((await this.#attempt("acquire")) === "Held") return true;
      await pause(this.#options.clock, retryMs, signal);
    }
    return false;
  }

  /** Renews the Lease until the signal is aborted ("stopped") or another operator has held it ("lost"). */
  async keep(signal: AbortSignal): Promise<"stopped" | "lost"> {
    const { clock, log, onReconnect } = this.#options;
    let failures = 0;
    for (;;) {
      await pause(clock, retryMs, signal);
      if (signal.aborted) return "stopped";
      const outcome = await this.#attempt("renew");
      if (outcome === "Held") {
        if (failures > 0) onReconnect?.();
        failures = 0;
        continue;
      }
      if (outcome === "Taken") {
        this.#renewedAtMs = Number.NEGATIVE_INFINITY;
        log.error("another operator became the leader", { holder: this.#lease?.spec?.holderIdentity });
        return "lost";
      }
      if (failures++ === 0)
        log.warn("the Lease cannot be renewed: no changes are made until it can", { renewDeadlineMs });
    }
  }

  /** Releases the Lease, so that others need not wait for it to expire. This process must not act afterwards. */
  async release(): Promise<void> {
    const wasLeading = this.mayAct;
    this.#renewedAtMs = Number.NEGATIVE_INFINITY;
    if (!wasLeading || this.#lease === undefined) return;
    try {
      const spec = { ...this.#lease.spec, holderIdentity: "", leaseDurationSeconds: 1 };
      await this.#put({ ...this.#lease, spec });
    } catch (error) {
      this.#options.log.warn("failed to release the Lease", { error: describeError(error) });
    }
  }

  /**
   * Returns "Taken" when another process holds the Lease, or has held it since this process last renewed it. Returns
   * "Unknown" when the Lease could not be read or written.
   */
  async #attempt(purpose: "acquire" | "renew"): Promise<"Held" | "Taken" | "Unknown"> {
    const { clock, log } = this.#options;
    // The renew deadline counts from before the request, so it starts no later than other candidates' timers.
    const startedMs = clock.nowMs();
    try {
      const lease = await this.#read();
      this.#lease = lease;
      const resourceVersion = lease?.metadata.resourceVersion;
      if (resourceVersion !== undefined && resourceVersion !== this.#observed?.resourceVersion) {
        this.#observed = { resourceVersion, atMs: startedMs };
      }
      // A takeover would have changed holderIdentity, so if it still names this process, leadership was never lost.
      const isOurs = lease?.spec?.holderIdentity === this.#options.identity;
      if (purpose === "renew" ? !isOurs : !this.#isFree(lease)) return "Taken";
      this.#lease = await this.#write(lease, isOurs);
      this.#renewedAtMs = startedMs;
      return "Held";
    } catch (error) {
      // A 409 means that another operator updated the Lease first. The next attempt reads the new holder.
      if (!isStatus(error, 409))
        log.warn("failed to read or write the Lease", { purpose, error: describeError(error) });
      return "Unknown";
    }
  }

  #isFree(lease: Lease | undefined): boolean {
    const holder = lease?.spec?.holderIdentity ?? "";
    if (lease === undefined || holder === "" || holder === this.#options.identity) return true;
    const durationMs = (lease.spec?.leaseDurationSeconds ?? leaseDurationSeconds) * 1000;
    const sinceMs = this.#options.clock.nowMs() - (this.#observed?.atMs ?? this.#options.clock.nowMs());
    return sinceMs >= durationMs;
  }

  async #read(): Promise<Lease | undefined> {
    const request = { method: "GET" as const, path: this.#path, timeoutMs: requestTimeoutMs };
    return (await ignoreStatuses([404], this.#options.client.request(request))) as Lease | undefined;
  }

  async #write(lease: Lease | undefined, isOurs: boolean): Promise<Lease> {
    const now = microTime(this.#options.clock.wallMs());
    const spec = {
      holderIdentity: this.#options.identity,
      leaseDurationSeconds,
      acquireTime: isOurs ? (lease?.spec?.acquireTime ?? now) : now,
      renewTime: now,
      leaseTransitions: (lease?.spec?.leaseTransitions ?? 0) + (lease === undefined || isOurs ? 0 : 1),
    };
    if (lease !== undefined) return this.#put({ ...lease, spec });
    const { namespace, name, client } = this.#options;
    const { apiVersion, kind } = kinds.lease;
    return (await client.request({
      method: "POST",
      path: resourcePath(kinds.lease, { namespace }),
      body: { apiVersion, kind, metadata: { name, namespace }, spec },
      timeoutMs: requestTimeoutMs,
    })) as Lease;
  }

  async #put(lease: Lease): Promise<Lease> {
    const request = { method: "PUT" as const, path: this.#path, body: lease, timeoutMs: requestTimeoutMs };
    return (await this.#options.client.request(request)) as Lease;
  }
}
