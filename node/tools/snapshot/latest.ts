// Chooses the latest snapshot of a folder: the newest verified one of the only timeline that nothing has replaced. It never
// chooses between several. The functions are pure.

import { timelineText } from "../../common/lineage.ts";
import {
  type DescribedSnapshot,
  describedOf,
  type Folder,
  isOfCluster,
  type ListedSnapshot,
  type SnapshotFilter,
  takenMsOf,
} from "./catalog.ts";
import { isLegacyLocation } from "./legacy.ts";
import { fileNameOf, ResultError, reportedTimelinesMax } from "./result.ts";
import { pastOf, type SnapshotTimeline, type SnapshotTree, summaryOf, timelinesOf } from "./timelines.ts";

/** Even an empty, compressed snapshot is larger. A file with the checksum of a snapshot is not. */
const snapshotBytesMin = 256;
const choiceAdvice = "--timeline (latest.timeline in a custom resource)";

export interface LatestFilter extends SnapshotFilter {
  /** Any ID of the timeline to take, or of one that it has replaced. */
  readonly timeline?: string | undefined;
  /** The names of files that are known to be damaged, without their directory. */
  readonly skipped?: readonly string[];
}

export interface Latest {
  readonly chosen: DescribedSnapshot;
  /** The ID of the timeline whose latest state it is. */
  readonly tip: string | undefined;
  /** The snapshots that would have been taken if they were verified and intact, newest first. */
  readonly passed: readonly DescribedSnapshot[];
}

/** Throws an Error if there is no verified snapshot, and if several clusters or timelines may hold the newest data. */
export function latestVerified(folder: Folder, filter: LatestFilter): Latest {
  const { cluster, beforeMs = Infinity, timeline, skipped = [] } = filter;
  const tree = timelinesOf(folder, filter);
  const isLegacy =
    timeline === undefined && folder.restores.length === 0 && isLegacyLocation(folder.snapshots, cluster);
  if (timeline === undefined) rejectSeveralClusters(tree);
  const tip = isLegacy ? undefined : onlyTipOf(folder, tree, filter);
  const past = isLegacy
    ? describedOf(folder.snapshots)
        .filter((one) => isOfCluster(one.manifest, cluster) && takenMsOf(one) < beforeMs)
        .reverse()
    : ((tip && pastOf(tree, tip)) ?? []);
  const index = past.findIndex(
    ({ name, manifest }) => manifest.verified && !skipped.includes(fileNameOf(name)),
  );
  const chosen = past[index];
  if (chosen === undefined) throw new Error(absenceText(folder.snapshots, filter));
  if (tip !== undefined && timeline === undefined) rejectUnknownFiles(folder, tree, tip);
  return { chosen, tip: tip?.id, passed: past.slice(0, index) };
}

/** A timeline without a verified snapshot counts too. Otherwise damage would make an empty cluster's snapshot the only choice. */
function onlyTipOf(
  folder: Folder,
  tree: SnapshotTree,
  { timeline }: LatestFilter,
): SnapshotTimeline | undefined {
  const tips = tree.tips(timeline);
  if (tips.length > 1) {
    const text = `any of ${tips.length} timelines may hold the newest data, so choose one with ${choiceAdvice}`;
    throw choiceError(text, tree, tips);
  }
  // A timeline that only the filter has excluded has no verified snapshot.
  if (tips.length === 0 && timeline !== undefined) timelineNamed(timelinesOf(folder), timeline);
  return tips[0];
}

function rejectUnknownFiles(folder: Folder, tree: SnapshotTree, tip: SnapshotTimeline): void {
  const file = unknownFilesOf(folder, tree, tip).at(-1);
  if (file === undefined) return;
  const text =
    `the timeline of ${file.name} is unknown (${file.problem ?? "it has no manifest"}). Restore that file by name, give it a ` +
    `manifest with "etcdlike snapshot verify --record", move it away, or pass ${choiceAdvice}`;
  throw choiceError(text, tree, [tip]);
}

/**
 * Returns the files without a readable manifest that are older than the timeline and those that it has replaced. They may be all
 * that is left of the real backups. Beside a restored cluster with keys, they are more likely its own past.
 */
