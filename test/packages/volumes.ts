// Creates volumes on which a real etcd has run.
import { chmodSync } from "node:fs";
import { join } from "node:path";
import type { TestContext } from "node:test";
import { scratchDir } from "../../node/lib/testing/scratch.ts";
import { run } from "../nodes/shell.ts";
import { etcdctlLines } from "../tools/etcdctl.ts";
import { start } from "../tools/member.ts";

export interface VolumeOptions {
  /** The data directory, relative to the volume. */
  readonly dataDir?: string | undefined;
  /** UID:GID. */
  readonly owner?: string | undefined;
  readonly tool?: "etcd" | "etcd-3.5" | undefined;
  /** Further etcdctl commands. */
  readonly commands?: readonly string[];
}

/** Returns the path of a volume whose store has the key `old` with the value `data`. */
export async function volumeOfEtcd(t: TestContext, options: VolumeOptions = {}): Promise<string> {
  const volume = emptyVolume(t);
  const etcd = await start({
    kind: "etcd",
    tool: options.tool,
    dataDir: join(volume, options.dataDir ?? ""),
  });
  try {
    await etcdctlLines(etcd, ["put old data", ...(options.commands ?? [])]);
  } finally {
    await etcd.stop();
  }
  await run("chown", "--recursive", options.owner ?? "0:0", volume);
  return volume;
}

/** Returns a directory as Docker creates it for a bind mount. */
export function emptyVolume(t: TestContext): string {
  const volume = scratchDir(t);
  chmodSync(volume, 0o755);
  return volume;
}
