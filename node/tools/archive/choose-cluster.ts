// Decides which cluster among the endpoints is archived, and in which range. A location belongs to one cluster and its restores.

import type { Backup } from "../../wire/rpc.ts";
import { unknownCluster } from "./catalog.ts";
import type { RangeRecord } from "./format.ts";
import { coveredMsOf, looksRestored } from "./lineage.ts";
import type { Overview } from "./overview.ts";
import { differenceOf, type EntrySource, type Hello, Mismatch } from "./source.ts";
import type { RangeState } from "./spans.ts";

/** One endpoint may be a load balancer. After this many requests for each member, every member has most likely responded. */
const requestsPerMember = 7;

/** From the most to the least wanted. */
const kinds = ["continued", "gap", "restored", "returned", "unproven", "foreign"] as const;

export interface Option {
  /**
   * "continued" and "gap": the newest timeline goes on. "returned": an older one does. "restored": a new timeline descends from
   * `range`. "unproven": a restored cluster of unknown descent, which has the archived cluster's ID or a backup of its members.
   */
  readonly kind: (typeof kinds)[number];
  readonly hello: Hello;
  /** The last range of the timeline that the member belongs to or descends from. */
  readonly range?: RangeState;
  /** Why that range cannot go on; undefined if it can. */
  readonly obstacle?: string;
}

export interface Survey {
  /** Best first. */
  readonly options: readonly Option[];
  /** Of the endpoints that have not responded. */
  readonly failures: readonly Error[];
}

/** Asks the endpoints. `adopted` is the ID of a cluster that comes before all others. */
export async function survey(
  source: EntrySource,
  {
    endpoints,
    overview,
    adopted,
  }: {
    readonly endpoints: readonly string[];
    readonly overview: Overview;
    readonly adopted: string | undefined;
  },
  stop: AbortSignal,
): Promise<Survey> {
  const options: Option[] = [];
  const failures = new Map<string, Error>();
  const isBest = ({ kind, hello }: Option) =>
    kind === "continued" && (adopted ?? hello.clusterId) === hello.clusterId;
  for (let round = 0, rounds = 1; round < rounds; round++) {
    for (const endpoint of endpoints.filter((one) => !failures.has(one))) {
      try {
        const hello = await source.hello(endpoint, stop);
        const seen = options
          .filter((one) => one.hello.clusterId === hello.clusterId)
          .map((one) => one.hello.memberId);
        if (round > 0 && seen.includes(hello.memberId)) continue;
        const option = await optionOf(hello, overview, source, stop);
        if (isBest(option) || (overview.ranges.length === 0 && adopted === undefined))
          return { options: [option], failures: [] };
        options.push(option);
        const unseen = (hello.greeting?.members.length ?? 3) - seen.length - 1;
        rounds =
          endpoints.length === 1 && unseen > 0
            ? requestsPerMember * Math.min(7, unseen + seen.length + 1)
            : 1;
      } catch (error) {
        stop.throwIfAborted();
        failures.set(endpoint, error as Error);
      }
    }
  }
  // One member's word is enough to know that a cluster has started anew, and a gap proves nothing.
  const isRefuted = ({ range, obstacle }: Option) =>
    obstacle !== undefined &&
    options.some(
      ({ hello }) => hello.clusterId === range?.record.clusterId && differenceOf(hello, range.record),
    );
  const rankOf = ({ kind, hello }: Option) =>
    kinds.indexOf(kind) - (hello.clusterId === adopted ? kinds.length : 0);
  const sound = options.filter((one) => one.kind === "restored" || !isRefuted(one));
  return { options: sound.sort((a, b) => rankOf(a) - rankOf(b)), failures: [...failures.values()] };
}

