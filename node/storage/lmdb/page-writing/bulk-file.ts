// Bulk loading: writes whole B-trees from sorted records into the file of an empty store, without the `lmdb` package.
// Defragmentation, snapshot restore, the import of etcd's data and received snapshots all build their stores this way.
// LMDB has created the empty store, including its meta pages and its list of databases. This file appends the trees and
// records their roots in that list.

import { assert } from "../../../lib/assert.ts";
import type { Bucket } from "../../../lib/backend.ts";
import type { Disk, DiskFile } from "../../disk.ts";
import { readDataFile, writeLastPage } from "../pages/data-file.ts";
import { pageBytes } from "../pages/page-size.ts";
import { databaseBytes, TreeFile } from "../pages/tree.ts";
import { PageAppender, TreeWriter } from "./tree-writer.ts";

/** The LMDB data file that a bulk load writes. All methods propagate disk errors. */
export class BulkFile {
  /** The caller syncs this file periodically, because one large sync at the end would delay WAL syncs. */
  readonly descriptor: DiskFile;
  readonly #disk: Disk;
  readonly #emptyStore: TreeFile;
  readonly #pages: PageAppender;
  readonly #trees = new Map<Bucket, TreeWriter>();

  /** `path` is the data file of an empty, closed store. It is a valid store again only after `finish`. */
  constructor(disk: Disk, path: string) {
    const { newest } = readDataFile(disk, path);
    this.#disk = disk;
    this.descriptor = disk.open(path, "readWrite");
    this.#emptyStore = new TreeFile(disk, this.descriptor, newest);
    this.#pages = new PageAppender(disk, this.descriptor, newest);
  }

  /** The size of the file so far. */
  get bytes(): number {
    return (this.#pages.lastPage + 1) * pageBytes;
  }

  /** Begins the tree of a bucket. Several trees can be written at the same time. */
  tree(bucket: Bucket): TreeWriter {
    const isEmpty = this.#emptyStore.root(bucket) === undefined && !this.#trees.has(bucket);
    assert(isEmpty, "the target of a bulk load is not empty", { bucket });
    const tree = new TreeWriter(this.#pages);
    this.#trees.set(bucket, tree);
    return tree;
  }

  /** Completes all trees, and syncs the file. */
  finish(): void {
    for (const [bucket, tree] of this.#trees) {
      const { page, start } = this.#emptyStore.findDatabase(bucket);
      const database = Buffer.from(page.view(start, start + databaseBytes));
      tree.finish(database);
      this.#disk.pwrite(this.descriptor, database, page.number * pageBytes + start);
    }
    this.#pages.flush();
    writeLastPage(this.#disk, this.descriptor, this.#emptyStore.meta, this.#pages.lastPage);
    this.#disk.fdatasync(this.descriptor);
  }

  close(): void {
    this.#disk.close(this.descriptor);
  }
}
