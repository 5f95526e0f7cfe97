// Limits the work that is applied before control returns to the event loop, so that heartbeats are sent on time and
// reads go on. One budget covers the entries and the records that they touch, because a thousand entries that touch a
// thousand records each take as long as one entry that touches a million.

import type { SliceLimits } from "../mvcc/range/range.ts";

/** This many records take a few milliseconds. */
export const turnRecordsDefault = 1000;
const turnBytes = 1024 * 1024;

export class TurnBudget {
  /** The records of one turn. */
  readonly recordsMax: number;
  #records = 0;

  constructor(recordsMax: number) {
    this.recordsMax = recordsMax;
  }

  begin(): void {
    this.#records = this.recordsMax;
  }

  /** Large records count as several. */
  spend(records: number, bytes = 0): void {
    this.#records -= records + Math.floor((bytes * this.recordsMax) / turnBytes);
  }

  get isSpent(): boolean {
    return this.#records <= 0;
  }

  /** The limits for the next slice of a long request: the rest of the budget, but at least one record. */
  get slice(): SliceLimits {
    return { recordsMax: Math.max(1, this.#records), bytesMax: turnBytes };
  }
}
