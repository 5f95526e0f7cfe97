// Checks the free disk space for snapshot files. They may fill the disk except for a reserve for the WAL.

import { statfs } from "node:fs/promises";

/** The reserve covers a store file's page overhead, and the WAL's growth while the file is written. */
export const spareBytes = 64 * 1024 * 1024;

export type FreeBytesOf = (dir: string) => Promise<number>;

export async function freeBytesOf(dir: string): Promise<number> {
  const { bavail, bsize } = await statfs(dir);
  return bavail * bsize;
}

/** Rejects with ENOSPC unless `wantedBytes` plus the reserve are free. `what` names their purpose in the error. */
export async function checkFreeSpace(
  dir: string,
  { what, wantedBytes }: { readonly what: string; readonly wantedBytes: number },
  freeOf: FreeBytesOf = freeBytesOf,
): Promise<void> {
  const freeBytes = await freeOf(dir);
  if (freeBytes >= wantedBytes + spareBytes) return;
  const text =
    `${what} needs ${wantedBytes} bytes and a reserve of ${spareBytes}, ` +
    `but only ${freeBytes} bytes are free in ${dir}`;
  throw Object.assign(new Error(text), { code: "ENOSPC", syscall: "statfs" });
}
