// Reads from the LMDB store before the member opens it.

import { type DurableState, readDurableState } from "../core/replica/durable-state.ts";
import type { Engine } from "../lib/backend.ts";
import type { FatalError } from "../lib/fatal.ts";
import { fatalOfDisk } from "../storage/disk.ts";
import { LmdbEngine } from "../storage/lmdb/engine.ts";
import { prepareGeneration } from "../storage/lmdb/generation.ts";
import { nodeStoreDisk, StoreDir } from "../storage/lmdb/store-dir.ts";
import { readFormat } from "../storage/lmdb/store-format.ts";
import { contentsOfBackend, type StoreSummary, summaryOf } from "./store-summary.ts";

/** Returns undefined when there is no store, or when nothing was applied to it. Rejects with a FatalError. */
export async function storedState(memberPath: string): Promise<DurableState | undefined> {
  if (new StoreDir(memberPath).livePath === undefined) return undefined;
  return withStore({ memberPath }, readDurableState);
}

/**
 * Reads one complete generation, and leaves CURRENT and the other generations as they are. This process must have locked
 * the data directory. Rejects with a FatalError.
 */
export function summaryOfGeneration(memberPath: string, generation: string): Promise<StoreSummary> {
  return withStore({ memberPath, generation }, (reader) => summaryOf(contentsOfBackend(reader)));
}

/** Opens the live store, or the given complete generation, calls `read`, and closes the store again. */
export async function withStore<T>(
  paths: { readonly memberPath: string; readonly generation?: string },
  read: (engine: Engine) => T,
): Promise<T> {
  if (paths.generation !== undefined) {
    try {
      readFormat(nodeStoreDisk, paths.generation);
      prepareGeneration(paths.generation, nodeStoreDisk);
    } catch (error) {
      throw fatalOfDisk(error, paths.generation);
    }
  }
  let failure: FatalError | undefined;
  const onFatal = (error: FatalError): void => {
    failure = error;
  };
  const engine = new LmdbEngine({ ...paths, onFatal });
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
