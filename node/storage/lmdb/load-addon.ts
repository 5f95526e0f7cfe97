// Loads LMDB's native addon in the bundle, in place of the loader that the lmdb package has. The package itself is no
// dependency there, because it has an install script, which current package managers reject unless the user allows it.

import { createRequire } from "node:module";
import { readKernelFile } from "../../lib/memory/kernel-file.ts";

/** Throws Node's error if the platform's package is missing, or if its binary cannot be loaded. */
export function loadLmdbAddon(): unknown {
  const load = (file: string) =>
    createRequire(import.meta.url)(`@lmdb/lmdb-${process.platform}-${process.arch}/${file}`);
  if (process.platform !== "linux") return load("node.napi.node");
  const isMusl = /ld-musl-|-linux-musl\//.test(
    readKernelFile("/proc/self/maps") || readKernelFile("/usr/bin/ldd"),
  );
  return load(`node.napi.${isMusl ? "musl" : "glibc"}.node`);
}
