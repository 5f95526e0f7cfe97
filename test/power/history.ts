// The clients' writes to a member, by revision. Every revision has exactly one operation, so the store's content is
// known at every revision, which exposes lost, duplicated and reordered writes.

export interface Operation {
  readonly revision: number;
  readonly key: string;
  /** Undefined if the key was deleted. */
  readonly value: string | undefined;
}

export interface ExpectedKey {
  readonly value: string;
  readonly createRevision: number;
  readonly modRevision: number;
  readonly version: number;
}

/** The first revision of an empty store. */
export const firstRevision = 1;

/** Returns the live keys at `revision`. `history` must be in revision order, without gaps. */
export function stateAt(history: readonly Operation[], revision: number): Map<string, ExpectedKey> {
  const state = new Map<string, ExpectedKey>();
  for (const operation of history) {
    if (operation.revision > revision) break;
    const { key, value, revision: modRevision } = operation;
    const known = state.get(key);
    if (value === undefined) state.delete(key);
    else {
      const createRevision = known?.createRevision ?? modRevision;
      state.set(key, { value, createRevision, modRevision, version: (known?.version ?? 0) + 1 });
    }
  }
  return state;
}

/** Sorts the operations by revision. Throws if a revision is missing. */
export function completeHistory(operations: readonly Operation[]): Operation[] {
  const history = [...operations].sort((a, b) => a.revision - b.revision);
  for (const [i, operation] of history.entries()) {
    if (operation.revision !== firstRevision + 1 + i) {
      throw new Error(`revision ${firstRevision + 1 + i} is missing from the history`);
    }
  }
  return history;
}
