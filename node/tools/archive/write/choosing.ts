// Decides what an archiver does while it has no range. The decision is pure: range-chooser.ts gathers the facts, and carries
// out the step. The phases, in the order in which they are tested:
//
//   offline, unauthorized   no member can be read
//   foreign                 the location belongs to another cluster, or to the one that this is a copy of
//   awaitParent             a restored cluster's parent may still be archived
//   awaitEndpoint           an endpoint that does not respond may belong to the archived cluster
//   standBy                 another archiver may continue the range better than this one can
//   start, continue         the member needs a new range, or continues one

import { archivedPeersOf, hasLostPeers } from "../etcd/directories.ts";
import type { RangeRecord } from "../format/records.ts";
import type { RangeState } from "../read/spans.ts";
import { isRejectedLogin, type MemberInfo } from "../source/source.ts";
import type { Candidate, Survey } from "./choose-cluster.ts";
import { type Activity, type Intervals, idleDeadlineMsOf, uploadSlackMs } from "./standby.ts";

/** The wait before archiving another cluster while an endpoint, possibly of the archived cluster, does not respond. */
const takeoverDelayMs = 30_000;
/** Other archivers may be starting too, and their members may still have the entries that this one's lacks. */
const gapWaitMs = 30_000;
/** A parent that has missed this many deadlines by the storage's clock need not be watched for another one. */
const missedDeadlinesMax = 10;

const handicapTexts = {
  gap: "the member lacks the archive's next entry",
  times: "this archiver does not know when the next entries were committed",
  clock: "this host's clock differs from the storage's",
} as const;

type Handicap = keyof typeof handicapTexts;

export interface Facts extends Survey, Intervals {
  readonly endpointCount: number;
  /** For how long a member has been responding. */
  readonly onlineMs: number;
  readonly adoptedCluster: string | undefined;
  /** Whether the location is empty, and this archiver has seen no other cluster in it. */
  readonly isUnclaimed: boolean;
  readonly newest: RangeRecord | undefined;
  /** What other archivers have done with `contestedRangeOf` the best candidate. Undefined if no other one can be writing it. */
  readonly activity: Activity | undefined;
  /** Whether the best candidate was ever seen running beside the cluster that it was restored from. */
  readonly isCopy: boolean;
  readonly hasOddClock: boolean;
}

export type Step =
  | { readonly phase: "offline" | "awaitEndpoint" }
  | { readonly phase: "unauthorized"; readonly error: Error; readonly isFinal: boolean }
  | { readonly phase: "foreign"; readonly error: Error; readonly clusterId: string }
  | { readonly phase: "awaitParent"; readonly error: Error; readonly leftMs: number }
  | {
      readonly phase: "standBy";
      readonly reason: string;
      readonly error: Error | undefined;
      readonly leftMs: number;
    }
  | { readonly phase: "start"; readonly candidate: Candidate }
  | { readonly phase: "continue"; readonly range: RangeState; readonly member: MemberInfo };

export function nextStep(facts: Facts): Step {
  const { options, failures, endpointCount, onlineMs } = facts;
  const [best] = options;
  const mayWait = failures.length > 0 && onlineMs < takeoverDelayMs;
  const step = best && (claimStep(best, facts, { mayWait }) ?? standByStep(best, facts) ?? writeStep(best));
  if (step !== undefined && step.phase !== "foreign") return step;
  const rejections = failures.filter(isRejectedLogin);
  const [error] = rejections;
  const isFinal = !mayWait || rejections.length === endpointCount;
  if (error === undefined || (step !== undefined && !isFinal)) return step ?? { phase: "offline" };
  return { phase: "unauthorized", error, isFinal };
}

/** Returns the range that another archiver may be writing in the candidate's place. */
export function contestedRangeOf(
  { kind, range }: Candidate,
  ranges: readonly RangeState[],
): RangeState | undefined {
  return kind === "unproven" ? ranges.at(-1) : range;
}

export function isRestored({ kind }: Candidate): boolean {
  return kind === "restored" || kind === "unproven";
}

/** Returns undefined if the candidate's cluster may use the location. */
function claimStep(
  best: Candidate,
  facts: Facts,
  { mayWait }: { readonly mayWait: boolean },
): Step | undefined {
  const { kind, member } = best;
  const { clusterId } = member;
  if (facts.isUnclaimed || kind === "continued") return undefined;
  if (kind === "gap" && !best.isUnproven) return undefined;
  const isAdopted = clusterId === facts.adoptedCluster;
  // An archiver that sees the whole cluster can wait for a recorded member to return, and then continue the timeline.
  const isUnknown = kind === "gap" && member.wal === undefined && !mayWait;
  if (!isAdopted && (kind === "foreign" || facts.isCopy || isUnknown))
    return { phase: "foreign", error: foreignErrorOf(best, facts.newest), clusterId };
  const parentStep = isRestored(best) && !facts.isCopy ? awaitParentStep(facts) : undefined;
  return parentStep ?? (mayWait && (!isAdopted || kind === "gap") ? { phase: "awaitEndpoint" } : undefined);
}

