// A bounded table of rows by name. When it is full, it drops the lower-ranking half. A dropped row that reappears
// starts from zero, so a row's count never includes the events of other rows.

/** The number of rows that survive a trim. The table holds at most twice as many. */
const rowsAfterTrim = 256;

export class Tally<Row> {
  #rows = new Map<string, Row>();
  readonly #rank: (row: Row) => number;
  /** The rank of the lowest row that was kept when rows were last dropped, or 0 if none were. */
  floor = 0;

  constructor(rank: (row: Row) => number) {
    this.#rank = rank;
  }

  get rows(): ReadonlyMap<string, Row> {
    return this.#rows;
  }

  set(name: string, row: Row): void {
    this.#rows.set(name, row);
    if (this.#rows.size >= 2 * rowsAfterTrim) this.trim();
  }

  /** Drops all rows but the highest-ranking ones. */
  trim(): void {
    if (this.#rows.size <= rowsAfterTrim) return;
    const rank = this.#rank;
    const kept = [...this.#rows].sort((a, b) => rank(b[1]) - rank(a[1])).slice(0, rowsAfterTrim);
    this.floor = rank((kept[rowsAfterTrim - 1] as [string, Row])[1]);
    this.#rows = new Map(kept);
  }
}
