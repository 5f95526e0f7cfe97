// Decides the status of a cluster's continuous archive and the single next action for it. The function is pure.
import type { ArchiveStatus } from "../../api/backup-spec.ts";
import { parseCron } from "../../lib/cron.ts";
import { secondTime } from "../../lib/time.ts";
import { toStatusText } from "../../model/archiver-report.ts";
import type { Cluster } from "../../model/objects.ts";
import type { Settings } from "../../model/observation.ts";
import type { JobFact } from "../../model/snapshot-objects.ts";
import { type ArchiveConfig, archiveIn, dueMsOfJob, rehearsalJobOf } from "../../render/archive.ts";
import { uriOfSource } from "../../render/artifact.ts";
import { adoptableClusterIdOf, nextStatus, problemOfKey } from "./archive-status.ts";
import {
  type ArchiveAction,
  type ArchiveMessage,
  type ArchiverObservation,
  decideArchiver,
  deletionOf,
  notRunning,
  type Step,
} from "./decide-archiver.ts";

export interface ArchiveObservation extends ArchiverObservation {
  readonly cluster: Cluster;
  readonly settings: Settings;
  /** The rehearsal Jobs that are not being deleted. */
  readonly jobs: readonly JobFact[];
  /** The archive status from the previous reconcile. The copy in the cluster's status may be older. */
  readonly before: ArchiveStatus | undefined;
  /** The public keys of the encryption.identitySecretRef Secret, or an error message; undefined if the field is unset. */
  readonly publicKeys: readonly string[] | string | undefined;
}

export interface ArchiveDecision {
  readonly status: ArchiveStatus | undefined;
  readonly action: ArchiveAction | undefined;
  /** The new cluster ID that the archiver must switch to. */
  readonly adoptableClusterId?: string | undefined;
}

export function decideArchive(observation: ArchiveObservation): ArchiveDecision {
  const { cluster, settings, report, nowMs, jobs, deployment } = observation;
  const spec = cluster.spec.backup?.continuous;
  const mayAct = !cluster.spec.paused && cluster.metadata.deletionTimestamp === undefined;
  if (spec === undefined) {
    const action = deletionOf("deployment", deployment) ?? deletionOf("job", jobs[0]);
    return { status: undefined, action: mayAct ? action : undefined };
  }
  const config = { cluster, spec, settings };
  const uri = uriOfSource(archiveIn(spec.destination, cluster.metadata));
  const before = observation.before?.uri === uri ? observation.before : { uri, enabledAt: secondTime(nowMs) };
  const input = { nowMs, clusterId: cluster.status?.clusterId, before, report };
  const known = { ...nextStatus(input), ...keyStatusOf(config, observation) };
  const own = jobs.filter(({ ownerUid }) => ownerUid === cluster.metadata.uid);
  const status = { ...known, ...rehearsalStatusOf(config, own, known, nowMs) };
  const [reason, adoptableClusterId] = [reasonNotToRun(cluster), adoptableClusterIdOf(input, status)];
  const archiver =
    reason === undefined
      ? decideArchiver(config, observation, adoptableClusterId)
      : { action: deletionOf("deployment", deployment), report: notRunning(reason) };
  const rehearsal = decideRehearsal(config, own, status, nowMs);
  const message = archiver.report ?? rehearsal.report;
  return {
    status: message === undefined ? status : withMessage(status, message),
    action: mayAct ? (archiver.action ?? rehearsal.action) : undefined,
    adoptableClusterId,
  };
}

export function withMessage(status: ArchiveStatus, { cause, message }: ArchiveMessage): ArchiveStatus {
  return { ...status, cause, message: toStatusText(message) };
}

function keyStatusOf(
  { spec: { encryption } }: ArchiveConfig,
  { publicKeys, report }: ArchiveObservation,
): Pick<ArchiveStatus, "keyProblem"> {
  if (publicKeys === undefined) return {};
  const stored = report?.foreignCluster === undefined ? (report?.recipients ?? []) : [];
  const problem =
    typeof publicKeys === "string"
      ? publicKeys
      : problemOfKey(publicKeys, { wanted: encryption?.recipients ?? [], stored });
  if (problem === undefined) return {};
  return {
    keyProblem: toStatusText(`the identity in Secret ${encryption?.identitySecretRef?.name} ${problem}`),
  };
}

/** Returns why neither the archiver nor a rehearsal may run. */
function reasonNotToRun({ spec, status }: Cluster): string | undefined {
  if (spec.replicas === 0 && (status?.readyReplicas ?? 0) === 0) return "the cluster is hibernated";
  return status?.clusterId === undefined ? "waiting for the cluster to be formed" : undefined;
}

/** Returns the result of the newest finished rehearsal Job, unless the status already has it. */
function rehearsalStatusOf(
  { cluster }: ArchiveConfig,
  jobs: readonly JobFact[],
  { rehearsal, enabledAt }: ArchiveStatus,
  nowMs: number,
): Pick<ArchiveStatus, "rehearsal"> {
  const dueMsOf = ({ name }: JobFact) => dueMsOfJob(cluster, name);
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
      message: toStatusText(message),
    },
  };
}

function decideRehearsal(
  config: ArchiveConfig,
  jobs: readonly JobFact[],
  status: ArchiveStatus,
  nowMs: number,
): Step {
  const { cluster, spec } = config;
  // A Job is only deleted once the cluster's status has its result. A failed Job is kept for a while for its logs.
  const storedMs = Date.parse(cluster.status?.archive?.rehearsal?.scheduledAt ?? "");
  const disposable = jobs.find(
    ({ name, outcome }) => outcome === "Complete" && dueMsOfJob(cluster, name) <= storedMs,
  );
  if (disposable !== undefined) return { action: deletionOf("job", disposable) };
  if (spec.rehearsal === undefined) return {};
  const blocked = (message: string): Step => ({ report: { cause: "RehearsalNotRunning", message } });
  const cron = parseCron(spec.rehearsal.schedule, spec.rehearsal.timeZone);
  if (!cron.ok) return blocked(`rehearsal.schedule is invalid: ${cron.message}`);
  const active = jobs.find(({ outcome }) => outcome === "Active");
  if (active !== undefined)
    return active.problem ? blocked(`the rehearsal does not run: ${active.problem.message}`) : {};
  const dueMs = cron.schedule.lastAt(nowMs) ?? 0;
  const isDue = dueMs > Date.parse(status.rehearsal?.scheduledAt ?? status.enabledAt);
  const isPossible =
    reasonNotToRun(cluster) === undefined &&
    status.firstRecoverableTime !== undefined &&
    status.otherCluster === undefined &&
    cluster.status?.operation?.type !== "Restore";
  return isDue && isPossible ? { action: { kind: "CreateJob", job: rehearsalJobOf(config, dueMs) } } : {};
}
