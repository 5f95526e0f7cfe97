// Snapshots, schedules and restores as objects, and what is seen of the Jobs that work for them.
import type { SnapshotReason } from "../api/reasons.ts";
import type { RestoreSpec, RestoreStatus } from "../api/restore.ts";
import type { SnapshotSpec, SnapshotStatus } from "../api/snapshot.ts";
import type { ScheduleSpec, ScheduleStatus } from "../api/snapshot-schedule.ts";
import type { ObjectMeta } from "../kube/objects.ts";

export type StoredMeta = ObjectMeta & { readonly namespace: string; readonly uid: string };

export interface Snapshot {
  readonly metadata: StoredMeta;
  readonly spec: SnapshotSpec;
  readonly status?: SnapshotStatus;
}

export interface Schedule {
  readonly metadata: StoredMeta;
  readonly spec: ScheduleSpec;
  readonly status?: ScheduleStatus;
}

export interface Restore {
  readonly metadata: StoredMeta;
  readonly spec: RestoreSpec;
  readonly status?: RestoreStatus;
}

/** When the snapshot was started, in Unix time. An object that came back from a backup is younger than its snapshot. */
export function takenMsOf({ metadata, status }: Snapshot): number {
  const createdMs = Date.parse(metadata.creationTimestamp ?? "");
  return status?.startedAt === undefined ? createdMs : Math.min(createdMs, Date.parse(status.startedAt));
}

/** The work of a Job on an artifact. */
export type Task = "Take" | "Verify" | "Delete";

export interface Problem {
  readonly reason: SnapshotReason;
  readonly message: string;
}

export interface JobFact {
  readonly name: string;
  readonly uid: string;
  /** The uid of the snapshot that it was made for. */
  readonly ownerUid: string;
  readonly isTerminating: boolean;
  readonly outcome: "Active" | "Complete" | "Failed";
  /** Why it failed, as Kubernetes says. */
  readonly message: string;
  /** Its agent has ended, and a container that somebody else put beside it keeps the Job from ending. */
  readonly isBlockedBySidecar?: boolean;
  /** Whether a Pod of it is still there and has not ended. */
  readonly isRunning: boolean;
  /** The reason why its Pod does not run, or is not created. */
  readonly problem?: Problem;
  /** The termination message of its last Pod; undefined when no Pod with one is left. */
  readonly result: AgentResult | undefined;
}

/** The Deployment of an archiver. */
export interface ArchiverFact {
  readonly name: string;
  readonly uid: string;
  readonly resourceVersion: string;
  readonly hash: string | undefined;
  readonly hasOneReplica: boolean;
  /** The ID of the cluster that the archiver may adopt. */
  readonly adoptableClusterId: string | undefined;
  /** Why the API server rejects its Pod. */
  readonly problem: string | undefined;
}

/** A Pod of an archiver, or of a Job of 0.2.0, that has not ended. Only one of them is scheduled at a time. */
export interface ArchiverPod {
  readonly name: string;
  readonly uid: string;
  readonly ownerUid: string | undefined;
  /** Undefined for a Job's Pod. */
  readonly hash: string | undefined;
  readonly args: readonly string[];
  readonly address: string | undefined;
  /** Set while the Pod is being deleted. */
  readonly graceEndsAt: string | undefined;
  /** Why its container last exited, or does not start. */
  readonly problem: string | undefined;
}

/**
 * Whether a Job of this object can be deleted once its result is in the status. The Pod of a finished Job keeps its volumes
 * from being deleted. A Job that failed stays for a while, for its log.
 */
export function isDisposable(job: JobFact, { metadata }: Snapshot | Restore): boolean {
  return (
    job.ownerUid === metadata.uid &&
    !job.isTerminating &&
    (job.outcome === "Complete" || job.isBlockedBySidecar === true)
  );
}

