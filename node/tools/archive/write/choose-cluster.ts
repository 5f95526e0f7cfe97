// Chooses which cluster at the endpoints to archive, and in which range. A location holds one cluster and its restores.

import type { Backup } from "../../../wire/rpc.ts";
import { directoriesOf, fitsTimeline, hasOtherDirectory, isConsistentWith } from "../../snapshot/descent.ts";
import {
  acceptDirectory,
  compareDirectory,
  hasLostPeers,
  isOfOtherForcedCluster,
  recordedDirectoriesOf,
  rejectDirectory,
} from "../etcd/directories.ts";
import type { Archive } from "../format/archive.ts";
import { unknownCluster } from "../format/legacy.ts";
import type { Mark, ParentTimeline, RangeRecord } from "../format/records.ts";
import { looksRestored } from "../format/records.ts";
import { abandonedByRestoreOf, endOf, lastRangesOf } from "../read/lineage.ts";
import type { Overview } from "../read/overview.ts";
import type { RangeState } from "../read/spans.ts";
import { MismatchError } from "../source/connection.ts";
import { ForcedError } from "../source/continuity.ts";
import { type EntrySource, type MemberInfo, mismatchOf } from "../source/source.ts";

/** The number of probes per member, so that an endpoint that is a load balancer most likely reaches every member. */
const requestsPerMember = 7;

/** The ways in which a member can relate to the archive (see Candidate.kind), in order of preference. */
const kindsByRank = ["continued", "gap", "restored", "returned", "unproven", "foreign"] as const;

export interface Candidate {
  /**
   * "continued" and "gap": the member continues the newest timeline. "returned": it continues an older timeline.
   * "restored": it descends from `range`, by a restore or --force-new-cluster. "unproven": restored from an unknown source, but its IDs match the archive.
   */
  readonly kind: (typeof kindsByRank)[number];
  readonly member: MemberInfo;
  /** The last range of the timeline that the member's data belongs to, or was restored from. */
  readonly range?: RangeState;
  /** The reason why archiving from this member cannot append to `range`; undefined if it can. */
  readonly blocker?: string;
  /** Where the member has left `range`'s timeline, if that is known. */
  readonly fork?: Pick<ParentTimeline, "revision" | "restoreId" | "isForced"> | undefined;
  /** Whether a restored member's backup, or a member of etcd after a gap, only fits `range`'s timeline. */
  readonly isUnproven?: boolean;
  /** The last range of each timeline that a restored member leaves behind. */
  readonly abandoned?: readonly RangeState[];
  /** The timelines whose cluster has been seen running beside a restored member. */
  readonly concurrent?: readonly number[];
}

export interface Survey {
  /** The members that could be archived, best candidate first. */
  readonly options: readonly Candidate[];
  /** The errors of the endpoints that did not respond. */
  readonly failures: readonly Error[];
}

/** Queries and ranks the members at the endpoints. The cluster with the ID `adopted` ranks first. */
export async function survey(
  source: EntrySource,
  {
    endpoints,
    archive,
    overview,
    adopted,
  }: {
    readonly endpoints: readonly string[];
    readonly archive: Archive;
    readonly overview: Overview;
    readonly adopted: string | undefined;
  },
  stop: AbortSignal,
): Promise<Survey> {
  const options: Candidate[] = [];
  const failures = new Map<string, Error>();
  const isBest = ({ kind, member }: Candidate) =>
    kind === "continued" && (adopted ?? member.clusterId) === member.clusterId;
  for (let round = 0, rounds = 1; round < rounds; round++) {
    for (const endpoint of endpoints.filter((one) => !failures.has(one))) {
      try {
        const member = await source.identify(endpoint, stop);
        const seen = options
          .filter((one) => one.member.clusterId === member.clusterId)
          .map((one) => one.member.memberId);
        if (round > 0 && seen.includes(member.memberId)) continue;
        const option = await candidateOf(member, { archive, overview }, source, stop);
        if (isBest(option) || (overview.ranges.length === 0 && adopted === undefined))
          return { options: [option], failures: [] };
        options.push(option);
        const unseen = member.greeting.members.length - seen.length - 1;
        rounds =
          endpoints.length === 1 && unseen > 0 && source.local === undefined
            ? requestsPerMember * Math.min(7, unseen + seen.length + 1)
            : 1;
      } catch (error) {
        stop.throwIfAborted();
        failures.set(endpoint, error as Error);
      }
    }
  }
  // A member with a new data directory means that the cluster was recreated. After a gap, its WAL cannot reveal that.
  const isRecreated = ({ range, blocker }: Candidate) =>
    blocker !== undefined &&
    options.some(
      ({ member }) => member.clusterId === range?.record.clusterId && mismatchOf(member, range.record),
    );
  const rankOf = ({ kind, member }: Candidate) =>
    kindsByRank.indexOf(kind) - (member.clusterId === adopted ? kindsByRank.length : 0);
  const valid = options.filter((one) => one.kind === "restored" || !isRecreated(one));
  return { options: valid.sort((a, b) => rankOf(a) - rankOf(b)), failures: [...failures.values()] };
}

