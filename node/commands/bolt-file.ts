// Tools of etcd read the file member/snap/db of a data directory. Ours has none or a stale one, and says where to get one.

import { existsSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { plainLine } from "../lib/text/plain-text.ts";
import { type OpenedSnapshot, type SnapshotPlace, withSnapshot } from "../tools/datadir/open-snapshot.ts";

/** Returns the output of a command that prints one text about a snapshot. A stale file is described, with a warning. */
export function describeSnapshot(
  { path, identities }: Omit<SnapshotPlace, "scratchDir">,
  describe: (file: OpenedSnapshot["file"]) => string,
): Promise<{ readonly stdout: string; readonly stderr: string }> {
  refuseOwnStore(path);
  return withSnapshot({ path, scratchDir: tmpdir(), identities }, ({ file, warning }) => ({
    stdout: `${describe(file)}\n`,
    stderr: warning === undefined ? "" : `Warning: ${plainLine(warning)}\n`,
  }));
}

/** Throws an Error for the path of a file that only a data directory of etcd has. */
export function refuseOwnStore(path: string): void {
  const dataDir = /^(.*?)\/?member\/snap\/db$/.exec(path)?.[1];
  if (dataDir === undefined || existsSync(path) || !existsSync(join(dataDir, "member", "CURRENT"))) return;
  const from = dataDir === "" ? "." : dataDir;
  throw new Error(
    `${path} does not exist: this is an etcdlike data directory, which uses a different storage format. ` +
      `Create an etcd data directory with: etcdlike export-datadir --data-dir ${from} --out NEW-DIR`,
  );
}

/** The answer of `etcdlike migrate`; etcdutl changes the version of the file with this command. */
export const migrateRefusal =
  "etcdlike's store has no storage version to migrate. For an older etcd, create an etcd data directory with: " +
  "etcdlike export-datadir --data-dir DIR --out NEW-DIR, and then run: etcdutl migrate --data-dir NEW-DIR";
