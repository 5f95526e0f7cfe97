// The Maintenance service: status, hashes, alarms, defragmentation and leadership transfer.

import type { HashPart } from "../core/mvcc/hash-kv.ts";
import type { Pace } from "../core/replica/scheduler.ts";
import type { DefragmentOutcome } from "../lib/backend.ts";
import { nodeId, noNode } from "../lib/ids.ts";
import type { SliceLimits } from "../lib/job.ts";
import { defragmentInTurn } from "../lib/maintenance-limits.ts";
import { alarmText } from "../wire/alarm-text.ts";
import {
  AlarmAction,
  type AlarmRequest,
  type AlarmResponse,
  type DefragmentRequest,
  type DefragmentResponse,
  type HashKVRequest,
  type HashKVResponse,
  type HashRequest,
  type HashResponse,
  type MoveLeaderRequest,
  type MoveLeaderResponse,
  type StatusRequest,
  type StatusResponse,
} from "../wire/rpc.ts";
import type { Call } from "./call.ts";
import { ApiError, apiError, apiErrors, revisionError } from "./errors.ts";
import { moveLeadership } from "./leadership.ts";
import type { MemberApi } from "./member-api.ts";

/** etcd loses its leader in this situation, and reports that instead. */
const commitStalledText = "etcdserver: entries are not being committed";
/** etcd does not respond to a Status request in this situation. */
const applyStalledText =
  "etcdserver: entries are not being applied, because a backend commit has not finished";

export class MaintenanceService {
  readonly #api: MemberApi;

  constructor(api: MemberApi) {
    this.#api = api;
  }

  status(_request: StatusRequest): StatusResponse {
    const { replica } = this.#api;
    const { sizeBytes, sizeInUseBytes } = replica.sizes;
    const { downgrade } = replica.members;
    return {
      header: this.#api.header(this.#api.currentRevision),
      version: replica.compatibleVersion,
      dbSize: sizeBytes,
      leader: replica.leader,
      raftIndex: replica.committedIndex,
      raftTerm: replica.term,
      raftAppliedIndex: replica.appliedIndex,
      errors: this.#errors(),
      dbSizeInUse: sizeInUseBytes,
      isLearner: replica.isLearner,
      storageVersion: replica.applier.storageVersion,
      dbSizeQuota: replica.maintenance.space.reportedQuotaBytes,
      downgradeInfo: {
        enabled: downgrade.isEnabled,
        targetVersion: downgrade.isEnabled ? downgrade.target : "",
      },
    };
  }

  async hash(_request: HashRequest, call: Call): Promise<HashResponse> {
    const { clock, metrics } = this.#api.options;
    const startedMs = clock.nowMs();
    await this.#api.finishHeldCompaction(call);
    const job = this.#api.replica.store.startHashAll();
    await this.#api.run(job, call);
    metrics.hashSeconds.observe((clock.nowMs() - startedMs) / 1000);
    return { header: this.#api.header(this.#api.currentRevision), hash: job.result() };
  }

  async hashKV({ revision }: HashKVRequest, call: Call, pace?: Pace): Promise<HashKVResponse> {
    const { clock, metrics } = this.#api.options;
    const startedMs = clock.nowMs();
    const started = this.#api.replica.store.startHashKv(revision);
    if (!started.ok) throw revisionError(started);
    if ("job" in started) await this.#api.run(started.job, call, { pace });
    const hash = "known" in started ? started.known : started.job.result();
    metrics.hashRevSeconds.observe((clock.nowMs() - startedMs) / 1000);
    return { header: this.#api.header(this.#api.currentRevision), ...hash };
  }

  /** Hashes a part of the store for a corruption check. After `slicesMax` slices, the part ends with the revision reached. */
  async hashPart(part: HashPart, call: Call, slicesMax = Infinity): Promise<HashKVResponse> {
    const started = this.#api.replica.store.startHashPart(part);
    if (!started.ok) throw revisionError(started);
    const { job } = started;
    let sliceCount = 0;
    const step = (limits: SliceLimits): boolean => {
      if (sliceCount++ === slicesMax) job.shortenPart();
      return job.step(limits);
    };
    await this.#api.run({ step }, call);
    return { header: this.#api.header(this.#api.currentRevision), ...job.result() };
  }

  /** Defragments the store of this member only. The member keeps serving requests meanwhile. */
  async defragment(_request: DefragmentRequest, call: Call): Promise<DefragmentResponse> {
    const { replica, options } = this.#api;
    options.log.info("starting defragment", { remote: call.address });
    const outcome = await new Promise<DefragmentOutcome>((resolve) =>
      call.metadata.get(defragmentInTurn) === "true"
        ? replica.maintenance.defragmentWithPermit(resolve)
        : replica.defragment(resolve),
    );
    if (!outcome.ok) throw defragmentError(outcome);
    options.log.info("finished defragment");
    return { header: undefined };
  }

  /** As in etcd, even a list goes through the Raft log. `etcdctl endpoint health` relies on that to test writes. */
  async alarm(request: AlarmRequest, call: Call): Promise<AlarmResponse> {
    const who = this.#api.callers.userOf(call);
    const { revision, applied } = await this.#api.propose({ alarm: request }, "alarm", who, call);
    // The others can commit the entry while this member's disk hangs.
    if (request.action === AlarmAction.GET) await this.#api.entriesFinished();
    return { header: this.#api.header(revision), alarms: applied.alarms };
  }

  /** Transfers leadership to another member, and resolves when that member leads. Only the leader can do this. */
  async moveLeader({ targetID }: MoveLeaderRequest, call: Call): Promise<MoveLeaderResponse> {
    const { replica } = this.#api;
    if (!replica.isLeader) throw apiError("notLeader");
    const target = replica.members.get(nodeId(targetID));
    if (target === undefined || target.isLearner) throw apiError("badLeaderTransferee");
    await moveLeadership(this.#api, target.id, call);
    return { header: undefined };
  }

  #errors(): readonly string[] {
    const { replica } = this.#api;
    const alarms = replica.applier.alarms.raised().map(alarmText);
    if (replica.leader === noNode) return [apiErrors.noLeader.message, ...alarms];
    if (replica.stalls.stalledMs("commit") > 0) return [commitStalledText, ...alarms];
    return replica.stalls.isApplyStalled ? [applyStalledText, ...alarms] : alarms;
  }
}

/** Returns the error for the client. As in etcd, most errors of the store have the code Unknown. */
function defragmentError(outcome: DefragmentOutcome & { readonly ok: false }): ApiError {
  switch (outcome.reason) {
    case "underWay":
      return new ApiError("Unknown", "another defragmentation is under way");
    case "interrupted":
      return new ApiError("Unknown", "the store was replaced or closed during the defragmentation");
    case "noSpace": {
      const { neededBytes, availableBytes } = outcome;
      const text = `defragmentation needs ${neededBytes} bytes of free disk, ${availableBytes} are available`;
      return new ApiError("ResourceExhausted", text);
    }
    case "failed":
      return new ApiError("Unknown", `defragmentation failed: ${outcome.text}`);
  }
}