async function optionOf(
  hello: Hello,
  { ranges }: Overview,
  source: EntrySource,
  stop: AbortSignal,
): Promise<Option> {
  const lastRanges = [...new Map(ranges.map((range) => [range.record.timeline, range])).values()].sort(
    (a, b) => b.record.number - a.record.number,
  );
  const sameIds = lastRanges.filter(({ record }) => differenceOf(hello, record) === undefined);
  let afterGap: Option | undefined;
  for (const range of sameIds) {
    const isNewest = range === lastRanges[0];
    const obstacle = await obstacleOf(range, hello, source, stop);
    if (obstacle === undefined) return { kind: isNewest ? "continued" : "returned", hello, range };
    const { lastIndex = 0, lastRevision = 0 } = range.spans.at(-1) ?? {};
    const isAhead =
      hello.lastIndex >= Math.max(lastIndex, range.record.lastIndex) && hello.revision >= lastRevision;
    if (obstacle.reason === "gap" && isAhead)
      afterGap ??= { kind: isNewest ? "gap" : "returned", hello, range, obstacle: obstacle.message };
  }
  if (afterGap !== undefined) return afterGap;
  const restoredFrom = hello.greeting?.origin?.restoredFrom;
  // An old copy of a data directory, as from a volume snapshot, has kept its ID.
  const copied = sameIds.find(({ record }) =>
    record.members.includes(`${hello.memberId}:${hello.directory}`),
  );
  const timeline = copied?.record.timeline ?? (restoredFrom && timelineOf(restoredFrom, ranges));
  const range = lastRanges.find(({ record }) => record.timeline === timeline);
  if (range !== undefined)
    return { kind: "restored", hello, range, obstacle: `it was restored from timeline ${timeline}` };
  const isOwnMember = ranges.some(({ record }) =>
    restoredFrom?.members.some((id) => record.members.includes(id)),
  );
  const isOwnId = [hello.clusterId, unknownCluster].includes(lastRanges[0]?.record.clusterId ?? "");
  const isRestored =
    restoredFrom !== undefined || looksRestored({ index: hello.lastIndex, revision: hello.revision });
  return { kind: isOwnMember || (isOwnId && isRestored) ? "unproven" : "foreign", hello };
}

async function obstacleOf(
  { record, tail, damage }: RangeState,
  { endpoint }: Hello,
  source: EntrySource,
  stop: AbortSignal,
) {
  if (tail === undefined)
    return { reason: "gap", message: damage.at(-1)?.text ?? "the last segment is missing" };
  try {
    (await source.connect({ ...record, ...tail }, stop, endpoint)).client.close();
    return undefined;
  } catch (error) {
    if (error instanceof Mismatch) return error;
    throw error;
  }
}

/** Returns the only timeline that a backup can come from. A snapshot names its members, but not its cluster. */
function timelineOf(backup: Backup, ranges: readonly RangeState[]): number | undefined {
  if (backup.range !== "") return ranges.find(({ record }) => record.id === backup.range)?.record.timeline;
  // An entry creates at most one revision.
  const fits = ({ index, revision }: { readonly index: number; readonly revision: number }) => {
    const [entries, revisions] = [backup.index - index, backup.revision - revision];
    return entries * revisions >= 0 && Math.abs(revisions) <= Math.abs(entries);
  };
  const fitting = [...Map.groupBy(ranges, ({ record }) => record.timeline)].filter(([, own]) => {
    const marks = own.flatMap(({ bases, tail }) => [
      ...bases.map(({ mark }) => mark),
      ...(tail?.lastMark ? [tail.lastMark] : []),
    ]);
    // An early state may as well be that of a cluster that came back empty.
    const isArchived = marks.some(({ index }) => index <= backup.index);
    const isOwnMember = own.some(({ record }) => backup.members.some((id) => record.members.includes(id)));
    return isOwnMember && isArchived && marks.every(fits);
  });
  return fitting.length === 1 ? fitting[0]?.[0] : undefined;
}

/** Returns the record of the range that an option starts. */
export function newRangeOf(
  { kind, hello, range }: Option,
  { ranges, lastNumber }: Overview,
  fields: Pick<RangeRecord, "id" | "startedMs" | "members">,
): RangeRecord {
  const { clusterId, lastIndex, anchor } = hello;
  const common = { ...fields, number: lastNumber + 1, clusterId, lastIndex, anchor };
  if (range !== undefined && kind !== "restored")
    return { ...common, timeline: range.record.timeline, reason: "gap", parent: range.record.parent };
  return {
    ...common,
    // The timeline of a range that cannot be read is at most its number.
    timeline:
      Math.max(
        ranges.at(-1)?.record.number === lastNumber ? 0 : lastNumber,
        ...ranges.map(({ record }) => record.timeline),
      ) + 1,
    reason: lastNumber === 0 ? "first" : "restore",
    parent:
      range === undefined
        ? null
        : { timeline: range.record.timeline, rangeId: range.record.id, coveredMs: coveredMsOf(range) },
  };
}
