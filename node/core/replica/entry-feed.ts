// Reads the applied entries in order from a given index, for the archive: from the Raft log in memory, and older
// entries from the WAL. A feed does not block log compaction, so a slow reader cannot fill the member's memory or disk.
// The reader loses its position instead. The cluster simulator reads feeds under all of its faults.

import type { Entry } from "../../wire/raft.ts";
import type { WalSpan } from "./log-store.ts";

export interface AppliedLog {
  readonly appliedIndex: number;
  /** The index of the first entry in memory. The WAL has synced all entries before it. */
  readonly firstIndex: number;
  /** Returns an entry's term. Terms are known from `firstIndex - 1` on. */
  term(index: number): number | undefined;
  /** Returns entries of `[start, end)`, at least one. Returns undefined if `start` is below `firstIndex`. */
  slice(start: number, end: number, bytesMax: number): readonly Entry[] | undefined;
}

export type FeedStep =
  | { readonly kind: "entries"; readonly entries: readonly Entry[] }
  | { readonly kind: "upToDate" }
  /** The next entries have left the memory. The caller reads the first of them from the WAL, and calls `deliver`. */
  | { readonly kind: "inWal"; readonly span: WalSpan };

const batchBytesMax = 512 * 1024;

export class EntryFeed {
  readonly #log: () => AppliedLog;
  #nextIndex: number;

  constructor(log: () => AppliedLog, startIndex: number) {
    this.#log = log;
    this.#nextIndex = startIndex;
  }

  get nextIndex(): number {
    return this.#nextIndex;
  }

  /** Returns the next batch of entries, or the reason why there is none. Each call does a bounded amount of work. */
  read(): FeedStep {
    const log = this.#log();
    const start = this.#nextIndex;
    if (start > log.appliedIndex) return { kind: "upToDate" };
    const entries = log.slice(start, log.appliedIndex + 1, batchBytesMax);
    if (entries !== undefined) return this.deliver(entries);
    const lastIndex = log.firstIndex - 1;
    const lastTerm = log.term(lastIndex);
    // While a snapshot from the leader is being installed, there are no entries to read.
    if (lastIndex > log.appliedIndex || lastTerm === undefined) return { kind: "upToDate" };
    return { kind: "inWal", span: { start, lastIndex, lastTerm } };
  }

  /** Moves past the next entries. */
  deliver(entries: readonly Entry[]): FeedStep {
    this.#nextIndex += entries.length;
    return { kind: "entries", entries };
  }
}
