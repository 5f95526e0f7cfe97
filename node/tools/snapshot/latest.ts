// Chooses the newest verified snapshot of a location. It never chooses between unrelated histories. The functions are pure.

import { historyText } from "../../common/lineage.ts";
import {
  type DescribedSnapshot,
  describedOf,
  isOfCluster,
  type ListedSnapshot,
  type SnapshotFilter,
} from "./catalog.ts";
import { type History, historiesOf, summaryOf } from "./histories.ts";
import { isLegacyLocation } from "./legacy.ts";
import { fileNameOf, ResultError, reportedHistoriesMax } from "./result.ts";

export interface LatestFilter extends SnapshotFilter {
  /** Any ID of the history to choose from. */
  readonly history?: string | undefined;
  /** The names of files that are known to be damaged, without their directory. */
  readonly skipped?: readonly string[];
}

/**
 * Returns the newest verified snapshot of `listed`, which is sorted oldest first. Throws an Error if there is none, and if the
 * snapshots belong to several clusters or histories.
 */
export function latestVerified(listed: readonly ListedSnapshot[], filter: LatestFilter): DescribedSnapshot {
  const { history, skipped = [] } = filter;
  const described = describedOf(listed);
  const histories = wantedHistoriesOf(described, filter);
  const wanted = new Set(histories.flatMap(({ snapshots }) => snapshots));
  const candidates = described.filter(
    (one) => wanted.has(one) && one.manifest.verified && !skipped.includes(fileNameOf(one.name)),
  );
  rejectSeveralClusters(candidates, histories);
  const latest = candidates.at(-1);
  if (latest === undefined) throw new Error(absenceText(listed, filter));
  // A history without a verified snapshot counts too. Otherwise damage would make an empty cluster's snapshot the only choice.
  const isLegacy = isLegacyLocation(listed, filter.cluster);
  if (histories.length > 1 && !isLegacy) {
    const text = `the location has snapshots of ${histories.length} unrelated histories, so choose one with --history (latest.history in a custom resource)`;
    throw choiceError(text, histories);
  }
  // So does a file with an unreadable manifest, if it is older than every history that is known.
  const oldest = listed.find(
    ({ isMissing, mismatchedManifest }) => !isMissing || mismatchedManifest !== undefined,
  );
  const problem = oldest?.mismatchedManifest === undefined ? oldest?.problem : undefined;
  if (oldest !== undefined && problem !== undefined && history === undefined && !isLegacy)
    throw unknownHistoryError(listed, filter, oldest.name, problem);
  return latest;
}

/** Returns the histories with only those snapshots that the filter selects, whether they are verified or not. */
function wantedHistoriesOf(
  described: readonly DescribedSnapshot[],
  { cluster, beforeMs = Infinity, history }: LatestFilter,
): readonly History<DescribedSnapshot>[] {
  const isWanted = ({ manifest }: DescribedSnapshot) =>
    isOfCluster(manifest, cluster) && Date.parse(manifest.takenAt) < beforeMs;
  const all = historiesOf(described);
  return (history === undefined ? all : [historyNamed(all, history)])
    .map((one) => ({ ...one, snapshots: one.snapshots.filter(isWanted) }))
    .filter(({ snapshots }) => snapshots.length > 0);
}

/** Returns the error for a file that may be all that is left of another history. It lists the histories that are known. */
export function unknownHistoryError(
  listed: readonly ListedSnapshot[],
  filter: LatestFilter,
  name: string,
  why: string,
): ResultError {
  const text = `the history of ${name} is unknown (${why}), so restore that file by name, or choose another with --history (latest.history in a custom resource)`;
  return choiceError(text, wantedHistoriesOf(describedOf(listed), filter));
}

/** Returns the history that has this ID. Throws an Error that lists the histories if there is none. */
export function historyNamed(
  histories: readonly History<DescribedSnapshot>[],
  id: string,
): History<DescribedSnapshot> {
  const found = histories.find(({ ids }) => ids.has(id));
  if (found !== undefined) return found;
  const text = `the location has no history ${JSON.stringify(id)}`;
  throw histories.length === 0 ? new Error(text) : choiceError(`${text}. It has`, histories);
}

/** Throws if the snapshots were taken under several names. A copy of a cluster has its history, and may run beside it. */
function rejectSeveralClusters(
  snapshots: readonly DescribedSnapshot[],
  histories: readonly History<DescribedSnapshot>[],
): void {
  const names = clusterNamesOf(snapshots);
  if (names.length < 2) return;
  const text = `the location has snapshots of several clusters, so name one: ${names.join(", ")}`;
  throw histories.length < 2 ? new Error(text) : choiceError(`${text}. Their histories are`, histories);
}

export function clusterNamesOf(snapshots: readonly ListedSnapshot[]): readonly string[] {
  return [...new Set(snapshots.flatMap(({ manifest }) => manifest?.cluster ?? []))].sort();
}

function choiceError(text: string, histories: readonly History<DescribedSnapshot>[]): ResultError {
  // The oldest history is kept in the list, because the later ones often belong to clusters that started empty.
  const shown = histories.toSpliced(1, Math.max(0, histories.length - reportedHistoriesMax));
  const texts = shown.map((one) => {
    const isRestorable = one.snapshots.some(({ manifest }) => manifest.verified);
    return historyText(summaryOf(one)) + (isRestorable ? "" : ", of which none is verified");
  });
  const more =
    shown.length < histories.length ? ['and others, which "etcdlike snapshot list --wide" shows'] : [];
  return new ResultError(`${text}: ${[...texts, ...more].join("; ")}`, { histories: shown.map(summaryOf) });
}

function absenceText(
  listed: readonly ListedSnapshot[],
  { cluster, beforeMs, history }: LatestFilter,
): string {
  const of = cluster === undefined ? "" : ` of ${cluster}`;
  const within = history === undefined ? "" : ` in history ${history}`;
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
