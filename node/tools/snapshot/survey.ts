// Reports what lies beside a snapshot that was just stored or chosen: unrelated histories, and files that cannot be used.
// The operator cannot read the storage itself, so it learns of both from this report.

import type { HistorySummary } from "../../common/lineage.ts";
import {
  byTime,
  describedOf,
  type Folder,
  isOfCluster,
  type ListedSnapshot,
  type SnapshotFilter,
  takenMsOf,
} from "./catalog.ts";
import { historiesOf, summaryOf } from "./histories.ts";
import { fileNameOf, reportedDamageMax, reportedHistoriesMax, reportedUnverifiedMax } from "./result.ts";

export interface Survey {
  readonly histories?: readonly HistorySummary[];
  /** File names without their directory. */
  readonly damaged?: readonly string[];
}

/** `name` is the new snapshot's name in the folder. Without its manifest, it is unknown which histories are unrelated. */
export function surveyOf({ listed, lost }: Folder, name: string): Survey {
  const all = historiesOf(describedOf(listed));
  const others = all.filter(({ snapshots }) => !snapshots.some((one) => one.name === name));
  const damaged = newestNamesOf([...listed.filter(isDamaged), ...lost], reportedDamageMax);
  return {
    ...(others.length < all.length && { histories: others.slice(0, reportedHistoriesMax).map(summaryOf) }),
    ...(damaged.length > 0 && { damaged }),
  };
}

/** The files that are newer than the one that --latest has chosen, by their names without the directory. */
export interface SkippedFiles {
  /** They have failed a check, have the wrong size, or are missing. */
  readonly damaged?: readonly string[];
  /** They were never verified, or their manifest is missing or unreadable. They may well be intact. */
  readonly unverified?: readonly string[];
}

export function skippedFilesOf(
  { listed, lost }: Folder,
  chosen: ListedSnapshot,
  { cluster, beforeMs = Infinity }: SnapshotFilter,
): SkippedFiles {
  const isSkipped = (one: ListedSnapshot) => {
    const manifest = one.manifest ?? one.mismatchedManifest;
    const isWanted = takenMsOf(one) < beforeMs && (manifest === undefined || isOfCluster(manifest, cluster));
    return isWanted && byTime(one, chosen) > 0 && one.name !== chosen.name;
  };
  const isUnverified = (one: ListedSnapshot) => one.manifest?.verified !== true && !isDamaged(one);
  const damaged = newestNamesOf([...listed.filter(isDamaged), ...lost].filter(isSkipped), reportedDamageMax);
  const unverified = newestNamesOf(listed.filter(isUnverified).filter(isSkipped), reportedUnverifiedMax);
  return { ...(damaged.length > 0 && { damaged }), ...(unverified.length > 0 && { unverified }) };
}

/** Whether the file has failed a check, or its size differs from that in its manifest. */
function isDamaged({ manifest, mismatchedManifest }: ListedSnapshot): boolean {
  const hasFailed = manifest?.verified === false && manifest.verifiedAt !== undefined;
  return hasFailed || mismatchedManifest !== undefined;
}

function newestNamesOf(snapshots: readonly ListedSnapshot[], countMax: number): readonly string[] {
  return snapshots
    .toSorted(byTime)
    .slice(-countMax)
    .map(({ name }) => fileNameOf(name));
}