export function unknownFilesOf(
  { snapshots }: Folder,
  tree: SnapshotTree,
  tip: SnapshotTimeline,
): readonly ListedSnapshot[] {
  const known = [tip, ...tree.replacedBy(tip)].flatMap((one) => one.snapshots);
  const sinceMs = known.reduce((first, one) => Math.min(first, takenMsOf(one)), Infinity);
  const newest = tip.snapshots.at(-1)?.manifest;
  const isRestored =
    (tip.ancestors.length > 0 || newest?.restoredFrom !== undefined) && newest?.totalKeys !== 0;
  const isUnknown = (one: ListedSnapshot) =>
    one.problem === undefined ? !isRestored && one.sizeBytes >= snapshotBytesMin : one.isMissing !== true;
  return snapshots.filter(
    (one) =>
      (one.manifest ?? one.mismatchedManifest) === undefined && takenMsOf(one) < sinceMs && isUnknown(one),
  );
}

/** Returns the timeline that has this ID. Throws an Error that lists the timelines if there is none. */
export function timelineNamed(tree: SnapshotTree, id: string): SnapshotTimeline {
  const found = tree.find(id);
  if (found !== undefined) return found;
  const text = `the location has no timeline ${JSON.stringify(id)}`;
  throw tree.timelines.length === 0 ? new Error(text) : choiceError(`${text}. It has`, tree, tree.timelines);
}

/** Throws if the snapshots were taken under several names. A copy of a cluster descends from it, and may run beside it. */
function rejectSeveralClusters(tree: SnapshotTree): void {
  const snapshots = tree.timelines.flatMap((one) => one.snapshots);
  const names = clusterNamesOf(snapshots.filter(({ manifest }) => manifest.verified));
  if (names.length < 2) return;
  const text = `the location has snapshots of several clusters, so name one: ${names.join(", ")}`;
  const tips = tree.tips();
  throw tips.length < 2 ? new Error(text) : choiceError(`${text}. Their timelines are`, tree, tips);
}

export function clusterNamesOf(snapshots: readonly ListedSnapshot[]): readonly string[] {
  return [...new Set(snapshots.flatMap(({ manifest }) => manifest?.cluster ?? []))].sort();
}

function choiceError(text: string, tree: SnapshotTree, timelines: readonly SnapshotTimeline[]): ResultError {
  // The oldest timeline is kept in the list, because the later ones often belong to clusters that started empty.
  const shown = timelines.toSpliced(1, Math.max(0, timelines.length - reportedTimelinesMax));
  const texts = shown.map((one) => {
    const isRestorable = pastOf(tree, one).some(({ manifest }) => manifest.verified);
    return timelineText(summaryOf(tree, one)) + (isRestorable ? "" : ", of which none is verified");
  });
  const more =
    shown.length < timelines.length ? ['and others, which "etcdlike snapshot list --wide" shows'] : [];
  const fields = { timelines: shown.map((one) => summaryOf(tree, one)) };
  return new ResultError(`${text}: ${[...texts, ...more].join("; ")}`, fields);
}

function absenceText(
  listed: readonly ListedSnapshot[],
  { cluster, beforeMs, timeline }: LatestFilter,
): string {
  const of = cluster === undefined ? "" : ` of ${cluster}`;
  const within = timeline === undefined ? "" : ` in timeline ${timeline}`;
  const before = beforeMs === undefined ? "" : ` from before ${new Date(beforeMs).toISOString()}`;
  const missing = listed.filter(({ isMissing }) => isMissing).length;
  const unknown = listed.filter(({ manifest }) => manifest === undefined).length - missing;
  const others = clusterNamesOf(listed.filter(({ manifest }) => manifest && !isOfCluster(manifest, cluster)));
  return [
    `there is no verified snapshot${of}${within}${before} among ${listed.length - missing} files`,
    ...(missing === 0
      ? []
      : [`${missing} manifests have lost their file, as "etcdlike snapshot list --wide" shows`]),
    ...(unknown === 0 ? [] : [`${unknown} have no manifest, and can only be restored by name`]),
    ...(others.length === 0
      ? []
      : [
          `to restore another cluster's snapshot, name that cluster with --cluster (latest.cluster in a custom resource): ${others.join(", ")}`,
        ]),
  ].join("; ");
}
