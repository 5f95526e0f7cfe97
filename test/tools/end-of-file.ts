// Loaded into the process of every test file that a suite runs. A test that fails in its middle may leave writers and
// timers behind, which would keep the process, and with it the whole suite, for ever.

import { enableCompileCache } from "node:module";
import { join } from "node:path";
import { after } from "node:test";
import { isMainThread } from "node:worker_threads";
import { exitProcess } from "../../node/lib/exit-process.ts";

// Every test file would otherwise strip and compile the same modules again.
enableCompileCache(join(import.meta.dirname, "..", "..", "node_modules", ".cache", "etcdlike"));

/** The file's own `after` hooks run within this time. Taking three nodes down on a busy machine takes a minute. */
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
