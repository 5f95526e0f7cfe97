// Limits how much is applied in one turn (event loop iteration), so that heartbeats are sent on time and reads are
// served. One budget covers both the entries and the records that they touch, because 1,000 entries that touch 1,000
// records each take as long as one entry that touches a million.

import type { SliceLimits } from "../mvcc/range/range.ts";

/** Applying this many records takes a few milliseconds. */
export const turnRecordsDefault = 1000;
const turnBytes = 1024 * 1024;

export class TurnBudget {
  /** The maximum number of records per event loop iteration. */
  readonly recordsMax: number;
  #records = 0;

  constructor(recordsMax: number) {
    this.recordsMax = recordsMax;
  }

  begin(): void {
    this.#records = this.recordsMax;
  }

  /** Charges the budget. A large record counts as several records. */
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
