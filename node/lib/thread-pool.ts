// Divides libuv's thread pool among its users in a member. The pool has one queue, so the WAL would wait behind anything
// that is queued there. The shares add up to no more than the pool's size, which bin.mjs sets, so that queue stays empty,
// and each user waits only for its own earlier calls. A member's other asynchronous file calls must use this module.

import fs from "node:fs/promises";

/** The most calls that each user has in the pool at a time. */
export const poolShares = {
  wal: 1,
  passwords: 3,
  /** Name lookups and the read-ahead of the store, which are rarely both busy. */
  lookupsAndReads: 32,
  /** The functions below. */
  files: 4,
  /** The worker thread that converts a snapshot from etcd syncs its file. */
  storeLoad: 1,
  /** A pipeline reads, compresses and writes. */
  logCompression: 3,
} as const;

/** libuv runs getaddrinfo on at most half of its threads. This leaves 8 threads to the read-ahead. */
export const lookupThreadsMax = 22;
/** The read-ahead starts no read while this many threads of its share are busy, so that hung reads leave two for lookups. */
export const readAheadThreadsMax = 30;

/**
 * Gives the pool enough threads, in a program that bin.mjs has not started. It has no effect once the pool has been used,
 * because libuv then has created its threads.
 */
export function sizeThreadPool(): void {
  const threads = Object.values(poolShares).reduce((sum, share) => sum + share, 0);
  if (!(Number(process.env["UV_THREADPOOL_SIZE"]) > threads))
    process.env["UV_THREADPOOL_SIZE"] = `${threads}`;
}

type Queue = <T>(call: () => Promise<T>) => Promise<T>;

/** Threads that one or more queues draw on. Each caller bounds the calls that it has waiting. */
class Share {
  /** A free thread goes to the first queue that may take it. */
  readonly #queues: { readonly busyMax: number; readonly waiting: (() => void)[] }[] = [];
  #busyCount = 0;

  /** Adds a queue whose calls start in order, while fewer than `busyMax` calls of all queues run. */
  addQueue(busyMax: number): Queue {
    const waiting: (() => void)[] = [];
    this.#queues.push({ busyMax, waiting });
    return async (call) => {
      if (this.#busyCount < busyMax) this.#busyCount++;
      else await new Promise<void>((resolve) => waiting.push(resolve));
      try {
        return await call();
      } finally {
        this.#passThreadOn();
      }
    };
  }

  #passThreadOn(): void {
    const next = this.#queues.find(
      ({ busyMax, waiting }) => waiting.length > 0 && this.#busyCount <= busyMax,
    );
    if (next === undefined) this.#busyCount--;
    else next.waiting.shift()?.();
  }
}

/** Runs at most `threads` calls at a time, in order. */
export function poolQueue(threads: number): Queue {
  return new Share().addQueue(threads);
}

const lookupsAndReads = new Share();
/** Runs a getaddrinfo call. The caller has at most `lookupThreadsMax` of them. */
export const inLookupShare = lookupsAndReads.addQueue(poolShares.lookupsAndReads);
export const inReadAheadShare = lookupsAndReads.addQueue(readAheadThreadsMax);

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
