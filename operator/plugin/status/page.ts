// The status page, as data for `-o json` and as lines of text. Pure.

import type { ArchiveStatus } from "../../api/backup-spec.ts";
import type { ClusterStatus, MemberStatus } from "../../api/cluster-status.ts";
import type { Migration } from "../../api/migration-status.ts";
import type { CertificateStatus } from "../../api/tls-status.ts";
import type { Cluster } from "../../model/objects.ts";
import { tooOldConditionOf } from "../../model/releases.ts";
import { restoredDataText } from "../../model/restored-data.ts";
import { bytesText, durationText, tableLines, timeText } from "../text.ts";
import { conditionOf, type Problem, quotaBytesOf, type StatusFacts } from "./facts.ts";
import { problemsOf } from "./problems.ts";

/** The data that `kubectl etcdlike status` shows. Times are RFC 3339, and missing values are null. */
export interface StatusPage {
  readonly namespace: string;
  readonly name: string;
  readonly state:
    | "Healthy"
    | "Progressing"
    | "Degraded"
    | "Unavailable"
    | "Hibernated"
    | "Starting"
    | "Paused"
    | "Unknown";
  readonly problems: readonly Problem[];
  /** The operator's current activity, or what it is waiting for. */
  readonly activity: string;
  readonly release: string | null;
  readonly etcdVersion: string | null;
  readonly quorum: string | null;
  readonly quotaBytes: number;
  readonly members: readonly MemberStatus[];
  /** status.migration, with the goal from the spec. */
  readonly migration: (Migration & { readonly goal: string | null }) | null;
  readonly restoredData: NonNullable<ClusterStatus["restoredData"]> | null;
  readonly lastBackup: NonNullable<ClusterStatus["lastBackup"]> | null;
  readonly nextBackupAt: string | null;
  readonly archive: ArchiveStatus | null;
  readonly certificates: readonly CertificateStatus[];
  /** The errors that prevented some checks. */
  readonly unchecked: readonly string[];
}

export function pageOf(facts: StatusFacts): StatusPage {
  const { cluster, schedules, listErrors } = facts;
  const { metadata, spec, status = {} } = cluster;
  const problems = problemsOf(facts);
  return {
    namespace: metadata.namespace,
    name: metadata.name,
    state: stateOf(cluster, problems),
    problems,
    activity: activityOf(facts),
    release: status.currentRelease ?? null,
    etcdVersion: status.currentVersion ?? null,
    quorum: status.quorum ?? null,
    quotaBytes: quotaBytesOf(cluster),
    // Nobody checks the members of a cluster that is left alone.
    members: tooOldConditionOf(cluster) === undefined ? (status.members ?? []) : [],
    migration: status.migration
      ? { ...status.migration, goal: spec.bootstrap?.migrateFrom?.goal ?? null }
      : null,
    restoredData: status.restoredData ?? null,
    lastBackup: status.lastBackup ?? null,
    nextBackupAt: schedules.flatMap((one) => one.status?.nextScheduleTime ?? []).sort()[0] ?? null,
    archive: status.archive ?? null,
    certificates: status.certificates ?? [],
    unchecked: [...listErrors].map(([plural, why]) => `${plural}: ${why}`),
  };
}

function stateOf(cluster: Cluster, problems: readonly Problem[]): StatusPage["state"] {
  const has = (wanted: string) =>
    problems.some(({ code, severity }) => code === wanted || severity === wanted);
  if (tooOldConditionOf(cluster) !== undefined) return "Unknown";
  if (has("OperatorSilent") || has("MembersUnreachable") || has("LoginRefused")) return "Unknown";
  if (has("Hibernated")) return "Hibernated";
  if (has("MigrationPaused") && !has("Warning") && !has("Critical")) return "Paused";
  if (conditionOf(cluster, "Available")?.reason === "Bootstrapping" || has("Restarting")) return "Starting";
  if (has("Critical")) return "Unavailable";
  if (has("Warning")) return "Degraded";
  return isClusterReady(cluster) ? "Healthy" : "Progressing";
}

/** Returns whether the Ready condition is true for the current generation of the spec. */
export function isClusterReady(cluster: Cluster): boolean {
  const { status, observedGeneration } = conditionOf(cluster, "Ready") ?? {};
  return status === "True" && observedGeneration === cluster.metadata.generation;
}

/** Returns what the operator is doing to the cluster, or waiting for. */
export function progressOf(cluster: Cluster): string {
  const { reason, message, observedGeneration } = conditionOf(cluster, "Progressing") ?? {};
  if (observedGeneration !== cluster.metadata.generation)
    return "The operator has not seen the latest spec yet";
  if (cluster.spec.paused) return "Paused";
  return reason === "Idle" ? "Idle" : `${reason}: ${message}`;
}

function activityOf({ cluster, restores, nowMs }: StatusFacts): string {
  const { operation } = cluster.status ?? {};
  if (operation !== undefined)
    return `${progressOf(cluster)} (for ${durationText(nowMs - Date.parse(operation.startedAt))})`;
  const restore = restores.find(({ status }) => status?.phase !== "Succeeded" && status?.phase !== "Failed");
  if (restore === undefined) return progressOf(cluster);
  const message = conditionOf(restore, "Complete")?.message ?? "pending";
  return `${progressOf(cluster)}; EtcdLikeRestore ${restore.metadata.name} will replace the data: ${message}`;
}

