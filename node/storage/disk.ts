// The disk interface, with synchronous operations. The simulator provides a disk that loses everything that was not
// synced. Errors are those of node:fs, with a `code`. Written data is durable only after `fdatasync` of the file, unless
// the file was opened as "synchronous" (O_DSYNC). Directory entries are durable only after `fsyncDir`.

import {
  closeSync,
  constants,
  fdatasyncSync,
  fsyncSync,
  ftruncateSync,
  mkdirSync,
  openSync,
  readdirSync,
  readSync,
  renameSync,
  statSync,
  unlinkSync,
  writeSync,
} from "node:fs";
import { dirname } from "node:path";
import { type FatalError, fatalOfSystemError } from "../lib/fatal.ts";

/** A file descriptor. It is valid only for the Disk that returned it. */
export type DiskFile = number;

export interface DiskStat {
  readonly bytes: number;
  readonly isDirectory: boolean;
}

export interface Disk {
  /** Opens an existing file. */
  open(path: string, mode: "readOnly" | "readWrite" | "synchronous"): DiskFile;
  /** Creates a file for reading and writing, or empties an existing one. */
  create(path: string, mode?: "synchronous"): DiskFile;
  close(file: DiskFile): void;
  /** Reads into `target` from `position`, and returns the number of bytes read, which is lower at the end of the file. */
  pread(file: DiskFile, target: Uint8Array, position: number): number;
  /** Writes all of `bytes`. */
  pwrite(file: DiskFile, bytes: Uint8Array, position: number): void;
  fdatasync(file: DiskFile): void;
  truncate(file: DiskFile, bytes: number): void;
  rename(from: string, to: string): void;
  unlink(path: string): void;
  /** Creates a directory; its parent must exist. */
  mkdir(path: string): void;
  /** Returns the sorted names in a directory. */
  readdir(path: string): string[];
  stat(path: string): DiskStat | undefined;
  /** Makes file creations, renames and removals in the directory durable. */
  fsyncDir(path: string): void;
}

export const openFlags = {
  readOnly: constants.O_RDONLY,
  readWrite: constants.O_RDWR,
  synchronous: constants.O_RDWR | constants.O_DSYNC,
} as const;

export const directoryFlags = constants.O_RDONLY | constants.O_DIRECTORY;

export function createFlags(mode: "synchronous" | undefined): number {
  return openFlags[mode ?? "readWrite"] | constants.O_CREAT | constants.O_TRUNC;
}

/** Some file systems, such as SMB shares and VM shared mounts, cannot sync a directory. */
export function cannotSyncDirectory(error: unknown): boolean {
  return hasCode(error, ["EINVAL", "ENOTSUP", "ENOSYS"]);
}

/** The machine's file system. */
export const nodeDisk: Disk = {
  open(path, mode) {
    return openSync(path, openFlags[mode]);
  },
  create(path, mode) {
    return openSync(path, createFlags(mode), 0o600);
  },
  close(file) {
    closeSync(file);
  },
  pread(file, target, position) {
    let done = 0;
    while (done < target.length) {
      const count = readSync(file, target, done, target.length - done, position + done);
      if (count === 0) break;
      done += count;
    }
    return done;
  },
  pwrite(file, bytes, position) {
    let done = 0;
    while (done < bytes.length) {
      done += writeSync(file, bytes, done, bytes.length - done, position + done);
    }
  },
  fdatasync(file) {
    fdatasyncSync(file);
  },
  truncate(file, bytes) {
    ftruncateSync(file, bytes);
  },
  rename(from, to) {
    renameSync(from, to);
  },
  unlink(path) {
    unlinkSync(path);
  },
  mkdir(path) {
    mkdirSync(path, { mode: 0o700 });
  },
  readdir(path) {
    return readdirSync(path).sort();
  },
  stat(path) {
    const stat = statSync(path, { throwIfNoEntry: false });
    return stat === undefined ? undefined : { bytes: stat.size, isDirectory: stat.isDirectory() };
  },
  fsyncDir(path) {
    const directory = openSync(path, directoryFlags);
    try {
      fsyncSync(directory);
    } catch (error) {
      if (!cannotSyncDirectory(error)) throw error;
    } finally {
      closeSync(directory);
    }
  },
};

/** Returns the same disk with syncs disabled. A power failure can then lose or corrupt data. */
export function withoutSyncs<T extends Disk>(disk: T): T {
  return {
    ...disk,
    open: (path, mode) => disk.open(path, mode === "synchronous" ? "readWrite" : mode),
    create: (path) => disk.create(path),
    fdatasync() {},
    fsyncDir() {},
  };
}

/** Returns the FatalError for a failed disk operation. Rethrows any other error. */
export function fatalOfDisk(error: unknown, path: string): FatalError {
  if (error instanceof Error && "code" in error) {
    return fatalOfSystemError(error as NodeJS.ErrnoException, path);
  }
  throw error;
}

/**
 * Durably creates a directory and its missing parents. If the directory exists, its entry may not be durable yet,
 * because the process that created it was interrupted. So its parent is synced in any case.
 */
export function ensureDir(disk: Disk, path: string): void {
  if (disk.stat(path) === undefined) {
    ensureDir(disk, dirname(path));
    disk.mkdir(path);
  }
  syncParent(disk, path);
}

/**
 * Makes the directory entry of `path` durable if permitted. The parent may belong to another user and be searchable but
 * not readable, or be on a read-only file system above a mount point. Other disk errors are thrown.
 */
export function syncParent(disk: Disk, path: string): void {
  try {
    disk.fsyncDir(dirname(path));
  } catch (error) {
    if (!hasCode(error, ["EACCES", "EPERM", "EROFS"])) throw error;
  }
}

function hasCode(error: unknown, codes: readonly string[]): boolean {
  return codes.includes((error as NodeJS.ErrnoException).code ?? "");
}

/** Returns the content of a file, or undefined when there is no such file. */
export function readWhole(disk: Disk, path: string): Uint8Array | undefined {
  const stat = disk.stat(path);
  if (stat === undefined || stat.isDirectory) return undefined;
  const file = disk.open(path, "readOnly");
  try {
    const bytes = new Uint8Array(stat.bytes);
    return bytes.subarray(0, disk.pread(file, bytes, 0));
  } finally {
    disk.close(file);
  }
}

/**
 * Writes a file so that after a crash it is either complete or missing. It writes and syncs a temporary file, renames
 * it, and syncs the directory.
 */
export function writeAtomically(disk: Disk, directory: string, name: string, bytes: Uint8Array): void {
  const temporary = `${directory}/${name}.tmp`;
  const file = disk.create(temporary);
  try {
    disk.pwrite(file, bytes, 0);
    disk.fdatasync(file);
  } finally {
    disk.close(file);
  }
  disk.rename(temporary, `${directory}/${name}`);
  disk.fsyncDir(directory);
}
