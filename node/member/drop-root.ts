// Gives up root in the image that replaces Bitnami's, as that image does. The member continues as the owner of its data,
// so that it never has to change the owner of a file that exists.

import { chownSync, mkdirSync, statSync } from "node:fs";
import { fatalOfSystemError } from "../lib/fatal.ts";
import { dataDirPaths } from "../storage/data-dir.ts";

/** The image's user and group. */
const imageUser = { uid: 1001, gid: 0 };

/** Has no effect unless the process runs as root. Throws a FatalError if it cannot create the data directory. */
export function dropRoot(dataDir: string): void {
  if (process.getuid?.() !== 0) return;
  const { uid, gid } = ownerOf(dataDir);
  if (uid === 0) return;
  process.setgroups?.([gid]);
  process.setgid?.(gid);
  process.setuid?.(uid);
}

function ownerOf(dataDir: string): { readonly uid: number; readonly gid: number } {
  try {
    const data = statSync(dataDirPaths(dataDir).member, { throwIfNoEntry: false });
    if (data !== undefined) return data;
    mkdirSync(dataDir, { recursive: true, mode: 0o755 });
    const empty = statSync(dataDir);
    if (empty.uid !== 0) return empty;
    chownSync(dataDir, imageUser.uid, imageUser.gid);
    return imageUser;
  } catch (error) {
    throw fatalOfSystemError(error as NodeJS.ErrnoException, dataDir);
  }
}
