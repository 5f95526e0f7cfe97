// Schedules the corruption checks, and supplies their hashes: the local hash from the Maintenance service, and those of
// the other members from their peer URLs.
import { setTimeout as delay } from "node:timers/promises";
import { apiError } from "../../api/errors.ts";
import type { MaintenanceService } from "../../api/maintenance-service.ts";
import type { MemberApi } from "../../api/member-api.ts";
import type { MemberConfig } from "../../config/member-config.ts";
import type { Member } from "../../core/membership/member.ts";
import type { HashPart } from "../../core/mvcc/hash-kv.ts";
import type { Pace } from "../../core/replica/scheduler.ts";
import { hexId, type NodeId } from "../../lib/ids.ts";
import type { Logger } from "../../lib/log.ts";
import { formatDuration } from "../../lib/text/duration.ts";
import type { PeerCalls } from "../../network/peer/peer-calls.ts";
import { AlarmAction, AlarmType } from "../../wire/rpc.ts";
import { untilStopped } from "../until-stopped.ts";
import { HashCheck, type LocalHash, type PeerHash, type PeerPart } from "./hash-check.ts";

export interface HashMonitorOptions {
  readonly api: MemberApi;
  readonly maintenance: MaintenanceService;
  readonly calls: Pick<PeerCalls, "hashKv">;
  readonly config: Pick<MemberConfig, "corruptCheckTimeMs" | "compactHashCheckTimeMs" | "featureGates">;
  readonly log: Logger;
}

/** How often the members read their whole stores, if their compactions compute no hashes. */
const largeStoreIntervalMs = 3_600_000;
const slicesPerPart = 4;

export class HashMonitor {
  readonly #options: HashMonitorOptions;
  /** No record precedes revision 1, so a compaction there needs no check. */
  #lastLargeCheck = { revision: 1, atMs: Number.NEGATIVE_INFINITY };
  #nextPartAtMs = 0;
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
    const { compaction } = replica.store;
    const [revision, atMs] = [compaction.finishedRevision, options.clock.nowMs()];
    const last = this.#lastLargeCheck;
    if (revision <= last.revision || compaction.hashAt(revision) !== undefined) return;
    if (atMs - last.atMs < largeStoreIntervalMs) return;
    this.#lastLargeCheck = { revision, atMs };
    if (await check.parts(revision - 1)) return;
    // Slow followers have this revision too. A request for the compact revision would make them hash their next compaction.
    await check.wholeStore(Math.min(replica.store.compactRevision + 1, replica.store.currentRevision));
  }

  async #hashPart({ first, last }: HashPart, pauseMinMs: number): Promise<LocalHash> {
    const { api, maintenance } = this.#options;
    const [{ clock }, { signal }] = [api.options, this.#stopped];
    await delay(Math.max(this.#nextPartAtMs - clock.nowMs(), pauseMinMs), undefined, { signal, ref: false });
    // The new leader starts a check of its own.
    if (!api.replica.isLeader) throw apiError("leaderChanged");
    const startedMs = clock.nowMs();
    const hash = await localHash(maintenance, last, { first, slicesMax: slicesPerPart, signal });
    this.#nextPartAtMs = clock.nowMs() + api.replica.scheduler.pauseAfter("check", clock.nowMs() - startedMs);
    return hash;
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
      // A hash of the whole store delays the next compaction, so it gets more time than other checks.
      localHash: (revision = 0) =>
        localHash(maintenance, revision, {
          signal: this.#stopped.signal,
          pace: isLongRunning ? "behind" : undefined,
        }),
      revisions: () => replica.store,
      localPartHash: (part, pauseMinMs) => this.#hashPart(part, pauseMinMs),
      compactionHashes: () => replica.store.compaction.hashes,
      peerHashes: (revision, part) => {
        const others = replica.members.list().filter(({ id }) => id !== replica.nodeId);
        return Promise.all(
          others.map((member) => this.#hashOf(member, revision, { log, isLongRunning, part })),
        );
      },
      readBarrier: () => api.readBarrier(),
      raiseAlarm,
    });
  }

  async #hashOf(
    { id, peerUrls }: Member,
    revision: number,
    { log, isLongRunning, part }: { log: Logger; isLongRunning: boolean; part: PeerPart | undefined },
  ): Promise<PeerHash> {
    let result: PeerHash["result"];
    for (const url of part?.skipped.has(id) ? [] : peerUrls) {
      const failed = (error: unknown): void =>
        log.warn("failed hash kv request", {
          "local-member-id": hexId(this.#options.api.replica.nodeId),
          "requested-revision": revision,
          "remote-peer-endpoint": url,
          error,
        });
      try {
        result = await this.#options.calls.hashKv(new URL(url), revision, {
          isLongRunning,
          first: part?.first,
        });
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
    api.replica.writes.propose({ alarm }, (outcome) => {
      if (!outcome.ok) log.warn("failed to raise the CORRUPT alarm", { error: outcome.rejection });
    });
  }
}

/**
 * Returns this member's KV hash, for its own check or a peer's. With `first`, it hashes the part from there to `revision`.
 * Only `signal` can cancel it. Rejects with an ApiError.
 */
export async function localHash(
  maintenance: MaintenanceService,
  revision: number,
  {
    signal,
    first,
    slicesMax,
    pace,
  }: { signal?: AbortSignal; pace?: Pace | undefined; first?: number | undefined; slicesMax?: number },
): Promise<LocalHash> {
  const call = {
    metadata: new Map<string, string>(),
    get isCancelled() {
      return signal?.aborted === true;
    },
    onCancel() {},
    abort() {},
  };
  const { header, ...hash } = await (first === undefined
    ? maintenance.hashKV({ revision }, call, pace)
    : maintenance.hashPart({ first, last: revision }, call, slicesMax));
  return { ok: true, currentRevision: header?.revision ?? 0, ...hash };
}

function onlyErrors(log: Logger): Logger {
  return { ...log, info: log.debug, warn: log.debug };
}
