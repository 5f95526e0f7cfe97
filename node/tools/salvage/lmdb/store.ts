// Lists the states of an LMDB file: those that its meta pages name, and those whose main database is in a free page.

import { foundStatesMax, type State, type Store } from "../state.ts";
import { StoreFile, type StoreState } from "./file.ts";
import { StoreScan } from "./scan.ts";

/** Stands for a file in which no main database is readable. */
const unknownState: StoreState = { transactionId: Infinity, mainRoot: undefined };

export function openLmdbStore(path: string, scratchDir: string): Store {
  const file = new StoreFile(path);
  const all = file.states();
  const found = all.filter(({ meta }) => meta === undefined).slice(0, foundStatesMax);
  const [first = unknownState, ...others] = all.filter(
    (one) => one.meta !== undefined || found.includes(one),
  );
  const stateOf = (state: StoreState): State => ({
    id: `store@${state.mainRoot ?? 0}`,
    path,
    name: state === first ? path : `transaction ${state.transactionId} of ${path}`,
    hasChecksums: true,
    // In a copy of a running member, the meta pages can be many commits behind, and their trees are overwritten.
    isCommitted: state.meta !== undefined && state.transactionId + 1 >= file.lastTransactionId,
    isLatest: state.meta !== undefined && state.transactionId >= file.lastTransactionId,
    transactionId: state.transactionId,
    index: undefined,
    scan() {
      const { table, findings } = new StoreScan(file, state, scratchDir);
      return { table, lmdb: findings };
    },
  });
  return { states: [stateOf(first), ...others.map(stateOf)], close: () => file.close() };
}
