// Finds out whether a real etcd has a data directory open. etcd locks every segment of its WAL that it may still need,
// always including the newest, with an open-file lock on the whole file. SQLite's record locks conflict with such a
// lock, so SQLite reports the file as busy exactly while etcd runs. When there is no lock, SQLite reads the file and
// finds that it is not a database. Nothing is ever written to it.

import { FatalError } from "../lib/fatal.ts";
import type { Disk } from "./disk.ts";
import { isBusy, sqlite } from "./sqlite.ts";
import { listSegments, segmentName } from "./wal/segments.ts";

/** Throws FatalError LOCKED while another process has the WAL in this directory open in the way etcd does. */
export function rejectIfEtcdRuns(disk: Disk, walDirectory: string): void {
  const newest = listSegments(disk, walDirectory).at(-1);
  if (newest === undefined) return;
  const file = `${walDirectory}/${segmentName(newest)}`;
  if (isLocked(file)) throw new FatalError("LOCKED", `${file} is held by a running etcd`, { file });
}

/** Reports whether another process has locked the file. This process must not have, since closing it would unlock it. */
export function isLocked(file: string): boolean {
  const { DatabaseSync: Database } = sqlite();
  const database = new Database(file, { readOnly: true, timeout: 0 });
  try {
    database.exec("PRAGMA schema_version");
    return false;
  } catch (error) {
    // Any other error says that the file is not a database, so SQLite has read it, and there was no lock.
    return isBusy(error);
  } finally {
    database.close();
  }
}
