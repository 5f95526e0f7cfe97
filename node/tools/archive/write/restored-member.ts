// Classifies a member that continues no timeline: which one it was restored from, and whose place it takes. Both come only
// from records. IDs, indexes and revisions can also fit a cluster that was created with the same flags.

import type { Backup } from "../../../wire/rpc.ts";
import { directoriesOf, hasOtherDirectory } from "../../snapshot/descent.ts";
import { recordedDirectoriesOf } from "../etcd/directories.ts";
import { restoreIdOf } from "../format/descent.ts";
import { unknownCluster } from "../format/legacy.ts";
import { looksRestored } from "../format/records.ts";
import type { Overview } from "../read/overview.ts";
import type { RangeState } from "../read/spans.ts";
import { type ArchiveTimeline, endRevisionOf, type Tree, timelinesOfClusters } from "../read/timelines.ts";
import { type EntrySource, type MemberInfo, mismatchOf } from "../source/source.ts";

/** Where a cluster has left its parent. It is empty for a copy of a data directory. */
export interface Fork {
  readonly revision?: number;
  readonly restoreId?: string;
  readonly isForced?: true;
}

/** The fields are those of a Candidate. */
interface Restore {
  readonly kind: "restored" | "unproven" | "foreign";
  readonly range?: RangeState;
  readonly fork?: Fork;
  readonly replaces?: readonly RangeState[];
  readonly blocker?: string;
}

interface Context {
  readonly overview: Overview;
  readonly source: EntrySource;
  readonly stop: AbortSignal;
}

export async function restoreOf(member: MemberInfo, context: Context): Promise<Restore> {
  const { tree, ranges } = context.overview;
  // An old copy of a data directory, as from a volume snapshot, keeps its ID. Nothing says that the original has ended.
  const original = tree.timelines.findLast(({ last: { record } }) => {
    const hasDirectory = record.members.includes(`${member.memberId}:${member.directory}`);
    return hasDirectory && mismatchOf(member, record) === undefined;
  });
  if (original !== undefined) return { ...restoredFrom(original), fork: {} };
  const { backup, restoreId } = await originOf(member, context);
  const stopped = timelinesOfClusters(tree, backup?.replaces ?? []).map(({ last }) => last);
  const parent = backup && timelineOfBackup(tree, backup);
  if (backup === undefined || parent === undefined)
    return { ...withoutParent(member, backup, ranges), replaces: stopped };
  // A parent with revisions that the restore did not know went on, as production does beside a drill.
  const hasEnded = endRevisionOf(parent) <= Math.max(backup.endRevision, backup.revision);
  return {
    ...restoredFrom(parent),
    fork: { revision: backup.revision, ...(restoreId && { restoreId }) },
    replaces: [...(hasEnded ? [parent.last] : []), ...stopped, ...displacedBy(member, tree)],
  };
}

/**
 * Returns the timeline that was last archived from the member's data directory. Its cluster had to stop for the exchange, however
 * long it ran after the restore.
 */
function displacedBy({ wal }: MemberInfo, tree: Tree): readonly RangeState[] {
  if (wal === undefined) return [];
  const isHere = ({ places }: RangeState) => places.some(({ dataDir }) => dataDir === wal.dataDir);
  const range = tree.timelines.map(({ last }) => last).findLast(isHere);
  // Without an exchange, this is a member that has left that cluster, and has the origin of an earlier restore.
  return range === undefined || recordedDirectoriesOf(range).includes(wal.directory) ? [] : [range];
}

function restoredFrom({ last, number }: ArchiveTimeline): Restore {
  return { kind: "restored", range: last, blocker: `it was restored from timeline ${number}` };
}

/** Such a cluster becomes a root. It needs no consent if it looks like a restore of the location's cluster. */
function withoutParent(
  member: MemberInfo,
  backup: Backup | undefined,
  ranges: readonly RangeState[],
): Restore {
  // A restore creates a new directory. An archived one only looks restored because its cluster once was.
  if (ranges.some((one) => recordedDirectoriesOf(one).includes(member.wal?.directory ?? "")))
    return { kind: "foreign" };
  const range = ranges.findLast(({ record }) => backup?.members.some((id) => record.members.includes(id)));
  if (range !== undefined)
    return { kind: "restored", range, blocker: "it was restored from a backup of an unknown timeline" };
  const isOwnId = [member.clusterId, unknownCluster].includes(ranges.at(-1)?.record.clusterId ?? "");
  // The index must be from the same moment as the revision.
  const index = member.wal?.commitIndex ?? member.lastIndex;
  const isRestored = backup !== undefined || looksRestored({ index, revision: member.revision });
  return { kind: isOwnId && isRestored ? "unproven" : "foreign" };
}

/** Returns the backup that the member was restored from, as its data directory or else its store records it. */
async function originOf(
  { greeting }: MemberInfo,
  { overview: { ranges }, source: { traits }, stop }: Context,
): Promise<{ readonly backup?: Backup | undefined; readonly restoreId?: string }> {
  const backup = greeting.origin?.restoredFrom;
  if (backup !== undefined || ranges.length === 0) return { backup };
  const stored = await traits.storedOrigin(stop);
  // Every later snapshot of the restored cluster has the record too, so it is true only of the first timeline with it.
  const isUsed = ({ record }: RangeState) =>
    restoreIdOf(record) === stored?.directory ||
    record.members.some((member) => member.endsWith(`:${stored?.directory}`));
  if (stored === undefined || ranges.some(isUsed)) return {};
  return { backup: stored.restoredFrom, restoreId: stored.directory };
}

/** Returns the timeline that a backup was taken on, if its records name exactly one. */
function timelineOfBackup(tree: Tree, backup: Backup): ArchiveTimeline | undefined {
  if (backup.range !== "") return tree.find(backup.range);
  const [only, another] = tree.timelines.filter((timeline) => isNamedBy(backup, timeline));
  return another === undefined ? only : undefined;
}

/**
 * Whether the backup's manifest names a data directory of the timeline, or its cluster ID as one that is never reused. A manifest
 * from before 0.6.0 names no directory, and the cluster ID in its lineage proves nothing.
 */
function isNamedBy({ members, lineage }: Backup, { ranges }: ArchiveTimeline): boolean {
  if (ranges.some(({ record }) => hasOtherDirectory(members, record.members))) return false;
  return directoriesOf(members).some((directory) =>
    ranges.some(({ record }) => record.clusterId === lineage[0] || record.members.includes(directory)),
  );
}
