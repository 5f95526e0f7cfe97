// Loads the records of a job's next slice into the page cache, on libuv's threads. A miss would block the main thread
// until the disk responds. Nothing that is read here is used, so no transaction protects the pages, and errors are left to
// the slice itself.

import { closeSync, openSync, read } from "node:fs";
import type { ReadAhead, UpcomingRecords } from "../../../lib/backend.ts";
import { inReadAheadShare, readAheadThreadsMax } from "../../../lib/thread-pool.ts";
import { headerBytes, Page, pageBuffer } from "./page.ts";
import { pageBytes } from "./page-size.ts";

/** For this long after the process has read from a disk, records are expected to miss the page cache. */
const coldMs = 1000;
/** 128 KiB, in the blocks that the kernel counts. Single misses are not worth loading ahead. */
const coldBlocksMin = 256;
const checkIntervalMs = 10;
/** The most reads of leaves, and of large values, for one slice. Adjacent values share a read. */
const readsMax = readAheadThreadsMax;
/** The same for the headers of large values. With 32, a compaction removes a third as many records a second. */
const headerReadsMax = 128;
/** Only the start of a longer value is read, after which the kernel reads ahead by itself. */
const readPagesMax = 32;

/** Returns the live store. */
type Store = () => {
  readonly file: string;
  /** Returns the leaf page in which a record belongs. */
  leafOf(key: Uint8Array): number | undefined;
  /** Reads that leaf, and the first page of a large value. */
  readHead(key: Uint8Array): void;
};

export class PageReadAhead implements ReadAhead {
  readonly #store: Store;
  #diskBlocks = process.resourceUsage().fsRead;
  #checkedMs = performance.now();
  #coldUntilMs = 0;
  #discarded: Uint8Array | undefined;
  readonly #inPool = inReadAheadShare;
  /** Loads run one at a time, so that the oldest ends first. */
  #queue: Promise<unknown> = Promise.resolve();

  constructor(store: Store) {
    this.#store = store;
  }

  get isNeeded(): boolean {
    const nowMs = performance.now();
    if (nowMs - this.#checkedMs >= checkIntervalMs) {
      const { fsRead } = process.resourceUsage();
      if (fsRead >= this.#diskBlocks + coldBlocksMin)
        [this.#diskBlocks, this.#coldUntilMs] = [fsRead, nowMs + coldMs];
      this.#checkedMs = nowMs;
    }
    return nowMs < this.#coldUntilMs;
  }

  probe(key: Uint8Array): boolean {
    const blocksBefore = process.resourceUsage().fsRead;
    this.#store().readHead(key);
    if (process.resourceUsage().fsRead === blocksBefore) return false;
    this.#coldUntilMs = performance.now() + coldMs;
    return true;
  }

  load({ keys, valueBytesMax }: UpcomingRecords, done: (count: number) => void): void {
    const { file, leafOf } = this.#store();
    const records: Located[] = [];
    const leaves = new Set<number>();
    for (const key of keys) {
      const leaf = leafOf(key);
      if (leaf === undefined || leaves.add(leaf).size > readsMax) break;
      records.push({ key, leaf });
    }
    const loaded = this.#queue.then(() => this.#load(file, records, valueBytesMax)).catch(() => 0);
    this.#queue = loaded;
    void loaded.then((count) => done(count || keys.length));
  }

  async #load(path: string, records: readonly Located[], valueBytesMax = Infinity): Promise<number> {
    const file = openSync(path, "r");
    // No read rejects, so all of them are awaited before the file is closed.
    const readInto = (bytes: Uint8Array, page: number): Promise<[number, Uint8Array]> =>
      this.#inPool(
        () =>
          new Promise((resolve) =>
            read(file, bytes, 0, bytes.length, page * pageBytes, () => resolve([page, bytes])),
          ),
      );
    try {
      const numbers = [...new Set(records.map(({ leaf }) => leaf))];
      const blocks = new Map(await Promise.all(numbers.map((number) => readInto(pageBuffer(1), number))));
      const runs: { readonly first: number; pages: number }[] = [];
      let count = 0;
      for (const { key, leaf } of records) {
        const page = new Page(leaf, blocks.get(leaf) as Uint8Array, 0);
        // The record may still be in the write buffer.
        const node = page.node(Math.min(page.lowerBound(key), page.count - 1));
        const first = page.overflowPageOf(node);
        if (first !== undefined) {
          // The checks read whole pages, and the kernel may cache half of one.
          const pages = Math.ceil((headerBytes + Math.min(page.valueBytes(node), valueBytesMax)) / pageBytes);
          const last = runs.at(-1);
          if (last !== undefined && last.first + last.pages === first && last.pages + pages <= readPagesMax)
            last.pages += pages;
          else if (runs.length < (valueBytesMax === 0 ? headerReadsMax : readsMax))
            runs.push({ first, pages });
          else break;
        }
        count++;
      }
      this.#discarded ??= pageBuffer(readPagesMax);
      const discarded = this.#discarded;
      await Promise.all(
        runs.map(({ first, pages }) => readInto(discarded.subarray(0, pages * pageBytes), first)),
      );
      return count;
    } finally {
      closeSync(file);
    }
  }
}

interface Located {
  readonly key: Uint8Array;
  readonly leaf: number;
}
