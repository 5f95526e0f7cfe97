// Tells whether other archivers are still writing the timelines that a restored cluster would replace, as during a recovery
// drill. An idle archiver writes only once a minute, so it can take that long to know.

import type { RangeState } from "../read/spans.ts";
import { clockToleranceMs } from "../time.ts";

/** An archiver is assumed to be still writing its timeline until its next write is this late. */
export const writeSlackMs = 10_000;

export interface Clocks {
  /** The Unix time by the clock of the restored cluster's member. */
  readonly memberMs: number;
  readonly monotonicMs: number;
}

export interface Writers {
  /** The timelines that may still be written. */
  readonly active: readonly number[];
  /** The timelines whose cluster has been seen running beside the restored one. They stay in the list after it has ended. */
  readonly concurrent: readonly number[];
}

interface Sighting {
  /** The member's time at the first look. */
  readonly firstMs: number;
  readonly completeMs: number;
  /** The monotonic time at which `completeMs` was first seen. */
  readonly changedMs: number;
}

/** Holds the observations for one restored cluster. */
export class OtherWriters {
  readonly #sightings = new Map<number, Sighting>();
  readonly #concurrent = new Set<number>();

  /** `lastRanges` has the last range of each timeline, except the one that this archiver has written. */
  observe(lastRanges: readonly RangeState[], { memberMs, monotonicMs }: Clocks): Writers {
    const active: number[] = [];
    for (const range of lastRanges) {
      const { timeline } = range.record;
      const completeMs = range.tail?.completeMs ?? 0;
      let seen = this.#sightings.get(timeline) ?? { firstMs: memberMs, completeMs, changedMs: monotonicMs };
      if (completeMs > seen.completeMs) {
        seen = { ...seen, completeMs, changedMs: monotonicMs };
        // The last write of an archiver whose cluster is gone can arrive late, but has an earlier time.
        if (completeMs > seen.firstMs + clockToleranceMs) this.#concurrent.add(timeline);
      }
      this.#sightings.set(timeline, seen);
      const silenceMs = Math.max(Math.abs(memberMs - completeMs), monotonicMs - seen.changedMs);
      if (silenceMs < (writeIntervalMsOf(range) ?? 0) + writeSlackMs) active.push(timeline);
    }
    return { active, concurrent: [...this.#concurrent] };
  }
}

/** Returns the longest time between the writes of the range's archiver, or undefined if the head records none, as after a clean stop. */
export function writeIntervalMsOf({ head }: RangeState): number | undefined {
  return head instanceof Error ? undefined : (head?.intervalMs ?? undefined);
}
