// Remembers when this member applied which entries, for point-in-time recovery. Raft entries carry no time.
//
// Time is divided into intervals, and the last state of each interval is kept. Intervals end on multiples of their length,
// so the state at such a time is known exactly. Intervals in which nothing was applied take no memory.

import type { TimeMark } from "../../wire/rpc.ts";

/** Under constant writes, these cover 10 minutes and 4 hours, in about 500 kB. */
const fine = { intervalMs: 100, countMax: 6_000 };
const coarse = { intervalMs: 1_000, countMax: 14_400 };

export class TimeMarks {
  readonly #fine = new Series(fine);
  readonly #coarse = new Series(coarse);

  /** The index must not be below that of the call before. */
  note(timeMs: number, index: number, revision: number): void {
    this.#fine.note(timeMs, index, revision);
    this.#coarse.note(timeMs, index, revision);
  }

  /** Returns the marks of the indexes in `[start, end)`, in ascending order. */
  within(start: number, end: number): readonly TimeMark[] {
    const older = this.#coarse.within(start, Math.min(end, this.#fine.firstIndex));
    return [...older, ...this.#fine.within(start, end)];
  }

  /** Returns the last known state at a time, or undefined if the oldest mark is later. */
  at(timeMs: number): TimeMark | undefined {
    return this.#fine.at(timeMs) ?? this.#coarse.at(timeMs);
  }
}

class Series {
  readonly #intervalMs: number;
  readonly #countMax: number;
  // One element for each mark. Invariant: the indexes ascend. The times need not, because a clock can be set back.
  readonly #timesMs: number[] = [];
  readonly #indexes: number[] = [];
  readonly #revisions: number[] = [];
  #lastInterval = Number.NaN;

  constructor({ intervalMs, countMax }: typeof fine) {
    this.#intervalMs = intervalMs;
    this.#countMax = countMax;
  }

  get firstIndex(): number {
    return this.#indexes[0] ?? 0;
  }

  /** This runs after every batch of applied entries, so it creates no object. */
  note(timeMs: number, index: number, revision: number): void {
    const count = this.#indexes.length;
    if (count > 0 && this.#indexes[count - 1] === index) return;
    const interval = Math.ceil(timeMs / this.#intervalMs);
    const position = interval === this.#lastInterval ? count - 1 : count;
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
    // Readers are usually at the newest marks.
    const first = this.#indexes.findLastIndex((index) => index < start) + 1;
    for (let i = first; (this.#indexes[i] ?? end) < end; i++) marks.push(this.#markAt(i));
    return marks;
  }

  at(timeMs: number): TimeMark | undefined {
    const later = this.#timesMs.findIndex((one) => one > timeMs);
    const position = (later < 0 ? this.#timesMs.length : later) - 1;
    return position < 0 ? undefined : this.#markAt(position);
  }

  #markAt(position: number): TimeMark {
    return {
      timeMs: this.#timesMs[position] as number,
      index: this.#indexes[position] as number,
      revision: this.#revisions[position] as number,
    };
  }
}
