// Remembers when this member applied which entries, for point-in-time recovery. Raft entries carry no time.
//
// Time is divided into intervals, and the last state of each interval is kept. Intervals end on multiples of their length,
// so the state at such a time is known exactly. Intervals in which nothing was applied take no memory.

import type { TimeMark } from "../../wire/rpc.ts";

/** The two sampling resolutions. Under constant writes, `fine` covers 10 minutes and `coarse` 4 hours, in 500 kB. */
const fine = { intervalMs: 100, countMax: 6_000 };
const coarse = { intervalMs: 1_000, countMax: 14_400 };

/** The smallest drift between the wall clock and the monotonic clock that counts as a clock jump. */
export const clockJumpMsMin = 1_000;

export class TimeMarks {
  #fine = new TimeMarkSeries(fine);
  #coarse = new TimeMarkSeries(coarse);
  readonly #clocks: { readonly wallMs: () => number; readonly monotonicMs: () => number };
  #offsetMs = Number.NaN;
  #index = 0;
  #revision = 0;
  #resetCount = 0;

  constructor(wallMs: () => number, monotonicMs: () => number) {
    this.#clocks = { wallMs, monotonicMs };
  }

  /** The number of resets so far. Times from before and after a reset cannot be compared. */
  get resetCount(): number {
    return this.#resetCount;
  }

  /** The oldest recorded (time, index, revision) sample. The apply times of entries up to its index are unknown. */
  get oldest(): TimeMark | undefined {
    const [one, other] = [this.#fine.first, this.#coarse.first];
    return (one?.index ?? 0) <= (other?.index ?? 0) ? one : other;
  }

  /** Returns Unix time. A clock jump discards all samples, because either the old or the new time may be wrong. */
  nowMs(): number {
    const timeMs = this.#clocks.wallMs();
    const offsetMs = timeMs - this.#clocks.monotonicMs();
    if (Math.abs(offsetMs - this.#offsetMs) >= clockJumpMsMin) this.reset(timeMs);
    this.#offsetMs = offsetMs;
    return timeMs;
  }

  /** Discards all samples, and records the current applied index and revision as the first sample. */
  reset(timeMs = this.nowMs()): void {
    this.#fine = new TimeMarkSeries(fine);
    this.#coarse = new TimeMarkSeries(coarse);
    this.#resetCount++;
    this.#add(timeMs);
  }

  /** Records the applied index and revision at the current time. The index must never decrease. */
  note(index: number, revision: number): void {
    const timeMs = this.nowMs();
    this.#index = index;
    this.#revision = revision;
    this.#add(timeMs);
  }

  /** Returns the samples whose index is in `[start, end)`, in ascending order. */
  within(start: number, end: number): readonly TimeMark[] {
    const older = this.#coarse.within(start, Math.min(end, this.#fine.first?.index ?? 0));
    return [...older, ...this.#fine.within(start, end)];
  }

  /** Returns the last sample at or before a time, or undefined if the oldest sample is later. */
  at(timeMs: number): TimeMark | undefined {
    return this.#fine.at(timeMs) ?? this.#coarse.at(timeMs);
  }

  /** Returns when a revision was first sampled or exceeded. Undefined if never, or already in the oldest sample. */
  timeOf(revision: number): number | undefined {
    return this.#fine.timeOf(revision) ?? this.#coarse.timeOf(revision);
  }

  #add(timeMs: number): void {
    this.#fine.note(timeMs, this.#index, this.#revision);
    this.#coarse.note(timeMs, this.#index, this.#revision);
  }
}

class TimeMarkSeries {
  readonly #intervalMs: number;
  readonly #countMax: number;
  // One element per sample. Invariant: the indexes ascend. The times need not, because a clock can step back slightly.
  readonly #timesMs: number[] = [];
  readonly #indexes: number[] = [];
  readonly #revisions: number[] = [];
  #lastInterval = Number.NaN;

  constructor({ intervalMs, countMax }: typeof fine) {
    this.#intervalMs = intervalMs;
    this.#countMax = countMax;
  }

  get first(): TimeMark | undefined {
    return this.#indexes.length === 0 ? undefined : this.#markAt(0);
  }

  /** Records a sample. This runs after every batch of applied entries, so it allocates no object. */
  note(timeMs: number, index: number, revision: number): void {
    const count = this.#indexes.length;
    if (count > 0 && this.#indexes[count - 1] === index) return;
    const interval = Math.ceil(timeMs / this.#intervalMs);
    // A sample replaces the last one of the same interval, except the very first, so later entries have known times.
    const position = interval === this.#lastInterval && count > 1 ? count - 1 : count;
    this.#lastInterval = interval;
    this.#timesMs[position] = timeMs;
    this.#indexes[position] = index;
    this.#revisions[position] = revision;
    const surplus = position + 1 - this.#countMax;
    if (surplus < this.#countMax / 16) return;
    for (const column of [this.#timesMs, this.#indexes, this.#revisions]) column.splice(0, surplus);
  }

  within(start: number, end: number): readonly TimeMark[] {
    const marks: TimeMark[] = [];
    // Search from the end, because callers usually ask for the newest samples.
    const first = this.#indexes.findLastIndex((index) => index < start) + 1;
    for (let i = first; (this.#indexes[i] ?? end) < end; i++) marks.push(this.#markAt(i));
    return marks;
  }

  at(timeMs: number): TimeMark | undefined {
    const later = this.#timesMs.findIndex((one) => one > timeMs);
    const position = (later < 0 ? this.#timesMs.length : later) - 1;
    return position < 0 ? undefined : this.#markAt(position);
  }

  timeOf(revision: number): number | undefined {
    const position = this.#revisions.findIndex((one) => one >= revision);
    return position > 0 ? this.#timesMs[position] : undefined;
  }

  #markAt(position: number): TimeMark {
    return {
      timeMs: this.#timesMs[position] as number,
      index: this.#indexes[position] as number,
      revision: this.#revisions[position] as number,
    };
  }
}
