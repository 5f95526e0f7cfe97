// Folders and ports for one test.

import { mkdtempSync, rmSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { TestContext } from "node:test";

/** Makes a folder of its own (0700), which goes away with the test. */
export function scratchFolder(t: TestContext): string {
  const folder = mkdtempSync(join(tmpdir(), "etcdlike-test-"));
  // A hook that a hook adds runs last, when the processes that write here have been stopped.
  t.after(() => t.after(() => rmSync(folder, { recursive: true, force: true })));
  return folder;
}

/** A caller may not listen on its port yet, so the last ones are not returned again. */
const recentPorts: number[] = [];

/** Finds a loopback port that nobody listens on, below the range that outgoing connections get theirs from. */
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
