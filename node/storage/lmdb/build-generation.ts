// Builds a complete store from another source than the log: a snapshot, or the store of another program. The store
// grows as a generation beside the live one, and becomes live in one step when everything in it is on disk. If the
// process ends before that, the live store is unchanged, and the next start removes the incomplete folder.

import { dirname } from "node:path";
import type { Engine } from "../../lib/backend.ts";
import type { FatalError } from "../../lib/fatal.ts";
import { LmdbEngine, type LmdbEngineOptions } from "./engine.ts";
import { nodeStoreDisk, type StoreDisk, StoreFolder } from "./store-folder.ts";

/**
 * Makes a new generation, has `build` write the store into its empty folder, and makes it live. This process must have
 * locked `memberPath`, and no store in it may be open. Rejects with the error of `build`; the live generation is then
 * unchanged.
 */
export async function buildGeneration(
  memberPath: string,
  build: (generation: string) => Promise<void>,
  disk: StoreDisk = nodeStoreDisk,
): Promise<void> {
  const folder = new StoreFolder(memberPath, disk);
  const generation = folder.begin();
  try {
    await build(generation);
  } catch (error) {
    folder.removeDead(generation);
    throw error;
  }
  folder.publish(generation);
}

/**
 * Opens a generation that is not live for `work`, which resolves after its last flush, and closes it again. Rejects with
 * the error of `work` or with the engine's FatalError.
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
  // A failed read also throws, and then nobody awaits this promise.
  failure.promise.catch(() => {});
  const engine = new LmdbEngine({ memberPath: dirname(generation), generation, disk, syncs, onFatal });
  try {
    await Promise.race([work(engine), failure.promise]);
  } finally {
    // An engine that has failed cannot be closed.
    if (!hasFailed) await new Promise<void>((done) => engine.close(done));
  }
}
