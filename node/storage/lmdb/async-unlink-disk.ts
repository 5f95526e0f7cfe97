import { close, openSync, rmdir, unlinkSync } from "node:fs";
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
      close(file, () => {});
    }
  },
  rmdir: (path) => rmdir(path, () => {}),
};
