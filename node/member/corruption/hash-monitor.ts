// Schedules the corruption checks, and supplies their hashes: the local hash from the Maintenance service, and those of
// the other members from their peer URLs.
import { setTimeout as delay } from "node:timers/promises";
import { apiError, revisionError } from "../../api/errors.ts";
import type { MaintenanceService } from "../../api/maintenance-service.ts";
import type { MemberApi } from "../../api/member-api.ts";
import type { MemberConfig } from "../../config/member-config.ts";
import type { Member } from "../../core/membership/member.ts";
import type { HashPart } from "../../core/mvcc/hash-kv.ts";
import type { Pace } from "../../core/replica/scheduler.ts";
import { hexId, type NodeId, noNode } from "../../lib/ids.ts";
import type { Logger } from "../../lib/log.ts";
import { hashedStoreBytesMax } from "../../lib/maintenance-limits.ts";
import { formatDuration } from "../../lib/text/duration.ts";
import type { PeerCalls } from "../../network/peer/peer-calls.ts";
import { codecs } from "../../wire/codecs.ts";
import { AlarmAction, AlarmType } from "../../wire/rpc.ts";
import { untilStopped } from "../until-stopped.ts";
import { type DivergencePorts, findDivergence, type LocalHash, type PeerHash } from "./divergence.ts";
import { HashCheck, type HashCheckPorts, type PeerRequest } from "./hash-check.ts";

export interface HashMonitorOptions {
  readonly api: MemberApi;
  readonly maintenance: MaintenanceService;
  readonly calls: Pick<PeerCalls, "hashKv">;
  readonly config: Pick<MemberConfig, "corruptCheckTimeMs" | "compactHashCheckTimeMs" | "featureGates">;
  readonly log: Logger;
  /** Exits the process, because this member's data differs from the majority's. */
  readonly onDiverged: (evidence: string) => never;
}

/** How often the members read their whole stores, if their compactions compute no hashes. */
const largeStoreIntervalMs = 3_600_000;
const slicesPerPart = 4;
const alarmPollMs = 1000;

