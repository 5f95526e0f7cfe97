// Limits how much is applied in one turn (event loop iteration), so that heartbeats are sent on time and reads are
// served. One budget covers both the entries and the records that they touch, because 1,000 entries that touch 1,000
// records each take as long as one entry that touches a million.

import type { SliceLimits } from "../../lib/job.ts";

/** The default number of records per event loop iteration. Applying that many takes a few milliseconds. */
export const defaultRecordsPerTurn = 1000;
const bytesPerTurnMax = 1024 * 1024;

export class TurnBudget {
  /** The maximum number of records per event loop iteration. */
  readonly recordsMax: number;
  #recordsLeft = 0;

  constructor(recordsMax: number) {
    this.recordsMax = recordsMax;
  }

  begin(): void {
    this.#recordsLeft = this.recordsMax;
  }

  /** Charges the budget. A large record counts as several records. */
  spend(records: number, bytes = 0): void {
    this.#recordsLeft -= records + Math.floor((bytes * this.recordsMax) / bytesPerTurnMax);
  }

  get isSpent(): boolean {
    return this.#recordsLeft <= 0;
  }

  /** The limits for the next slice of a long request: the rest of the budget, but at least one record. */
  get slice(): SliceLimits {
    return { recordsMax: Math.max(1, this.#recordsLeft), bytesMax: bytesPerTurnMax };
  }
}
