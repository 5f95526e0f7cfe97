// Two mutants that omit syncs. This file is imported into each thread before the member starts.

import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";

if (process.env["POWER_MUTANT"] === "no-directory-sync") {
  // Files are synced with fdatasync, so disabling fsync affects only directory entries.
  Object.assign(fs, {
    fsyncSync() {},
    fsync: (_: number, done: fs.NoParamCallback) => setImmediate(done, null),
  });
} else {
  // Only the WAL opens files with O_DSYNC through node:fs.
  for (const name of ["open", "openSync"] as const) {
    const open = fs[name];
    const withoutFlag = (path: string, flags: unknown, ...rest: unknown[]) =>
      Reflect.apply(open, fs, [
        path,
        typeof flags === "number" ? flags & ~fs.constants.O_DSYNC : flags,
        ...rest,
      ]);
    Object.assign(fs, { [name]: withoutFlag });
  }
}
syncBuiltinESMExports();
