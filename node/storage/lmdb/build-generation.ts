// Builds a complete store from a source other than the WAL: a snapshot, or another program's store. The store is
// written as a new generation beside the live one, and becomes live atomically once all of it is on disk. If the
// process exits before that, the live store is unchanged, and the next start removes the incomplete directory.

import { dirname } from "node:path";
import type { Engine } from "../../lib/backend.ts";
import type { FatalError } from "../../lib/fatal.ts";
import { LmdbEngine, type LmdbEngineOptions } from "./engine.ts";
import { nodeStoreDisk, StoreDir, type StoreDisk } from "./store-dir.ts";

/**
 * Creates a new generation, calls `build` to write the store into its empty directory, and makes it live. This process
 * must have locked `memberPath`, and no store in it may be open. Rejects with the error of `build`; the live generation
 * is then unchanged.
 */
export async function buildGeneration(
  memberPath: string,
  build: (generation: string) => Promise<void>,
  disk: StoreDisk = nodeStoreDisk,
): Promise<void> {
  const dir = new StoreDir(memberPath, disk);
  const generation = dir.begin();
  try {
    await build(generation);
  } catch (error) {
    dir.removeDead(generation);
    throw error;
  }
  dir.publish(generation);
}

/**
 * Opens a generation that is not live, runs `work` on it, and closes it. `work` must resolve after its last flush.
 * Rejects with the error of `work` or with the engine's FatalError.
 */
export async function withGeneration(
  generation: string,
  work: (engine: Engine) => Promise<void>,
  { disk = nodeStoreDisk, syncs = true }: Pick<LmdbEngineOptions, "disk" | "syncs"> = {},
): Promise<void> {
  const failure = Promise.withResolvers<never>();
  let hasFailed = false;
  const onFatal = (error: FatalError): void => {
    hasFailed = true;
    failure.reject(error);
  };
  // A failed read also throws from `work`. This promise then rejects too, and must not count as unhandled.
  failure.promise.catch(() => {});
  const engine = new LmdbEngine({ memberPath: dirname(generation), generation, disk, syncs, onFatal });
  try {
    await Promise.race([work(engine), failure.promise]);
  } finally {
    // An engine that has failed cannot be closed.
    if (!hasFailed) await new Promise<void>((done) => engine.close(done));
  }
}
