// Finds the problems that prevent a cluster from having a recent backup.

import { alerts } from "../../../node/common/alerts.ts";
import { labels, resources } from "../../api/group.ts";
import { isWithin } from "../../lib/time.ts";
import { adviceOn, adviceOnReason } from "../../model/advice.ts";
import { causeOfRejectedPod } from "../../model/causes.ts";
import type { Cluster } from "../../model/objects.ts";
import { type Snapshot, takenMsOf } from "../../model/snapshot-objects.ts";
import { durationText, sentenceOf, timeText } from "../text.ts";
import {
  commandText,
  conditionOf,
  failureOf,
  newestFirst,
  notice,
  type Problem,
  type StatusFacts,
  warning,
} from "./facts.ts";

/** Advice for each reason of the ArchiveReady condition. */
const remedies: Readonly<Record<string, string>> = {
  NotRestorable: "Wait for the archiver's next base snapshot, or correct the failure that the cause names.",
  KeyUnfit: "Put the private keys of all base snapshots into that Secret.",
  LocationInUse: "If the other cluster still exists, give one of the two another destination.",
};

export function* backupProblems(facts: StatusFacts): Generator<Problem> {
  const { cluster, schedules, nowMs, listErrors } = facts;
  const snapshots = newestFirst(facts.snapshots);
  // A schedule's failure is reported until that schedule succeeds; a manual failure until any snapshot succeeds.
  const scheduleOf = ({ metadata }: Snapshot) => metadata.labels?.[labels.schedule];
  const failing = (some: readonly Snapshot[]) => {
    const last = some.find((one) => one.status?.phase === "Succeeded" || failureOf(one) !== undefined);
    return last !== undefined && failureOf(last) !== undefined ? last : undefined;
  };
  const problemOf = (snapshot: Snapshot, origin: string, ...args: readonly string[]): Problem => ({
    code: "BackupFailing",
    severity: "Warning",
    cause: `Snapshot ${snapshot.metadata.name}${origin} from ${durationText(nowMs - takenMsOf(snapshot))} ago ${failureOf(snapshot)}`,
    advice: isDown(cluster)
      ? [`Once the cluster is available, try again with ${commandText(cluster, "backup", ...args)}.`]
      : [
          `${sentenceOf(adviceOnSnapshot(snapshot) ?? "check the destination and its credentials")}. Then try again with ${commandText(cluster, "backup", ...args)}.`,
          `${commandText(cluster, "logs", "--jobs")} shows the logs of the backup Jobs.`,
        ],
  });
  for (const schedule of schedules) {
    const { name } = schedule.metadata;
    const scheduled = conditionOf(schedule, "Scheduled");
    const failed = failing(snapshots.filter((one) => scheduleOf(one) === name));
    if (failed !== undefined) yield problemOf(failed, ` of schedule ${name}`, "--schedule", name);
    if (schedule.spec.suspend) {
      const advice = `Set spec.suspend of elss/${name} to false.`;
      yield notice("ScheduleSuspended", `Schedule ${name} is suspended`, advice);
    } else if (scheduled !== undefined && scheduled.reason !== "Scheduled") {
      const advice = `Check the schedule with "kubectl describe elss ${name} -n ${cluster.metadata.namespace}".`;
      yield warning("BackupFailing", `Schedule ${name}: ${scheduled.message}`, advice);
    }
  }
  const other = failing(snapshots);
  if (other !== undefined && !schedules.some(({ metadata }) => metadata.name === scheduleOf(other)))
    yield problemOf(other, "");
  const others = conditionOf(cluster, "SingleHistory");
  if (others?.status === "False") {
    yield warning(
      others.reason,
      `SingleHistory is false: ${others.message}`,
      `Check that the cluster has its data. ${commandText(cluster, "backups", "--wide")} lists the timelines with their numbers of keys.`,
      `To delete one, run "etcdlike snapshot delete FOLDER --timeline ID --cluster ${cluster.metadata.namespace}/${cluster.metadata.name}", and delete its EtcdLikeSnapshots.`,
    );
  }
  const record = conditionOf(cluster, "RestoreRecorded");
  if (record?.status === "False") {
    const advice = `Check that the credentials may write, and take a snapshot with ${commandText(cluster, "backup")}.`;
    yield warning(record.reason, `RestoreRecorded is false: ${record.message}`, advice);
  }
  yield* archiveProblems(facts);
  if (
    schedules.length === 0 &&
    cluster.spec.backup?.continuous === undefined &&
    !listErrors.has(resources.schedule.plural)
  ) {
    const advice = "Create an EtcdLikeSnapshotSchedule, or set spec.backup.continuous.";
    yield notice("NoBackup", "Nothing backs up this cluster regularly", advice);
  }
}

