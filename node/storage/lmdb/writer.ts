// Writes flushes into an environment, each in one durable transaction. The store and defragmentation workers use it.
// LMDB writes the transaction, unless it fails to split a page (docs/contributing/lmdb.md).

import { assert } from "../../lib/assert.ts";
import { type Bucket, buckets } from "../../lib/backend.ts";
import { compareBytes } from "../../lib/bytes.ts";
import { ArenaReader } from "../../lib/collections/arena.ts";
import { failpoints } from "../../lib/failpoints.ts";
import { nodeDisk } from "../disk.ts";
import { seedOf, trailerBytes, writeTrailer } from "./envelope.ts";
import { type Database, type Environment, keyBytesMax, type PageUsage } from "./environment.ts";
import { markCommit } from "./link-mark.ts";
import { commitDirectly } from "./page-writing/direct-commit.ts";
import type { Change } from "./page-writing/tree-update.ts";
import { BucketTree } from "./pages/bucket-tree.ts";
import { readFreeList } from "./pages/free-list.ts";
import { type OverflowPages, overflowPagesOf } from "./pages/overflow-waste.ts";
import { CheckedPages } from "./pages/page-check.ts";
import { type TreeFile, withTreeFile } from "./pages/tree.ts";
import { checkWrittenPages } from "./pages/write-check.ts";

/** Values up to this size never need overflow pages. */
const overflowBytesMin = 4000;
const append = { append: true };
const appendBucketNumber = buckets.indexOf("key");
const pageFull = -30786; // MDB_PAGE_FULL

type Target = Pick<Database, "putSync" | "removeSync">;

export class StoreWriter {
  readonly #environment: Environment;
  readonly #checked = new CheckedPages();
  /**
   * An upper bound of the keys in the `key` bucket. Revision keys ascend, so greater keys can use LMDB's append mode,
   * which fills the pages completely and costs half as much.
   */
  #lastRevisionKey: Uint8Array;

  #overflowCount = 0;
  #overflowWasteBytes = 0;
  /** The time that the last flush took to put its operations into pages. */
  fillMs = 0;
  /** True if LMDB could not write the last flush. */
  isDirect = false;

  constructor(environment: Environment) {
    this.#environment = environment;
    this.#lastRevisionKey =
      withTreeFile(nodeDisk, environment.file, (file) => new BucketTree(file, "key").lastKey()) ??
      new Uint8Array(0);
  }

  /**
   * Applies all operations of the arena durably, or none of them. In the second case it throws the `lmdb` package's error or a PageError, and
   * the writer must not be used again. Returns the pages that the buckets use afterwards.
   */
  write(arena: Uint8Array): PageUsage {
    const environment = this.#environment;
    const check = (file: TreeFile): number => {
      checkWrittenPages(file, arena);
      return file.transactionId;
    };
    const lastId = withTreeFile(nodeDisk, environment.file, check, this.#checked);
    failpoints.active?.reach("beforeStartDBTxn");
    markCommit(nodeDisk, environment.file, lastId + 1);
    let use = this.#writeWithLmdb(arena, lastId);
    this.isDirect = use === undefined;
    use ??= this.#writeDirectly(arena);
    failpoints.active?.reach("afterCommit");
    return use;
  }

  /** Returns undefined, and changes nothing, if LMDB cannot write this transaction. */
  #writeWithLmdb(arena: Uint8Array, lastId: number): PageUsage | undefined {
    const environment = this.#environment;
    const points = failpoints.active;
    let use: PageUsage | undefined;
    try {
      environment.write(() => {
        // Another process that opens the store can set LMDB back, which would then overwrite the last transaction.
        if (environment.lastTransactionId() !== lastId) return;
        points?.reach("afterStartDBTxn");
        this.#apply(arena, (bucket) => environment.database(bucket));
        points?.reach("commitBeforePreCommitHook");
        use = environment.pageUsage();
        points?.reach("commitAfterPreCommitHook");
        points?.reach("beforeCommit");
      });
      return use;
    } catch (error) {
      const code = Number((error as { code?: unknown }).code);
      if (code === pageFull) return undefined;
      // LMDB has no distinct error for a damaged free list, so the list is checked after any error of LMDB's own.
      if (code < 0) withTreeFile(nodeDisk, environment.file, readFreeList);
      throw error;
    }
  }

  #writeDirectly(arena: Uint8Array): PageUsage {
    const changes = new Map<Bucket, Change[]>();
    this.#apply(arena, (bucket) => {
      const ofBucket = changes.getOrInsert(bucket, []);
      const add = (key: Uint8Array, value?: Uint8Array): boolean => ofBucket.push({ key, value }) > 0;
      return { putSync: add, removeSync: add };
    });
    const path = this.#environment.file;
    this.#environment.writeDirectly((disk, oldestRead) =>
      commitDirectly(disk, { path, oldestRead, changes }),
    );
    return this.#environment.readPageUsage();
  }

  /** The overflow pages that the last flush wrote. */
  get overflow(): OverflowPages {
    return { count: this.#overflowCount, unusedBytes: this.#overflowWasteBytes };
  }

  #apply(arena: Uint8Array, targetOf: (bucket: Bucket) => Target): void {
    const startedMs = performance.now();
    this.#overflowCount = 0;
    this.#overflowWasteBytes = 0;
    const reader = new ArenaReader(arena);
    const { buffer, byteOffset } = reader.bytes;
    let bucketNumber = -1;
    let seed = 0;
    let database: Target | undefined;
    while (reader.next()) {
      if (reader.bucketNumber !== bucketNumber) {
        bucketNumber = reader.bucketNumber;
        const bucket = buckets[bucketNumber];
        assert(bucket !== undefined, "unknown bucket number", { bucketNumber });
        database = targetOf(bucket);
        seed = seedOf(bucket);
      }
      assert(database !== undefined, "a record came before its bucket");
      const key = new Uint8Array(buffer, byteOffset + reader.keyStart, reader.keyEnd - reader.keyStart);
      assert(key.length <= keyBytesMax, "the key is too long for a page", { length: key.length });
      if (reader.isDelete) {
        // `removeSync` returns false for a key that was put and deleted within one flush, which is not an error.
        database.removeSync(key);
        continue;
      }
      writeTrailer(reader.bytes, reader.keyStart, reader.valueEnd, seed);
      const value = new Uint8Array(
        buffer,
        byteOffset + reader.keyEnd,
        reader.valueEnd + trailerBytes - reader.keyEnd,
      );
      const isStored = this.#mayAppend(bucketNumber, key)
        ? database.putSync(key, value, append)
        : database.putSync(key, value);
      assert(isStored, "LMDB did not store a record", { bucketNumber });
      if (bucketNumber === appendBucketNumber && value.length > overflowBytesMin) {
        const { count, unusedBytes } = overflowPagesOf(key.length, value.length);
        this.#overflowCount += count;
        this.#overflowWasteBytes += unusedBytes;
      }
    }
    // Copy the key, so that the writer does not retain the whole arena.
    this.#lastRevisionKey = this.#lastRevisionKey.slice();
    this.fillMs = performance.now() - startedMs;
  }

  #mayAppend(bucketNumber: number, key: Uint8Array): boolean {
    if (bucketNumber !== appendBucketNumber || compareBytes(key, this.#lastRevisionKey) <= 0) return false;
    this.#lastRevisionKey = key;
    return true;
  }
}
