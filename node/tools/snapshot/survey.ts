// Reports what lies beside a snapshot that was just stored or chosen: other timelines, and files that cannot be used.
// The operator cannot read the storage itself, so it learns of both from this report.

import type { TimelineSummary } from "../../common/lineage.ts";
import { type Folder, type ListedSnapshot, type SnapshotFilter, takenMsOf } from "./catalog.ts";
import { type Latest, unknownFilesOf } from "./latest.ts";
import { fileNameOf, reportedDamageMax, reportedTimelinesMax, reportedUnverifiedMax } from "./result.ts";
import { summaryOf, timelinesOf } from "./timelines.ts";

export interface Survey {
  /** The ID of the snapshot's timeline. */
  readonly timeline?: string;
  /** The other timelines that nothing has replaced. */
  readonly timelines?: readonly TimelineSummary[];
  /** File names without their directory. */
  readonly damaged?: readonly string[];
  /** The number of older files of an unknown timeline. */
  readonly filesWithoutManifest?: number;
}

/** `name` is the new snapshot's name in the folder. Without its manifest, it is unknown which timelines are others. */
export function surveyOf(folder: Folder, name: string): Survey {
  const damaged = newestNamesOf(folder.snapshots.filter(isDamaged), reportedDamageMax);
  const damage = damaged.length > 0 ? { damaged } : {};
  const tree = timelinesOf(folder);
  const own = tree.timelines.find(({ snapshots }) => snapshots.some((one) => one.name === name));
  if (own === undefined) return damage;
  const others = tree.tips().filter((one) => one !== own);
  const filesWithoutManifest = unknownFilesOf(folder, tree, own).length;
  return {
    timeline: own.id,
    timelines: others.slice(0, reportedTimelinesMax).map((one) => summaryOf(tree, one)),
    ...(filesWithoutManifest > 0 && { filesWithoutManifest }),
    ...damage,
  };
}

/**
 * The files that may be newer than the one that --latest has chosen, by their names without the directory. Files that are older
 * than every manifest count too, because they may be all that is left of another timeline.
 */
export interface SkippedFiles {
  /** They have failed a check, have the wrong size, or are missing. */
  readonly damaged?: readonly string[];
  /** They were never verified, or their manifest is missing or unreadable. They may well be intact. */
  readonly unverified?: readonly string[];
}

export function skippedFilesOf(
  { snapshots }: Folder,
  { chosen, passed }: Latest,
  { beforeMs = Infinity }: SnapshotFilter,
): { readonly skipped: SkippedFiles; readonly skipsNewer: boolean } {
  const isUnknown = (one: ListedSnapshot) =>
    (one.manifest ?? one.mismatchedManifest) === undefined && takenMsOf(one) < beforeMs;
  const isUnverified = (one: ListedSnapshot) => one.manifest?.verified !== true && !isDamaged(one);
  const oldest = snapshots.slice(
    0,
    snapshots.findIndex((one) => !isUnknown(one)),
  );
  const later = snapshots.slice(snapshots.findIndex(({ name }) => name === chosen.name) + 1);
  const newer = [...passed.toReversed(), ...later.filter(isUnknown)];
  const damaged = newestNamesOf([...oldest, ...newer].filter(isDamaged), reportedDamageMax);
  const unverified = newestNamesOf([...oldest, ...newer].filter(isUnverified), reportedUnverifiedMax);
  return {
    skipped: { ...(damaged.length > 0 && { damaged }), ...(unverified.length > 0 && { unverified }) },
    skipsNewer: newer.some((one) => isDamaged(one) || isUnverified(one)),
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
