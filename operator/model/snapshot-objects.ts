// The types of snapshots, schedules and restores, and the observed state of their Jobs.
import { isLineage, type Lineage, type TimelineSummary } from "../../node/common/lineage.ts";
import { damagedSnapshotsMax, otherTimelinesMax, type RestoredData } from "../api/backup-records.ts";
import type { SnapshotReason } from "../api/reasons.ts";
import type { RestoreSpec, RestoreStatus } from "../api/restore.ts";
import type { SnapshotSpec, SnapshotStatus } from "../api/snapshot.ts";
import type { ScheduleSpec, ScheduleStatus } from "../api/snapshot-schedule.ts";
import { secondTime } from "../lib/time.ts";
import { definedOf } from "./defined.ts";
import type { CustomResource, StoredMeta } from "./objects.ts";

export type { StoredMeta };

export type Snapshot = CustomResource<SnapshotSpec, SnapshotStatus, StoredMeta>;
export type Schedule = CustomResource<ScheduleSpec, ScheduleStatus, StoredMeta>;
export type Restore = CustomResource<RestoreSpec, RestoreStatus, StoredMeta>;

/** Whether a snapshot or a restore with this status has reached a final phase. */
export function hasEnded(status: SnapshotStatus | RestoreStatus | undefined): boolean {
  return status?.phase === "Succeeded" || status?.phase === "Failed";
}

/** Whether the restore was created before anyone deleted the snapshot, so that the snapshot's file is kept for it. */
export function precedesDeletion(restore: Pick<Restore, "metadata">, { metadata }: Snapshot): boolean {
  const deletedMs = Date.parse(metadata.deletionTimestamp ?? "");
  return !(deletedMs <= Date.parse(restore.metadata.creationTimestamp ?? ""));
}

/** Returns when the snapshot was taken, in Unix ms. creationTimestamp is too late if the object was recreated. */
export function takenMsOf({ metadata, status }: Snapshot): number {
  const createdMs = Date.parse(metadata.creationTimestamp ?? "");
  return status?.startedAt === undefined ? createdMs : Math.min(createdMs, Date.parse(status.startedAt));
}

/** What a Job does with a snapshot file. */
export type Task = "Take" | "Verify" | "Delete";

export interface Problem {
  readonly reason: SnapshotReason;
  readonly message: string;
}

export interface JobFact {
  readonly name: string;
  readonly uid: string;
  /** The UID of the object that the Job was created for. */
  readonly ownerUid: string;
  readonly isTerminating: boolean;
  /** A Job is Complete as soon as one of its agents has succeeded, whatever the Pod's other containers do. */
  readonly outcome: "Active" | "Complete" | "Failed";
  /** Why the Job failed: the cause of its last failed attempt if a Pod shows it, and the limit that it reached. */
  readonly message: string;
  /** Whether the Job has a Pod that has not terminated. */
  readonly isRunning: boolean;
  /** Why the Job's Pod does not run, or is not created. */
  readonly problem?: Problem;
  /** The termination message of the Job's last Pod; undefined if no Pod with one is left. */
  readonly result: AgentResult | undefined;
}

/** Returns why a Job that has ended gave no usable result, if another Job would not give one either. */
export function errorOf({ outcome, message, result }: JobFact): string | undefined {
  return outcome === "Failed" ? message : result?.error;
}

/** The Deployment of an archiver. */
export interface ArchiverFact {
  readonly name: string;
  readonly uid: string;
  readonly resourceVersion: string;
  readonly hash: string | undefined;
  readonly image: string;
  readonly hasOneReplica: boolean;
  /** The ID of the cluster that the archiver may adopt as the source of its archive. */
  readonly adoptableClusterId: string | undefined;
  /** Why the API server rejects the archiver's Pod. */
  readonly problem: string | undefined;
}

/** A pending or running archiver Pod. Only one is scheduled at a time. */
export interface ArchiverPod {
  readonly name: string;
  readonly uid: string;
  /** The Pod's template hash. */
  readonly hash: string | undefined;
  readonly address: string | undefined;
  /** The end of the grace period, set while the Pod is being deleted. */
  readonly graceEndsAt: string | undefined;
  /** Why the Pod's container last exited, or does not start. */
  readonly problem: string | undefined;
}

