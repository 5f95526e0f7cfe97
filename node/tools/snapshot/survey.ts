// Reports what lies beside a snapshot that was just stored or chosen: unrelated histories, and files that cannot be used.
// The operator cannot read the storage itself, so it learns of both from this report.

import type { HistorySummary } from "../../common/lineage.ts";
import { describedOf, isOfCluster, type ListedSnapshot, takenMsOf } from "./catalog.ts";
import { historiesOf, summaryOf } from "./histories.ts";
import type { LatestFilter } from "./latest.ts";
import { fileNameOf, reportedDamageMax, reportedHistoriesMax, reportedUnverifiedMax } from "./result.ts";
import { unrecordedFilesOf } from "./unrecorded.ts";

export interface Survey {
  readonly histories?: readonly HistorySummary[];
  /** File names without their directory. */
  readonly damaged?: readonly string[];
  /** The number of files without a manifest that are older than the snapshot's history. */
  readonly filesWithoutManifest?: number;
}

/** `name` is the new snapshot's name in `listed`. Without its manifest, it is unknown which histories are unrelated. */
export function surveyOf(listed: readonly ListedSnapshot[], name: string): Survey {
  const others = otherHistoriesOf(listed, name);
  const damaged = newestNamesOf(listed.filter(isDamaged), reportedDamageMax);
  const filesWithoutManifest = unrecordedFilesOf(listed, name).length;
  return {
    ...(filesWithoutManifest > 0 && { filesWithoutManifest }),
    ...(others && { histories: others.slice(0, reportedHistoriesMax).map(summaryOf) }),
    ...(damaged.length > 0 && { damaged }),
  };
}

/** Returns undefined if the named snapshot has no manifest. */
function otherHistoriesOf(listed: readonly ListedSnapshot[], name: string) {
  const all = historiesOf(describedOf(listed));
  const others = all.filter(({ snapshots }) => !snapshots.some((one) => one.name === name));
  return others.length < all.length ? others : undefined;
}

/**
 * The files that are newer than the one that --latest has chosen, by their names without the directory. Files that are older than
 * every manifest count too, because they may be all that is left of another history.
 */
export interface SkippedFiles {
  /** They have failed a check, have the wrong size, or are missing. */
  readonly damaged?: readonly string[];
  /** They were never verified, or their manifest is missing or unreadable. They may well be intact. */
  readonly unverified?: readonly string[];
}

export function skippedFilesOf(
  listed: readonly ListedSnapshot[],
  chosen: string,
  { cluster, beforeMs = Infinity, history }: LatestFilter,
): { readonly skipped: SkippedFiles; readonly skipsNewer: boolean } {
  const others = history === undefined ? [] : otherHistoriesOf(listed, chosen);
  const unrelated = new Set(others?.flatMap(({ snapshots }) => snapshots.map(({ name }) => name)));
  const firstKnown = listed.findIndex((one) => (one.manifest ?? one.mismatchedManifest) !== undefined);
  const newer = listed.slice(listed.findIndex(({ name }) => name === chosen) + 1);
  const skipped = [...listed.slice(0, firstKnown), ...newer].filter((one) => {
    const manifest = one.manifest ?? one.mismatchedManifest;
    const isWanted = manifest === undefined || (isOfCluster(manifest, cluster) && !unrelated.has(one.name));
    return isWanted && takenMsOf(one) < beforeMs;
  });
  const isUnverified = (one: ListedSnapshot) => one.manifest?.verified !== true && !isDamaged(one);
  const damaged = newestNamesOf(skipped.filter(isDamaged), reportedDamageMax);
  const unverified = newestNamesOf(skipped.filter(isUnverified), reportedUnverifiedMax);
  return {
    skipped: { ...(damaged.length > 0 && { damaged }), ...(unverified.length > 0 && { unverified }) },
    skipsNewer: skipped.some((one) => newer.includes(one) && (isDamaged(one) || isUnverified(one))),
  };
}

/** Whether the file has failed a check, is missing, or has another size than its manifest says. */
function isDamaged({ manifest, mismatchedManifest, isMissing }: ListedSnapshot): boolean {
  const hasFailed = manifest?.verified === false && manifest.verifiedAt !== undefined;
  return hasFailed || mismatchedManifest !== undefined || isMissing === true;
}

function newestNamesOf(snapshots: readonly ListedSnapshot[], countMax: number): readonly string[] {
  return snapshots.slice(-countMax).map(({ name }) => fileNameOf(name));
}