export function pageLines(page: StatusPage, nowMs: number): readonly string[] {
  const { restoredData, lastBackup, nextBackupAt, certificates, migration } = page;
  const [, healthy, needed, spare] = /^(\d+)\/(\d+) \(\+(\d+)\)$/.exec(page.quorum ?? "") ?? [];
  const certificateRow = (plane: CertificateStatus["plane"]) => [
    `${plane} TLS:`,
    certificateText(
      certificates.find((one) => one.plane === plane),
      nowMs,
    ),
  ];
  const caveat = page.problems.some(({ code }) => code === "QuorumOnOneNode") ? ", but not every node" : "";
  const summary = tableLines([
    ["Cluster:", `${page.namespace}/${page.name}`],
    ["State:", page.state],
    [
      "Version:",
      page.release === null
        ? undefined
        : `etcdlike ${page.release}, compatible with etcd ${page.etcdVersion}`,
    ],
    [
      "Voters:",
      healthy && `${healthy} healthy, ${needed} needed for quorum, ${spare} more may fail${caveat}`,
    ],
    ["Operator:", page.activity],
    ...(migration === null ? [] : [["Migration:", migrationText(migration, nowMs)]]),
    ...(restoredData === null ? [] : [["Restored:", restoredDataText(restoredData)]]),
    [
      "Last good backup:",
      lastBackup === null
        ? "none"
        : `${lastBackup.name}, revision ${lastBackup.revision}, ${timeText(lastBackup.takenAt, nowMs)}`,
    ],
    ...(nextBackupAt === null ? [] : [["Next backup:", timeText(nextBackupAt, nowMs)]]),
    ["Recovery window:", windowText(page.archive, nowMs)],
    certificateRow("Peer"),
    certificateRow("Client"),
  ]);
  const members = titledTable(
    [
      "MEMBER",
      "ROLE",
      "HEALTH",
      "FOR",
      "NODE",
      "RELEASE",
      "SIZE",
      "IN USE",
      `OF ${bytesText(page.quotaBytes)}`,
    ],
    page.members.map(({ name, role, health, since, nodeName, release, dbSizeBytes, dbInUseBytes }) => [
      ...[name, role, health, durationText(nowMs - Date.parse(since)), nodeName, release],
      ...[dbSizeBytes, dbInUseBytes].map((bytes) => (bytes === undefined ? undefined : bytesText(bytes))),
      dbSizeBytes === undefined ? undefined : `${Math.round((100 * dbSizeBytes) / page.quotaBytes)}%`,
    ]),
  );
  const problems = page.problems.flatMap(({ severity, cause, advice }) => [
    "",
    `${severity}: ${cause.replace(/\.?$/, ".")}`,
    ...advice.map((text) => `  - ${text}`),
  ]);
  return [
    ...summary,
    ...members,
    ...(migration === null || migration.phase === "Completed" ? [] : migrationLines(migration, nowMs)),
    ...timelineLines(page.archive),
    ...(problems.length === 0 ? ["", "No problems found."] : problems),
    ...page.unchecked.flatMap((text, i) => [...(i === 0 ? [""] : []), `Not checked: ${text}`]),
  ];
}

function migrationText({ phase, since, goal }: NonNullable<StatusPage["migration"]>, nowMs: number): string {
  if (phase === "Completed") return `Completed at ${timeText(since, nowMs)}`;
  return `${phase} for ${durationText(nowMs - Date.parse(since))}, goal ${goal ?? "unset"}`;
}

function migrationLines({ checks = [], members = [] }: Migration, nowMs: number): readonly string[] {
  const results = checks.map(({ name, passed, message }) => [name, passed ? "passed" : "FAILED", message]);
  const sources = members.map(({ name, peerUrls, leftAt }) => [
    name,
    peerUrls.join(),
    leftAt && timeText(leftAt, nowMs),
  ]);
  return [
    ...titledTable(["CHECK", "RESULT", "DETAILS"], results),
    ...titledTable(["SOURCE MEMBER", "PEER URL", "REMOVED"], sources),
  ];
}

/** Returns an empty line and the table, or nothing without rows. */
function titledTable(titles: readonly string[], rows: Parameters<typeof tableLines>[0]): readonly string[] {
  return rows.length === 0 ? [] : ["", ...tableLines([titles, ...rows])];
}

/** Returns an empty line and a table of the archive's restorable ranges and gaps. */
export function timelineLines(archive: ArchiveStatus | null): readonly string[] {
  const { ranges = [] } = archive ?? {};
  const rows = ranges.flatMap(({ timeline, parentTimeline, clusterId, first, last }, i) => {
    const earlier = ranges.slice(0, i).findLast((one) => one.timeline === timeline);
    const cells = [timeline, parentTimeline, clusterId];
    const gap = earlier && [...cells, earlier.last.time, first.time, "gap: cannot be restored"];
    const row = [...cells, first.time, last.time, `${first.revision} to ${last.revision}`];
    return gap === undefined ? [row] : [gap, row];
  });
  return titledTable(["TIMELINE", "PARENT", "CLUSTER ID", "FROM", "TO", "REVISIONS"], rows);
}

export function windowText(archive: ArchiveStatus | null, nowMs: number): string {
  if (archive === null) return "none (spec.backup.continuous is not set)";
  const { firstRecoverableTime: first, lastRecoverableTime: last } = archive;
  if (last === undefined && archive.otherCluster) return "none: the location belongs to another cluster";
  if (first === undefined || last === undefined) return "none yet: the archive has no base snapshot";
  return `${timeText(first, nowMs)} to ${timeText(last, nowMs)}`;
}

function certificateText(plane: CertificateStatus | undefined, nowMs: number): string {
  if (plane === undefined) return "off";
  const { source, expiresAt, authorityPhase = "Steady", message } = plane;
  return [
    expiresAt === undefined ? "no certificate yet" : `valid until ${timeText(expiresAt, nowMs)}`,
    source === "Auto" ? "renewed by the operator" : "from your Secret",
    ...(authorityPhase === "Steady" ? [] : [`CA rotation in phase ${authorityPhase}`]),
    ...(message === undefined ? [] : [message]),
  ].join(", ");
}
