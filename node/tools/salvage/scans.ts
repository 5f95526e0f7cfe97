// Scans the states of a source as they are needed. It keeps the one with the newest data, and one other.

import { revisionValue } from "../../core/mvcc/revision.ts";
import type { Backend } from "../../lib/backend.ts";
import { type RecordTable, ranks } from "./record-table.ts";
import type { Scan, Scanned, State, Store } from "./state.ts";

type StateScan = Scan & Scanned;

export class Scans {
  /** Undefined if no store has an applied index or a record. */
  readonly newest: StateScan | undefined;
  #other: StateScan | undefined;

  constructor(stores: readonly Store[]) {
    for (const { states } of stores) {
      const [state] = states;
      const known = this.newest?.table;
      const isOlder = state.index !== undefined && known?.index !== undefined && state.index <= known.index;
      if (isOlder || !isNewer(this.of(state).table, known)) continue;
      const previous = this.newest;
      this.newest = this.#other;
      this.#other = previous;
    }
  }

  /** The result is valid until the next call. */
  of(state: State): StateScan {
    if (this.newest?.state === state) return this.newest;
    if (this.#other?.state === state) return this.#other;
    this.#other?.table.close();
    this.#other = undefined;
    this.#other = { ...state.scan(), state };
    return this.#other;
  }

  /** A revision's record never changes, so the replay of an older whole base can supply those that the newest has lost. */
  fillNewestFrom(backend: Backend): void {
    if (this.newest === undefined || this.newest.table.isComplete("key")) return;
    const { table, bolt } = this.newest;
    const end = table.lastRevision(ranks.freed) + 1;
    for (const { first, last } of bolt?.gaps ?? [{ first: 0, last: Infinity }]) {
      const cursor = backend.cursor("key", {
        start: revisionValue(first),
        end: revisionValue(Math.min(last + 1, end)),
      });
      while (cursor.next())
        if (table.find("key", cursor.key)?.rank !== ranks.current)
          table.add("key", cursor.key, { rank: ranks.unknown, position: 0 }, cursor.value);
      cursor.close();
    }
  }

  close(): void {
    this.newest?.table.close();
    this.#other?.table.close();
  }
}

/** The applied indexes decide. If one is lost, or if they are equal, the revisions do. */
function isNewer(table: RecordTable, known: RecordTable | undefined): boolean {
  const { index } = table;
  if (index !== undefined && known?.index !== undefined && index !== known.index) return index > known.index;
  const revision = table.lastRevision(ranks.later);
  const knownRevision = known?.lastRevision(ranks.later) ?? 0;
  if (revision !== knownRevision) return revision > knownRevision;
  return index !== undefined && index > 0 && known?.index === undefined;
}
