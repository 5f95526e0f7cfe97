// Temporary directories and free ports for tests.

import { mkdtempSync, rmSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { TestContext } from "node:test";

/** Creates a temporary directory (mode 0700), which is removed after the test. */
export function scratchDir(t: TestContext): string {
  const dir = mkdtempSync(join(tmpdir(), "etcdlike-test-"));
  // A hook that is added by a hook runs last, after the processes that write here have stopped.
  t.after(() => t.after(() => rmSync(dir, { recursive: true, force: true })));
  return dir;
}

/** Recently returned ports are skipped, because their callers may not be listening yet. */
const recentPorts: number[] = [];

/** Finds a free loopback port below the ephemeral port range. */
export async function freePort(): Promise<number> {
  for (let attempt = 0; attempt < 100; attempt++) {
    const port = 11_000 + Math.floor(Math.random() * 8_000);
    if (recentPorts.includes(port)) continue;
    if (recentPorts.push(port) > 200) recentPorts.shift();
    const isFree = await new Promise<boolean>((resolve) => {
      const server = createServer();
      server.on("error", () => resolve(false));
      server.listen(port, "127.0.0.1", () => server.close(() => resolve(true)));
    });
    if (isFree) return port;
  }
  throw new Error("no free loopback port found");
}
