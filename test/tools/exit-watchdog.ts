// This module is preloaded into every test file's process. A test that fails midway may leave writers and timers
// running, which would keep the process, and so the whole suite, from ever exiting.

import { enableCompileCache } from "node:module";
import { join } from "node:path";
import { after } from "node:test";
import { isMainThread } from "node:worker_threads";
import { exitProcess } from "../../node/lib/exit-process.ts";

// Every test file would otherwise strip and compile the same modules again.
enableCompileCache(join(import.meta.dirname, "..", "..", "node_modules", ".cache", "etcdlike"));

/** The file's `after` hooks must finish within this time. Tearing down three nodes takes a minute on a busy machine. */
const graceMs = 180_000;

if (isMainThread && process.argv[1]?.endsWith(".test.ts") === true) {
  after(() => {
    const end = (): never => {
      console.log(`something of ${process.argv[1]} still runs ${graceMs / 1000} s after its last test`);
      exitProcess(1);
    };
    setTimeout(end, graceMs).unref();
  });
}
