// Divides libuv's thread pool among its users in a member. The pool has one queue, so the WAL would wait behind anything
// that is queued there. The shares add up to no more than the pool's size, which main.ts sets, so that queue stays empty,
// and each user waits only for its own earlier calls. A member's other asynchronous file calls must use this module.

import { access } from "node:fs";
import fs from "node:fs/promises";
import { describeTaskLimit, type TaskLimit, taskLimit } from "./task-limit.ts";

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

export const memberPoolThreads = Object.values(poolShares).reduce((sum, share) => sum + share, 0);

/** libuv's default, with which a member still has a thread for the WAL. */
const poolThreadsMin = 4;
/** The store's thread. The threads of snapshots and defragmentations are not needed for a start. */
const otherThreadsMin = 1;

/**
 * Returns the pool size of a command: a lookup thread for each endpoint that its arguments may list, and six for names
 * that it learns later. libuv needs two threads for each lookup.
 */
export function commandPoolThreads(argv: readonly string[]): number {
  const listedCount = argv.join(" ").match(/,|--endpoints/g)?.length ?? 0;
  return Math.min(memberPoolThreads, 2 * (listedCount + 6));
}

export interface ThreadPool {
  readonly threads: number;
  /** Set if the pool has fewer threads than were wanted. */
  readonly limitedBy: TaskLimit | undefined;
}

type PoolSize = ({ readonly ok: true } & ThreadPool) | { readonly ok: false; readonly error: string };

/** Takes at most half of the free tasks. The rest is for worker threads, and for health checks in the same container. */
export function fitThreadPool(wantedThreads: number, limit: TaskLimit | undefined): PoolSize {
  if (limit === undefined || 2 * wantedThreads <= limit.freeTasks)
    return { ok: true, threads: wantedThreads, limitedBy: undefined };
  const needed = poolThreadsMin + otherThreadsMin;
  if (limit.freeTasks < needed)
    return { ok: false, error: `it needs ${needed} more threads, but ${describeTaskLimit(limit)}` };
  return { ok: true, threads: Math.max(poolThreadsMin, Math.floor(limit.freeTasks / 2)), limitedBy: limit };
}

/**
 * Starts libuv's pool with `wantedThreads`, or with UV_THREADPOOL_SIZE if that is larger, as far as the limit on tasks
 * allows. libuv aborts the process without a message if a thread cannot start. A pool that has been used keeps its size.
 */
export function startThreadPool(wantedThreads: number): PoolSize {
  const given = process.env["UV_THREADPOOL_SIZE"];
  const size = fitThreadPool(Math.max(wantedThreads, Number.parseInt(given ?? "", 10) || 0), taskLimit());
  if (!size.ok) return size;
  process.env["UV_THREADPOOL_SIZE"] = `${size.threads}`;
  // The first call creates the threads, before another process in the same cgroup counts them as free.
  access("/", () => {});
  return size;
}

/** The shares that shrink in a small pool. */
const shares: Record<"passwords" | "files" | "lookupsAndReads", number> = { ...poolShares };

/**
 * Shrinks the shares of a member to its pool. Lookups and reads give up their threads first. Below 8 threads, the shares
 * of the two rare users (`storeLoad`, `logCompression`) overlap with the others.
 */
export function divideThreadPool({ threads }: Pick<ThreadPool, "threads">): void {
  const isTiny = threads < 16;
  shares.passwords = isTiny ? 1 : poolShares.passwords;
  shares.files = isTiny ? 1 : poolShares.files;
  const others =
    poolShares.wal + shares.passwords + shares.files + poolShares.storeLoad + poolShares.logCompression;
  shares.lookupsAndReads = Math.max(1, Math.min(poolShares.lookupsAndReads, threads - others));
}

export function passwordThreadsMax(): number {
  return shares.passwords;
}

type Queue = <T>(call: () => Promise<T>) => Promise<T>;

/** Threads that one or more queues draw on. Each caller bounds the calls that it has waiting. */
class Share {
  /** A free thread goes to the first queue that may take it. */
  readonly #queues: { readonly busyMax: () => number; readonly waiting: (() => void)[] }[] = [];
  #busyCount = 0;

  /** Adds a queue whose calls start in order, while fewer than `busyMax` calls of all queues run. */
  addQueue(busyMax: () => number): Queue {
    const waiting: (() => void)[] = [];
    this.#queues.push({ busyMax, waiting });
    return async (call) => {
      if (this.#busyCount < busyMax()) this.#busyCount++;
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
      ({ busyMax, waiting }) => waiting.length > 0 && this.#busyCount <= busyMax(),
    );
    if (next === undefined) this.#busyCount--;
    else next.waiting.shift()?.();
  }
}

/** Runs at most `threads` calls at a time, in order. */
export function poolQueue(threads: number): Queue {
  return new Share().addQueue(() => threads);
}

const lookupsAndReads = new Share();
/** Runs a getaddrinfo call. The caller has at most `lookupThreadsMax` of them. */
export const inLookupShare = lookupsAndReads.addQueue(() => shares.lookupsAndReads);
export const inReadAheadShare = lookupsAndReads.addQueue(() =>
  Math.max(1, shares.lookupsAndReads - (poolShares.lookupsAndReads - readAheadThreadsMax)),
);

/** Runs a file operation that uses one thread at a time. */
export const inFileShare = new Share().addQueue(() => shares.files);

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