function awaitParentStep(facts: Facts): Step | undefined {
  if (facts.activity === undefined) return undefined;
  const { range, quietMs, ageMs } = facts.activity;
  const deadlineMs = idleDeadlineMsOf(range, facts);
  if (quietMs >= deadlineMs || ageMs >= missedDeadlinesMax * deadlineMs) return undefined;
  const error = new Error(
    `the restored cluster is not archived yet: waiting to see whether another archiver still writes timeline ${range.record.timeline}`,
  );
  return { phase: "awaitParent", error, leftMs: deadlineMs - quietMs };
}

/** An archiver that sees only its own member must not start a range or a clock period while another can continue without. */
function standByStep(best: Candidate, facts: Facts): Step | undefined {
  const { activity, segmentIntervalMs } = facts;
  if (activity === undefined || isRestored(best) || !hasPeers(best.member, activity.range)) return undefined;
  const { range, quietMs } = activity;
  const handicap = handicapOf(best, range, facts);
  if (handicap === undefined) return undefined;
  const isEntryDue = handicap === "times" || hasNewEntries(best.member, range);
  const deadlineMs = isEntryDue ? segmentIntervalMs + uploadSlackMs : idleDeadlineMsOf(range, facts);
  // An archiver that can prove that its member continues the timeline goes first.
  const gapMs = best.isUnproven ? 2 * gapWaitMs : gapWaitMs;
  const leftMs = Math.max(deadlineMs, handicap === "gap" ? gapMs : 0) - quietMs;
  if (leftMs <= 0) return undefined;
  const reason = best.blocker ?? handicapTexts[handicap];
  return { phase: "standBy", reason, error: splitErrorOf(best.member, range), leftMs };
}

function writeStep(candidate: Candidate): Step {
  const { range, member, blocker } = candidate;
  if (range === undefined || blocker !== undefined) return { phase: "start", candidate };
  return { phase: "continue", range, member };
}

export function hasNewEntries({ lastIndex }: MemberInfo, { tail }: RangeState): boolean {
  return lastIndex > (tail?.lastIndex ?? 0);
}

/** A member that was started with --force-new-cluster lists no peers, although they may still be archived. */
function hasPeers(member: MemberInfo, range: RangeState): boolean {
  return member.greeting.members.length > 1 || archivedPeersOf(member, range).length > 0;
}

function handicapOf(
  { member, blocker }: Candidate,
  range: RangeState,
  { hasOddClock }: Facts,
): Handicap | undefined {
  if (blocker !== undefined) return "gap";
  if (range.lastSequence === 0) return undefined;
  if (hasOddClock) return "clock";
  return (member.greeting.oldestMark?.index ?? 0) > (range.tail?.lastIndex ?? 0) ? "times" : undefined;
}

/** `newest` is the newest range of the location. */
function foreignErrorOf(candidate: Candidate, newest: RangeRecord | undefined): Error {
  const { endpoint, clusterId, revision } = candidate.member;
  const consent = `consent with --adopt-cluster ${clusterId}`;
  const reject = (reason: string, advice = `Restore the cluster, use another location, or ${consent}`) =>
    new Error(`not archiving ${endpoint} (cluster ${clusterId}, revision ${revision}): ${reason}. ${advice}`);
  if (candidate.fork?.isForced)
    return reject(
      "it was started with --force-new-cluster, but its former cluster is still being archived here, or was since then",
      `Stop this member, or use another location. To keep it instead of that cluster, stop the other members and ${consent}`,
    );
  if (isRestored(candidate))
    return reject(
      "it is a copy of a cluster that has been archived here while the copy ran",
      `Use another location. If it replaces that cluster, ${consent}`,
    );
  if (candidate.kind === "gap")
    return reject(
      "the archive has a gap, and has recorded the data directory of no member that responds, so this may be another cluster with the same IDs",
      `Start the other members, or ${consent}`,
    );
  if (newest?.clusterId !== clusterId) return reject(`the location belongs to cluster ${newest?.clusterId}`);
  return reject(`cluster ${clusterId} has started again empty, or does not continue the archived timeline`);
}

/** A member that waits for the others is usually archived by them. That is not so if it has left their cluster. */
function splitErrorOf(member: MemberInfo, range: RangeState): Error | undefined {
  if (!hasLostPeers(member, range)) return undefined;
  return new Error(
    "the member has none of its former peers left, and is not archived while another archiver writes their timeline",
  );
}