// biome-ignore lint/complexity/noExcessiveCognitiveComplexity: The rules that match a member to a range depend on their order.
async function candidateOf(
  member: MemberInfo,
  { archive, overview: { ranges } }: { readonly archive: Archive; readonly overview: Overview },
  source: EntrySource,
  stop: AbortSignal,
): Promise<Candidate> {
  const lastRanges = newestFirst(ranges);
  const sameIds = lastRanges.filter(({ record }) => mismatchOf(member, record) === undefined);
  const sourceRange = ranges.find(({ record }) => record.id === member.greeting.origin?.restoredFrom?.range);
  let afterGap: Candidate | undefined;
  for (const range of sameIds) {
    const isNewest = range === lastRanges[0];
    if (isOfOtherForcedCluster(member, range)) continue;
    const blocker = await blockerOf(range, member, source, stop);
    if (blocker === undefined && !fitsRevisions(member, range)) throw staleWalError(member, range);
    const own = ranges.filter(({ record }) => record.timeline === range.record.timeline);
    if (blocker === undefined) {
      if (member.wal !== undefined) await acceptDirectory(archive, member.wal, own);
      return { kind: isNewest ? "continued" : "returned", member, range };
    }
    const directory = member.wal === undefined ? "same" : await compareDirectory(archive, member.wal, own);
    const isContradicted = blocker.reason === "history" || !fitsRevisions(member, range);
    if (member.wal !== undefined && directory === "same" && isContradicted)
      await rejectDirectory(archive, member.wal, range);
    // A member that was forced out of an older timeline lacks the writes of the newest one.
    if (blocker instanceof ForcedError && isNewest)
      return forcedCandidateOf(member, blocker, { range, ranges });
    // A timeline of etcd names no member/origin, so its IDs also fit the cluster that was restored from it.
    if (range.record.timeline === sourceRange?.record.timeline || isContradicted) continue;
    const { lastIndex = 0, lastRevision = 0 } = range.spans.at(-1) ?? {};
    const isAhead =
      member.lastIndex >= Math.max(lastIndex, range.record.lastIndex) && member.revision >= lastRevision;
    const isUnproven = directory === "unknown" || hasLostPeers(member, range);
    if (isAhead && directory !== "other")
      afterGap ??= {
        kind: isNewest ? "gap" : "returned",
        member,
        range,
        blocker: blocker.message,
        isUnproven,
      };
  }
  return afterGap ?? restoredCandidateOf(member, ranges, source, stop);
}

/** The forced cluster gets a timeline of its own, which begins after the forced entries. Its former peers can continue `range`. */
function forcedCandidateOf(
  member: MemberInfo,
  { position, message }: ForcedError,
  { range, ranges }: { readonly range: RangeState; readonly ranges: readonly RangeState[] },
): Candidate {
  return {
    kind: "restored",
    member: { ...member, ...position },
    range,
    fork: { isForced: true },
    abandoned: abandonedByRestoreOf(ranges, range, { isProven: true }),
    blocker: message,
  };
}

