// Reads records from an environment in one read transaction. The checksum of every value is checked before the value is
// returned; a mismatch is reported to `onFatal` and thrown.
//
// The reader can also read whole pages without the `lmdb` package. This is faster for ranges in key order, and for
// single keys that are close together. It is possible only when no other thread writes while a read transaction begins.

import { assert, must } from "../../lib/assert.ts";
import { type BackendReader, type Bucket, buckets, type Cursor, type KeyRange } from "../../lib/backend.ts";
import { compareBytes, emptyBytes } from "../../lib/bytes.ts";
import { Slab } from "../../lib/collections/slab.ts";
import { FatalError } from "../../lib/fatal.ts";
import type { Disk } from "../disk.ts";
import { checkRecord, seedOf, trailerBytes } from "./envelope.ts";
import {
  type Database,
  type DatabaseIterator,
  type Environment,
  iterate,
  type RangeOptions,
  type ReadTransaction,
} from "./environment.ts";
import { fatalOfPage, fatalOfRecord, fatalOfStoreError } from "./errors.ts";
import { type Meta, readDataFile } from "./pages/data-file.ts";
import { valueOfNode } from "./pages/node-value.ts";
import { nodeBytesMax, type Page, PageError } from "./pages/page.ts";
import { sparseBytesOf } from "./pages/sparse-pages.ts";
import { BucketTree, TreeFile, type TreeWalk } from "./pages/tree.ts";

const { copy } = Buffer.prototype;

export interface ReaderOptions {
  readonly environment: Environment;
  /** The path of the store's file, for error messages. */
  readonly file: string;
  /** Called with each FatalError just before the reader throws it. */
  readonly onFatal: (error: FatalError) => void;
  /** Enables direct page reads from `file`. Set it only if no write can run while a read transaction begins. */
  readonly disk?: Disk;
}

export interface PinnedView {
  readonly meta: Meta;
  release(): void;
}

export class StoreReader implements BackendReader {
  readonly #environment: Environment;
  readonly #file: string;
  readonly #onFatal: (error: FatalError) => void;
  /** Allocates the copies of values. With 64 KiB blocks it pools values of up to 8 KiB, as most Kubernetes objects are. */
  readonly #values = new Slab(64 * 1024);
  readonly #disk: Disk | undefined;
  readonly #treeFile: TreeFile | undefined;
  readonly #trees = new Map<Bucket, BucketTree>();
  #transaction: ReadTransaction | undefined;
  /** The moving average of the records that `get` has returned from the bucket `key`. */
  #averageRecordBytes = 0;

  constructor(options: ReaderOptions) {
    this.#environment = options.environment;
    this.#file = options.file;
    this.#onFatal = options.onFatal;
    this.#transaction = this.#environment.beginRead();
    this.#disk = options.disk;
    if (options.disk === undefined) return;
    const treeFile = TreeFile.open(options.disk, options.file);
    this.#treeFile = treeFile;
    for (const bucket of buckets) this.#trees.set(bucket, new BucketTree(treeFile, bucket));
  }

