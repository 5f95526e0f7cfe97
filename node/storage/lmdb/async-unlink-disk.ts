import { close, openSync, rmdir, unlinkSync } from "node:fs";
import { inFileShare } from "../../lib/thread-pool.ts";
import { nodeStoreDisk, type StoreDisk } from "./store-dir.ts";

/**
 * A disk that deletes files without blocking a member that is serving clients. Freeing the blocks of a store takes
 * hundreds of milliseconds per GiB, and removing its directory has to wait for that. So only the unlink is synchronous.
 * The thread pool then closes the last handle, which frees the blocks, and removes the directory. The next start
 * removes any leftovers of a crash or an error.
 */
export const asyncUnlinkDisk: StoreDisk = {
  ...nodeStoreDisk,
  unlink(path) {
    const file = openSync(path, "r");
    try {
      unlinkSync(path);
    } finally {
      void inFileShare(() => new Promise((done) => close(file, done)));
    }
  },
  rmdir: (path) => void inFileShare(() => new Promise((done) => rmdir(path, done))),
};
