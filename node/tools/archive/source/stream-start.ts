// Decides, from a member's first response, whether the archiver follows that member, and what its clock is worth. The decision
// is pure. source.ts carries it out.

import { clockJumpMsMin } from "../../../core/replica/time-marks.ts";
import type { Greeting } from "../../../wire/rpc.ts";
import { type ClockOffset, clockLeadMs, clockToleranceMs } from "../time.ts";
import type { SourceTraits } from "./connection.ts";

/** How often to try another member when a member has a wrong clock, or no timestamps for the next entries. */
const memberSkipsMax = 3;

export interface StreamFacts {
  readonly traits: Pick<SourceTraits, "usesHostClock" | "isOneMember">;
  readonly greeting: Greeting;
  readonly clocks: {
    readonly member: ClockOffset;
    /** The clock of the member that sent the last batch. */
    readonly previous: ClockOffset | undefined;
    readonly host: ClockOffset;
    readonly storage: ClockOffset;
  };
  /** The monotonic time. */
  readonly nowMs: number;
  /** The last index that is archived, and the last time. The time is 0 if there is none. */
  readonly lastIndex: number;
  readonly lastMs: number;
  /** The number of members that were skipped in a row. */
  readonly skips: number;
  /** The greeting with which the archiver has chosen this member, as long as no batch has followed. */
  readonly chosen: Greeting | undefined;
}

export interface FollowedStream {
  readonly phase: "follow";
  /** How far the member's clock is ahead of this host's. */
  readonly leadMs: number;
  /** See Batch. */
  readonly skewMs: number;
  readonly isAfterJump: boolean;
}

/** "skip": another member may have better times, or the archiver beside it. */
export type StreamStart = FollowedStream | { readonly phase: "skip" };

export function streamStartOf(facts: StreamFacts): StreamStart {
  const { traits, clocks, nowMs, lastMs } = facts;
  const { member, previous = member, host, storage } = clocks;
  // This host's clock cannot confirm itself.
  const reference = traits.usesHostClock ? storage : host;
  const isTrusted = [reference, storage].some(
    (one) => Math.abs(clockLeadMs(member, one)) <= clockToleranceMs,
  );
  const changeMs = Math.abs(clockLeadMs(member, previous));
  // While this host's clock was wrong, another archiver may have begun a trusted period.
  const isCorrected = traits.usesHostClock && changeMs > clockToleranceMs;
  if ((!isTrusted || lacksMarks(facts) || isCorrected) && hasAlternative(facts)) return { phase: "skip" };
  return {
    phase: "follow",
    leadMs: clockLeadMs(member, host),
    skewMs: isTrusted ? 0 : clockLeadMs(member, reference),
    isAfterJump: changeMs >= clockJumpMsMin || nowMs + member[1] <= lastMs - clockJumpMsMin,
  };
}

function lacksMarks({ greeting: { oldestMark }, lastIndex, lastMs }: StreamFacts): boolean {
  if (oldestMark === undefined) return false;
  return oldestMark.index > lastIndex || (lastMs > 0 && oldestMark.timeMs > lastMs + clockToleranceMs);
}

function hasAlternative({ traits, greeting, skips, chosen }: StreamFacts): boolean {
  if (!traits.isOneMember) return greeting.members.length > 1 && skips < memberSkipsMax;
  // The archiver has chosen its member knowing the marks, but an outage or a clock jump replaces them.
  return chosen === undefined || chosen.oldestMark?.timeMs !== greeting.oldestMark?.timeMs;
}
