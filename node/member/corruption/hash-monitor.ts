// Schedules the corruption checks, and supplies their hashes: the local hash from the Maintenance service, and those of
// the other members from their peer URLs.
import { setTimeout as delay } from "node:timers/promises";
import type { MaintenanceService } from "../../api/maintenance-service.ts";
import type { MemberApi } from "../../api/member-api.ts";
import type { MemberConfig } from "../../config/member-config.ts";
import type { Member } from "../../core/membership/member.ts";
import { hexId, type NodeId } from "../../lib/ids.ts";
import type { Logger } from "../../lib/log.ts";
import { formatDuration } from "../../lib/text/duration.ts";
import type { PeerCalls } from "../../network/peer/peer-calls.ts";
import { AlarmAction, AlarmType } from "../../wire/rpc.ts";
import { untilStopped } from "../until-stopped.ts";
import { HashCheck, type LocalHash, type PeerHash } from "./hash-check.ts";

export interface HashMonitorOptions {
  readonly api: MemberApi;
  readonly maintenance: MaintenanceService;
  readonly calls: Pick<PeerCalls, "hashKv">;
  readonly config: Pick<MemberConfig, "corruptCheckTimeMs" | "compactHashCheckTimeMs" | "featureGates">;
  readonly log: Logger;
}

/** How often the members read their whole stores, if their compactions compute no hashes. */
const largeStoreIntervalMs = 3_600_000;

export class HashMonitor {
  readonly #options: HashMonitorOptions;
  #lastLargeCheck = { revision: 0, atMs: Number.NEGATIVE_INFINITY };
  readonly #stopped = new AbortController();

  constructor(options: HashMonitorOptions) {
    this.#options = options;
  }

  /** Runs the initial corruption check, if it is enabled. Rejects if this member's KV hash differs from a peer's. */
  async checkBeforeServing(): Promise<void> {
    // A peer that is slow to respond is skipped, so that it does not delay startup.
    if (this.#options.config.featureGates.InitialCorruptCheck)
      await this.#createCheck({ isLongRunning: false }).beforeServing();
  }

  /** Runs the periodic corruption checks until `stop` is called. */
  async run(): Promise<void> {
    const { config, api, log } = this.#options;
    const { corruptCheckTimeMs, compactHashCheckTimeMs, featureGates } = config;
    const all = this.#createCheck();
    // Without the CompactHashCheck feature gate, a mismatch is only logged, because an alarm would block all writes.
    const logOnlyCheck = this.#createCheck({ log: onlyErrors(log), raiseAlarm() {} });
    if (corruptCheckTimeMs > 0) {
      log.info("enabled corruption checking", {
        "local-member-id": hexId(api.replica.nodeId),
        interval: formatDuration(corruptCheckTimeMs),
      });
    }
    await Promise.all([
      this.#repeat(corruptCheckTimeMs, () => all.periodic()),
      this.#repeat(compactHashCheckTimeMs, async () => {
        await (featureGates.CompactHashCheck ? all.compactions() : logOnlyCheck.newestCompaction());
        await this.#checkLargeStore(featureGates.CompactHashCheck ? all : logOnlyCheck);
      }),
    ]);
  }

  async #checkLargeStore(check: HashCheck): Promise<void> {
    const { replica, options } = this.#options.api;
    const { compaction, compactRevision, currentRevision } = replica.store;
    const [revision, atMs] = [compaction.finishedRevision, options.clock.nowMs()];
    const last = this.#lastLargeCheck;
    if (revision <= last.revision || compaction.hashAt(revision) !== undefined) return;
    if (atMs - last.atMs < largeStoreIntervalMs) return;
    this.#lastLargeCheck = { revision, atMs };
    // Slow followers have this revision too. A request for the compact revision would make them hash their next compaction.
    await check.largeStore(Math.min(compactRevision + 1, currentRevision));
  }

  stop(): void {
    this.#stopped.abort();
  }

  async #repeat(intervalMs: number, check: () => Promise<void>): Promise<void> {
    const { signal } = this.#stopped;
    if (intervalMs === 0) return;
    while (!signal.aborted) {
      await delay(intervalMs, undefined, { signal, ref: false }).catch(() => {});
      if (signal.aborted || !this.#options.api.replica.isLeader) continue;
      await untilStopped(check(), signal).catch((error: unknown) => {
        if (!signal.aborted) this.#options.log.warn("failed to check hash KV", { error });
      });
    }
  }

  #createCheck({
    log = this.#options.log,
    raiseAlarm = (id: NodeId) => this.#raiseAlarm(id),
    isLongRunning = true,
  }: {
    isLongRunning?: boolean;
    log?: Logger;
    raiseAlarm?: (id: NodeId) => void;
  } = {}): HashCheck {
    const { api, maintenance } = this.#options;
    const { replica } = api;
    return new HashCheck({
      memberId: replica.nodeId,
      log,
      localHash: (revision = 0) => localHash(maintenance, revision, this.#stopped.signal),
      compactionHashes: () => replica.store.compaction.hashes,
      peerHashes: (revision) => {
        const others = replica.members.list().filter(({ id }) => id !== replica.nodeId);
        return Promise.all(others.map((member) => this.#hashOf(member, revision, { log, isLongRunning })));
      },
      readBarrier: () => api.readBarrier(),
      raiseAlarm,
    });
  }

  async #hashOf(
    { id, peerUrls }: Member,
    revision: number,
    { log, isLongRunning }: { readonly log: Logger; readonly isLongRunning: boolean },
  ): Promise<PeerHash> {
    let result: PeerHash["result"];
    for (const url of peerUrls) {
      const failed = (error: unknown): void =>
        log.warn("failed hash kv request", {
          "local-member-id": hexId(this.#options.api.replica.nodeId),
          "requested-revision": revision,
          "remote-peer-endpoint": url,
          error,
        });
      try {
        result = await this.#options.calls.hashKv(new URL(url), revision, { isLongRunning });
        if (result.ok) break;
        failed(result.reason);
      } catch (error) {
        failed(error);
      }
    }
    return { id, peerUrls, result };
  }

  #raiseAlarm(memberID: NodeId): void {
    const { api, log } = this.#options;
    const alarm = { action: AlarmAction.ACTIVATE, memberID, alarm: AlarmType.CORRUPT };
    api.replica.propose({ alarm }, (outcome) => {
      if (!outcome.ok) log.warn("failed to raise the CORRUPT alarm", { error: outcome.rejection });
    });
  }
}

/** Returns this member's KV hash, for its own check or a peer's. Only `signal` can cancel it. Rejects with an ApiError. */
export async function localHash(
  maintenance: MaintenanceService,
  revision: number,
  signal?: AbortSignal,
): Promise<LocalHash> {
  const call = {
    metadata: new Map<string, string>(),
    get isCancelled() {
      return signal?.aborted === true;
    },
    onCancel() {},
    abort() {},
  };
  const { header, ...hash } = await maintenance.hashKV({ revision }, call);
  return { ok: true, currentRevision: header?.revision ?? 0, ...hash };
}

function onlyErrors(log: Logger): Logger {
  return { ...log, info: log.debug, warn: log.debug };
}
