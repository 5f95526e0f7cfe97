// Reads and checks an LMDB store without any lock or write access, so its member may be running. It does not use LMDB,
// which can make a running member lose a transaction when a second process opens the store (docs/contributing/lmdb.md).

import { Overlay } from "../core/mvcc/overlay/overlay.ts";
import { checkIndex } from "../core/replica/maintenance/index-check.ts";
import type { BackendReader } from "../lib/backend.ts";
import { fatalOfDisk, nodeDisk } from "../storage/disk.ts";
import { dataFileName } from "../storage/lmdb/environment.ts";
import { fatalOfStoreError } from "../storage/lmdb/errors.ts";
import { type Meta, readDataFile } from "../storage/lmdb/pages/data-file.ts";
import { checkFile, checkOpenable } from "../storage/lmdb/pages/file-check.ts";
import { readStoreFile } from "../storage/lmdb/pages/file-reader.ts";
import type { TreeFile } from "../storage/lmdb/pages/tree.ts";
import { readFormat } from "../storage/lmdb/store-format.ts";
import { contentsOfBackend, type StoreSummary, summaryOf } from "./store-summary.ts";

const attemptsMax = 10;

class StoreChangedError extends Error {
  override readonly message = "the running member changed its store faster than it could be read";
}

/**
 * Calls `read` with one state of the store in `dir`. A running member may reuse that state's pages, which looks like
 * damage, so `read` is then called again with a newer one. Throws a FatalError if what it reads is damaged.
 */
export function readStore<T>(dir: string, read: (reader: BackendReader, file: TreeFile) => T): T {
  const path = `${dir}/${dataFileName}`;
  for (let attempt = 0; attempt < attemptsMax; attempt++) {
    let view: { readonly transactionId: number } | undefined = newestMeta(path);
    try {
      checkOpenable(nodeDisk, path);
      return readStoreFile(nodeDisk, path, (reader, file) => {
        view = file;
        return read(reader, file);
      });
    } catch (error) {
      // A failed write concerns another file than the store.
      if ((error as NodeJS.ErrnoException).syscall === "write" || error instanceof StoreChangedError)
        throw error;
      if (newestMeta(path)?.transactionId === view?.transactionId) throw fatalOfStoreError(error, path);
    }
  }
  throw new StoreChangedError();
}

/** Throws a FatalError for a damaged store, and for one in a format that this version does not know. */
export function summaryOfStore(dir: string): StoreSummary {
  try {
    readFormat(nodeDisk, dir);
  } catch (error) {
    throw fatalOfDisk(error, dir);
  }
  return readStore(dir, (reader) => summaryOf(contentsOfBackend(reader)));
}

function newestMeta(path: string): Meta | undefined {
  try {
    return readDataFile(nodeDisk, path).newest;
  } catch {
    // The caller gets this error from `checkOpenable`, unless the member was only writing the meta page.
    return undefined;
  }
}

/** Runs the checker that a member runs in the background, and returns its warnings. Throws a FatalError for damage. */
export function checkStore(dir: string): readonly string[] {
  const path = `${dir}/${dataFileName}`;
  /** Nothing keeps a running member from reusing pages, so the checks move on to each new state. */
  const renew = (file: TreeFile): boolean => {
    const newest = newestMeta(path);
    if (newest === undefined || newest.transactionId === file.transactionId) return false;
    file.renew(newest);
    return true;
  };
  readStore(dir, (_, file) => {
    for (const _ of checkFile(file)) renew(file);
  });
  try {
    return readStore(dir, (reader, file) => checkIndexOf(reader, () => renew(file)));
  } catch (error) {
    if (!(error instanceof StoreChangedError)) throw error;
    return [`the key index was not compared with the records, because ${error.message}`];
  }
}

/** Compares the key index with the records. `renew` returns true if it has moved the reader to a newer state. */
export function checkIndexOf(reader: BackendReader, renew: () => boolean): readonly string[] {
  // The overlay loads the postponed index changes of one state. Nothing is written to it.
  const load = () => new Overlay({ ...reader, flush() {}, pageOf: () => 0 });
  let overlay = load();
  const steps = checkIndex({
    get: (bucket, key) => overlay.get(bucket, key),
    cursor: (bucket, range) => overlay.cursor(bucket, range),
  });
  for (;;) {
    const step = steps.next();
    if (step.done === true) return step.value;
    for (let loads = 0; renew(); loads++) {
      if (loads === attemptsMax) throw new StoreChangedError();
      overlay = load();
    }
  }
}
