// Reads a password from a file, where other users of the machine cannot see it as they see arguments.

import { readFileSync } from "node:fs";

/** Returns undefined for an empty path. Drops a byte order mark and one final line break. Throws the file system's error. */
export function readPasswordFile(path: string): string | undefined {
  return path === "" ? undefined : new TextDecoder().decode(readFileSync(path)).replace(/\r?\n$/, "");
}
