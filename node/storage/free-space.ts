// Checks the disk space for snapshot files. They may fill the disk up to a reserve, which is left to the log.

import { statfs } from "node:fs/promises";

/** The reserve covers what a file of pages takes beyond its records, and what the log writes in the meantime. */
export const spareBytes = 64 * 1024 * 1024;

export type FreeBytesOf = (folder: string) => Promise<number>;

export async function freeBytesOf(folder: string): Promise<number> {
  const { bavail, bsize } = await statfs(folder);
  return bavail * bsize;
}

/** Rejects with ENOSPC when `wantedBytes` do not fit beside the reserve. `what` names their purpose in the error. */
export async function checkFreeSpace(
  folder: string,
  { what, wantedBytes }: { readonly what: string; readonly wantedBytes: number },
  freeOf: FreeBytesOf = freeBytesOf,
): Promise<void> {
  const freeBytes = await freeOf(folder);
  if (freeBytes >= wantedBytes + spareBytes) return;
  const text =
    `${what} needs ${wantedBytes} bytes and a reserve of ${spareBytes}, ` +
    `but only ${freeBytes} bytes are free in ${folder}`;
  throw Object.assign(new Error(text), { code: "ENOSPC", syscall: "statfs" });
}
