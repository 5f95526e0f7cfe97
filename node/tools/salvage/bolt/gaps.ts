// Finds the revisions of which a tree may lack records: where a page is lost, and where the revisions jump although no
// compaction explains it.

import { mainOf, subOf } from "../../../core/mvcc/revision.ts";
import type { Gap } from "../state.ts";

export class GapFinder {
  readonly #gaps: Gap[] = [];
  readonly #compactRevision: number;
  /** The last record. A new store is at revision 1. */
  #main = 1;
  #sub = -1;
  /** The first revision of the lost pages since the last record. */
  #holeStart: number | undefined;
  /** True if no branch says which record follows the last one. */
  #isAtSeam = false;

  constructor(compactRevision: number) {
    this.#compactRevision = compactRevision;
  }

  /** The revision of the last record. */
  get lastRevision(): number {
    return this.#main;
  }

  /** True if a hole or a seam follows the last record. */
  get isOpen(): boolean {
    return this.#holeStart !== undefined || this.#isAtSeam;
  }

  addRecord(id: Uint8Array): void {
    if (this.#holeStart !== undefined || !this.#isExpected(id)) {
      const last = subOf(id) === 0 ? mainOf(id) - 1 : mainOf(id);
      this.#gaps.push({ first: this.#holeStart ?? this.#main, last });
    }
    this.#main = mainOf(id);
    this.#sub = subOf(id);
    this.#holeStart = undefined;
    this.#isAtSeam = false;
  }

  /** `firstId` is the first record of the lost page, if its parent names it. */
  addHole(firstId: Uint8Array | undefined): void {
    const isAdjacent = firstId !== undefined && this.#isExpected(firstId);
    this.#holeStart ??= isAdjacent ? mainOf(firstId) : this.#main;
  }

  addSeam(): void {
    this.#isAtSeam = true;
  }

  /** Returns the gaps in ascending order. If the tree is open, the last one has no end. */
  finish(): Gap[] {
    return this.isOpen
      ? [...this.#gaps, { first: this.#holeStart ?? this.#main, last: Infinity }]
      : this.#gaps;
  }

  /** Says whether this record can follow the last one in a whole tree. */
  #isExpected(id: Uint8Array): boolean {
    const main = mainOf(id);
    const isConsecutive =
      main === this.#main ? subOf(id) === this.#sub + 1 : main === this.#main + 1 && subOf(id) === 0;
    if (isConsecutive || this.#isAtSeam) return isConsecutive;
    const isFirstKept =
      this.#main <= this.#compactRevision && main === this.#compactRevision + 1 && subOf(id) === 0;
    return main <= this.#compactRevision || isFirstKept;
  }
}