/**
 * Whether the Job can be deleted once its result is in the status. A finished Job's Pod blocks the deletion of its PVCs. A failed
 * Job is kept for a while for its logs.
 */
export function isDisposable(job: JobFact, { metadata }: Snapshot | Restore): boolean {
  return job.ownerUid === metadata.uid && !job.isTerminating && job.outcome === "Complete";
}

/** The termination message of a snapshot or restore container (the agent). Invalid fields are treated as absent. */
export interface AgentResult {
  readonly error?: string;
  readonly artifact?: { readonly sizeBytes: number; readonly sha256: string };
  /** The file that the agent chose as the latest snapshot. `name` is relative to the snapshots' directory. */
  readonly chosen?: { readonly name: string; readonly uri: string };
  /** The URI of the archive that the agent restored from. */
  readonly archiveUri?: string;
  /** An existing snapshot file that the Job reused instead of taking a new snapshot. */
  readonly reused?: { readonly name: string; readonly takenAt: string };
  readonly warning?: string;
  readonly endpoint?: string;
  readonly clusterId?: string;
  /** The lineage of the snapshot that was taken, or of the backup that was restored. */
  readonly lineage?: Lineage;
  /** The timeline of the snapshot that was taken. */
  readonly timeline?: string;
  /** The other tips beside the snapshot that was taken. With an error, those that `latest` cannot choose from. */
  readonly timelines?: readonly TimelineSummary[];
  /** The number of older files beside the snapshot whose timeline is unknown. */
  readonly filesWithoutManifest?: number;
  /** The backup that was restored or verified. */
  readonly backup?: RestoredData;
  /** The backup was not restored, because it exceeds the maximum age. */
  readonly isTooOld?: true;
  /** Why the record of a successful restore could not be written to the storage. */
  readonly recordError?: string;
  /** The names of the snapshot files that the agent has found damaged, without their directory. */
  readonly damaged?: readonly string[];
  /** The names of files that `latest` has skipped, because they lack a manifest that says that they are verified. */
  readonly unverified?: readonly string[];
  /** The member starts empty, because its location has no file. */
  readonly hasNoBackup?: true;
  /** The last Raft log position on a volume. All values are 0 if no member has ever started on it. */
  readonly log?: { readonly lastTerm: number; readonly lastIndex: number; readonly commit: number };
  readonly verification?:
    | {
        readonly isSound: true;
        readonly revision: number;
        readonly hash: number;
        readonly totalKeys: number;
        readonly storageVersion: string;
        readonly sha256?: string;
        /** The position in an archive, as RANGE:INDEX. */
        readonly position?: string;
        /** The highest revision on any timeline of an archive. */
        readonly highestRevision?: number;
        /** Why the operator's login would fail after restoring this backup, if the Job was asked to check it. */
        readonly loginProblem?: string;
      }
    | { readonly isSound: false; readonly reason: string; readonly message: string };
}

/** Parses the last line of a container's termination message that is a JSON object. */
export function agentResultOf(message: string): AgentResult | undefined {
  for (const line of message.trim().split("\n").reverse()) {
    if (line === "") continue;
    try {
      const parsed: unknown = JSON.parse(line);
      if (typeof parsed === "object" && parsed !== null) return parseResult(parsed as Fields);
    } catch {
      // The message may also have log lines.
    }
  }
  return undefined;
}

type Fields = Readonly<Record<string, unknown>>;

function parseResult(given: Fields): AgentResult {
  const { error, artifact, endpoint, clusterId, verification, warning, timeline, filesWithoutManifest } =
    given;
  const { name, uri } = (artifact ?? {}) as Fields;
  const { name: reused, takenAt } = (given["reused"] ?? {}) as Fields;
  const { uri: archiveUri } = (given["archive"] ?? {}) as Fields;
  return definedOf({
    error: stringOf(error),
    artifact: parseDigest(artifact),
    chosen: typeof name === "string" && typeof uri === "string" ? { name, uri } : undefined,
    reused: typeof reused === "string" && typeof takenAt === "string" ? { name: reused, takenAt } : undefined,
    archiveUri: stringOf(archiveUri),
    warning: stringOf(warning),
    endpoint: stringOf(endpoint),
    clusterId: stringOf(clusterId),
    lineage: isLineage(given["lineage"]) ? given["lineage"] : undefined,
    timeline: isId(timeline) ? timeline : undefined,
    // An agent of 0.6.0 reports them as `histories`.
    timelines: parseList(given["timelines"] ?? given["histories"], otherTimelinesMax, parseTimeline),
    filesWithoutManifest: isCount(filesWithoutManifest) ? filesWithoutManifest : undefined,
    backup: parseBackup(given["backup"]),
    isTooOld: given["isTooOld"] === true || undefined,
    recordError: stringOf(given["recordError"])?.slice(0, 1_024),
    damaged: parseFileNames(given["damaged"]),
    unverified: parseFileNames(given["unverified"]),
    hasNoBackup: given["reason"] === "NoBackup" || undefined,
    log: parseLogPosition(given["log"]),
    verification: parseVerification(verification),
  });
}

