import { readFileSync } from "node:fs";

/** Returns the path of the LMDB file of a member's live store. */
export function dataFileOf({ dataDir }: { readonly dataDir: string }): string {
  return `${dataDir}/member/${readFileSync(`${dataDir}/member/CURRENT`, "utf8").trim()}/data.mdb`;
}
