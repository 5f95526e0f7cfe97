// Measures the disk space that files occupy. A sparse or preallocated file occupies less or more than its size.

import { readdir, stat } from "node:fs/promises";
import { join } from "node:path";

/** The unit of `blocks` on every file system. */
const blockBytes = 512;

/**
 * Returns the allocated bytes of the files below a directory. `isChosen` gets each path relative to the directory. A file
 * that is deleted meanwhile counts as empty, and a directory that is deleted while it is listed makes the result 0.
 */
export async function allocatedBytesOf(
  directory: string,
  isChosen: (path: string) => boolean = () => true,
): Promise<number> {
  const paths = await readdir(directory, { recursive: true }).catch(() => []);
  // A file with several hard links counts once.
  const blocks = new Map<number, number>();
  for (const path of paths.filter(isChosen)) {
    const found = await stat(join(directory, path)).catch(() => undefined);
    if (found?.isFile()) blocks.set(found.ino, found.blocks);
  }
  return blocks.values().reduce((sum, count) => sum + count, 0) * blockBytes;
}
