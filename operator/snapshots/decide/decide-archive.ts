// Decides the status of a cluster's continuous archive and the one next thing to do for it. The function is pure.
import type { ArchiveStatus } from "../../api/backup-spec.ts";
import { parseCron } from "../../lib/cron.ts";
import { plainLine } from "../../lib/plain-text.ts";
import { secondTime } from "../../lib/time.ts";
import type { ArchiverReport } from "../../model/archiver-report.ts";
import type { Cluster } from "../../model/objects.ts";
import type { Settings } from "../../model/observation.ts";
import { isAtLeast020 } from "../../model/releases.ts";
import type { JobFact } from "../../model/snapshot-objects.ts";
import {
  type Archived,
  type ArchiveJob,
  archiveIn,
  archiverJobOf,
  dueMsOfJob,
  rehearsalJobOf,
} from "../../render/archive.ts";
import { uriOfSource } from "../../render/artifact.ts";

export interface ArchiveObservation {
  readonly nowMs: number;
  readonly cluster: Cluster;
  readonly settings: Settings;
  /** The Jobs of the archive that the cluster owns. */
  readonly jobs: readonly JobFact[];
  /** The last status that was decided. The cluster's own may be older. */
  readonly before: ArchiveStatus | undefined;
  /** Undefined if no archiver has responded. */
  readonly report: ArchiverReport | undefined;
}

export type ArchiveAction =
  | { readonly kind: "CreateJob"; readonly job: ArchiveJob }
  | { readonly kind: "DeleteJob"; readonly name: string; readonly uid: string };

export interface ArchiveDecision {
  readonly status: ArchiveStatus | undefined;
  readonly action: ArchiveAction | undefined;
}

interface Step {
  readonly action?: ArchiveAction | undefined;
  readonly message?: string | undefined;
}

export function decideArchive(observation: ArchiveObservation): ArchiveDecision {
  const { cluster, settings, report, nowMs } = observation;
  const jobs = observation.jobs.filter(({ isTerminating }) => !isTerminating);
  const spec = cluster.spec.backup?.continuous;
  const mayAct = !cluster.spec.paused && cluster.metadata.deletionTimestamp === undefined;
  if (spec === undefined) return { status: undefined, action: mayAct ? deletionOf(jobs[0]) : undefined };
  const archived = { cluster, spec, settings };
  const uri = uriOfSource(archiveIn(spec.destination, cluster.metadata));
  const { message: _, ...before } =
    observation.before?.uri === uri ? observation.before : { uri, enabledAt: secondTime(nowMs), message: "" };
  const { problems: __, ...reported } = report ?? {};
  const known: ArchiveStatus = { ...before, ...reported };
  const status = { ...known, ...rehearsalRecordOf(archived, jobs, known, nowMs) };
  const archiver = stepOfArchiver(archived, jobs, report);
  const rehearsal = stepOfRehearsal(archived, jobs, status, nowMs);
  const message = archiver.message ?? rehearsal.message;
  return {
    status: message === undefined ? status : withMessage(status, message),
    action: mayAct ? (archiver.action ?? rehearsal.action) : undefined,
  };
}

export function withMessage(status: ArchiveStatus, message: string): ArchiveStatus {
  return { ...status, message: shortened(message) };
}

function shortened(message: string): string {
  return plainLine(message).slice(0, 1_024);
}

function deletionOf(job: JobFact | undefined): ArchiveAction | undefined {
  return job && { kind: "DeleteJob", name: job.name, uid: job.uid };
}

/** Returns why no Job is to run. */
function reasonToRest({ spec, status }: Cluster): string | undefined {
  if (!isAtLeast020(spec.version))
    return `an archive needs etcdlike 0.2.0 or newer, but spec.version is ${spec.version}`;
  if (spec.replicas === 0 && (status?.readyReplicas ?? 0) === 0) return "the cluster is hibernated";
  return status?.clusterId === undefined ? "waiting for the cluster to be formed" : undefined;
}

