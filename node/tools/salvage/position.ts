// Checks that a bbolt base which is not rewound ends at its applied index. Its root page may hold the tree of another
// commit. The replay would then apply entries twice, or skip them. If values repeat, the records need not show that.

import { isTombstoneKey, mainOf } from "../../core/mvcc/revision.ts";
import { KeyValueScan } from "../../wire/hot-kv.ts";
import type { Base } from "./base.ts";
import { type Row, ranks } from "./record-table.ts";
import type { Scan, State } from "./state.ts";
import { hashOf, type WalWrites } from "./wal/writes.ts";

export interface Doubt {
  /** The base's applied index, and the revision at which it ends. */
  readonly index: number;
  readonly revision: number;
  /** True if its last put can also be that of a later entry. Otherwise it may only lack writes. */
  readonly mayBeAhead: boolean;
}

/** Returns a doubt if the base's last records could also be those of another entry than its applied one. */
export function doubtAbout(base: Base, revision: number, writes: WalWrites): Doubt | undefined {
  const { index, state, table, scan } = base;
  if (state.hasChecksums || base.isRewound || index === undefined) return undefined;
  const writeOf = (row: Row): [key: Uint8Array, hash: number | null] => {
    const { key, value } = new KeyValueScan(table.valueOf("key", row));
    return [key, isTombstoneKey(row.key) ? null : hashOf(value)];
  };
  // The tree may be ahead of its index. A deletion that is applied twice changes nothing.
  const lastPut = lastRowOf(base, (row) => !isTombstoneKey(row.key));
  if (lastPut !== undefined && writes.has(...writeOf(lastPut), { first: index + 1, last: Infinity }))
    return { index, revision, mayBeAhead: true };

  // The tree may be behind its index, unless only the last writing entry can have created its last record.
  const lastEntry = writes.lastWritingEntry(index);
  const last = lastRowOf(base, () => true);
  const [write, second] = last === undefined ? [] : writes.find(...writeOf(last));
  if (lastEntry === undefined || (write?.entry === lastEntry && second === undefined)) return undefined;
  const hasNoWitness = isUndisturbed(state, scan) && state.lastCommit?.isSoleTree;
  return hasNoWitness ? undefined : { index, revision, mayBeAhead: false };
}

/** True if the state is a bbolt file's last commit, and no page is known to be of a later one. */
export function isUndisturbed(state: State, { bolt }: Scan): boolean {
  return state.lastCommit !== undefined && bolt?.gaps.at(-1)?.last !== Infinity;
}

function lastRowOf({ table, endRevision }: Base, isWanted: (row: Row) => boolean): Row | undefined {
  for (const row of table.rows("key", ranks.unknown, "DESC"))
    if (mainOf(row.key) < endRevision && isWanted(row)) return row;
  return undefined;
}
