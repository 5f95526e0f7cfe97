// Finds or makes the generation that an engine opens, and stands for one that waits to be installed.

import type { StoreGeneration } from "../../lib/backend.ts";
import { FatalError } from "../../lib/fatal.ts";
import { dataFileName, Environment, lockFileName } from "./environment.ts";
import { extendDataFile, readDataFile } from "./pages/data-file.ts";
import { faultOfFreeList } from "./pages/free-list.ts";
import { probeStore } from "./probe.ts";
import type { StoreDisk, StoreFolder } from "./store-folder.ts";

export class LmdbGeneration implements StoreGeneration {
  readonly path: string;
  readonly discard: () => void;

  constructor(path: string, discard: () => void) {
    this.path = path;
    this.discard = discard;
  }
}

/** Returns the path of the live generation after checking that it is safe to open. No environment on it may be open. */
export function liveGeneration(storeFolder: StoreFolder, disk: StoreDisk, syncs: boolean): string {
  const live = storeFolder.livePath ?? createGeneration(storeFolder, syncs);
  prepareGeneration(live, disk);
  return live;
}

/** Checks that a complete generation is safe to open, and throws a FatalError if not. No environment on it may be open. */
export function prepareGeneration(folder: string, disk: StoreDisk): void {
  const file = `${folder}/${dataFileName}`;
  if (disk.stat(file) === undefined) {
    throw new FatalError("STORE_DAMAGED", `${file} is missing`, { file });
  }
  const dataFile = readDataFile(disk, file);
  if (dataFile.isShort) {
    const fault = faultOfFreeList(disk, file, dataFile) ?? probeStore(folder);
    if (fault !== undefined) {
      const text = `${file} ends at byte ${dataFile.fileBytes}, before its last page: ${fault}`;
      throw new FatalError("STORE_DAMAGED", text, { file, offset: dataFile.fileBytes });
    }
    extendDataFile(disk, file, dataFile);
  }
  // The lock file holds reader slots and lock states, also of dead processes. LMDB recognizes those by their process
  // id, but in a container every process has the same one. A slot that is left behind would keep free pages from being
  // used again.
  const lockFile = `${folder}/${lockFileName}`;
  if (disk.stat(lockFile) !== undefined) disk.unlink(lockFile);
}

/** Creates a store with all buckets and without records. */
function createGeneration(storeFolder: StoreFolder, syncs: boolean): string {
  const path = storeFolder.begin();
  const environment = new Environment(path, { syncs });
  storeFolder.publish(path);
  environment.close(() => {});
  return path;
}
