// Reads records from an environment in one read transaction. The checksum of every value is checked before the value is
// returned; a mismatch is reported to `onFatal` and thrown.
//
// The reader parses pages itself, and checks them (pages/tree-walk.ts). It calls the `lmdb` package only for a single key
// that is far from the previous one, and never relies on the package for the absence of a key. Without the package, a get
// of a random key costs a member about 50% more CPU. No other thread may write while a read transaction begins.

import { must } from "../../lib/assert.ts";
import { type BackendReader, type Bucket, buckets, type Cursor, type KeyRange } from "../../lib/backend.ts";
import { compareBytes, emptyBytes } from "../../lib/bytes.ts";
import { Slab } from "../../lib/collections/slab.ts";
import type { FatalError } from "../../lib/fatal.ts";
import type { Disk } from "../disk.ts";
import { checkRecord, seedOf, trailerBytes } from "./envelope.ts";
import type { Environment, ReadTransaction } from "./environment.ts";
import { fatalOfRecord, fatalOfStoreError } from "./errors.ts";
import { BucketTree } from "./pages/bucket-tree.ts";
import { type Meta, readDataFile } from "./pages/data-file.ts";
import { checkFile } from "./pages/file-check.ts";
import { checkedValue, valueOfNode } from "./pages/node-value.ts";
import { nodeBytesMax, pageBuffer } from "./pages/page.ts";
import { CheckedPages } from "./pages/page-check.ts";
import { sparseBytesOf } from "./pages/sparse-pages.ts";
import { TreeFile } from "./pages/tree.ts";
import { type CursorErrors, TreeCursor } from "./pages/tree-cursor.ts";
import type { TreePath } from "./pages/tree-walk.ts";

const discardedPage = pageBuffer(1);

const { copy } = Buffer.prototype;

export interface ReaderOptions {
  readonly environment: Environment;
  /** The path of the store's file, for error messages. */
  readonly file: string;
  /** Called with each FatalError just before the reader throws it. */
  readonly onFatal: (error: FatalError) => void;
  readonly disk: Disk;
}

export interface PinnedView {
  readonly meta: Meta;
  release(): void;
}

/** The lookup that the `lmdb` package is running on this thread. */
const running: { tree: BucketTree | undefined; key: Uint8Array; file: string } = {
  tree: undefined,
  key: emptyBytes,
  file: "",
};

/**
 * For the handler of SIGBUS. If a page is damaged after it was checked, the package may read past the end of the file.
 * This repeats its lookup with checks, and returns their error.
 */
export function errorOfRunningLookup(): FatalError | undefined {
  const { tree, key, file } = running;
  if (tree === undefined) return undefined;
  try {
    // This drops the cached branch pages.
    tree.file.renew(tree.file.meta);
    const checked = new BucketTree(tree.file, tree.bucket);
    const leaf = checked.find(key)?.leaf;
    if (leaf !== undefined && checked.node !== undefined)
      checkedValue(tree.file, tree.bucket, leaf, checked.node);
    return undefined;
  } catch (error) {
    return fatalOfStoreError(error, file);
  }
}

export class StoreReader implements BackendReader {
  readonly #environment: Environment;
  readonly #file: string;
  readonly #onFatal: (error: FatalError) => void;
  /** Allocates the copies of values. With 64 KiB blocks it pools values of up to 8 KiB, as most Kubernetes objects are. */
  readonly #values = new Slab(64 * 1024);
  readonly #disk: Disk;
  readonly #checked = new CheckedPages();
  readonly #treeFile: TreeFile;
  readonly #trees = new Map<Bucket, BucketTree>();
  /** The trees that confirm a miss of the `lmdb` package. They reuse their buffers. */
  readonly #missTrees = new Map<Bucket, BucketTree>();
  readonly #cursorErrors: CursorErrors = {
    ofRecord: (bucket, page, node, problem) => fatalOfRecord(this.#file, bucket, page.key(node), problem),
    ofRead: (error) => this.#readError(error),
  };
  #transaction: ReadTransaction | undefined;
  /** The moving average of the records that `get` has returned from the bucket `key`. */
  #averageRecordBytes = 0;

  constructor(options: ReaderOptions) {
    this.#environment = options.environment;
    this.#file = options.file;
    this.#onFatal = options.onFatal;
    this.#transaction = this.#environment.beginRead();
    this.#disk = options.disk;
    this.#treeFile = TreeFile.open(options.disk, options.file, this.#checked);
    for (const bucket of buckets) {
      this.#trees.set(bucket, new BucketTree(this.#treeFile, bucket));
      this.#missTrees.set(bucket, new BucketTree(this.#treeFile, bucket, { isTransient: true }));
    }
  }

  /** Makes later reads see the newest transaction. No cursor may be open. */
  renew(): void {
    const before = this.#transaction;
    this.#transaction = this.#environment.beginRead();
    before?.done();
    this.#treeFile.renew(readDataFile(this.#disk, this.#file).newest);
  }

  /** Returns the leaf page in which a key belongs, whether or not it exists. Undefined in an empty bucket. */
  leafOf(bucket: Bucket, key: Uint8Array): number | undefined {
    try {
      return this.#treeFile.leafOf(bucket, key);
    } catch (error) {
      throw this.#readError(error);
    }
  }

