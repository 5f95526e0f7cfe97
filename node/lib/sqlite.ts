// node:sqlite is used for its file locks, because Node itself has none.

const sqliteBusy = 5;

/** Reports whether SQLite failed because another process holds the lock. */
export function isBusy(error: unknown): boolean {
  return (error as { errcode?: number }).errcode === sqliteBusy;
}
