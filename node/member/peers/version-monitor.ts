// Decides the cluster version: the lowest version that any member runs, so that an old member never receives anything
// that it does not support. The leader polls the other members and proposes the version, as etcd does.

import { setTimeout as delay } from "node:timers/promises";
import type { Outcome } from "../../core/apply/outcome.ts";
import {
  decideClusterVersion,
  formatVersion,
  isDowngradeOver,
  versionOf,
} from "../../core/membership/cluster-version.ts";
import type { Member } from "../../core/membership/member.ts";
import type { Operation } from "../../core/replica/proposals/proposer.ts";
import type { Replica, ReplicaStatus } from "../../core/replica/replica.ts";
import { hexId } from "../../lib/ids.ts";
import type { Logger } from "../../lib/log.ts";
import type { PeerCalls } from "../../network/peer/peer-calls.ts";
import { untilStopped } from "../until-stopped.ts";

/** The interval at which the leader polls the members' versions, as in etcd. */
const intervalMs = 4000;
/** The shorter polling interval while the cluster has no version yet, because starting members wait for it. */
const initialIntervalMs = 200;

export interface VersionMonitorOptions {
  readonly replica: ReplicaStatus & Pick<Replica, "writes" | "compatibleVersion">;
  readonly calls: Pick<PeerCalls, "versions">;
  readonly log: Logger;
}

export class VersionMonitor {
  readonly #options: VersionMonitorOptions;
  readonly #stopped = new AbortController();

  constructor(options: VersionMonitorOptions) {
    this.#options = options;
  }

  /** Keeps the cluster version up to date while this member is the leader, until `stop` is called. */
  async run(): Promise<void> {
    const { replica } = this.#options;
    const { signal } = this.#stopped;
    while (!signal.aborted) {
      if (replica.isLeader) await untilStopped(this.#decide(), signal);
      const pauseMs = replica.members.clusterVersion === undefined ? initialIntervalMs : intervalMs;
      await delay(pauseMs, undefined, { signal, ref: false }).catch(() => {});
    }
  }

  stop(): void {
    this.#stopped.abort();
  }

  async #decide(): Promise<void> {
    const { replica, log } = this.#options;
    const releases = await this.#releases();
    const { clusterVersion, downgrade } = replica.members;
    if (isDowngradeOver(downgrade, releases)) return this.#endDowngrade();
    const current = clusterVersion === undefined ? undefined : versionOf(clusterVersion);
    const decided = decideClusterVersion({ current, downgrade, releases });
    if (decided === undefined || !replica.isLeader) return;
    const version = formatVersion(decided);
    const outcome = await this.#propose({ clusterVersionSet: { ver: version } });
    if (outcome.ok) log.info("cluster version is updated", { "cluster-version": version });
    else log.warn("failed to update cluster version", { error: outcome.rejection });
  }

  async #endDowngrade(): Promise<void> {
    const { replica, log } = this.#options;
    if (!replica.isLeader) return;
    log.info("the cluster has been downgraded", { "cluster-version": replica.members.clusterVersion });
    const outcome = await this.#propose({ downgradeInfoSet: { enabled: false, ver: "" } });
    if (!outcome.ok) log.warn("failed to cancel downgrade", { error: outcome.rejection });
  }

  #propose(request: Operation): Promise<Outcome> {
    return new Promise((resolve) => this.#options.replica.writes.propose(request, resolve));
  }

  /** Returns the versions that the members run, with undefined for a member that does not respond. */
  async #releases(): Promise<readonly (string | undefined)[]> {
    const { replica } = this.#options;
    const others = replica.members.list().filter(({ id }) => id !== replica.nodeId);
    return [
      replica.compatibleVersion,
      ...(await Promise.all(others.map((member) => this.#versionOf(member)))),
    ];
  }

  async #versionOf({ id, peerUrls }: Member): Promise<string | undefined> {
    const { log } = this.#options;
    const member = { "remote-member-id": hexId(id) };
    let lastError: unknown;
    for (const url of peerUrls) {
      try {
        return (await this.#options.calls.versions(new URL(url))).server;
      } catch (error) {
        lastError = error;
        log.warn("failed to reach the peer URL", { address: `${url}/version`, ...member, error });
      }
    }
    log.warn("failed to get version", { ...member, error: lastError });
    return undefined;
  }
}
