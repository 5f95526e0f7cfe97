// After a gap, no entry shows whether a member of etcd still has the archived history: a cluster that was created again with
// the same flags has the same IDs. So the archive records the directory of each member that has continued it.

import type { Archive } from "../format/archive.ts";
import { descentOf } from "../format/descent.ts";
import { names } from "../format/format.ts";
import type { Place, WalRecord } from "../format/records.ts";
import type { RangeState } from "../read/spans.ts";
import type { WalOwner } from "../source/connection.ts";
import type { MemberInfo } from "../source/source.ts";

/** Members that were replaced long ago are forgotten. */
const countMax = 16;

const memberOf = (directory: string) => directory.split(":")[0] as string;

/** Whether the record has the directory that the entries were read from. Entries from the Archive service need none. */
export function hasDirectory(record: WalRecord | undefined, owner: WalOwner | undefined): boolean {
  return owner === undefined || record?.directories.includes(owner.directory) === true;
}

/** Returns the record for a file that follows the one with `before`. A file from the Archive service has none. */
export function walRecordOf(
  before: WalRecord | undefined,
  owner: WalOwner | undefined,
): WalRecord | undefined {
  if (owner === undefined) return undefined;
  const { version, directory } = owner;
  const others = (before?.directories ?? []).filter((one) => memberOf(one) !== memberOf(directory));
  return { version, directories: [...others, directory].slice(-countMax) };
}

/** Returns the directories that a range has recorded, oldest first. */
export function recordedDirectoriesOf({ places, bases, tail }: RangeState): readonly string[] {
  const written = [...bases, tail].flatMap((file) => file?.wal?.directories ?? []);
  return [...places.map(({ directory }) => directory), ...written];
}

/** Compares a member's directory with the last one that a timeline has recorded for that member. */
export async function compareDirectory(
  archive: Archive,
  { directory }: WalOwner,
  timeline: readonly RangeState[],
): Promise<"same" | "other" | "unknown"> {
  for (const { record } of timeline)
    if (await archive.at(names.rejection(record.number, directory)).exists()) return "other";
  const recorded = timeline
    .flatMap(recordedDirectoriesOf)
    .findLast((one) => memberOf(one) === memberOf(directory));
  if (recorded === undefined) return "unknown";
  return recorded === directory ? "same" : "other";
}

/** Returns the IDs of the members that a range knows. Its record learns of a new one only with the next base snapshot. */
function archivedMembersOf(range: RangeState): readonly string[] {
  return [...range.record.members, ...recordedDirectoriesOf(range)].map(memberOf);
}

export function archivedPeersOf({ memberId }: MemberInfo, range: RangeState): readonly string[] {
  return archivedMembersOf(range).filter((id) => id !== memberId);
}

/**
 * Two members of one cluster that are both forced share no member, but can have equal entries until their first request with
 * an ID. etcd 3.5 publishes a member without one.
 */
export function isOfOtherForcedCluster({ wal, greeting }: MemberInfo, range: RangeState): boolean {
  const { record, tail } = range;
  if (wal === undefined || descentOf(record).kind !== "forced") return false;
  const hasRequestId = tail?.anchor?.index !== record.anchor?.index && tail?.anchor?.requestId !== "0";
  if (hasRequestId || record.reason !== "restore") return false;
  return !archivedMembersOf(range).some((id) => greeting.members.includes(id));
}

/** Whether a member of etcd has none of its archived peers left. --force-new-cluster removes them, but keeps the directory. */
export function hasLostPeers(member: MemberInfo, range: RangeState): boolean {
  const peers = member.wal === undefined ? [] : archivedPeersOf(member, range);
  return peers.length > 0 && !peers.some((id) => member.greeting.members.includes(id));
}

/** Records where a member of the range has its data. A cluster that is later restored there has taken the range's place. */
export async function recordPlace(
  archive: Archive,
  place: Place,
  { record, places }: RangeState,
): Promise<void> {
  if (places.some(({ directory, dataDir }) => directory === place.directory && dataDir === place.dataDir))
    return;
  // Without the record, such a restore only leaves two timelines to choose from.
  await Promise.allSettled([archive.create(names.place(record.number, place), [])]);
}

/** Withdraws the rejections of a directory that has continued the timeline again, as after its right data was put back. */
export async function acceptDirectory(
  archive: Archive,
  { directory }: WalOwner,
  timeline: readonly RangeState[],
): Promise<void> {
  for (const { record } of timeline) {
    const rejection = archive.at(names.rejection(record.number, directory));
    // Object Lock may forbid this. The rejection then only makes the archiver ask for consent after a gap.
    if (await rejection.exists()) await rejection.remove().catch(() => {});
  }
}

/**
 * Records that a member's WAL contradicts a range. A directory that is rolled back in place keeps its ID, and etcd will purge
 * the entries that show the difference.
 */
export async function rejectDirectory(
  archive: Archive,
  { directory }: WalOwner,
  { record }: RangeState,
): Promise<void> {
  await archive.create(names.rejection(record.number, directory), []);
}
