// Compiles LD_PRELOAD libraries that intercept a member's system calls, once for each version of their source.

import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import { existsSync, mkdirSync, readFileSync, renameSync } from "node:fs";
import { basename, join } from "node:path";
import { toolCache } from "./lock.ts";

/** Returns the path of the library compiled from a C file. */
export function preloadLibrary(source: string): string {
  const name = basename(source, ".c");
  const hash = createHash("sha256").update(readFileSync(source)).digest("hex").slice(0, 16);
  const directory = join(toolCache, `preload-${name}-${hash}`);
  const library = join(directory, `${name}.so`);
  if (existsSync(library)) return library;
  mkdirSync(directory, { recursive: true });
  const unfinished = join(directory, `${process.pid}.so`);
  const flags = ["-O2", "-Wall", "-Wextra", "-Werror", "-shared", "-fPIC"];
  execFileSync("gcc", [...flags, "-o", unfinished, source, "-ldl", "-lpthread"], { stdio: "inherit" });
  renameSync(unfinished, library);
  return library;
}
