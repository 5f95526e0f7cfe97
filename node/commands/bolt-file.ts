// Tools of etcd read the file member/snap/db of a data directory. Ours has none, and says where to get one.

import { existsSync } from "node:fs";
import { join } from "node:path";

/** Throws an Error for the path of a file that only a data directory of etcd has. */
export function refuseOwnStore(path: string): void {
  const dataDir = /^(.*?)\/?member\/snap\/db$/.exec(path)?.[1];
  if (dataDir === undefined || existsSync(path) || !existsSync(join(dataDir, "member", "CURRENT"))) return;
  const from = dataDir === "" ? "." : dataDir;
  throw new Error(
    `${path} does not exist: the data directory is one of etcdlike, whose store has another format. ` +
      `Make one of etcd with: etcdlike export-datadir --data-dir ${from} --out NEW-DIR`,
  );
}

/** The answer of `etcdlike migrate`; etcdutl changes the version of the file with this command. */
export const migrateRefusal =
  "the store of etcdlike has no version to migrate. For an older etcd, make a data directory of etcd with: " +
  "etcdlike export-datadir --data-dir DIR --out NEW-DIR, and then run: etcdutl migrate --data-dir NEW-DIR";
