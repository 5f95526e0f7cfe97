import { globSync, readFileSync, statSync } from "node:fs";
import { nodeDisk } from "../../node/storage/disk.ts";
import { formatOfDb } from "../../node/storage/lmdb/db-link.ts";

/** Returns the path of the LMDB file of a member's live store. */
export function dataFileOf({ dataDir }: { readonly dataDir: string }): string {
  return `${dataDir}/member/${readFileSync(`${dataDir}/member/CURRENT`, "utf8").trim()}/data.mdb`;
}

/**
 * Returns the relative paths of a data directory's files, sorted. The link to the store is left out, because in a copy
 * it would be a second store that escapes a test's damage.
 */
export function dataFilesIn(dataDir: string): readonly string[] {
  const isLink = (path: string) =>
    path === "member/snap/db" && formatOfDb(nodeDisk, `${dataDir}/${path}`) === "lmdb";
  return globSync("member/**", { cwd: dataDir })
    .filter((path) => statSync(`${dataDir}/${path}`).isFile() && !isLink(path))
    .sort();
}