export class HashMonitor {
  readonly #options: HashMonitorOptions;
  /** No record precedes revision 1, so a compaction there needs no check. */
  #lastLargeCheck = { revision: 1, atMs: Number.NEGATIVE_INFINITY };
  #nextPartAtMs = 0;
  #verification: Promise<void> | undefined;
  #isAlarmVerified = false;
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
    const { replica } = api;
    const { corruptCheckTimeMs, compactHashCheckTimeMs, featureGates } = config;
    const all = this.#createCheck();
    // Without the CompactHashCheck feature gate, a mismatch raises no alarm, because that would block all writes.
    const noAlarms = this.#createCheck({ log: onlyErrors(log), raiseAlarm() {} });
    // etcd's messages speak for the leader.
    const asFollower = this.#createCheck({ log: { ...onlyErrors(log), error: log.debug }, raiseAlarm() {} });
    if (corruptCheckTimeMs > 0) {
      log.info("enabled corruption checking", {
        "local-member-id": hexId(replica.nodeId),
        interval: formatDuration(corruptCheckTimeMs),
      });
    }
    await Promise.all([
      this.#repeat(corruptCheckTimeMs, async () => {
        if (replica.isLeader) await all.periodic();
      }),
      this.#repeat(compactHashCheckTimeMs, async () => {
        if (replica.isLeader) {
          await (featureGates.CompactHashCheck ? all.compactions() : noAlarms.newestCompaction());
          await this.#checkLargeStore(featureGates.CompactHashCheck ? all : noAlarms);
        } else if (replica.sizes.sizeInUseBytes <= hashedStoreBytesMax) {
          // The leader may be etcd, or be damaged. In a large store, each request would make the next compaction hash it.
          await asFollower.newestCompaction();
        }
      }),
      this.#repeat(alarmPollMs, () => this.#verifyOnAlarm()),
    ]);
  }

  /**
   * Makes this member exit if its data differs from the majority's. Concurrent callers share one verification, whose
   * requests all have timeouts. Rejects with an ApiError if it cannot run now.
   */
  verify(revision: number): Promise<void> {
    const { log, onDiverged } = this.#options;
    this.#verification ??= findDivergence(this.#ports(onlyErrors(log), true), revision)
      .then((evidence) => (evidence === undefined ? undefined : onDiverged(evidence)))
      .finally(() => {
        this.#verification = undefined;
      });
    return this.#verification;
  }

  /** An alarm is the only way in which an etcd leader reports a mismatch. It may name the wrong member, or none. */
  async #verifyOnAlarm(): Promise<void> {
    const { applier, nodeId, store } = this.#options.api.replica;
    const alarms = applier.alarms.raised(AlarmType.CORRUPT);
    const isSuspected = alarms.some(({ memberID }) => memberID === nodeId || memberID === noNode);
    if (isSuspected && !this.#isAlarmVerified) await this.verify(store.currentRevision);
    this.#isAlarmVerified = isSuspected;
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
      if (signal.aborted) return;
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
    const { replica } = this.#options.api;
    return new HashCheck({
      ...this.#ports(log, isLongRunning),
      memberId: replica.nodeId,
      log,
      localPartHash: (part, pauseMinMs) => this.#hashPart(part, pauseMinMs),
      compactionHashes: () => replica.store.compaction.hashes,
      verify: (revision) => this.verify(revision),
      raiseAlarm,
    });
  }

  #ports(log: Logger, isLongRunning: boolean): DivergencePorts & Pick<HashCheckPorts, "peerHashes"> {
    const { api, maintenance } = this.#options;
    const [{ replica }, { signal }] = [api, this.#stopped];
    return {
      isLearner: () => replica.isLearner,
      revisions: () => replica.store,
      // A hash of the whole store delays the next compaction, so it gets more time than other checks.
      localHash: (revision = 0) =>
        localHash(maintenance, revision, { signal, pace: isLongRunning ? "behind" : undefined }),
      hasLiveKey: (revision) => hasLiveKey(api, revision),
      peerHashes: (revision: number, request: PeerRequest = {}) => {
        const others = replica.members.list().filter(({ id }) => id !== replica.nodeId);
        return Promise.all(
          others.map((member) => this.#hashOf(member, revision, { ...request, log, isLongRunning })),
        );
      },
      readBarrier: () => api.readBarrier(),
      pause: (durationMs) => delay(durationMs, undefined, { ref: false }),
    };
  }

  async #hashOf(
    { id, peerUrls, isLearner }: Member,
    revision: number,
    { log, skipped, ...options }: PeerRequest & { log: Logger; isLongRunning: boolean },
  ): Promise<PeerHash> {
    let result: PeerHash["result"];
    for (const url of skipped?.has(id) ? [] : peerUrls) {
      const failed = (error: unknown): void =>
        log.warn("failed hash kv request", {
          "local-member-id": hexId(this.#options.api.replica.nodeId),
          "requested-revision": revision,
          "remote-peer-endpoint": url,
          error,
        });
      try {
        result = await this.#options.calls.hashKv(new URL(url), revision, options);
        if (result.ok) break;
        failed(result.reason);
      } catch (error) {
        failed(error);
      }
    }
    return { id, peerUrls, isLearner, result };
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

async function hasLiveKey(api: MemberApi, revision: number): Promise<boolean> {
  const all = { key: Uint8Array.of(0), rangeEnd: Uint8Array.of(0) };
  const started = api.replica.store.startRange(
    codecs.RangeRequest.create({ ...all, revision, countOnly: true }),
  );
  if (!started.ok) throw revisionError(started);
  await api.run(started.job, { isCancelled: false }, { pace: "behind" });
  return started.job.result().count > 0;
}

function onlyErrors(log: Logger): Logger {
  return { ...log, info: log.debug, warn: log.debug };
}
