// Reads and checks an LMDB store without locking its data directory, so its member may be running.

import { Overlay } from "../core/mvcc/overlay/overlay.ts";
import { checkIndex } from "../core/replica/maintenance/index-check.ts";
import type { BackendReader } from "../lib/backend.ts";
import { nodeDisk } from "../storage/disk.ts";
import { dataFileName, Environment } from "../storage/lmdb/environment.ts";
import { fatalOfStoreError } from "../storage/lmdb/errors.ts";
import { checkFile, checkOpenable } from "../storage/lmdb/pages/file-check.ts";
import { readStoreFile } from "../storage/lmdb/pages/file-reader.ts";
import type { TreeFile } from "../storage/lmdb/pages/tree.ts";

/** Calls `read` with one state of the store in `dir`. Throws a FatalError if what it reads is damaged. */
export function readStore<T>(dir: string, read: (reader: BackendReader, file: TreeFile) => T): T {
  const path = `${dir}/${dataFileName}`;
  try {
    checkOpenable(nodeDisk, path);
  } catch {
    // No transaction protects the pages yet, so a running member may have reused one.
    checkOpenable(nodeDisk, path);
  }
  try {
    const environment = new Environment(dir, { readOnly: true });
    const transaction = environment.beginRead();
    try {
      return readStoreFile(nodeDisk, path, read);
    } finally {
      transaction.done();
      environment.close(() => {});
    }
  } catch (error) {
    throw fatalOfStoreError(error, path);
  }
}

/** Runs the checker that a member runs in the background, and returns its warnings. Throws a FatalError for damage. */
export function checkStore(dir: string): readonly string[] {
  return readStore(dir, (reader, file) => {
    for (const _ of checkFile(file));
    // The overlay adds the postponed index changes. Nothing is written to it.
    const steps = checkIndex(new Overlay({ ...reader, flush() {}, pageOf: () => 0 }));
    for (;;) {
      const step = steps.next();
      if (step.done === true) return step.value;
    }
  });
}