function adviceOnSnapshot(snapshot: Snapshot): string | undefined {
  const { reason = "", message = "" } = conditionOf(snapshot, "Complete") ?? {};
  // The message of a rejection is the API server's own.
  if (reason === "QuotaExceeded") return adviceOn(causeOfRejectedPod(message));
  return adviceOnReason(reason);
}

/** Whether the cluster cannot be backed up. An alarm does not count, because members still serve reads. */
function isDown(cluster: Cluster): boolean {
  return ["QuorumLost", "Hibernated", "Restarting", "Bootstrapping"].includes(
    conditionOf(cluster, "Available")?.reason ?? "",
  );
}

function* archiveProblems({ cluster, nowMs }: StatusFacts): Generator<Problem> {
  const { message, cause: code, archivedUntil, lastGapAt, rehearsal } = cluster.status?.archive ?? {};
  if (cluster.spec.backup?.continuous === undefined || cluster.spec.replicas === 0) return;
  // The archiver starts once the cluster is formed.
  if (cluster.status?.clusterId === undefined) return;
  const logs = `${commandText(cluster, "logs", "--jobs")} shows the archiver's log.`;
  const downAdvice = isDown(cluster) ? ["The archiver continues once the cluster is available."] : undefined;
  const { reason = "", message: cause = "" } = conditionOf(cluster, "ArchiveReady") ?? {};
  if (reason === "Healed") {
    const advice = `${commandText(cluster, "archive status")} lists the times that can be restored.`;
    yield notice("ArchiveDamaged", `In the continuous archive, ${cause}`, advice);
  }
  const remedy = remedies[reason];
  if (remedy !== undefined) {
    yield warning(reason, `ArchiveReady is false: ${cause}`, remedy, logs);
  } else if (message !== undefined) {
    const isOperatorError = code === "ArchiverNotRunning" || code === "RehearsalNotRunning";
    const check = "If this lasts, check the destination in spec.backup.continuous and its credentials.";
    const advice = downAdvice ?? (isOperatorError ? [logs] : [check, logs]);
    yield warning("ArchiveFailing", `The continuous archive reports: ${message}`, ...advice);
  } else if (
    archivedUntil !== undefined &&
    nowMs - Date.parse(archivedUntil) > 1000 * alerts.ArchiveLagging.threshold
  ) {
    const cause = `The continuous archive has no writes after ${timeText(archivedUntil, nowMs)}`;
    yield warning("ArchiveLagging", cause, ...(downAdvice ?? [logs]));
  }
  if (lastGapAt !== undefined && isWithin(1000 * alerts.ArchiveGap.threshold, lastGapAt, nowMs)) {
    const cause = `The archiver found a gap at ${timeText(lastGapAt, nowMs)}, and times within it cannot be restored`;
    yield notice("ArchiveGap", cause, logs);
  }
  if (rehearsal?.result === "Failed") {
    const advice = `Take a snapshot with ${commandText(cluster, "backup")}, since the archive may not be restorable.`;
    yield warning("RehearsalFailed", `The last restore rehearsal failed: ${rehearsal.message}`, advice, logs);
  }
}
