// Delays or fails the writes of a running member, with strace. Unlike an LD_PRELOAD library, that also works for etcd, which
// makes its system calls directly. It needs root.

import { globSync } from "node:fs";
import { join } from "node:path";
import type { TestContext } from "node:test";
import { eventually } from "../../../node/lib/testing/eventually.ts";
import { scratchDir } from "../../../node/lib/testing/scratch.ts";
import { startInBackground } from "../../tools/background.ts";
import { debianTool } from "../../tools/debian.ts";
import type { Member } from "../../tools/member.ts";

const writes = "write,pwrite64,writev,pwritev,pwritev2";
const syncs = "fsync,fdatasync";

/** The patterns of each part's files, in the directory `member` of etcd and of etcdlike. */
const files = { wal: ["wal/*.wal"], store: ["snap/db", "**/*.mdb"] } as const;

export interface DiskFault {
  readonly part: keyof typeof files;
  /** Each write and sync takes `delayMs` longer. Without it, they fail as on a full disk. */
  readonly delayMs?: number;
}

/** Resolves when the fault is active, with the function that ends it. That also releases the delayed calls. */
export async function injectDiskFault(
  t: TestContext,
  { pid, dataDir }: Member,
  { part, delayMs }: DiskFault,
): Promise<() => Promise<void>> {
  const paths = globSync(files[part].map((pattern) => join(dataDir, "member", pattern)));
  if (paths.length === 0) throw new Error(`${dataDir} has no file of the ${part}`);
  const calls = `${writes},${syncs}`;
  const effect = delayMs === undefined ? "error=ENOSPC" : `delay_enter=${delayMs}ms`;
  const args = ["-f", "-o", "/dev/null", "-e", `trace=${calls}`, "-e", `inject=${calls}:${effect}`];
  const tracer = startInBackground(
    await debianTool("strace"),
    [...args, ...paths.flatMap((path) => ["-P", path]), "-p", String(pid)],
    { logFile: join(scratchDir(t), "strace.log") },
  );
  t.after(() => tracer.kill());
  await eventually(`strace has attached to process ${pid}`, () => tracer.tail().includes("attached"));
  return () => tracer.kill();
}