/** The agent's last words. What is not what it should be counts as not said. */
export interface AgentResult {
  readonly error?: string;
  readonly artifact?: { readonly sizeBytes: number; readonly sha256: string };
  /** The path of the file below its folder, when the agent chose it as the latest. */
  readonly chosen?: { readonly name: string; readonly uri: string };
  /** The URI of the archive that the agent restored from. */
  readonly archiveUri?: string;
  /** The earlier file that an upload found instead of taking a snapshot. */
  readonly reused?: { readonly name: string; readonly takenAt: string };
  readonly warning?: string;
  readonly endpoint?: string;
  readonly clusterId?: string;
  /** The end of the log on a volume; all are 0 where no member has ever started. */
  readonly log?: { readonly lastTerm: number; readonly lastIndex: number; readonly commit: number };
  readonly verification?:
    | {
        readonly isSound: true;
        readonly revision: number;
        readonly hash: number;
        readonly totalKeys: number;
        readonly storageVersion: string;
        readonly sha256?: string;
        /** RANGE:INDEX in an archive. */
        readonly position?: string;
        /** On any timeline of an archive. */
        readonly highestRevision?: number;
        /** Why the backup would reject the login that the Job was asked to check. */
        readonly loginProblem?: string;
      }
    | { readonly isSound: false; readonly reason: string; readonly message: string };
}

/** From a container's termination message: the last line that is a JSON object. */
export function agentResultOf(message: string): AgentResult | undefined {
  for (const line of message.trim().split("\n").reverse()) {
    if (line === "") continue;
    try {
      const parsed: unknown = JSON.parse(line);
      if (typeof parsed === "object" && parsed !== null) return checkedResult(parsed as Fields);
    } catch {
      // Log lines stand around the one that counts.
    }
  }
  return undefined;
}

type Fields = Readonly<Record<string, unknown>>;

function checkedResult(given: Fields): AgentResult {
  const { error, artifact, endpoint, clusterId, verification, warning } = given;
  const { name, uri } = (artifact ?? {}) as Fields;
  const { name: reused, takenAt } = (given["reused"] ?? {}) as Fields;
  const { uri: archiveUri } = (given["archive"] ?? {}) as Fields;
  const log = checkedLog(given["log"]);
  const digest = checkedDigest(artifact);
  const checked = checkedVerification(verification);
  return {
    ...(typeof error === "string" ? { error } : {}),
    ...(digest === undefined ? {} : { artifact: digest }),
    ...(typeof name === "string" && typeof uri === "string" ? { chosen: { name, uri } } : {}),
    ...(typeof reused === "string" && typeof takenAt === "string"
      ? { reused: { name: reused, takenAt } }
      : {}),
    ...(typeof archiveUri === "string" ? { archiveUri } : {}),
    ...(typeof warning === "string" ? { warning } : {}),
    ...(typeof endpoint === "string" ? { endpoint } : {}),
    ...(typeof clusterId === "string" ? { clusterId } : {}),
    ...(log === undefined ? {} : { log }),
    ...(checked === undefined ? {} : { verification: checked }),
  };
}

function isCount(value: unknown): value is number {
  return Number.isSafeInteger(value) && Number(value) >= 0;
}

function checkedLog(given: unknown): AgentResult["log"] {
  const { lastTerm, lastIndex, commit } = (given ?? {}) as Fields;
  return isCount(lastTerm) && isCount(lastIndex) && isCount(commit)
    ? { lastTerm, lastIndex, commit }
    : undefined;
}

function checkedDigest(given: unknown): AgentResult["artifact"] {
  const { sizeBytes, sha256 } = (given ?? {}) as Fields;
  if (typeof sizeBytes !== "number" || typeof sha256 !== "string" || !/^[0-9a-f]{64}$/.test(sha256)) {
    return undefined;
  }
  return { sizeBytes, sha256 };
}

function checkedVerification(given: unknown): AgentResult["verification"] {
  const { isSound, reason, message, revision, hash, totalKeys, storageVersion, position } = (given ??
    {}) as Fields;
  if (isSound === false) return { isSound, reason: String(reason), message: String(message) };
  const numbers = [revision, hash, totalKeys];
  if (isSound !== true || !numbers.every((one) => Number.isSafeInteger(one))) return undefined;
  const [checkedRevision = 0, checkedHash = 0, checkedKeys = 0] = numbers as number[];
  const sha256 = checkedDigest(given)?.sha256;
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
