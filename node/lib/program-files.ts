// Reads the program's own files, which are on disk, or are assets of the single executable (executable/loader.ts).

import { readFileSync } from "node:fs";
import { basename } from "node:path";
import { getAsset, isSea } from "node:sea";

/** Returns the text of a file whose URL was derived from `import.meta.url`. Throws if there is no such file. */
export function readProgramFile(url: URL): string {
  return isSea() ? getAsset(basename(url.pathname), "utf8") : readFileSync(url, "utf8");
}

/** Returns the first argument and the options of a Worker that runs this module. */
export function threadEntry(url: URL): { readonly entry: URL | string; readonly eval: boolean } {
  if (!isSea()) return { entry: url, eval: false };
  const start = `(entryName) => { ${getAsset("thread.cjs", "utf8")}\n}`;
  return { entry: `(${start})(${JSON.stringify(basename(url.pathname))});`, eval: true };
}
