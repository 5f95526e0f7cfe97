// Chooses which cluster at the endpoints to archive, and in which range. A location holds one cluster and its restores.

import {
  acceptDirectory,
  compareDirectory,
  hasLostPeers,
  isOfOtherForcedCluster,
  recordPlace,
  rejectDirectory,
} from "../etcd/directories.ts";
import type { Archive } from "../format/archive.ts";
import type { Mark, RangeRecord } from "../format/records.ts";
import type { Overview } from "../read/overview.ts";
import type { RangeState } from "../read/spans.ts";
import { endOf, endsOfReplaced, lastRangesOf, recordsDirectory, timelineOf } from "../read/timelines.ts";
import { MismatchError } from "../source/connection.ts";
import { ForcedError } from "../source/continuity.ts";
import { type EntrySource, type MemberInfo, mismatchOf } from "../source/source.ts";
import { type Fork, restoreOf } from "./restored-member.ts";

/** The number of probes per member, so that an endpoint that is a load balancer most likely reaches every member. */
const requestsPerMember = 7;

/** The ways in which a member can relate to the archive (see Candidate.kind), in order of preference. */
const kindsByRank = ["continued", "gap", "restored", "returned", "unproven", "foreign"] as const;

export interface Candidate {
  /**
   * "continued" and "gap": the member continues the newest timeline. "returned": it continues an older timeline.
   * "restored": it comes from a backup of `range`'s members, or from --force-new-cluster. "unproven": it was restored from an
   * unknown source, but has the archive's cluster ID.
   */
  readonly kind: (typeof kindsByRank)[number];
  readonly member: MemberInfo;
  /** The last range of the timeline that the member's data belongs to, or was restored from. */
  readonly range?: RangeState;
  /** The reason why archiving from this member cannot append to `range`; undefined if it can. */
  readonly blocker?: string;
  /** Where the member has left `range`'s timeline. Without it, no record proves that timeline to be its parent. */
  readonly fork?: Fork | undefined;
  /** Whether the member follows a gap, and nothing proves that it belongs to `range`'s timeline. */
  readonly isUnproven?: boolean;
  /** The last range of each timeline whose place the member's cluster takes. */
  readonly replaces?: readonly RangeState[];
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
        const option = await candidateOf(member, { archive, overview, source, stop });
        if (isBest(option) || (overview.ranges.length === 0 && adopted === undefined))
          return { options: [option], failures: [] };
        options.push(option);
        const unseen = member.greeting.members.length - seen.length - 1;
        rounds =
          endpoints.length === 1 && unseen > 0 && !source.traits.isOneMember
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
  const rankOf = ({ kind, member, isUnproven }: Candidate) =>
    kindsByRank.indexOf(kind) +
    (isUnproven ? 0.5 : 0) -
    (member.clusterId === adopted ? kindsByRank.length : 0);
  const valid = options.filter((one) => one.kind === "restored" || !isRecreated(one));
  return { options: valid.sort((a, b) => rankOf(a) - rankOf(b)), failures: [...failures.values()] };
}

interface Context {
  readonly archive: Archive;
  readonly overview: Overview;
  readonly source: EntrySource;
  readonly stop: AbortSignal;
}

/** The strongest evidence decides: a Raft log that continues, then a data directory after a gap, then the record of a restore. */
async function candidateOf(member: MemberInfo, context: Context): Promise<Candidate> {
  const lastRanges = lastRangesOf(context.overview.ranges).toSorted(
    (a, b) => b.record.number - a.record.number,
  );
  let afterGap: Candidate | undefined;
  for (const range of lastRanges) {
    if (mismatchOf(member, range.record) !== undefined || isOfOtherForcedCluster(member, range)) continue;
    const isNewest = range === lastRanges[0];
    const blocker = await blockerOf(range, member, context.source, context.stop);
    if (blocker === undefined) {
      await confirmContinuation(member, range, context);
      return { kind: isNewest ? "continued" : "returned", member, range };
    }
    const gap = await gapOf(member, { range, blocker }, context);
    // A member that was forced out of an older timeline lacks the writes of the newest one.
    if (blocker instanceof ForcedError && isNewest) return forcedCandidateOf(member, blocker, range);
    afterGap ??= gap && { kind: isNewest ? "gap" : "returned", member, range, ...gap };
  }
  return afterGap ?? { member, ...(await restoreOf(member, context)) };
}

/** Checks the revision of a member whose WAL continues the range, and records its directory. */
async function confirmContinuation(member: MemberInfo, range: RangeState, context: Context): Promise<void> {
  if (member.wal === undefined) return;
  if (!fitsRevisions(member, rangesOfTimeline(range, context))) throw revisionError(member, range);
  await acceptDirectory(context.archive, member.wal, rangesOfTimeline(range, context));
  await recordPlace(context.archive, member.wal, range);
}

