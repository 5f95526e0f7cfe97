// Recovers a member's state at startup. Its WAL and its store must be consistent with each other.

import { assert } from "../../lib/assert.ts";
import { FatalError } from "../../lib/fatal.ts";
import { noNode } from "../../lib/ids.ts";
import type { Entry, HardState } from "../../wire/raft.ts";
import { MemoryStorage } from "../raft/memory-storage.ts";
import type { DurableState } from "./durable-state.ts";
import type { LogContents } from "./log-store.ts";

export interface RecoveredState {
  /** Raft's log, from the newest snapshot on. */
  readonly storage: MemoryStorage;
  readonly hardState: HardState;
  /** The last entry that the state machines have applied. */
  readonly applied: DurableState;
}

/**
 * `bootstrap` has the initial entries of a new cluster; they replace any that an interrupted bootstrap left in the WAL.
 * `stored` is the store's applied state, or undefined if nothing was ever applied.
 * Removes the entries from `contents`.
 * Throws FatalError STORE_DAMAGED when the store and the WAL do not match.
 */
export function recover(
  contents: LogContents,
  bootstrap: readonly Entry[],
  stored: DurableState | undefined,
): RecoveredState {
  const storage = new MemoryStorage();
  const { index, term, confState, data } = contents.snapshot;
  if (index > 0) storage.applySnapshot({ data, metadata: { index, term, confState } });
  storage.append(contents.entries.splice(0));
  storage.append(bootstrap);
  const applied = stored ?? { index: 0, term: 0, confState };
  checkApplied(storage, contents, stored);
  // Raft starts with the configuration that was active at the applied index.
  if (applied.index > index) {
    storage.createSnapshot(applied.index, { confState: applied.confState, data });
  }
  const { omittedIndex = 0 } = contents;
  assert(omittedIndex <= applied.index, "entries were omitted that the store lacks", { omittedIndex });
  storage.compact(omittedIndex);
  const hardState = firstHardState(contents, bootstrap, applied.index);
  storage.setHardState(hardState);
  return { storage, hardState, applied };
}

function checkApplied(
  storage: MemoryStorage,
  { snapshot }: LogContents,
  stored: DurableState | undefined,
): void {
  if (stored === undefined) {
    const { index } = snapshot;
    if (index === 0) return;
    throw new FatalError("STORE_DAMAGED", `the store is empty but the log begins after index ${index}`, {
      index,
    });
  }
  const { index, term } = stored;
  const loggedTerm = storage.term(index);
  if (loggedTerm === term) return;
  const found = loggedTerm === undefined ? "no such entry" : `term ${loggedTerm} there`;
  throw new FatalError(
    "STORE_DAMAGED",
    `the store has applied index ${index} of term ${term}, the log has ${found} ` +
      `(it holds ${storage.firstIndex()} to ${storage.lastIndex()})`,
    { index },
  );
}

function firstHardState(
  { hardState }: LogContents,
  bootstrap: readonly Entry[],
  appliedIndex: number,
): HardState {
  if (bootstrap.length > 0) return { term: 1, vote: noNode, commit: bootstrap.length };
  // An unsynced commit index may have been lost in a power failure after the store was flushed past it.
  return { ...hardState, commit: Math.max(hardState.commit, appliedIndex) };
}
