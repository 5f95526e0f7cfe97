// Finds members that have applied the same Raft entries and have different revisions.
//
// Comparing two Status responses is not enough. Busy members are rarely at the same index, and etcd reads the revision
// before the indexes, without a lock. So each response is used only for what it proves about rev(i), the member's
// revision after the entry i:
//
//   rev(commit index) >= revision             A member applies only committed entries.
//   rev(previous applied index) <= revision   The previous response was complete before this request was sent.
//
// An entry adds at most one revision, so these bounds carry over to other indexes. For example, if m1 has rev(100) <= 50,
// it has rev(102) <= 52. If m2 has rev(102) >= 57, then m1 is at least 5 revisions behind. That is a proof, so a busy
// cluster causes no false alarm. More writes only make the bounds wider, and more samples make up for that.

import { services } from "../../../wire/services.ts";
import type { Check, RevisionGap } from "../calls.ts";
import { isFrom, otherMember, outcomeOfError, type Target } from "./member-checks.ts";

/** The limits for a busy cluster. An idle one needs two rounds. */
const roundsMax = 50;
const samplingMsMax = 1_000;

export interface RevisionSample {
  readonly revision: number;
  readonly commitIndex: number;
  readonly appliedIndex: number;
}

/** The samples of one member. Each was requested after the previous one had arrived. */
export interface RevisionSeries {
  readonly member: string;
  readonly samples: readonly RevisionSample[];
}

/** Samples the members' statuses. Stops at the first request that fails, and reports that in `checks`. */
export async function compareRevisions(
  targets: readonly Target[],
  timeoutMs: number,
): Promise<{ readonly checks: readonly Check[]; readonly gaps: readonly RevisionGap[] }> {
  if (targets.length < 2) return { checks: [], gaps: [] };
  const all = targets.map((target) => ({ target, member: target.name, samples: [] as RevisionSample[] }));
  const checks: Check[] = [];
  const addSample = async ({ target, member, samples }: (typeof all)[number]) => {
    try {
      const status = await target.client.call(services.maintenance.status, {}, timeoutMs);
      const { header, raftIndex: commitIndex, raftAppliedIndex: appliedIndex } = status;
      if (isFrom(target, header))
        samples.push({ revision: header?.revision ?? 0, commitIndex, appliedIndex });
      else checks.push({ member, kind: "revision", ...otherMember });
    } catch (error) {
      checks.push({ member, kind: "revision", ...outcomeOfError(error) });
    }
  };
  await Promise.all(all.map(addSample));
  const deadlineMs = performance.now() + samplingMsMax;
  for (let round = 2; round <= roundsMax && checks.length === 0; round++) {
    await Promise.all(all.map(addSample));
    if (isIdle(all) || performance.now() > deadlineMs) break;
  }
  return { checks, gaps: revisionGapsOf(all) };
}

/** Says whether the last two samples of all members are at one index, which makes the bounds exact. */
function isIdle(all: readonly RevisionSeries[]): boolean {
  const latest = all.flatMap(({ samples }) => samples.slice(-2));
  return new Set(latest.flatMap(({ commitIndex, appliedIndex }) => [commitIndex, appliedIndex])).size === 1;
}

/** Returns a gap for each member that is proven to be behind another member at the same index. */
export function revisionGapsOf(all: readonly RevisionSeries[]): RevisionGap[] {
  return all.flatMap(({ member, samples }) => {
    const ahead = all
      .filter((other) => other.member !== member)
      .map((other) => ({ name: other.member, count: provenGap({ behind: samples, ahead: other.samples }) }))
      .filter(({ count }) => count > 0);
    if (ahead.length === 0) return [];
    const revisionCount = Math.min(...ahead.map(({ count }) => count));
    return { member, ahead: ahead.map(({ name }) => name).sort(), revisionCount };
  });
}

/** Returns the number of revisions by which one member is at least behind another, or 0 if the samples prove no gap. */
function provenGap({ behind, ahead }: Record<"behind" | "ahead", readonly RevisionSample[]>): number {
  let gap = 0;
  for (const [i, upper] of behind.entries()) {
    const previous = behind[i - 1];
    if (previous === undefined) continue;
    // The applied index goes back if the member restarts.
    const upperIndex = Math.min(previous.appliedIndex, upper.appliedIndex);
    for (const lower of ahead) {
      const lowerIndex = Math.max(lower.commitIndex, lower.appliedIndex);
      const revisionMax = upper.revision + Math.max(0, lowerIndex - upperIndex);
      gap = Math.max(gap, lower.revision - revisionMax);
    }
  }
  return gap;
}
