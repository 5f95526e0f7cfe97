// Finds out whether a real etcd has a data directory open. etcd locks every segment of its WAL that it may still need,
// always including the newest, with an open-file lock on the whole file. fcntl(F_GETLK) shows that lock without taking
// one, which would make an etcd fail that starts at this moment.

import { closeSync, openSync } from "node:fs";
import { DatabaseSync } from "node:sqlite";
import { FatalError } from "../lib/fatal.ts";
import { isBusy } from "../lib/sqlite.ts";
import { systemFunction } from "../lib/system-library.ts";
import type { Disk } from "./disk.ts";
import { listSegments, segmentName } from "./wal/segments.ts";

/** Linux's constants, and the size of its `struct flock`, whose first field is the lock's type. */
const fcntl = { getLock: 5, readLock: 0, unlocked: 2, flockBytes: 32 } as const;

/** Throws FatalError LOCKED while another process has the WAL in this directory open in the way etcd does. */
export function rejectIfEtcdRuns(disk: Disk, walDirectory: string): void {
  const newest = listSegments(disk, walDirectory).at(-1);
  if (newest === undefined) return;
  const file = `${walDirectory}/${segmentName(newest)}`;
  if (isLocked(file)) throw new FatalError("LOCKED", `${file} is held by a running etcd`, { file });
}

/** Reports whether another process has locked the file. This process must not have, since closing it would unlock it. */
export function isLocked(file: string): boolean {
  return askKernel(file) ?? isBusyForSqlite(file);
}

/** Returns undefined on a platform without the FFI package, or on a file system that cannot tell. */
function askKernel(file: string): boolean | undefined {
  const control = systemFunction("int fcntl(int, int, void *)");
  if (control === undefined) return undefined;
  // The other fields are zero, which means the whole file.
  const lock = Buffer.alloc(fcntl.flockBytes);
  lock.writeInt16LE(fcntl.readLock);
  const descriptor = openSync(file, "r");
  try {
    return control(descriptor, fcntl.getLock, lock) === 0 ? lock.readInt16LE() !== fcntl.unlocked : undefined;
  } finally {
    closeSync(descriptor);
  }
}

/** SQLite's record locks conflict with etcd's. If the file is not locked, SQLite has a read lock for a moment. */
function isBusyForSqlite(file: string): boolean {
  using database = new DatabaseSync(file, { readOnly: true, timeout: 0 });
  try {
    database.exec("PRAGMA schema_version");
    return false;
  } catch (error) {
    // Any other error says that the file is not a database, so SQLite has read it, and there was no lock.
    return isBusy(error);
  }
}
