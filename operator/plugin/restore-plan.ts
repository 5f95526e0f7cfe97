// Builds the spec of an EtcdLikeRestore, and describes the data that the restore would discard. Pure.

import { type Arguments, UsageError } from "../../node/common/cli/flags.ts";
import type { RestoreSpec } from "../api/restore.ts";
import { secondTime } from "../lib/time.ts";
import { damageReportsOf, isGoodBackup } from "../model/damaged-snapshots.ts";
import type { Cluster } from "../model/objects.ts";
import { finishedRestoreOf } from "../model/restored-data.ts";
import { type Snapshot, takenMsOf } from "../model/snapshot-objects.ts";
import { lineageOf } from "../model/timelines.ts";
import { namesOf } from "./api.ts";
import { chooseTimeline, latestBeside } from "./choose-timeline.ts";
import { failureOf, newestFirst } from "./status/facts.ts";
import { countText, timeText } from "./text.ts";

export type Target =
  | { readonly kind: "snapshot"; readonly name: string }
  /** A timeline of the archive has a number, and one of snapshots a hexadecimal ID. */
  | { readonly kind: "latest"; readonly timeline: number | string | undefined }
  | { readonly kind: "time"; readonly timeMs: number; readonly timeline: number | undefined }
  | { readonly kind: "revision"; readonly revision: number; readonly timeline: number | undefined }
  | { readonly kind: "survivor"; readonly member: string | undefined; readonly acceptsBehind: boolean };

export interface CurrentState {
  readonly nowMs: number;
  readonly cluster: Cluster;
  /** All snapshots of the namespace: one cluster can be restored from another's. */
  readonly snapshots: readonly Snapshot[];
  /** The current revision; undefined if no member responded. */
  readonly revision: number | undefined;
}

export interface Plan {
  readonly source: Partial<RestoreSpec>;
  readonly restores: string;
  readonly loses: string;
}

/** Reads the source of the restore from the flags. Throws UsageError. */
export function targetOf(given: Arguments, nowMs: number): Target {
  // Reject empty values, such as from an unset shell variable, so that they cannot select the wrong backup.
  for (const name of ["snapshot", "to-time", "to-revision", "timeline", "history", "member"])
    if (given.text(name) === "") throw new UsageError(`--${name} is empty`);
  const chosen = given.oneOf("snapshot", "latest", "to-time", "to-revision", "survivor");
  const [timeMs, revision] = [given.timeMs("to-time", nowMs), given.integer("to-revision", 1)];
  const [member, name] = [given.text("member"), given.text("snapshot")];
  const acceptsBehind = given.isSet("accept-behind");
  const flag = given.oneOf("timeline", "history") ?? "timeline";
  const id = given.text(flag);
  const isSnapshotId = chosen === "latest" && id !== undefined && !/^-?\d{1,6}$/.test(id);
  const timeline = isSnapshotId ? undefined : given.integer(flag, 1);
  if (timeline !== undefined && (timeMs ?? revision) === undefined && chosen !== "latest")
    throw new UsageError(`--${flag} needs --to-time, --to-revision or --latest`);
  if (member !== undefined && chosen !== "survivor") throw new UsageError("--member needs --survivor");
  if (acceptsBehind && member === undefined)
    throw new UsageError("--accept-behind needs --survivor and --member");
  if (timeMs !== undefined && timeMs > nowMs)
    throw new UsageError(`--to-time is in the future: ${secondTime(timeMs)}`);
  if (timeMs !== undefined) return { kind: "time", timeMs, timeline };
  if (revision !== undefined) return { kind: "revision", revision, timeline };
  if (name !== undefined) return { kind: "snapshot", name };
  if (chosen === "latest") return { kind: "latest", timeline: timeline ?? id };
  if (chosen === "survivor") return { kind: "survivor", member, acceptsBehind };
  throw new UsageError(
    "choose what to restore: --snapshot NAME, --to-time TIME, --to-revision N, --latest or --survivor",
  );
}

/** Throws an Error if the cluster's status already shows that the restore cannot work. */
export function planOf(target: Target, current: CurrentState): Plan {
  switch (target.kind) {
    case "snapshot":
      return snapshotPlan(target.name, current);
    case "latest":
      return typeof target.timeline === "number"
        ? timelinePlan(target.timeline, current)
        : latestPlan(target.timeline, current);
    case "time":
    case "revision":
      return archivePlan(target, current);
    case "survivor": {
      const { member, acceptsBehind } = target;
      return {
        source: {
          survivor: { ...(member && { member }), ...(member && acceptsBehind && { acceptBehind: member }) },
        },
        restores: `the data of ${member ?? "the member with the most up-to-date Raft log"}`,
        loses: acceptsBehind
          ? `every write that ${member} lacks, even if it was acknowledged and other members have it`
          : "every write that is stored only on volumes that are lost, even if it was acknowledged",
      };
    }
  }
}

function snapshotPlan(name: string, { cluster, snapshots, revision, nowMs }: CurrentState): Plan {
  const snapshot = snapshots.find(({ metadata }) => metadata.name === name);
  if (snapshot === undefined)
    throw new Error(
      `namespace ${cluster.metadata.namespace} has no EtcdLikeSnapshot "${name}"; it has: ${namesOf(newestFirst(snapshots))}`,
    );
  const { status = {}, spec } = snapshot;
  const failure =
    failureOf(snapshot) ?? (status.artifact === undefined ? "has not completed yet" : undefined);
  if (failure !== undefined) throw new Error(`EtcdLikeSnapshot ${name} ${failure}`);
  const taken = timeText(secondTime(takenMsOf(snapshot)), nowMs);
  // Revisions of another cluster, or from before a restore, cannot be compared with the current one.
  const isSameTimeline = status.clusterId === cluster.status?.clusterId;
  const isUnrelated =
    status.lineage !== undefined && !status.lineage.some((id) => lineageOf(cluster.status).includes(id));
  const other =
    spec.clusterRef.name === cluster.metadata.name
      ? "an unrelated cluster with this name"
      : `cluster ${spec.clusterRef.name}`;
  return {
    source: { snapshotRef: { name } },
    restores: `snapshot ${name}, with ${countText(status.totalKeys ?? 0, "key")} at revision ${status.revision}`,
    loses:
      spec.clusterRef.name === cluster.metadata.name && !isUnrelated
        ? `every write since ${taken}${isSameTimeline ? revisionsText(status.revision, revision) : ""}`
        : `all current data, because the snapshot was taken from ${other}, at ${taken}`,
  };
}

