// Decides when a range needs a new clock period.

import type { Tail } from "../format/archive.ts";
import type { Period } from "../format/records.ts";
import type { Batch } from "../source/source.ts";
import { clockToleranceMs } from "../time.ts";

/**
 * Returns the clock period for a batch: the tail's period if the clock has not jumped, or else a new period. If another
 * process wrote the tail, ruling out a jump needs a member whose time marks go back to the tail.
 */
export function periodOf(tail: Tail, batch: Batch, isOwnTail: boolean): Period {
  const { sent, skewMs, isAfterJump, oldestMark, wal } = batch;
  const { period, lastIndex, lastMark } = tail;
  const isUntimed =
    oldestMark !== undefined &&
    oldestMark.index > lastIndex &&
    oldestMark.revision > (lastMark?.revision ?? period?.revision ?? 0) &&
    oldestMark.timeMs > (period?.sinceMs ?? 0);
  // The marks from a WAL begin when the archiver starts. If the cluster was idle until then, no time is missing.
  // A period without any time so far can be that of a forced member, whose first mark is not in this history.
  const wasIdle = wal !== undefined && (oldestMark?.index ?? 0) <= lastIndex && tail.completeMs > 0;
  const marksCoverTail =
    (wasIdle || (oldestMark?.timeMs ?? 0) - clockToleranceMs <= tail.completeMs) &&
    tail.completeMs <= sent.timeMs + clockToleranceMs;
  const isSameClock =
    (isOwnTail || marksCoverTail) &&
    period !== undefined &&
    !isAfterJump &&
    Math.abs(skewMs - period.skewMs) <= clockToleranceMs;
  if (isSameClock && !isUntimed) return period;
  const { timeMs, revision } = isUntimed ? oldestMark : sent;
  return {
    sequence: tail.sequence + 1,
    index: lastIndex,
    sinceMs: timeMs,
    revision,
    skewMs,
    previousUntilMs: tail.completeMs,
  };
}
