// Turns the Status responses of an etcd member into time marks.
//
// etcd reads the revision first, then the commit index, and then the applied index, while it goes on applying. So a
// response's revision is only a lower bound for its commit index. The next response can make it exact, which is why the
// newest mark is not final.

import type { Mark } from "../format/records.ts";

/** An hour of constant writes. Writes before the oldest mark can be restored only by revision. */
const countMax = 36_000;

export interface Sample {
  /** The Unix time at which the response arrived. */
  readonly timeMs: number;
  readonly revision: number;
  readonly commitIndex: number;
  /** The member had applied at least this index when it had built the response. */
  readonly appliedIndex: number;
}

export class PolledMarks {
  /** Invariant: the indexes ascend. */
  readonly #final: Mark[] = [];
  #newest: Sample | undefined;

  get oldest(): Mark | undefined {
    return this.#final[0];
  }

  /** The index of the last final mark. Later entries must wait, because a mark is archived with its entry. */
  get finalIndex(): number {
    return this.#final.at(-1)?.index ?? 0;
  }

  get isSettled(): boolean {
    return this.#newest === undefined;
  }

  add(sample: Sample): void {
    const before = this.#newest;
    // A member that has just restarted can report a lower commit index.
    if (sample.commitIndex < (before?.commitIndex ?? this.finalIndex + 1)) return;
    if (before === undefined) {
      this.#newest = sample;
      return;
    }
    const wasApplied = before.appliedIndex >= before.commitIndex;
    if (sample.commitIndex > before.commitIndex) {
      this.#finish(before, { isExact: wasApplied && sample.revision === before.revision });
      this.#newest = sample;
    } else if (wasApplied) this.#finish({ ...before, revision: sample.revision }, { isExact: true });
    else this.#newest = { ...sample, timeMs: before.timeMs };
  }

  /** Notes that the WAL showed a commit index at a time. The mark gets the revision of the one before as its lower bound. */
  addCommit({ timeMs, commitIndex }: Pick<Sample, "timeMs" | "commitIndex">): void {
    const before = this.#newest;
    const revision = (before ?? this.#final.at(-1))?.revision;
    if (revision === undefined || commitIndex <= (before?.commitIndex ?? this.finalIndex)) return;
    if (before !== undefined) this.#finish(before, { isExact: false });
    this.#newest = { timeMs, commitIndex, revision, appliedIndex: 0 };
  }

  /** Returns the final marks whose index is in `[start, end)`. */
  within(start: number, end: number): readonly Mark[] {
    const first = this.#final.findLastIndex(({ index }) => index < start) + 1;
    const marks: Mark[] = [];
    for (let i = first; (this.#final[i]?.index ?? end) < end; i++) marks.push(this.#final[i] as Mark);
    return marks;
  }

  /** Returns a Unix time by which the entry was committed, or undefined if no final mark covers it yet. */
  timeOf(index: number): number | undefined {
    return this.#final.find((mark) => mark.index >= index)?.timeMs;
  }

  #finish(
    { timeMs, commitIndex: index, revision }: Sample,
    { isExact }: { readonly isExact: boolean },
  ): void {
    this.#final.push(isExact ? { timeMs, index, revision } : { timeMs, index, revision, isLowerBound: true });
    if (this.#final.length > countMax) this.#final.splice(0, countMax / 10);
    this.#newest = undefined;
  }
}
