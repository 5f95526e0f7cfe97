// Decides when an archiver that sees only its own member leaves the archive to those beside the other members. It must not
// start a range or a clock period while one of them can continue without.

import type { Logger } from "../../../lib/log.ts";
import { archivedPeersOf } from "../etcd/directories.ts";
import { headIntervalMsOf } from "../format/format.ts";
import type { Candidate } from "./choose-cluster.ts";
import { writeIntervalMsOf, writeSlackMs } from "./other-writers.ts";
import type { ArchiveSettings } from "./session.ts";

/** Other archivers may be starting too, and their members may still have the entries that this one's lacks. */
const gapWaitMs = 30_000;
/** The time for another archiver's upload, after its segment interval. */
const uploadSlackMs = 3_000;

const handicapTexts = {
  gap: "the member lacks the archive's next entry",
  times: "this archiver does not know when the next entries were committed",
  clock: "this host's clock differs from the storage's",
} as const;

type Handicap = keyof typeof handicapTexts;

interface TurnOptions extends Pick<ArchiveSettings, "segmentIntervalMs" | "windowMs" | "time"> {
  readonly log: Logger;
}

/** Holds what an archiver has seen while it chooses one range. */
export class Turn {
  readonly #options: TurnOptions;
  #seen: { readonly state: string; readonly sinceMs: number } | undefined;
  #waitsFor: Handicap | undefined;

  constructor(options: TurnOptions) {
    this.#options = options;
  }

  /** Whether an archiver beside another member may still continue the range, and do so better than this one can. */
  mustWait(option: Candidate, { hasOddClock }: { readonly hasOddClock: boolean }): boolean {
    const isSameTimeline = ["continued", "gap", "returned"].includes(option.kind);
    const handicap = hasPeers(option) && isSameTimeline ? handicapOf(option, hasOddClock) : undefined;
    const waitsFor = handicap && !this.#hasStoodStill(option, handicap) ? handicap : undefined;
    if (waitsFor !== undefined && waitsFor !== this.#waitsFor) {
      const reason = option.blocker ?? handicapTexts[waitsFor];
      this.#options.log.info("waiting while another archiver may continue", { reason });
    }
    this.#waitsFor = waitsFor;
    return waitsFor !== undefined;
  }

  /** Whether a running archiver would have written the candidate's range by now. */
  #hasStoodStill({ range, member, isUnproven }: Candidate, handicap: Handicap): boolean {
    const { segmentIntervalMs, windowMs, time } = this.#options;
    const { lastIndex = 0, completeMs = 0 } = range?.tail ?? {};
    const hasNewEntries = handicap === "times" || member.lastIndex > lastIndex;
    const state = `${range?.record.id} ${range?.lastSequence} ${completeMs} ${hasNewEntries}`;
    if (this.#seen?.state !== state) this.#seen = { state, sinceMs: time.nowMs() };
    // For an idle cluster, an archiver writes only the head. One that leaves can close the head while others run.
    const idleMs = ((range && writeIntervalMsOf(range)) ?? headIntervalMsOf(windowMs)) + writeSlackMs;
    const waitMs = hasNewEntries ? segmentIntervalMs + uploadSlackMs : idleMs;
    // An archiver that can prove that its member continues the timeline goes first.
    const gapMs = isUnproven ? 2 * gapWaitMs : gapWaitMs;
    return time.nowMs() - this.#seen.sinceMs >= Math.max(waitMs, handicap === "gap" ? gapMs : 0);
  }
}

/** A member that was started with --force-new-cluster lists no peers, although they may still be archived. */
function hasPeers({ member, range }: Candidate): boolean {
  const listed = member.greeting.members;
  return listed.length > 1 || (range !== undefined && archivedPeersOf(member, range).length > 0);
}

function handicapOf({ range, member, blocker }: Candidate, hasOddClock: boolean): Handicap | undefined {
  if (range === undefined) return undefined;
  if (blocker !== undefined) return "gap";
  if (range.lastSequence === 0) return undefined;
  if (hasOddClock) return "clock";
  return (member.greeting.oldestMark?.index ?? 0) > (range.tail?.lastIndex ?? 0) ? "times" : undefined;
}