/** Returns undefined unless the member can follow the range after a gap. Records a directory that contradicts the range. */
async function gapOf(
  member: MemberInfo,
  { range, blocker }: { readonly range: RangeState; readonly blocker: Blocker },
  context: Context,
): Promise<Pick<Candidate, "blocker" | "isUnproven"> | undefined> {
  const { archive } = context;
  const { wal, greeting } = member;
  const own = rangesOfTimeline(range, context);
  const served = recordsDirectory(own, member) ? "same" : "unknown";
  const directory = wal === undefined ? served : await compareDirectory(archive, wal, own);
  const isContradicted = blocker.reason === "history" || !fitsRevisions(member, own);
  if (wal !== undefined && directory === "same" && isContradicted) await rejectDirectory(archive, wal, range);
  // A timeline of etcd names no member/origin, so its IDs also fit the cluster that was restored from it.
  const isSource = own.some(({ record }) => record.id === greeting.origin?.restoredFrom?.range);
  const { lastIndex = 0, lastRevision = 0 } = range.spans.at(-1) ?? {};
  const isAhead =
    member.lastIndex >= Math.max(lastIndex, range.record.lastIndex) && member.revision >= lastRevision;
  if (isSource || isContradicted || !isAhead || directory === "other") return undefined;
  return { blocker: blocker.message, isUnproven: directory === "unknown" || hasLostPeers(member, range) };
}

function rangesOfTimeline({ record }: RangeState, { overview }: Context): readonly RangeState[] {
  return overview.ranges.filter((one) => one.record.timeline === record.timeline);
}

/** The forced cluster gets a timeline of its own, which begins after the forced entries. Its former peers can continue `range`. */
function forcedCandidateOf(
  member: MemberInfo,
  { position, message }: ForcedError,
  range: RangeState,
): Candidate {
  return {
    kind: "restored",
    member: { ...member, ...position },
    range,
    fork: { isForced: true },
    replaces: [range],
    blocker: message,
  };
}

/**
 * Whether the revision of a member whose WAL is read can follow the timeline's states. The WAL alone cannot show that after a gap,
 * or if the range's last entry has no request ID.
 */
function fitsRevisions({ revision, wal }: MemberInfo, timeline: readonly RangeState[]): boolean {
  if (wal === undefined) return true;
  const fits = (mark: Mark) =>
    revision >= mark.revision &&
    (mark.isLowerBound || revision - mark.revision <= wal.commitIndex - mark.index);
  return timeline.flatMap(marksOf).every(fits);
}

function revisionError({ endpoint, revision }: MemberInfo, { record }: RangeState): Error {
  return new Error(
    `the WAL continues timeline ${record.timeline}, but revision ${revision} of ${endpoint} cannot`,
  );
}

type Blocker = Pick<MismatchError, "reason" | "message">;

async function blockerOf(
  { record, tail, damage }: RangeState,
  { endpoint }: MemberInfo,
  source: EntrySource,
  stop: AbortSignal,
): Promise<Blocker | undefined> {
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

function marksOf({ bases, tail }: RangeState): readonly Mark[] {
  return [...bases.map(({ mark }) => mark), ...(tail?.lastMark ? [tail.lastMark] : [])];
}

/** Builds the metadata record for a new archive range that starts at the chosen member's last index. */
export function newRangeOf(
  candidate: Candidate,
  overview: Overview,
  fields: Pick<RangeRecord, "id" | "startedMs" | "members">,
): RangeRecord {
  const { kind, member, range, isUnproven } = candidate;
  const { ranges, lastNumber } = overview;
  const { clusterId, lastIndex, anchor } = member;
  const common = { ...fields, number: lastNumber + 1, clusterId, lastIndex, anchor };
  if (range !== undefined && kind !== "restored" && isUnproven !== true) {
    const { timeline, parent, replaces } = range.record;
    return { ...common, timeline, reason: "gap", parent, ...(replaces && { replaces }) };
  }
  // Skip the timeline numbers that unreadable ranges may use, which are at most their range numbers.
  const highest = Math.max(
    ranges.at(-1)?.record.number === lastNumber ? 0 : lastNumber,
    ...ranges.map(({ record }) => record.timeline),
  );
  return {
    ...common,
    timeline: highest + 1,
    reason: lastNumber === 0 ? "first" : "restore",
    ...linksOf(candidate, overview),
    ...(isUnproven && { isAfterGap: true }),
  };
}

/** Returns the fields that `descentOf` decodes. */
function linksOf(
  { range, fork, replaces = [], concurrent = [] }: Candidate,
  { tree }: Overview,
): Pick<RangeRecord, "parent" | "replaces"> {
  const ended = replaces.filter(({ record }) => !concurrent.includes(record.timeline));
  const timelines = ended.map(({ record }) => timelineOf(tree, record));
  const parent = range && fork && { ...endOf(range), ...fork };
  const others = endsOfReplaced(tree, timelines).filter(({ rangeId }) => rangeId !== parent?.rangeId);
  const isReplaced = ended.some(({ record }) => record.id === parent?.rangeId);
  return {
    parent:
      parent === undefined ? null : { ...parent, ...(!isReplaced && { concurrent: [parent.timeline] }) },
    ...(others.length > 0 && { replaces: others }),
  };
}
