// Commits a transaction to a store's file without LMDB, for the flushes that LMDB cannot write
// (docs/contributing/lmdb.md). It follows LMDB's rules: it overwrites only pages that no reader and neither meta page
// can reach, and syncs them before the meta page. It is tested in turns with LMDB, with readers, and with crashes.

import type { Bucket } from "../../../lib/backend.ts";
import type { Disk, DiskFile } from "../../disk.ts";
import { commitTransaction, readDataFile } from "../pages/data-file.ts";
import {
  addFreePages,
  checkNotFree,
  type FreeList,
  type FreePages,
  freePagesOf,
  pageRoles,
  readFreeList,
} from "../pages/free-list.ts";
import { leafFlag } from "../pages/page.ts";
import { pageBytes } from "../pages/page-size.ts";
import { databaseBytes, TreeFile } from "../pages/tree.ts";
import { type PageSink, writeHeader } from "./new-pages.ts";
import { type Change, type TransactionPages, TreeUpdate } from "./tree-update.ts";
import { TreeWriter } from "./tree-writer.ts";

export interface DirectCommit {
  readonly path: string;
  /** The oldest transaction that anyone is reading. */
  readonly oldestRead: number;
  readonly changes: ReadonlyMap<Bucket, readonly Change[]>;
}

/**
 * Applies all changes durably, or none of them, and returns the ID of the new transaction. The free list must have
 * LMDB's format. Throws a PageError for damage, and propagates disk errors.
 */
export function commitDirectly(disk: Disk, { path, oldestRead, changes }: DirectCommit): number {
  const { newest } = readDataFile(disk, path);
  const descriptor = disk.open(path, "readWrite");
  try {
    const file = new TreeFile(disk, descriptor, newest);
    const pages = new Pages(disk, descriptor, file, oldestRead);
    // The main database, which has a record for each bucket, is a single page.
    const oldMain = file.findDatabase("key").page;
    const main = Buffer.from(oldMain.bytes);
    for (const [bucket, ofBucket] of changes) {
      const { start } = file.findDatabase(bucket);
      new TreeUpdate(file, pages, ofBucket).apply(bucket, main.subarray(start, start + databaseBytes));
    }
    pages.free(oldMain.number, 1);
    const mainRoot = pages.write(main, leafFlag);
    commitTransaction(disk, descriptor, newest, (database) => ({
      mainRoot,
      lastPage: pages.writeFreeList(database),
    }));
    return pages.transactionId;
  } finally {
    disk.close(descriptor);
  }
}

/** Takes pages from the free list, or else from the end of the file, and writes the list as it is afterwards. */
class Pages implements TransactionPages {
  readonly transactionId: number;
  readonly #disk: Disk;
  readonly #descriptor: DiskFile;
  readonly #list: FreeList;
  readonly #records: FreePages[] = [];
  /** Has a 1 for each page that may still be overwritten. */
  readonly #isReusable: Buffer;
  /** For each length of a run of pages, where the last search for one ended. */
  readonly #searchedUntil = new Map<number, number>();
  #lastPage: number;

  constructor(disk: Disk, descriptor: DiskFile, file: TreeFile, oldestRead: number) {
    this.transactionId = file.transactionId + 1;
    this.#disk = disk;
    this.#descriptor = descriptor;
    this.#lastPage = file.meta.lastPage;
    this.#isReusable = Buffer.alloc(this.#lastPage + 1);
    this.#list = readFreeList(file, (id, value) => {
      const record = freePagesOf(id, value);
      this.#records.push(record);
      if (id < Math.min(oldestRead, file.transactionId))
        for (const page of record.pages) this.#isReusable[page] = 1;
    });
  }

  /** The pages of the old list become free too, so these get the same role. */
  free(first: number, count: number): void {
    checkNotFree(this.#list, first, count);
    this.#list.roles.fill(pageRoles.list, first, first + count);
  }

  write(pages: Buffer, flags: number, number = this.#take(pages.length / pageBytes)): number {
    writeHeader(pages, { number, transactionId: this.transactionId, flags });
    this.#disk.pwrite(this.#descriptor, pages, number * pageBytes);
    return number;
  }

  /** Fills in the list's database record, and returns the last page of the file. */
  writeFreeList(database: Buffer): number {
    const { transactionId } = this;
    const { roles } = this.#list;
    const freed: number[] = [];
    for (let page = roles.length - 1; page >= 0; page--) if (roles[page] === pageRoles.list) freed.push(page);
    const withoutTaken = ({ id, pages }: FreePages) => ({
      id,
      pages: pages.filter((page) => roles[page] !== pageRoles.other),
    });
    const records = [...this.#records, { id: transactionId, pages: freed }]
      .map(withoutTaken)
      .filter(({ pages }) => pages.length > 0);
    const build = (write: PageSink["write"]): void => {
      const tree = new TreeWriter({ transactionId, write });
      for (const record of records) addFreePages(tree, withoutTaken(record), record.pages.length);
      tree.finish(database);
    };
    // The list must not name its own pages. Its records keep their sizes, so a first run finds which those are.
    const numbers: number[] = [];
    build((pages) => numbers.push(this.#take(pages.length / pageBytes)));
    numbers.reverse();
    build((pages, flags) => this.write(pages, flags, numbers.pop()));
    return this.#lastPage;
  }

  #take(count: number): number {
    const first = this.#isReusable.indexOf(Buffer.alloc(count, 1), this.#searchedUntil.get(count));
    this.#searchedUntil.set(count, first < 0 ? this.#isReusable.length : first);
    if (first < 0) {
      this.#lastPage += count;
      return this.#lastPage + 1 - count;
    }
    this.#isReusable.fill(0, first, first + count);
    this.#list.roles.fill(pageRoles.other, first, first + count);
    return first;
  }
}
