// The only file that uses the `lmdb` package. It opens an environment with the options on which this project relies,
// and declares the types that the package's own declarations lack.
//
// The options and their reasons:
// - overlappingSync is off. With it, a failed fsync would leave the transaction visible, and the next fsync would
//   succeed.
// - noSync is on only for --unsafe-no-fsync, because a power cut would destroy the file.
// - useWritemap is off, because with it a full disk would cause a SIGBUS.
// - mapSize (mapping.ts) exceeds most stores. It takes only address space. Without it, the package remaps the file each
//   time it has doubled and keeps the older mappings, so that every page counts up to twice as resident memory.
// - compression is off, because our own flags say how a record is encoded, and they are checked first.
//
// All environments of one directory in one process share one native environment. So a worker can write while the main
// thread reads.

import { open } from "lmdb";
import { assert } from "../../lib/assert.ts";
import { type Bucket, buckets } from "../../lib/backend.ts";
import { type Disk, type DiskFile, nodeDisk, withoutSyncs } from "../disk.ts";
import { checkGrowth, isAddressSpaceLimited, mapBytesFor, prepareFiles } from "./mapping.ts";
import { pageBytes } from "./pages/page-size.ts";

/** LMDB accepts keys up to this size, with our page size. */
export const keyBytesMax = 4026;
export const dataFileName = "data.mdb";
export const lockFileName = "lock.mdb";

/** By default the `lmdb` package allows only 12 named databases. */
const databasesMax = 64;
const readersMax = 126;
/** The offset in the lock file of the newest transaction's ID, from which LMDB begins each transaction. */
const lockedTransactionOffset = 8;

/** A read transaction. Pages that are freed after it began are not used again until `done` is called. */
export interface ReadTransaction {
  /** Increments the transaction's reference count, so that ending it takes one more call of `done`. */
  use(): void;
  done(): void;
}

interface ReadOptions {
  readonly transaction: ReadTransaction;
}

interface PageCounts {
  readonly treeBranchPageCount: number;
  readonly treeLeafPageCount: number;
  readonly overflowPages: number;
  readonly entryCount: number;
}

/** One named LMDB database, which holds one bucket. */
export interface Database {
  /** Returns the value in a shared buffer that the next read overwrites. `lastSize` is the length of the value. */
  getBinaryFast(key: Uint8Array, options: ReadOptions): Uint8Array | undefined;
  readonly lastSize: number;
  /** Must be called in a write transaction. Returns false when LMDB rejects the key; throws for any other failure. */
  putSync(key: Uint8Array, value: Uint8Array, options?: { readonly append: boolean }): boolean;
  /** Deletes a key. Returns false when there was no such key. */
  removeSync(key: Uint8Array): boolean;
  readonly db: { stat(): PageCounts };
}

interface RootDatabase {
  openDB(name: string, options: object): Database | undefined;
  transactionSync(work: () => void): void;
  useReadTransaction(): ReadTransaction;
  resetReadTxn(): void;
  /** Clears the reader slots of processes that have exited. */
  readerCheck(): number;
  /** Returns a line for each reader slot, which ends with the ID of the transaction that it reads, or with "-". */
  readerList(): string;
  close(): Promise<void>;
  readonly env: { info(): { readonly mapSize: number; readonly lastPageNumber: number } };
}

export interface EnvironmentOptions {
  /** False disables fsync. The first environment opened on a directory sets this for all later ones. */
  readonly syncs?: boolean;
}

/** The number of pages that a store's buckets use. A bucket that never had a record uses none. */
export interface PageUsage {
  readonly pages: number;
  readonly bucketsWithPages: number;
  /** The number of pages with large values of the `key` bucket. */
  readonly overflowPages: number;
}

const { copy } = Buffer.prototype;

/** Keys are stored unchanged. A key that is read is copied into a new array. */
const keyEncoder = {
  writeKey(key: Uint8Array, target: Uint8Array, start: number): number {
    target.set(key, start);
    return start + key.length;
  },
  readKey(source: Uint8Array, start: number, end: number): Uint8Array {
    const key = new Uint8Array(end - start);
    copy.call(source, key, 0, start, end);
    return key;
  },
};

/** Values are stored unchanged. Only tests decode them, when they compare the package's cursors with ours. */
const encoder = {
  encode: (value: Uint8Array): Uint8Array => value,
  decode: (bytes: Uint8Array, length: number) => ({ bytes, length }),
};

/**
 * An open environment with all buckets. It throws the errors of mapping.ts and of the `lmdb` package, whose `code` is
 * an LMDB error number or an errno.
 */
