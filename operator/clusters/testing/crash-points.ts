// Chooses the changes at which a test crashes the operator.
import { isFull } from "../../../node/lib/testing/mode.ts";

export interface CrashPoint {
  readonly change: number;
  /** Whether the change is applied before the crash. */
  readonly isDone: boolean;
}

/**
 * The full form crashes both before and after every change in [start, end). The short form takes every `stride`-th change, and
 * alternates between before and after.
 */
export function crashPoints(range: {
  readonly start?: number;
  readonly end: number;
  readonly stride: number;
}): CrashPoint[] {
  const { start = 0, end, stride } = range;
  const points: CrashPoint[] = [];
  for (let change = start; change < end; change += isFull ? 1 : stride) {
    for (const isDone of isFull ? [false, true] : [points.length % 2 === 0]) points.push({ change, isDone });
  }
  return points;
}
