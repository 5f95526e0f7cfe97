// Reads from the LMDB store before the member opens it.

import { readAlarms } from "../core/apply/alarms.ts";
import { type DurableState, readDurableState } from "../core/replica/durable-state.ts";
import type { Engine } from "../lib/backend.ts";
import type { FatalError } from "../lib/fatal.ts";
import { LmdbEngine } from "../storage/lmdb/engine.ts";
import { StoreDir } from "../storage/lmdb/store-dir.ts";
import type { AlarmMember } from "../wire/rpc.ts";

/** The last entry that the store has applied, and the alarms that are active after it. */
export interface StoredState extends DurableState {
  readonly alarms: readonly AlarmMember[];
}

/** Returns undefined when there is no store, or when nothing was applied to it. Rejects with a FatalError. */
export async function storedState(memberPath: string): Promise<StoredState | undefined> {
  if (new StoreDir(memberPath).livePath === undefined) return undefined;
  return withStore(memberPath, (engine) => {
    const state = readDurableState(engine);
    return state && { ...state, alarms: readAlarms(engine) };
  });
}

/** Opens the live store, calls `read`, and closes the store again. */
export async function withStore<T>(memberPath: string, read: (engine: Engine) => T): Promise<T> {
  let failure: FatalError | undefined;
  const onFatal = (error: FatalError): void => {
    failure = error;
  };
  const engine = new LmdbEngine({ memberPath, onFatal });
  let result: T;
  try {
    result = read(engine);
  } finally {
    // An engine that has failed cannot be closed.
    if (failure === undefined) await new Promise<void>((done) => engine.close(done));
  }
  if (failure !== undefined) throw failure;
  return result;
}