/** Classifies a member that continues no timeline, by the backup that it was restored from. */
async function restoredCandidateOf(
  member: MemberInfo,
  ranges: readonly RangeState[],
  source: EntrySource,
  stop: AbortSignal,
): Promise<Candidate> {
  const lastRanges = newestFirst(ranges);
  const { restoredFrom, restoreId } = await restoreOf(member, ranges, source, stop);
  // An old copy of a data directory, as from a volume snapshot, keeps the directory's ID.
  const copied = lastRanges.find(
    ({ record }) =>
      mismatchOf(member, record) === undefined &&
      record.members.includes(`${member.memberId}:${member.directory}`),
  );
  const timeline = copied?.record.timeline ?? (restoredFrom && timelineOf(restoredFrom, ranges));
  const range = lastRanges.find(({ record }) => record.timeline === timeline);
  const fork =
    copied === undefined && restoredFrom
      ? { revision: restoredFrom.revision, ...(restoreId && { restoreId }) }
      : undefined;
  if (range !== undefined) {
    const own = ranges.filter(({ record }) => record.timeline === timeline);
    const isProven = copied !== undefined || (restoredFrom !== undefined && isProvenBy(restoredFrom, own));
    const abandoned = abandonedByRestoreOf(ranges, range, { isProven });
    const blocker = `it was restored from timeline ${timeline}`;
    return { kind: "restored", member, range, fork, isUnproven: !isProven, abandoned, blocker };
  }
  const isOwnMember = restoredFrom !== undefined && hasMemberOf(restoredFrom, ranges);
  const isOwnId = [member.clusterId, unknownCluster].includes(lastRanges[0]?.record.clusterId ?? "");
  // The index must be from the same moment as the revision.
  const index = member.wal?.commitIndex ?? member.lastIndex;
  const isRestored = restoredFrom !== undefined || looksRestored({ index, revision: member.revision });
  // A restore creates a new directory. An archived one only looks restored because its cluster once was.
  const isArchived = ranges.some((one) => recordedDirectoriesOf(one).includes(member.wal?.directory ?? ""));
  return { kind: !isArchived && (isOwnMember || (isOwnId && isRestored)) ? "unproven" : "foreign", member };
}

/** Returns the last range of each timeline. */
function newestFirst(ranges: readonly RangeState[]): readonly RangeState[] {
  return lastRangesOf(ranges).toSorted((a, b) => b.record.number - a.record.number);
}

/** Returns the backup that the member was restored from, as its data directory or else its store records it. */
async function restoreOf(
  { greeting }: MemberInfo,
  ranges: readonly RangeState[],
  { local }: EntrySource,
  stop: AbortSignal,
): Promise<{ readonly restoredFrom?: Backup | undefined; readonly restoreId?: string }> {
  const restoredFrom = greeting.origin?.restoredFrom;
  if (restoredFrom !== undefined || local === undefined || ranges.length === 0) return { restoredFrom };
  const stored = await local.storedOrigin(stop);
  // Every later snapshot of the restored cluster has the record too, so it is true only of the first timeline with it.
  const isUsed = ({ record: { parent, members } }: RangeState) =>
    (typeof parent === "object" && parent?.restoreId === stored?.directory) ||
    members.some((member) => member.endsWith(`:${stored?.directory}`));
  if (stored === undefined || ranges.some(isUsed)) return {};
  return { restoredFrom: stored.restoredFrom, restoreId: stored.directory };
}

/**
 * Whether the revision of a member whose WAL is read can follow the range's states. The WAL alone cannot show that: after a
 * restore into another directory, the old WAL has the IDs of the running member, and by chance its index and term.
 */
function fitsRevisions({ revision, wal }: MemberInfo, range: RangeState): boolean {
  if (wal === undefined) return true;
  const fits = (mark: Mark) =>
    revision >= mark.revision &&
    (mark.isLowerBound || revision - mark.revision <= wal.commitIndex - mark.index);
  return marksOf([range]).every(fits);
}

function staleWalError({ endpoint, revision }: MemberInfo, { record }: RangeState): Error {
  return new Error(
    `the WAL continues timeline ${record.timeline}, but revision ${revision} of ${endpoint} cannot: is --etcd-data-dir the directory of the running member?`,
  );
}

