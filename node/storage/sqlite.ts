// Loads node:sqlite, which is used for its file locks, because Node itself has none, and for the tables of a salvage.

import { createRequire } from "node:module";

const sqliteBusy = 5;

/** Reports whether SQLite failed because another process holds the lock. */
export function isBusy(error: unknown): boolean {
  return (error as { errcode?: number }).errcode === sqliteBusy;
}

/** Loads node:sqlite without the warning that it is experimental. Other warnings are still printed. */
export function sqlite(): typeof import("node:sqlite") {
  const emit = process.emitWarning;
  process.emitWarning = (warning: string | Error, ...rest: unknown[]): void => {
    if (String(warning).startsWith("SQLite is an experimental feature")) return;
    Reflect.apply(emit, process, [warning, ...rest]);
  };
  try {
    return createRequire(import.meta.url)("node:sqlite");
  } finally {
    process.emitWarning = emit;
  }
}
