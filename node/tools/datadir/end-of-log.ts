// Finds the last Raft entry in a data directory. After a quorum loss, this decides which member is most up to date.

import { dataDirPaths } from "../../storage/data-dir.ts";
import { nodeDisk } from "../../storage/disk.ts";
import { dbPath, formatOfDb } from "../../storage/lmdb/db-link.ts";
import { inspectWal, walExists } from "../../storage/wal/read.ts";

export type EndOfLog =
  /** All numbers are 0 when no member has ever started on the data directory. */
  | { readonly log: { readonly lastTerm: number; readonly lastIndex: number; readonly commit: number } }
  | { readonly error: string };

/** Returns an `error` if the WAL is damaged, so that its end is unknown. Takes no lock and changes nothing. */
export function endOfLog(dataDir: string, walDir?: string): EndOfLog {
  const { member, wal } = dataDirPaths(dataDir);
  const directory = walDir ?? wal;
  if (!walExists(nodeDisk, directory)) {
    return nodeDisk.stat(`${member}/CURRENT`) !== undefined || formatOfDb(nodeDisk, dbPath(member)) !== "none"
      ? { error: `${member} has a store but no write-ahead log` }
      : { log: { lastTerm: 0, lastIndex: 0, commit: 0 } };
  }
  const { lastTerm, lastIndex, hardState, damage } = inspectWal(nodeDisk, directory);
  if (damage !== undefined) return { error: damage.message.slice(0, 1_000) };
  if (lastTerm === undefined)
    return { error: `the log in ${directory} does not contain the term of its last entry ${lastIndex}` };
  return { log: { lastTerm, lastIndex, commit: hardState.commit } };
}