  /** Makes later reads see the newest transaction. No cursor may be open. */
  renew(): void {
    const before = this.#transaction;
    this.#transaction = this.#environment.beginRead();
    before?.done();
    if (this.#disk !== undefined) this.#treeFile?.renew(readDataFile(this.#disk, this.#file).newest);
  }

  /** Returns the leaf page in which a key belongs, whether or not it exists. Undefined in an empty bucket. */
  leafOf(bucket: Bucket, key: Uint8Array): number | undefined {
    try {
      return must(this.#treeFile, "the reader does not read pages itself").leafOf(bucket, key);
    } catch (error) {
      throw this.#pageReadError(error);
    }
  }

  /** See `Engine.sparseBytes`. */
  sparseBytes(): number {
    try {
      return sparseBytesOf(must(this.#treeFile, "the reader does not read pages itself"));
    } catch (error) {
      throw this.#pageReadError(error);
    }
  }

  /** Pins the current read view for another thread. Its pages stay unchanged until `release`. */
  pin(): PinnedView {
    const { meta } = must(this.#treeFile, "the reader does not read pages itself");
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
    this.#treeFile?.close();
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
    const tree = this.#trees.get(bucket);
    if (tree !== undefined) {
      try {
        const page = tree.leafFor(key, expectsLargeValue);
        if (page !== undefined) {
          const { node } = tree;
          return node === undefined ? undefined : this.#valueAt(bucket, seedOf(bucket), page, node);
        }
      } catch (error) {
        throw this.#pageReadError(error);
      }
    }
    const database = this.#environment.database(bucket);
    let bytes: Uint8Array | undefined;
    try {
      bytes = database.getBinaryFast(key, { transaction: this.#openTransaction() });
    } catch (error) {
      throw this.#fatal(fatalOfStoreError(error, this.#file));
    }
    return bytes === undefined ? undefined : this.#verifiedValue(bucket, key, bytes, database.lastSize);
  }

  recordBytes(key: Uint8Array): number | undefined {
    const tree = this.#trees.get("key");
    try {
      const page = tree?.leafFor(key);
      const node = tree?.node;
      return page === undefined || node === undefined ? undefined : page.valueBytes(node) - trailerBytes;
    } catch (error) {
      throw this.#pageReadError(error);
    }
  }

  cursor(bucket: Bucket, range: KeyRange): Cursor {
    if (range.end !== undefined && compareBytes(range.start, range.end) >= 0) return emptyCursor;
    const reverse = range.reverse ?? false;
    if (this.#treeFile !== undefined && !reverse) return this.#treeCursor(this.#treeFile, bucket, range);
    const transaction = this.#openTransaction();
    // For a reversed range, the `lmdb` package starts at the upper end, and inclusive and exclusive bounds change places.
    const options: RangeOptions = reverse
      ? {
          transaction,
          reverse,
          start: range.end,
          exclusiveStart: range.end !== undefined,
          end: range.start,
          inclusiveEnd: true,
        }
      : { transaction, start: range.start, end: range.end };
    const database: Database = this.#environment.database(bucket);
    try {
      return new LmdbCursor(iterate(database, options), {
        check: (key, bytes, length) => this.#verifiedValue(bucket, key, bytes, length),
        fail: (error) => this.#fatal(fatalOfStoreError(error, this.#file)),
      });
    } catch (error) {
      throw this.#fatal(fatalOfStoreError(error, this.#file));
    }
  }

  #treeCursor(file: TreeFile, bucket: Bucket, { start, end, isTransient, isLazy }: KeyRange): Cursor {
    const tree =
      (isTransient === true ? undefined : this.#trees.get(bucket)) ??
      new BucketTree(file, bucket, { isTransient: true });
    const seed = seedOf(bucket);
    const hooks: TreeCursorHooks = {
      isLazy: isLazy === true,
      valueAt: (page, node) => this.#valueAt(bucket, seed, page, node),
      fail: (error) => this.#pageReadError(error),
    };
    try {
      return new TreeCursor(tree.walk(start, end), hooks);
    } catch (error) {
      throw hooks.fail(error);
    }
  }

  #valueAt(bucket: Bucket, seed: number, page: Page, node: number): Uint8Array {
    const value = valueOfNode(
      must(this.#treeFile, "the reader does not read pages itself"),
      seed,
      page,
      node,
    );
    if (typeof value !== "string") return value;
    throw this.#damageError(bucket, page.key(node), value);
  }

  #openTransaction(): ReadTransaction {
    return must(this.#transaction, "the reader was used after it was closed");
  }

  /** Returns a copy of the value without its trailer. */
  #verifiedValue(bucket: Bucket, key: Uint8Array, bytes: Uint8Array, length: number): Uint8Array {
    const problem = checkRecord(key, bytes, length, seedOf(bucket));
    if (problem === undefined) return this.#copy(bytes, length - trailerBytes);
    throw this.#damageError(bucket, key, problem);
  }

  #damageError(bucket: Bucket, key: Uint8Array, problem: string): FatalError {
    return this.#fatal(fatalOfRecord(this.#file, bucket, key, problem));
  }

  /** Converts an error from a direct page read to a FatalError and reports it. A FatalError is returned unchanged. */
  #pageReadError(error: unknown): FatalError {
    if (error instanceof FatalError) return error;
    if (!(error instanceof PageError)) return this.#fatal(fatalOfStoreError(error, this.#file));
    return this.#fatal(fatalOfPage(error, this.#file));
  }

  /** Copies the first `length` bytes. `bytes.length` cannot be trusted, because the `lmdb` package overrides it. */
  #copy(bytes: Uint8Array, length: number): Uint8Array {
    const target = this.#values.take(length);
    copy.call(bytes, target, 0, 0, length);
    return target;
  }

  #fatal(error: FatalError): FatalError {
    this.#onFatal(error);
    return error;
  }
}

interface CursorHooks {
  check(key: Uint8Array, bytes: Uint8Array, length: number): Uint8Array;
  fail(error: unknown): FatalError;
}

class LmdbCursor implements Cursor {
  readonly #iterator: DatabaseIterator;
  readonly #hooks: CursorHooks;
  #key: Uint8Array = emptyBytes;
  #value: Uint8Array = emptyBytes;

  constructor(iterator: DatabaseIterator, hooks: CursorHooks) {
    this.#iterator = iterator;
    this.#hooks = hooks;
  }

  next(): boolean {
    let step: ReturnType<DatabaseIterator["next"]>;
    try {
      step = this.#iterator.next();
    } catch (error) {
      throw this.#hooks.fail(error);
    }
    if (step.done === true) return false;
    const { key, value } = step.value;
    // The value is checked and copied now, because any later read overwrites the `lmdb` package's buffer.
    this.#value = this.#hooks.check(key, value.bytes, value.length);
    this.#key = key;
    return true;
  }

  get key(): Uint8Array {
    return this.#key;
  }

  get value(): Uint8Array {
    return this.#value;
  }

  close(): void {
    this.#iterator.return();
  }
}

interface TreeCursorHooks {
  readonly isLazy: boolean;
  valueAt(page: Page, node: number): Uint8Array;
  fail(error: unknown): FatalError;
}

class TreeCursor implements Cursor {
  readonly #walk: TreeWalk;
  readonly #hooks: TreeCursorHooks;
  #key: Uint8Array = emptyBytes;
  #value: Uint8Array | undefined = emptyBytes;

  constructor(walk: TreeWalk, hooks: TreeCursorHooks) {
    this.#walk = walk;
    this.#hooks = hooks;
  }

  next(): boolean {
    const walk = this.#walk;
    assert(walk.isCurrent, "a cursor was used after its reader was renewed");
    try {
      if (!walk.next()) return false;
      const { page, node } = walk;
      this.#value = this.#hooks.isLazy ? undefined : this.#hooks.valueAt(page, node);
      this.#key = page.key(node);
      return true;
    } catch (error) {
      throw this.#hooks.fail(error);
    }
  }

  get key(): Uint8Array {
    return this.#key;
  }

  get value(): Uint8Array {
    try {
      return this.#value ?? this.#hooks.valueAt(this.#walk.page, this.#walk.node);
    } catch (error) {
      throw this.#hooks.fail(error);
    }
  }

  close(): void {}
}

const emptyCursor: Cursor = {
  next: () => false,
  key: emptyBytes,
  value: emptyBytes,
  close() {},
};
