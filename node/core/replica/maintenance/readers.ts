// Knows the readers whose speed a client decides, and makes them give way before they cost the store its space.

import type { readerDemands } from "../../../lib/maintenance-limits.ts";

/** A step of `readerDemands`, or the need for the disk space that a reader's temporary file takes. */
export type Demand = keyof typeof readerDemands | "disk";

export class Readers {
  /** Reads that began at a lower compact revision must end at their next slice. */
  endedBelow = -1;
  readonly #entries = new Set<{ demand: Demand; revision: number; giveWay: () => void }>();

  /**
   * Has `giveWay` called once, when a compaction above `revision` makes this demand. Without a revision, the reader
   * delays every compaction. Returns an idempotent function that removes the reader.
   */
  add(demand: Demand, giveWay: () => void, revision = -Infinity): () => void {
    const entry = { demand, revision, giveWay };
    this.#entries.add(entry);
    return () => this.#entries.delete(entry);
  }

  /** Returns true if a reader has given way. */
  ask(demand: Demand, compactRevision = Infinity): boolean {
    if (demand === "critical") this.endedBelow = compactRevision;
    const due = [...this.#entries].filter((one) => one.demand === demand && one.revision < compactRevision);
    for (const entry of due) if (this.#entries.delete(entry)) entry.giveWay();
    return due.length > 0;
  }
}