function latestPlan(wanted: string | undefined, current: CurrentState): Plan {
  const { cluster, snapshots, revision, nowMs } = current;
  const chosen = chooseTimeline(cluster, snapshots, wanted);
  if (chosen.kind === "files") {
    const restores = `the newest verified snapshot of ${chosen.description}`;
    return {
      source: chosen.source,
      restores,
      loses: "all current data, because the cluster is on another timeline",
    };
  }
  const { lastRecoverableTime: last, lastRecoverableRevision } = cluster.status?.archive ?? {};
  const destination = chosen.isOwn ? cluster.spec.backup?.continuous?.destination : undefined;
  const reports = damageReportsOf([cluster, ...snapshots]);
  const snapshot = chosen.snapshots.findLast((one) => isGoodBackup(one, reports));
  // An archive that has stopped may be older than the newest snapshot.
  if (
    destination !== undefined &&
    last !== undefined &&
    (snapshot === undefined || Date.parse(last) >= takenMsOf(snapshot))
  ) {
    // Without a timeline, the restore would reject an archive that also has another tip.
    const timeline = wanted === undefined ? undefined : cluster.status?.archive?.timeline;
    return {
      source: { archive: destination, ...(timeline && { timeline }) },
      restores: "the latest state in the continuous archive",
      loses: `at most the writes since ${timeText(last, nowMs)}${revisionsText(lastRecoverableRevision, revision)}`,
    };
  }
  if (snapshot === undefined)
    throw new Error(`cluster ${cluster.metadata.name} has neither a verified snapshot nor a recovery window`);
  const restoredId = chosen.isOwn ? finishedRestoreOf(cluster)?.clusterId : undefined;
  // Such a snapshot may have the very state that the restore has discarded. The storage has the record of that.
  if (restoredId !== undefined && snapshot.status?.clusterId !== restoredId) {
    return {
      source: latestBeside(snapshot, wanted),
      restores: `the latest state in the destination of ${snapshot.metadata.name}, which has no snapshot from after the last restore`,
      loses: "every write since the last restore",
    };
  }
  const plan = snapshotPlan(snapshot.metadata.name, current);
  const count = snapshot.status?.filesWithoutManifest;
  if (wanted !== undefined || count === undefined) return plan;
  // The restore sees whether these files are still there, and then asks.
  const caveat = `unless the restore finds ${countText(count, "older file")} of an unknown timeline`;
  return { ...plan, source: latestBeside(snapshot), restores: `${plan.restores}, ${caveat}` };
}

function timelinePlan(timeline: number, { cluster, nowMs }: CurrentState): Plan {
  const last = archiveFor("--timeline", cluster)?.ranges?.findLast((one) => one.timeline === timeline)?.last;
  const end = last === undefined ? "" : `, revision ${last.revision} at ${timeText(last.time, nowMs)}`;
  return {
    source: { timeline },
    restores: `the latest state on timeline ${timeline} of the continuous archive${end}`,
    loses: "every write that is not archived on that timeline",
  };
}

function archivePlan(
  target: Target & { readonly kind: "time" | "revision" },
  { cluster, revision, nowMs }: CurrentState,
): Plan {
  const archive = archiveFor(`--to-${target.kind}`, cluster);
  const timeline = target.timeline && { timeline: target.timeline };
  const where =
    target.timeline === undefined
      ? "the continuous archive"
      : `timeline ${target.timeline} of the continuous archive`;
  if (target.kind === "revision") {
    const isFirstTimeline = archive?.timeline === 1;
    if (isFirstTimeline && revision !== undefined && target.revision > revision)
      throw new Error(`--to-revision is ${target.revision}, but the cluster is only at revision ${revision}`);
    return {
      source: { toRevision: target.revision, ...timeline },
      restores: `revision ${target.revision} from ${where}`,
      loses: `every write after that revision${isFirstTimeline ? revisionsText(target.revision, revision) : ""}`,
    };
  }
  const toTime = new Date(target.timeMs).toISOString().replace(".000Z", "Z");
  const first = archive?.firstRecoverableTime;
  if (first !== undefined && target.timeMs < Date.parse(first))
    throw new Error(`--to-time is ${toTime}, but the recovery window begins at ${timeText(first, nowMs)}`);
  return {
    source: { toTime, ...timeline },
    restores: `the state at ${toTime} from ${where}`,
    loses: `every write since ${timeText(toTime, nowMs)}${revision === undefined ? "" : `, up to the current revision ${revision}`}`,
  };
}

function archiveFor(flag: string, { metadata: { name }, spec, status }: Cluster) {
  if (spec.backup?.continuous !== undefined) return status?.archive;
  throw new Error(`${flag} needs a continuous archive, but cluster ${name} has no spec.backup.continuous`);
}

function revisionsText(restored: number | undefined, current: number | undefined): string {
  if (restored === undefined || current === undefined || current < restored) return "";
  if (current === restored) return ": no key has changed so far";
  return `: ${countText(current - restored, "revision")} so far, up to the current revision ${current}`;
}
