// Decides when an archiver that sees only its own member leaves the archive to those beside the other members. It must not
// start a range or a clock period while one of them can continue without.

import type { Candidate } from "./choose-cluster.ts";
import { headIntervalMsOf } from "./format.ts";
import { writeIntervalMsOf, writeSlackMs } from "./other-writers.ts";
import type { ArchiveSettings } from "./session.ts";

/** Other archivers may be starting too, and their members may still have the entries that this one's lacks. */
const gapWaitMs = 30_000;
/** The time for another archiver's upload, after its segment interval. */
const uploadSlackMs = 3_000;

export const handicapTexts = {
  gap: "the member lacks the archive's next entry",
  times: "this archiver does not know when the next entries were committed",
  clock: "this host's clock differs from the storage's",
} as const;

export type Handicap = keyof typeof handicapTexts;

export function handicapOf(
  { range, member, blocker }: Candidate,
  hasOddClock: boolean,
): Handicap | undefined {
  if (range === undefined) return undefined;
  if (blocker !== undefined) return "gap";
  if (range.lastSequence === 0) return undefined;
  if (hasOddClock) return "clock";
  return (member.greeting?.oldestMark?.index ?? 0) > (range.tail?.lastIndex ?? 0) ? "times" : undefined;
}

/** Measures for how long an archive has stood still. */
export class Standstill {
  readonly #segmentIntervalMs: number;
  readonly #headIntervalMs: number;
  #seen: { readonly state: string; readonly sinceMs: number } | undefined;

  constructor({ segmentIntervalMs, windowMs }: Pick<ArchiveSettings, "segmentIntervalMs" | "windowMs">) {
    this.#headIntervalMs = headIntervalMsOf(windowMs);
    this.#segmentIntervalMs = segmentIntervalMs;
  }

  /** Whether a running archiver would have written the candidate's range by now. `nowMs` is monotonic. */
  isReached({ range, member, isUnproven }: Candidate, handicap: Handicap, nowMs: number): boolean {
    const { lastIndex = 0, completeMs = 0 } = range?.tail ?? {};
    const hasNewEntries = handicap === "times" || member.lastIndex > lastIndex;
    const state = `${range?.record.id} ${range?.lastSequence} ${completeMs} ${hasNewEntries}`;
    if (this.#seen?.state !== state) this.#seen = { state, sinceMs: nowMs };
    // For an idle cluster, an archiver writes only the head. One that leaves can close the head while others run.
    const idleMs = ((range && writeIntervalMsOf(range)) ?? this.#headIntervalMs) + writeSlackMs;
    const waitMs = hasNewEntries ? this.#segmentIntervalMs + uploadSlackMs : idleMs;
    // An archiver that can prove that its member continues the timeline goes first.
    const gapMs = isUnproven ? 2 * gapWaitMs : gapWaitMs;
    return nowMs - this.#seen.sinceMs >= Math.max(waitMs, handicap === "gap" ? gapMs : 0);
  }
}