export class Environment {
  readonly file: string;
  readonly #root: RootDatabase;
  readonly #databases: ReadonlyMap<Bucket, Database>;
  readonly #disk: Disk;
  readonly #lockPath: string;
  /** It stays open, because closing any descriptor of the lock file releases LMDB's locks on it. */
  #lockFile: DiskFile | undefined;

  constructor(dir: string, options: EnvironmentOptions = {}) {
    this.file = `${dir}/${dataFileName}`;
    this.#lockPath = `${dir}/${lockFileName}`;
    this.#disk = options.syncs === false ? withoutSyncs(nodeDisk) : nodeDisk;
    prepareFiles({ dataFile: this.file, lockFile: this.#lockPath });
    const rootOptions = {
      path: dir,
      noSubdir: false,
      maxDbs: databasesMax,
      maxReaders: readersMax,
      pageSize: pageBytes,
      mapSize: mapBytesFor(this.file),
      overlappingSync: false,
      noSync: options.syncs === false,
      compression: false,
    };
    this.#root = open(rootOptions) as unknown as RootDatabase;
    const databases = new Map<Bucket, Database>();
    for (const name of buckets) {
      const database = this.#root.openDB(name, { keyEncoder, encoder });
      assert(database !== undefined, "the store has no database for a bucket", { name, folder: dir });
      databases.set(name, database);
    }
    this.#databases = databases;
  }

  database(bucket: Bucket): Database {
    const database = this.#databases.get(bucket);
    assert(database !== undefined, "unknown bucket", { bucket });
    return database;
  }

  /** Runs `work` in one transaction and returns when that is durable. If `work` throws, nothing is changed. */
  write(work: () => void): void {
    if (isAddressSpaceLimited) {
      const { mapSize, lastPageNumber } = this.#root.env.info();
      checkGrowth({ file: this.file, storeBytes: (lastPageNumber + 1) * pageBytes }, mapSize);
    }
    // The slot of another process that was killed would keep LMDB from ever reusing a page.
    this.#root.readerCheck();
    this.#root.transactionSync(work);
  }

  /** Returns the ID of the transaction that LMDB takes for the newest. */
  lastTransactionId(): number {
    const id = Buffer.alloc(8);
    this.#disk.pread(this.#openLockFile(), id, lockedTransactionOffset);
    return id.readUIntLE(0, 6);
  }

  #openLockFile(): DiskFile {
    this.#lockFile ??= this.#disk.open(this.#lockPath, "readWrite");
    return this.#lockFile;
  }

  /**
   * Lets `commit` write the next transaction to the file by itself, and then shows it to LMDB. Nobody else may write
   * meanwhile. `commit` gets the oldest transaction that anyone is reading, or Infinity, and returns its own.
   */
  writeDirectly(commit: (disk: Disk, oldestRead: number) => number): void {
    const read = this.#root.readerList().match(/ \d+$/gm) ?? [];
    const id = BigInt(commit(this.#disk, Math.min(...read.map(Number))));
    // A reader that sees only the lower bytes changed chooses the right meta page, and protects more pages than it needs.
    this.#disk.pwrite(
      this.#openLockFile(),
      new Uint8Array(BigUint64Array.of(id).buffer),
      lockedTransactionOffset,
    );
  }

  /** Begins a read transaction that sees the newest write transaction. */
  beginRead(): ReadTransaction {
    // Without this reset, the `lmdb` package may return a transaction that it began earlier in this turn of the event loop.
    this.#root.resetReadTxn();
    return this.#root.useReadTransaction();
  }

  /** Counts the pages in use in a new read transaction, because LMDB's counts are only reliable inside a transaction. */
  readPageUsage(): PageUsage {
    const transaction = this.beginRead();
    const use = this.pageUsage();
    transaction.done();
    // The package would keep the transaction until this turn of the event loop ends.
    this.#root.resetReadTxn();
    return use;
  }

  /** Returns the pages in use. Must be called inside `write` or a read transaction. */
  pageUsage(): PageUsage {
    let pages = 0;
    let bucketsWithPages = 0;
    for (const database of this.#databases.values()) {
      const { treeBranchPageCount, treeLeafPageCount, overflowPages } = database.db.stat();
      const count = treeBranchPageCount + treeLeafPageCount + overflowPages;
      pages += count;
      if (count > 0) bucketsWithPages++;
    }
    const { overflowPages } = this.database("key").db.stat();
    return { pages, bucketsWithPages, overflowPages };
  }

  close(done: () => void): void {
    void this.#root.close().then(() => {
      if (this.#lockFile !== undefined) this.#disk.close(this.#lockFile);
      done();
    });
  }
}