function stringOf(value: unknown): string | undefined {
  return typeof value === "string" ? value : undefined;
}

function isCount(value: unknown): value is number {
  return Number.isSafeInteger(value) && Number(value) >= 0;
}

/** Returns the first valid items, or undefined if there is no list. */
function parseList<T>(given: unknown, countMax: number, parse: (item: unknown) => T | undefined) {
  return Array.isArray(given) ? given.flatMap((item) => parse(item) ?? []).slice(0, countMax) : undefined;
}

function parseFileNames(given: unknown): readonly string[] | undefined {
  const names = parseList(given, damagedSnapshotsMax, (file) => stringOf(file)?.slice(0, 253));
  return names?.length === 0 ? undefined : names;
}

function isId(value: unknown): value is string {
  return isLineage([value]);
}

function parseTimeline(given: unknown): TimelineSummary | undefined {
  const { id, cluster, snapshots } = (given ?? {}) as Fields;
  const { takenAt, ...content } = parseBackup(given) ?? {};
  if (!isId(id) || !isCount(snapshots) || takenAt === undefined) return undefined;
  const name = typeof cluster === "string" && { cluster: cluster.slice(0, 253) };
  return { id, ...name, snapshots, takenAt, ...content };
}

function parseBackup(given: unknown): RestoredData | undefined {
  if (typeof given !== "object" || given === null) return undefined;
  const { takenAt, revision, totalKeys } = given as Fields;
  // The API server only accepts four-digit years.
  const takenMs = typeof takenAt === "string" && /^\d{4}-/.test(takenAt) ? Date.parse(takenAt) : Number.NaN;
  return {
    ...(!Number.isNaN(takenMs) && { takenAt: secondTime(takenMs) }),
    ...(isCount(revision) && { revision }),
    ...(isCount(totalKeys) && { totalKeys }),
  };
}

function parseLogPosition(given: unknown): AgentResult["log"] {
  const { lastTerm, lastIndex, commit } = (given ?? {}) as Fields;
  return isCount(lastTerm) && isCount(lastIndex) && isCount(commit)
    ? { lastTerm, lastIndex, commit }
    : undefined;
}

function parseDigest(given: unknown): AgentResult["artifact"] {
  const { sizeBytes, sha256 } = (given ?? {}) as Fields;
  if (typeof sizeBytes !== "number" || typeof sha256 !== "string" || !/^[0-9a-f]{64}$/.test(sha256)) {
    return undefined;
  }
  return { sizeBytes, sha256 };
}

function parseVerification(given: unknown): AgentResult["verification"] {
  const { isSound, reason, message, revision, hash, totalKeys, storageVersion, position } = (given ??
    {}) as Fields;
  if (isSound === false) return { isSound, reason: String(reason), message: String(message) };
  const numbers = [revision, hash, totalKeys];
  if (isSound !== true || !numbers.every((one) => Number.isSafeInteger(one))) return undefined;
  const [checkedRevision = 0, checkedHash = 0, checkedKeys = 0] = numbers as number[];
  const sha256 = parseDigest(given)?.sha256;
  const { highestRevision, loginProblem } = given as Fields;
  return {
    isSound,
    ...(sha256 === undefined ? {} : { sha256 }),
    ...(typeof position === "string" && /^\d{1,6}:\d{1,16}$/.test(position) ? { position } : {}),
    ...(isCount(highestRevision) ? { highestRevision } : {}),
    ...(typeof loginProblem === "string" ? { loginProblem } : {}),
    revision: checkedRevision,
    hash: checkedHash,
    totalKeys: checkedKeys,
    storageVersion: String(storageVersion),
  };
}
