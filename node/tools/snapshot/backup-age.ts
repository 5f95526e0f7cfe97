// What a recovery says about the data that it restores, and the limit on that data's age.

import type { Arguments, Flags } from "../../common/cli/flags.ts";
import { ResultError } from "./result.ts";

export interface BackupSummary {
  /** RFC 3339. */
  readonly takenAt: string;
  readonly revision?: number | undefined;
  readonly totalKeys?: number | undefined;
}

export const maxAgeFlag: Flags = {
  "max-age": {
    value: "DURATION",
    variable: "ETCDLIKE_MAX_AGE",
    help: "fail if the backup is older than this",
  },
};

/** Throws a ResultError if the backup is older than --max-age allows. */
export function checkAge(given: Arguments, backup: BackupSummary, nowMs = Date.now()): void {
  const limit = given.value("max-age");
  if (limit === undefined || nowMs - Date.parse(backup.takenAt) <= given.durationMs("max-age", "1s")) return;
  const text = `the backup is from ${backup.takenAt}, which is more than the maximum age of ${limit} ago`;
  throw new ResultError(text, { isTooOld: true, backup });
}
