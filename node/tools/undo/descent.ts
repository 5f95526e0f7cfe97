// Decides whether a timeline of an archive is the running cluster's past. The archive's simulator tests it.

import type { RangeRecord } from "../archive/format/records.ts";
import type { Overview } from "../archive/read/overview.ts";
import { sharedRevisionOf, timelineOf } from "../archive/read/timelines.ts";
import { type MemberInfo, mismatchOf } from "../archive/source/source.ts";

export interface Relation {
  /** The cluster has the timeline's changes up to this revision. Undefined if that is not recorded. */
  readonly sharedRevision: number | undefined;
}

type Identity = Pick<MemberInfo, "clusterId" | "memberId" | "directory">;

/** Returns undefined unless the range belongs to the members' timeline, or to one that it was restored from. */
export function relationTo(
  { tree }: Overview,
  { members, range }: { readonly members: readonly Identity[]; readonly range: RangeRecord },
): Relation | undefined {
  const timeline = tree.timelines.findLast(({ last }) =>
    members.every((member) => mismatchOf(member, last.record) === undefined),
  );
  const other = timelineOf(tree, range);
  if (timeline === undefined || !tree.descendsFrom(timeline, other)) return undefined;
  return { sharedRevision: sharedRevisionOf(tree, { timeline, other }) };
}