  /** Reads the leaf in which a key belongs and, if its value is large, the first page of that. */
  readHead(bucket: Bucket, key: Uint8Array): void {
    try {
      const file = this.#treeFile;
      const number = file.leafOf(bucket, key);
      if (number === undefined) return;
      const leaf = file.page(number, file.read(number, 1, discardedPage), 0, "leaf");
      const first = leaf.overflowPageOf(leaf.node(Math.min(leaf.lowerBound(key), leaf.count - 1)));
      if (first !== undefined) file.read(first, 1, discardedPage);
    } catch (error) {
      throw this.#readError(error);
    }
  }

  /** See `Engine.sparseBytes`. */
  sparseBytes(): number {
    try {
      return sparseBytesOf(this.#treeFile);
    } catch (error) {
      throw this.#readError(error);
    }
  }

  /** True once `check` has finished. */
  get isChecked(): boolean {
    return this.#checked.hasAll;
  }

  /** Checks the whole file in steps, between which the reader may be renewed. */
  *check(): Generator<void, void> {
    try {
      yield* checkFile(this.#treeFile);
    } catch (error) {
      throw this.#readError(error);
    }
    this.#checked.hasAll = true;
  }

  /** Pins the current read view for another thread. Its pages stay unchanged until `release`. */
  pin(): PinnedView {
    const { meta } = this.#treeFile;
    const transaction = this.#transaction;
    // A closed store receives no more writes, so its pages need no pinning.
    if (transaction === undefined) return { meta, release() {} };
    transaction.use();
    return {
      meta,
      release: () => {
        if (this.#transaction !== undefined) transaction.done();
      },
    };
  }

  /** Ends the read transaction. Nothing may be read after this. */
  close(): void {
    this.#treeFile.close();
    this.#transaction?.done();
    this.#transaction = undefined;
  }

  get(bucket: Bucket, key: Uint8Array): Uint8Array | undefined {
    if (bucket !== "key") return this.#get(bucket, key, false);
    const record = this.#get(bucket, key, this.#averageRecordBytes > nodeBytesMax);
    this.#averageRecordBytes += ((record?.length ?? 0) - this.#averageRecordBytes) / 16;
    return record;
  }

  #get(bucket: Bucket, key: Uint8Array, expectsLargeValue: boolean): Uint8Array | undefined {
    try {
      const tree = this.#trees.get(bucket) as BucketTree;
      // For a large value, the page faults of the package's mmap cost more than two reads.
      const path = tree.find(key, !expectsLargeValue);
      if (path !== undefined) return this.#foundValue(tree, path);
      const database = this.#environment.database(bucket);
      const transaction = must(this.#transaction, "the reader was used after it was closed");
      running.tree = tree;
      running.key = key;
      running.file = this.#file;
      const bytes = database.getBinaryFast(key, { transaction });
      running.tree = undefined;
      if (bytes === undefined) {
        const missTree = this.#missTrees.get(bucket) as BucketTree;
        return this.#foundValue(missTree, missTree.find(key))?.slice();
      }
      const problem = checkRecord(key, bytes, database.lastSize, seedOf(bucket));
      if (problem !== undefined) throw fatalOfRecord(this.#file, bucket, key, problem);
      // `bytes.length` cannot be trusted, because the `lmdb` package overrides it.
      const value = this.#values.take(database.lastSize - trailerBytes);
      copy.call(bytes, value, 0, 0, value.length);
      return value;
    } catch (error) {
      throw this.#readError(error);
    }
  }

  #foundValue({ bucket, node }: BucketTree, path: TreePath | undefined): Uint8Array | undefined {
    if (path === undefined || node === undefined) return undefined;
    const value = valueOfNode(this.#treeFile, seedOf(bucket), path.leaf, node);
    if (typeof value !== "string") return value;
    throw fatalOfRecord(this.#file, bucket, path.leaf.key(node), value);
  }

  recordBytes(key: Uint8Array): number | undefined {
    const tree = this.#trees.get("key") as BucketTree;
    try {
      const path = tree.find(key, true);
      const { node } = tree;
      return path === undefined || node === undefined ? undefined : path.leaf.valueBytes(node) - trailerBytes;
    } catch (error) {
      throw this.#readError(error);
    }
  }

  cursor(bucket: Bucket, range: KeyRange): Cursor {
    const { start, end, isTransient } = range;
    if (end !== undefined && compareBytes(start, end) >= 0) return emptyCursor;
    const tree =
      (isTransient === true ? undefined : this.#trees.get(bucket)) ??
      new BucketTree(this.#treeFile, bucket, { isTransient: true });
    return new TreeCursor(tree, range, this.#cursorErrors);
  }

  /** Converts the error of a read to a FatalError, and reports it. */
  #readError(error: unknown): FatalError {
    const fatal = fatalOfStoreError(error, this.#file);
    this.#onFatal(fatal);
    return fatal;
  }
}

const emptyCursor: Cursor = {
  next: () => false,
  key: emptyBytes,
  value: emptyBytes,
  close() {},
};
