// One archiver writes a range, and the others stand by. There is no lock and no election, but one rule: an archiver that has
// seen another one write leaves the range to it until a write is overdue. Segments are created conditionally, so a wrong
// decision costs one rejected request. This module holds the deadlines. An archiver that can continue the range acts on them
// in range-writer.ts, and any other in choosing.ts.

import type { Logger } from "../../../lib/log.ts";
import type { HeadRecord } from "../format/records.ts";
import type { RangeState } from "../read/spans.ts";
import { clockToleranceMs, type Time } from "../time.ts";

/** The time that the writer gets for an upload, before a standby takes over. */
export const uploadSlackMs = 3_000;
/** How often a standby reads the head, which shows that the writer has stopped. */
export const headPollMs = 7_000;
/** Once the head is this late, a standby would have taken over too. */
const takeoverSlackMs = headPollMs + uploadSlackMs;

export interface Intervals {
  readonly segmentIntervalMs: number;
  readonly headIntervalMs: number;
}

/** Returns the longest time between two writes of an archiver. */
export function writeIntervalMsOf({ segmentIntervalMs, headIntervalMs }: Intervals): number {
  return Math.ceil(Math.max(segmentIntervalMs, headIntervalMs));
}

/** Returns the time within which a range changes if it has any archiver, even that of an idle cluster. */
export function idleDeadlineMsOf({ head }: RangeState, own: Intervals): number {
  const intervalMs = head === undefined || head instanceof Error ? writeIntervalMsOf(own) : head.intervalMs;
  return (intervalMs ?? 0) + takeoverSlackMs;
}

export interface RoleOptions extends Intervals {
  /** The random ID of this process. */
  readonly writerId: string;
  /** Whether this process has created the range. */
  readonly isOwnRange: boolean;
  readonly time: Pick<Time, "nowMs">;
  readonly log: Pick<Logger, "info">;
}

/** Whether this archiver writes its range or stands by. It begins as the writer, so that a single archiver never waits. */
export class Role {
  readonly #options: RoleOptions;
  #isStandby = false;
  #lastWriterId: string | undefined;
  /** The monotonic time at which the range last changed hands. */
  #changedMs: number;
  #rivalCount = 0;

  /** `start` has the writer of the range's last segment, and the range's head. */
  constructor(
    options: RoleOptions,
    start: { readonly writerId: string | undefined; readonly head: HeadRecord | undefined },
  ) {
    const { writerId, isOwnRange, time } = options;
    const { head } = start;
    this.#options = options;
    this.#lastWriterId = start.writerId;
    const mayHaveWriter = head ? head.intervalMs !== null && head.writerId !== writerId : !isOwnRange;
    this.#changedMs = mayHaveWriter ? time.nowMs() : Number.NEGATIVE_INFINITY;
  }

  get isStandby(): boolean {
    return this.#isStandby;
  }

  /** Whether the range has changed hands so recently that the former writer may not have noticed. */
  get isContested(): boolean {
    return this.#options.time.nowMs() - this.#changedMs <= 2 * writeIntervalMsOf(this.#options);
  }

  /** How often another archiver was seen to take the range over. */
  get rivalCount(): number {
    return this.#rivalCount;
  }

  /** Notes the writer of the newest segment or head. Files from before 0.7.0 may name none. */
  noteWrite(writerId: string | undefined): void {
    const wasStandby = this.#isStandby;
    this.#isStandby = writerId !== this.#options.writerId;
    if (this.#isStandby && !wasStandby) this.#options.log.info("standing by while another archiver writes");
    if (this.#isStandby && (!wasStandby || writerId !== this.#lastWriterId)) {
      this.#changedMs = this.#options.time.nowMs();
      this.#rivalCount++;
    }
    this.#lastWriterId = writerId;
  }

  takeOver(): void {
    this.#options.log.info("taking over from another archiver");
    this.#isStandby = false;
    this.#changedMs = this.#options.time.nowMs();
  }

  /**
   * Returns how long to leave a base snapshot, which became due at `dueMs`, to other archivers. A former writer may be
   * taking it, and the writer goes before a standby. Each gets `turnMs`.
   */
  baseWaitMs({ dueMs, turnMs }: { readonly dueMs: number; readonly turnMs: number }): number {
    return Math.max(0, this.#changedMs + turnMs - dueMs) + (this.#isStandby ? turnMs : 0);
  }
}

/** What other archivers have done with a range that this one does not follow. */
export interface Activity {
  readonly range: RangeState;
  /** For how long this archiver has seen the range unchanged. */
  readonly quietMs: number;
  /** The time since the range's last write, by the storage's clock. */
  readonly ageMs: number;
  /** Whether the range's cluster has been archived at a time after this archiver's first look. */
  readonly isRunning: boolean;
}

export class ActivityWatch {
  readonly #time: Pick<Time, "nowMs">;
  readonly #intervals: Intervals;
  #readMs: number;
  /** The time for which the storage has been reachable. No archiver can write during an outage, so that does not count. */
  #reachableMs = 0;
  #first:
    | {
        readonly key: string;
        readonly storageMs: number;
        readonly completeMs: number;
        readonly reachableMs: number;
      }
    | undefined;
  #last: { readonly state: string; readonly reachableMs: number } | undefined;

  constructor(time: Pick<Time, "nowMs">, intervals: Intervals) {
    this.#intervals = intervals;
    this.#time = time;
    this.#readMs = time.nowMs();
  }

  /** Call this after each read of the archive. */
  noteRead({ isAfterOutage }: { readonly isAfterOutage: boolean }): void {
    const nowMs = this.#time.nowMs();
    if (!isAfterOutage) this.#reachableMs += nowMs - this.#readMs;
    this.#readMs = nowMs;
  }

  /** `range` is from the last read. Another `subject` begins the observation anew. `storageMs` is the storage's Unix time. */
  observe(
    range: RangeState,
    { subject, storageMs }: { readonly subject: string; readonly storageMs: number },
  ): Activity {
    const { record, tail, lastSequence, headModifiedMs = 0, segmentTimes, baseFiles } = range;
    const completeMs = (tail?.completeMs ?? 0) - (tail?.period?.skewMs ?? 0);
    const key = `${subject} ${record.timeline}`;
    const state = `${key} ${record.id} ${lastSequence} ${completeMs}`;
    if (this.#first?.key !== key)
      this.#first = { key, storageMs, completeMs, reachableMs: this.#reachableMs };
    if (this.#last?.state !== state) this.#last = { state, reachableMs: this.#reachableMs };
    const timesMs = [
      headModifiedMs,
      segmentTimes.get(lastSequence) ?? 0,
      ...baseFiles.map((one) => one.modifiedMs),
    ];
    const modifiedMs = Math.max(...timesMs);
    // The last write of an archiver whose cluster is gone can arrive late, but has an earlier time. So do the writes of a site
    // whose clock is behind, but those go on.
    const hasLaterTime =
      completeMs > Math.max(this.#first.completeMs, this.#first.storageMs + clockToleranceMs);
    const goesOn =
      this.#last.reachableMs - this.#first.reachableMs > 2 * idleDeadlineMsOf(range, this.#intervals);
    return {
      range,
      quietMs: this.#reachableMs - this.#last.reachableMs,
      ageMs: modifiedMs === 0 ? 0 : storageMs - modifiedMs,
      isRunning: hasLaterTime || goesOn,
    };
  }
}