async function blockerOf(
  { record, tail, damage }: RangeState,
  { endpoint }: MemberInfo,
  source: EntrySource,
  stop: AbortSignal,
) {
  if (tail === undefined)
    return { reason: "gap", message: damage.at(-1)?.text ?? "the last segment is missing" };
  try {
    (await source.connect({ ...record, ...tail }, stop, endpoint)).client.close();
    return undefined;
  } catch (error) {
    if (error instanceof MismatchError) return error;
    throw error;
  }
}

/** Returns the timeline that a backup was taken on, if exactly one matches. Snapshots have member IDs but no cluster ID. */
function timelineOf(backup: Backup, ranges: readonly RangeState[]): number | undefined {
  if (backup.range !== "") return ranges.find(({ record }) => record.id === backup.range)?.record.timeline;
  const timelines = [...Map.groupBy(ranges, ({ record }) => record.timeline)].filter(
    ([, own]) => !own.some(({ record }) => hasOtherDirectory(backup.members, record.members)),
  );
  const fitting = timelines.filter(
    ([, own]) => hasMemberOf(backup, own) && fitsTimeline(backup, exactMarksOf(own)),
  );
  // A manifest also places a snapshot that is older than the archive, or than its window.
  const named = timelines.filter(
    ([, own]) => isNamedBy(backup, own) && isConsistentWith(backup, exactMarksOf(own)),
  );
  const [only, another] = fitting.length > 0 ? fitting : named;
  return another === undefined ? only?.[0] : undefined;
}

/** Member IDs and Raft positions alone can also fit a cluster that was recreated with the same flags. */
function isProvenBy(backup: Backup, timeline: readonly RangeState[]): boolean {
  return backup.range !== "" || isNamedBy(backup, timeline);
}

function marksOf(ranges: readonly RangeState[]): readonly Mark[] {
  return ranges.flatMap(({ bases, tail }) => [
    ...bases.map(({ mark }) => mark),
    ...(tail?.lastMark ? [tail.lastMark] : []),
  ]);
}

function exactMarksOf(ranges: readonly RangeState[]): readonly Mark[] {
  return marksOf(ranges).filter(({ isLowerBound }) => !isLowerBound);
}

function hasMemberOf({ members }: Backup, ranges: readonly RangeState[]): boolean {
  return ranges.some(({ record }) => members.some((id) => record.members.includes(id)));
}

/**
 * Whether the backup's manifest names a data directory of the ranges, or their cluster ID as one that is never reused. A manifest
 * from before 0.6.0 names no directory, and the cluster ID in its lineage proves nothing.
 */
function isNamedBy({ members, lineage }: Backup, ranges: readonly RangeState[]): boolean {
  return directoriesOf(members).some((directory) =>
    ranges.some(({ record }) => record.clusterId === lineage[0] || record.members.includes(directory)),
  );
}

/** Builds the metadata record for a new archive range that starts at the chosen member's last index. */
export function newRangeOf(
  { kind, member, range, fork, isUnproven, abandoned = [], concurrent = [] }: Candidate,
  { ranges, lastNumber }: Overview,
  fields: Pick<RangeRecord, "id" | "startedMs" | "members">,
): RangeRecord {
  const { clusterId, lastIndex, anchor } = member;
  const common = { ...fields, number: lastNumber + 1, clusterId, lastIndex, anchor };
  if (range !== undefined && kind !== "restored" && isUnproven !== true)
    return { ...common, timeline: range.record.timeline, reason: "gap", parent: range.record.parent };
  const ended = abandoned.filter(({ record }) => !concurrent.includes(record.timeline));
  const descent = {
    ...fork,
    ...(isUnproven && { isUnproven }),
    ...(kind !== "restored" && { isAfterGap: true as const }),
    ...(ended.length > 0 && { abandoned: ended.map(endOf) }),
    ...(concurrent.length > 0 && { concurrent }),
  };
  return {
    ...common,
    // Skip the timeline numbers that unreadable ranges may use, which are at most their range numbers.
    timeline:
      Math.max(
        ranges.at(-1)?.record.number === lastNumber ? 0 : lastNumber,
        ...ranges.map(({ record }) => record.timeline),
      ) + 1,
    reason: lastNumber === 0 ? "first" : "restore",
    parent: range === undefined ? null : { ...endOf(range), ...descent },
  };
}
