// The reasons for a fatal exit. Each has its own exit code, so that a supervisor or the operator can decide between
// replacing and restarting the member without reading logs.

import { describe } from "./assert.ts";

/** The exit code of each reason. They avoid 0-2 (usage), the codes that Node uses itself, and 128 + signal. */
export const exitCodes = {
  WAL_DAMAGED: 60,
  STORE_DAMAGED: 61,
  DATA_LOST: 62,
  REMOVED: 63,
  DISK_FULL: 64,
  IO_ERROR: 65,
  CLUSTER_MISMATCH: 66,
  UNKNOWN_ENTRY: 67,
  LOCKED: 68,
  ADDRESS_SPACE_FULL: 69,
} as const;

export type FatalReason = keyof typeof exitCodes;

export interface FatalDetails {
  readonly file?: string;
  /** The byte position in `file`. */
  readonly offset?: number;
  /** The index of an entry in the Raft log. */
  readonly index?: number;
}

/** An error that makes the member exit. Code that detects such a fault must throw before it changes any more state. */
export class FatalError extends Error {
  override readonly name = "FatalError";
  readonly reason: FatalReason;
  readonly details: FatalDetails;

  constructor(reason: FatalReason, message: string, details: FatalDetails = {}, cause?: unknown) {
    super(message, cause === undefined ? undefined : { cause });
    this.reason = reason;
    this.details = details;
  }
}

/** The fields of a FatalError, for a message between threads. */
export type FatalFields = Pick<FatalError, "reason" | "message" | "details">;

/** Returns the FatalError for a failed system call on the WAL or the store. A full disk has a separate reason. */
export function fatalOfSystemError(error: NodeJS.ErrnoException, file: string): FatalError {
  const reason = error.code === "ENOSPC" || error.code === "EDQUOT" ? "DISK_FULL" : "IO_ERROR";
  return new FatalError(reason, `${error.message} (${file})`, { file }, error);
}

/** False for a failure of the disk or of SQLite, which says nothing about the data that was being read. */
export function isFaultOfData(error: unknown): error is Error {
  if (error instanceof FatalError)
    return !["DISK_FULL", "IO_ERROR", "ADDRESS_SPACE_FULL"].includes(error.reason);
  return error instanceof Error && !("syscall" in error) && !("errcode" in error);
}

/** Like `assert`, for a relation between stored records. Each has a valid checksum, so the disk has lost a write. */
export function assertStored(
  condition: boolean,
  message: string,
  details: Readonly<Record<string, unknown>> = {},
): asserts condition {
  if (!condition)
    throw new FatalError("STORE_DAMAGED", `the store is inconsistent: ${message} ${describe(details)}`);
}

/** Like `must`, for a record that other stored records refer to. */
export function mustBeStored<T>(
  value: T | undefined,
  message: string,
  details?: Readonly<Record<string, unknown>>,
): T {
  assertStored(value !== undefined, message, details);
  return value;
}
