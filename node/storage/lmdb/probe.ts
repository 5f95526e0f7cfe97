// Reads a store in a child process, because a damaged file can make LMDB crash the process that reads it.

import { spawnSync } from "node:child_process";
import { fileURLToPath } from "node:url";
import { siblingModule } from "../../lib/sibling-module.ts";

/** Reads every record of the store in a child process. Returns what is corrupt, or undefined if the store is intact. */
export function probeStore(dir: string): string | undefined {
  const file = fileURLToPath(siblingModule(import.meta.url, "probe-process"));
  const result = spawnSync(process.execPath, [file, dir], { encoding: "utf8" });
  if (result.error !== undefined) return result.error.message;
  if (result.signal !== null) return `the process that reads it was ended by ${result.signal}`;
  return result.status === 0 ? undefined : result.stderr.trim();
}
