// Delays or fails the writes of a running member, with strace. Unlike an LD_PRELOAD library, that also works for etcd, which
// makes its system calls directly. It needs root.

import { globSync } from "node:fs";
import { join } from "node:path";
import { eventually } from "../../../node/lib/testing/eventually.ts";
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

/**
 * Resolves when the fault is active. Disposing of `faults` ends it, and releases the delayed calls. Do that before you
 * kill the member, because strace also delays the exit of a thread that it holds.
 */
export async function injectDiskFault(
  faults: AsyncDisposableStack,
  { pid, dataDir, logFile }: Member,
  { part, delayMs }: DiskFault,
): Promise<void> {
  const paths = globSync(files[part].map((pattern) => join(dataDir, "member", pattern)));
  if (paths.length === 0) throw new Error(`${dataDir} has no file of the ${part}`);
  const calls = `${writes},${syncs}`;
  const effect = delayMs === undefined ? "error=ENOSPC" : `delay_enter=${delayMs}ms`;
  const args = ["-f", "-o", "/dev/null", "-e", `trace=${calls}`, "-e", `inject=${calls}:${effect}`];
  const tracer = startInBackground(
    await debianTool("strace"),
    [...args, ...paths.flatMap((path) => ["-P", path]), "-p", String(pid)],
    { logFile: `${logFile}.strace` },
  );
  faults.defer(() => tracer.kill());
  await eventually(`strace has attached to process ${pid}`, () => tracer.tail().includes("attached"));
}
