import { close, openSync, rmdir, unlinkSync } from "node:fs";
import { nodeStoreDisk, type StoreDisk } from "./store-dir.ts";

/**
 * The file system for a member that is serving clients. Freeing the blocks of a store takes hundreds of milliseconds
 * per GiB, and removing its directory has to wait for that. So files are only unlinked synchronously. The blocks are
 * freed in the thread pool when the last handle is closed, and the directory is removed there, too. The next start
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
