// Divides libuv's thread pool among its users in a member. The pool has one queue, so the WAL would wait behind anything
// that is queued there. The shares add up to no more than the pool's size, which bin.mjs sets, so that queue stays empty,
// and each user waits only for its own earlier calls. A member's other asynchronous file calls must use this module.

import fs from "node:fs/promises";

/** The most calls that each user has in the pool at a time. */
export const poolShares = {
  wal: 1,
  passwords: 3,
  /** A slice of a range needs this many reads. With fewer threads, the rest would wait for the busy main thread. */
  readAhead: 32,
  /** The functions below. */
  files: 4,
  /** The worker thread that converts a snapshot from etcd syncs its file. */
  storeLoad: 1,
  /** A pipeline reads, compresses and writes. */
  logCompression: 3,
} as const;

/** Runs at most `threads` calls at a time, in order. Each caller bounds the calls that it has waiting. */
export function poolQueue(threads: number): <T>(call: () => Promise<T>) => Promise<T> {
  let freeCount = threads;
  const waiting: (() => void)[] = [];
  return async (call) => {
    if (freeCount > 0) freeCount--;
    else await new Promise<void>((resolve) => waiting.push(resolve));
    try {
      return await call();
    } finally {
      const next = waiting.shift();
      if (next === undefined) freeCount++;
      else next();
    }
  };
}

/** Runs a file operation that uses one thread at a time. */
export const inFileShare = poolQueue(poolShares.files);

function limited<F extends (...args: never[]) => Promise<unknown>>(method: F, self?: unknown): F {
  return ((...args) => inFileShare(() => method.apply(self, args))) as F;
}

export const readFile = limited(fs.readFile);
export const writeFile = limited(fs.writeFile);
export const stat = limited(fs.stat);
export const statfs = limited(fs.statfs);
export const unlink = limited(fs.unlink);

const handleMethods = ["read", "writeFile", "writev", "truncate", "sync", "datasync", "close"] as const;

export type FileHandle = Pick<fs.FileHandle, (typeof handleMethods)[number]>;

export async function open(path: string, flags: string, mode: number): Promise<FileHandle> {
  const handle = await inFileShare(() => fs.open(path, flags, mode));
  return Object.fromEntries(handleMethods.map((name) => [name, limited(handle[name], handle)])) as FileHandle;
}