function stepOfArchiver(
  archived: Archived,
  jobs: readonly JobFact[],
  report: ArchiverReport | undefined,
): Step {
  const { cluster } = archived;
  const archivers = jobs.filter(({ name }) => dueMsOfJob(cluster, name) === undefined);
  const reason = reasonToRest(cluster);
  if (reason !== undefined) return { action: deletionOf(archivers[0]), message: reason };
  const wanted = archiverJobOf(archived);
  const starting = "starting the archiver";
  // An archiver that was evicted exits with 0, which completes its Job.
  const outdated = archivers.find(({ name, outcome }) => name !== wanted.name || outcome !== "Active");
  if (outdated !== undefined) return { action: deletionOf(outdated), message: starting };
  const [job] = archivers;
  if (job === undefined) return { action: { kind: "CreateJob", job: wanted }, message: starting };
  if (report !== undefined) return { message: report.problems.join("; ") || undefined };
  const why = job.lastError ?? job.problem?.message ?? `see the logs of Job ${job.name}`;
  return { message: `the archiver does not respond: ${why}` };
}

/** Returns the result of the newest rehearsal that has finished since the recorded one. */
function rehearsalRecordOf(
  { cluster }: Archived,
  jobs: readonly JobFact[],
  { rehearsal, enabledAt }: ArchiveStatus,
  nowMs: number,
): Pick<ArchiveStatus, "rehearsal"> {
  const dueMsOf = ({ name }: JobFact) => dueMsOfJob(cluster, name) ?? 0;
  const job = jobs
    .filter(
      (one) => one.outcome !== "Active" && dueMsOf(one) > Date.parse(rehearsal?.scheduledAt ?? enabledAt),
    )
    .sort((a, b) => dueMsOf(a) - dueMsOf(b))
    .at(-1);
  if (job === undefined) return {};
  const { verification, error } = job.result ?? {};
  const message =
    verification?.isSound === true
      ? `revision ${verification.revision} was restored with the cluster's KV hash, ${verification.hash}`
      : (verification?.message ?? error ?? (job.message || "the Job ended without a result"));
  const result = verification?.isSound === true ? "Succeeded" : "Failed";
  return {
    rehearsal: {
      scheduledAt: secondTime(dueMsOf(job)),
      completedAt: secondTime(nowMs),
      result,
      message: shortened(message),
    },
  };
}

function stepOfRehearsal(
  archived: Archived,
  jobs: readonly JobFact[],
  status: ArchiveStatus,
  nowMs: number,
): Step {
  const { cluster, spec } = archived;
  const rehearsals = jobs.filter(({ name }) => dueMsOfJob(cluster, name) !== undefined);
  // A Job goes only when the cluster's status has its result. One that failed stays for a while, for its log.
  const storedMs = Date.parse(cluster.status?.archive?.rehearsal?.scheduledAt ?? "");
  const spent = rehearsals.find(
    ({ name, outcome, isHeldUp }) =>
      (outcome === "Complete" || isHeldUp === true) && (dueMsOfJob(cluster, name) ?? 0) <= storedMs,
  );
  if (spent !== undefined) return { action: deletionOf(spent) };
  if (spec.rehearsal === undefined) return {};
  const cron = parseCron(spec.rehearsal.schedule, spec.rehearsal.timeZone);
  if (!cron.ok) return { message: `rehearsal.schedule is invalid: ${cron.message}` };
  const active = rehearsals.find(({ outcome }) => outcome === "Active");
  if (active !== undefined)
    return { message: active.problem && `the rehearsal does not run: ${active.problem.message}` };
  const dueMs = cron.schedule.lastAt(nowMs) ?? 0;
  const isDue = dueMs > Date.parse(status.rehearsal?.scheduledAt ?? status.enabledAt);
  const isPossible =
    reasonToRest(cluster) === undefined &&
    status.firstRecoverableTime !== undefined &&
    cluster.status?.operation?.type !== "Restore";
  return isDue && isPossible ? { action: { kind: "CreateJob", job: rehearsalJobOf(archived, dueMs) } } : {};
}
