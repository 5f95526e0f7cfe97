// Finds or creates the generation (`store-N` directory) that an engine opens. An LmdbGeneration is one not yet live.

import type { StoreGeneration } from "../../lib/backend.ts";
import { dbPath } from "./db-link.ts";
import { dataFileName, Environment, lockFileName } from "./environment.ts";
import { markStore, orderSlotPair } from "./link-mark.ts";
import { extendDataFile } from "./pages/data-file.ts";
import { checkOpenable } from "./pages/file-check.ts";
import { prepareFreeList } from "./pages/free-list.ts";
import type { StoreDir, StoreDisk } from "./store-dir.ts";

export class LmdbGeneration implements StoreGeneration {
  readonly path: string;
  readonly discard: () => void;

  constructor(path: string, discard: () => void) {
    this.path = path;
    this.discard = discard;
  }
}

/** Returns the live store's directory after making it safe to open and write. LMDB must not have it open yet. */
export function liveGeneration(storeDir: StoreDir, disk: StoreDisk, syncs: boolean): string {
  const live = storeDir.livePath ?? createGeneration(storeDir, syncs);
  const file = `${live}/${dataFileName}`;
  extendDataFile(disk, file, checkOpenable(disk, file));
  // The lock file holds reader slots and lock states, including those of dead processes. LMDB detects dead processes by
  // PID, but in a container every run has the same PID. A stale slot would prevent free pages from being reused.
  const lockFile = `${live}/${lockFileName}`;
  if (disk.stat(lockFile) !== undefined) disk.unlink(lockFile);
  // `prepareFreeList` would order the list too, but needs free disk space for that.
  orderSlotPair(disk, file, "descending");
  prepareFreeList(disk, file);
  markStore(disk, file);
  storeDir.linkLive();
  return live;
}

/** Prepares the file of a closed store for a rollback, if snap/db links to it (link-mark.ts). */
export function leaveGeneration(memberPath: string, file: string, disk: StoreDisk): void {
  if (!disk.isSameFile(file, dbPath(memberPath))) return;
  markStore(disk, file);
  orderSlotPair(disk, file, "ascending");
}

/** Creates a store with all buckets and without records. */
function createGeneration(storeDir: StoreDir, syncs: boolean): string {
  const path = storeDir.begin();
  const environment = new Environment(path, { syncs });
  storeDir.publish(path);
  environment.close(() => {});
  return path;
}
