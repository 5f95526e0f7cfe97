// The data directory: its layout, its permissions, and the lock that keeps a second process out.
//
//   member/       CURRENT and store-<n>/ (lmdb/store-dir.ts)
//   member/wal/   WAL segments
//   member/snap/  .snap files, and db (lmdb/db-link.ts)
//   member/origin where the directory comes from (origin.ts)
//   member/lock   locked for the life of the process
//
// LMDB does not keep a second process out, and Node has no flock. So SQLite opens an exclusive transaction on
// member/lock. This takes a POSIX record lock, which the kernel releases however the process exits. The file stays
// empty. Closing any other descriptor of this file in the same process would release the lock, so nothing else may open
// it.

import { existsSync, statSync } from "node:fs";
import { DatabaseSync } from "node:sqlite";
import { FatalError, fatalOfSystemError } from "../lib/fatal.ts";
import type { Logger } from "../lib/log.ts";
import { isBusy } from "../lib/sqlite.ts";
import { ensureDir, nodeDisk } from "./disk.ts";

export interface DataDirPaths {
  readonly member: string;
  readonly wal: string;
  readonly snap: string;
}

export interface DataDir extends DataDirPaths {
  /** Releases the lock, so that another process can use the directory. The WAL and the store must be closed first. */
  unlock(): void;
}

/** Returns the directory in which a restore builds the new member. It exists until a restore has ended. */
export function restoringPath(dataDir: string): string {
  return `${dataDir}/member.restoring`;
}

export function dataDirPaths(dataDir: string): DataDirPaths {
  const member = `${dataDir}/member`;
  return { member, wal: `${member}/wal`, snap: `${member}/snap` };
}

/** All locks of this process. Without this reference, the garbage collector could close a lock that is still needed. */
const heldLocks = new Set<DatabaseSync>();

/** Creates missing directories and takes the lock. Throws FatalError LOCKED when another process holds it. */
export function openDataDir(dataDir: string, log: Logger): DataDir {
  const paths = dataDirPaths(dataDir);
  const lockFile = `${paths.member}/lock`;
  rejectPartialRestore(dataDir);
  try {
    if (existsSync(dataDir)) warnIfPermissive(dataDir, log);
    for (const path of [dataDir, paths.member, paths.snap]) ensureDir(nodeDisk, path);
    // SQLite would create the file world-readable. An existing file is left alone: another user may own it.
    if (!existsSync(lockFile)) nodeDisk.close(nodeDisk.create(lockFile));
  } catch (error) {
    throw fatalOfSystemError(error as NodeJS.ErrnoException, dataDir);
  }
  return { ...paths, unlock: takeLock(lockFile, { readOnly: false }) };
}

/**
 * Keeps a member from starting on the directory until the returned function is called, without write access. Throws
 * FatalError LOCKED while a member runs.
 */
export function lockForReading(dataDir: string): () => void {
  const lockFile = `${dataDirPaths(dataDir).member}/lock`;
  rejectPartialRestore(dataDir);
  return existsSync(lockFile) ? takeLock(lockFile, { readOnly: true }) : () => {};
}

/** Rejects a directory with an incomplete restore, in which a member would start new and empty. */
function rejectPartialRestore(dataDir: string): void {
  const path = restoringPath(dataDir);
  if (existsSync(path)) {
    throw new Error(`${path} shows that a restore did not finish: empty ${dataDir} and restore again`);
  }
}

/** Warns when other users can access the directory. It is no error: orchestrators mount volumes with group access. */
function warnIfPermissive(dataDir: string, log: Logger): void {
  const mode = statSync(dataDir).mode & 0o777;
  if ((mode & 0o077) === 0) return;
  log.warn("check file permission", {
    error: `directory "${dataDir}" exists, but the permission is "${mode.toString(8)}"`,
  });
}

function takeLock(path: string, { readOnly }: { readonly readOnly: boolean }): () => void {
  const database = new DatabaseSync(path, { readOnly, timeout: 0 });
  try {
    // Nothing is ever written to this file. With the journal in memory, no journal file appears beside it.
    database.exec(
      readOnly ? "BEGIN; PRAGMA schema_version" : "PRAGMA journal_mode = MEMORY; BEGIN EXCLUSIVE",
    );
  } catch (error) {
    database.close();
    if (isBusy(error)) {
      throw new FatalError("LOCKED", `${path} is held by another process`, { file: path }, error);
    }
    throw new FatalError(
      "IO_ERROR",
      `cannot lock ${path}: ${(error as Error).message}`,
      { file: path },
      error,
    );
  }
  heldLocks.add(database);
  return () => {
    heldLocks.delete(database);
    database.close();
  };
}
