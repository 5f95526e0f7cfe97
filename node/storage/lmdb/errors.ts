// Turns errors of LMDB and of the file system into FatalErrors.

import { statfsSync } from "node:fs";
import type { Bucket } from "../../lib/backend.ts";
import { FatalError, type FatalReason, fatalOfSystemError } from "../../lib/fatal.ts";
import { PageError } from "./pages/page.ts";
import { pageBytes } from "./pages/page-size.ts";

const enospc = 28; // ENOSPC
const edquot = 122; // EDQUOT

/** LMDB's own codes that mean a damaged file. Its others, such as a failed transaction, say nothing about the file. */
const damageCodes: ReadonlySet<number> = new Set([
  -30797, // page not found
  -30796, // corrupted
  -30794, // version mismatch
  -30793, // not an LMDB file
]);

const engineFailureHint =
  ". The storage engine failed, not the disk. If this recurs, keep the data directory, and report it as a bug";

/** Converts a PageError, or an LMDB or file system error, to a FatalError. Any other error is a bug, and is rethrown. */
export function fatalOfStoreError(error: unknown, file: string): FatalError {
  if (error instanceof FatalError) return error;
  if (error instanceof PageError) return fatalOfPage(error, file);
  if (error instanceof Error && "code" in error) {
    if (typeof error.code === "number") {
      const reason = reasonOf(error.code);
      const hint = error.code < 0 && reason === "IO_ERROR" ? engineFailureHint : "";
      return new FatalError(reason, `${error.message} (${file})${hint}`, { file }, error);
    }
    if ("syscall" in error) return fatalOfSystemError(error as NodeJS.ErrnoException, file);
  }
  throw error;
}

/** Returns the FatalError for a damaged page. */
export function fatalOfPage({ message, page }: PageError, file: string): FatalError {
  return new FatalError("STORE_DAMAGED", `${file}: ${message}`, { file, offset: page * pageBytes });
}

/** The space that a commit may need beyond the flushed bytes, for copies of index pages and for the free list. */
const commitOverheadBytes = 1024 * 1024;

export interface DiskSpaceForWrite {
  readonly flushBytes: number;
  /** The space that was left on the file system after the failure. */
  readonly availableBytes: number;
}

export function availableBytesAt(path: string): number {
  try {
    const { bavail, bsize } = statfsSync(path);
    return bavail * bsize;
  } catch {
    return Number.POSITIVE_INFINITY;
  }
}

/**
 * Returns the FatalError for a failed write. LMDB reports a short write on a full disk as a plain I/O error, so the
 * remaining free space is used to distinguish DISK_FULL from IO_ERROR.
 */
export function fatalOfFailedWrite(error: unknown, file: string, space: DiskSpaceForWrite): FatalError {
  const fatal = fatalOfStoreError(error, file);
  if (fatal.reason !== "IO_ERROR" || space.availableBytes >= space.flushBytes + commitOverheadBytes)
    return fatal;
  const text = `${fatal.message}; the disk has ${space.availableBytes} bytes free`;
  return new FatalError("DISK_FULL", text, fatal.details, error);
}

/** LMDB's own codes are negative, and errno values are positive. */
function reasonOf(code: number): FatalReason {
  if (code === enospc || code === edquot) return "DISK_FULL";
  return damageCodes.has(code) ? "STORE_DAMAGED" : "IO_ERROR";
}

/** Returns the error for a record that fails its trailer check. `problem` describes the failure. */
export function fatalOfRecord(file: string, bucket: Bucket, key: Uint8Array, problem: string): FatalError {
  const text = `${file}: bucket ${bucket}, key ${Buffer.from(key).toString("hex")}: ${problem}`;
  return new FatalError("STORE_DAMAGED", text, { file });
}
