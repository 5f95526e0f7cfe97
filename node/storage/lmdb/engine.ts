// The storage engine on LMDB. Reads happen here, on the caller's thread, in a read transaction that is renewed when a
// flush is done. Once the store is open, every write and sync happens in a worker thread, so that a stalled disk does not
// stop the caller; each flush is sent to it as one block of bytes. The engine does not know what the records mean. It is
// tested by the engine contract, by damaging files, and by reading every store that a test leaves behind.

import { assert, must } from "../../lib/assert.ts";
import {
  type Bucket,
  buckets,
  type Cursor,
  type DefragmentOutcome,
  type Engine,
  type EngineSize,
  type FlushBatch,
  type KeyRange,
  type StoreGeneration,
} from "../../lib/backend.ts";
import { packArena } from "../../lib/collections/arena.ts";
import { failpoints } from "../../lib/failpoints.ts";
import { FatalError } from "../../lib/fatal.ts";
import { withoutSyncs } from "../disk.ts";
import { asyncUnlinkDisk } from "./async-unlink-disk.ts";
import { Defragmentation, type DefragmentResult } from "./defragment/defragmentation.ts";
import { reserveBytes } from "./defragment/recorded-flushes.ts";
import { dataFileName, Environment } from "./environment.ts";
import { availableBytesAt, fatalOfFailedWrite } from "./errors.ts";
import { LmdbGeneration, leaveGeneration, liveGeneration } from "./generation.ts";
import { readDataFile } from "./pages/data-file.ts";
import { OverflowWaste } from "./pages/overflow-waste.ts";
import { pageBytes } from "./pages/page-size.ts";
import { PageReadAhead } from "./pages/read-ahead.ts";
import { withTreeFile } from "./pages/tree.ts";
import { type PinnedView, StoreReader } from "./reader.ts";
import { type FileUsage, reportedSize } from "./size.ts";
import { StoreDir, type StoreDisk } from "./store-dir.ts";
import type { FlushStats } from "./store-flusher.ts";
import { StoreThread } from "./store-thread.ts";
import type { FlushResult, PrepareResult } from "./store-worker.ts";

/** The largest flush buffer that is kept for reuse. It fits a full write buffer and its headroom. */
const reusedBufferBytesMax = 24 << 20;

export interface LmdbEngineOptions {
  /** The `member` directory, which this process has locked. */
  readonly memberPath: string;
  /** Called at most once, with the reason why the engine has failed. The engine never flushes or reads afterwards. */
  readonly onFatal: (error: FatalError) => void;
  /** Called after every flush with the duration of each phase. */
  readonly onPhases?: (phases: FlushPhases) => void;
  /** The disk for opening and reading the store. The worker always writes to the real disk. */
  readonly disk?: StoreDisk;
  /** Whether flushes are fsynced. False for `--unsafe-no-fsync`. */
  readonly syncs?: boolean;
  /** `--quota-counts-padding`. */
  readonly countsPadding?: boolean;
  /** The `store-N` directory of a store that is still being built. The engine opens it instead of the live store. */
  readonly generation?: string;
}

export interface FlushPhases extends Omit<FlushStats, "usage"> {
  /** The time to serialize the operations for the worker. */
  readonly orderMs: number;
}

export interface StorePages {
  readonly path: string;
  /** Pins a read view as of the last finished flush, so that LMDB does not reuse its pages until it is released. */
  pin(): PinnedView;
  /** Makes the engine fail, because the file cannot be read or is damaged. */
  fail(error: FatalError): void;
}

export class LmdbEngine implements Engine {
  readonly pageBytes = pageBytes;
  readonly readAhead = new PageReadAhead(() => {
    const { file, reader } = this.#store;
    return {
      file,
      leafOf: (key) => reader.leafOf("key", key),
      readHead: (key) => reader.readHead("key", key),
    };
  });
  readonly #onFatal: (error: FatalError) => void;
  readonly #onPhases: ((phases: FlushPhases) => void) | undefined;
  /** The time that it took to serialize the last flush for the worker. */
  #serializeMs = 0;
  readonly #memberPath: string;
  readonly #disk: StoreDisk;
  readonly #syncs: boolean;
  readonly #countsPadding: boolean;
  /** The store's worker thread; undefined until the engine first needs to write. */
  #thread: StoreThread | undefined;
  #store: OpenStore;
  #size: EngineSize;
  #onFlushed: (() => void) | undefined;
  #onClosed: (() => void) | undefined;
  /** A flush that waits for the end of a defragmentation. */
  #pausedFlush: Flush | undefined;
  /** The buffer of the last flush, which the next flush reuses. */
  #spareBuffer: ArrayBuffer | undefined;
  #defragmentation: Defragmentation | undefined;
  #pendingDefragmentation: PendingDefragmentation | undefined;
  #isClosing = false;
  #hasFailed = false;
  /** The number of replaced stores that are still being closed. */
  #closingCount = 0;

  /** Opens the live generation, or creates the first one. Throws a FatalError when the store is damaged. */
  constructor(options: LmdbEngineOptions) {
    const { memberPath, generation, syncs = true } = options;
    const disk = options.disk ?? (syncs ? asyncUnlinkDisk : withoutSyncs(asyncUnlinkDisk));
    this.#onFatal = options.onFatal;
    this.#onPhases = options.onPhases;
    this.#memberPath = memberPath;
    this.#disk = disk;
    this.#syncs = syncs;
    this.#countsPadding = options.countsPadding ?? false;
    const dir =
      generation ?? orFatal(memberPath, () => liveGeneration(new StoreDir(memberPath, disk), disk, syncs));
    this.#store = this.#openStore(dir);
    this.#size = reportedSize(usageOf(disk, this.#store), this.#countsPadding);
  }

  /** Starts the worker ahead of the first flush. Resolves when it has opened the store. */
  start(): Promise<void> {
    return new Promise((resolve) => this.#worker().send({ kind: "open", dir: this.#store.dir }, resolve));
  }

  get(bucket: Bucket, key: Uint8Array): Uint8Array | undefined {
    return this.#store.reader.get(bucket, key);
  }

  cursor(bucket: Bucket, range: KeyRange): Cursor {
    return this.#store.reader.cursor(bucket, range);
  }

  recordBytes(key: Uint8Array): number | undefined {
    return this.#store.reader.recordBytes(key);
  }

  flush(operations: FlushBatch, done: () => void): void {
    assert(!this.#isClosing, "the engine was used after it was closed");
    assert(this.#onFlushed === undefined, "a flush began before the last one ended");
    this.#onFlushed = done;
    if (this.#hasFailed) return;
    const startedMs = performance.now();
    const arena = operations.pack?.(this.#spareBuffer) ?? packArena(operations);
    this.#serializeMs = performance.now() - startedMs;
    this.#spareBuffer = undefined;
    const flush = { arena, hasPostponed: operations.hasPostponed ?? false };
    if (this.#defragmentation?.pausesFlushes === true) this.#pausedFlush = flush;
    else this.#write(flush);
  }

  #write(flush: Flush): void {
    this.#defragmentation?.onFlushBegins();
    const store = this.#store;
    const flushLogPath = this.#defragmentation?.flushLogPath;
    this.#worker().send({ kind: "write", dir: store.dir, ...flush, flushLogPath }, (written) =>
      this.#onWritten(store, written),
    );
  }

  #onWritten(store: OpenStore, { usage, spare, recorded, ...phases }: FlushResult): void {
    const done = this.#onFlushed;
    assert(
      done !== undefined && store === this.#store,
      "a flush ended that was not running on the live store",
    );
    this.#onFlushed = undefined;
    this.#size = reportedSize(usage, this.#countsPadding);
    this.#spareBuffer = spare.byteLength <= reusedBufferBytesMax ? spare : undefined;
    this.#onPhases?.({ orderMs: this.#serializeMs, ...phases });
    store.reader.renew();
    this.#defragmentation?.onFlushEnds(recorded);
    this.#maybeBeginDefragmentation();
    done();
  }

  size(): EngineSize {
    return this.#size;
  }

  sparseBytes(): number {
    return this.#store.reader.sparseBytes();
  }

  pageOf(bucket: Bucket, key: Uint8Array): number {
    return this.#store.reader.leafOf(bucket, key) ?? 0;
  }

  /**
   * The pages of the live store, for a thread that reads the file directly. That thread may pin each read view only
   * briefly. When another store becomes live, an already open file stays unchanged.
   */
  get pages(): StorePages {
    const { file, reader } = this.#store;
    return { path: file, pin: () => reader.pin(), fail: (error) => this.#fail(error) };
  }

  /** False until `checkPages` has finished on the live store. */
  get isChecked(): boolean {
    return this.#store.reader.isChecked;
  }

  /** Checks the pages of the live store in steps. It starts over when another store becomes live. Damage is fatal. */
  *checkPages(): Generator<void, void> {
    for (let store: OpenStore | undefined; store !== this.#store;) {
      store = this.#store;
      const steps = store.reader.check();
      while (store === this.#store && steps.next().done !== true) yield;
    }
  }

  /** Creates and returns an empty `store-N` directory. The caller fills it, then announces or discards it. */
  beginGeneration(): Promise<string> {
    return awaitDirectory((done) => this.#worker().send({ kind: "begin" }, done));
  }

  /**
   * Marks a generation as complete, and announces it as the store of the snapshot at `index` (see StoreGeneration). The
   * caller has written, synced and closed its files. `hasPostponed` is as in FlushBatch.
   */
  async announceGeneration(dir: string, index: number, hasPostponed = false): Promise<StoreGeneration> {
    await awaitDirectory((done) => this.#worker().send({ kind: "announce", dir, index, hasPostponed }, done));
    return new LmdbGeneration(dir, () => this.discardGeneration(dir));
  }

  /** Removes a store that never became live. While the engine is closing, that is left to the next start. */
  discardGeneration(dir: string): void {
    if (!this.#isClosing) this.#worker().send({ kind: "discard", dir });
  }

  install(generation: StoreGeneration): void {
    assert(generation instanceof LmdbGeneration, "the generation belongs to another kind of engine");
    assert(this.#onFlushed === undefined, "a generation was installed during a flush");
    assert(!this.#isClosing, "the engine was used after it was closed");
    this.#cancelDefragmentation();
    failpoints.active?.reach("applyBeforeOpenSnapshot");
    // Until CURRENT is durable, the INSTALL file makes the next start choose this store.
    this.#worker().send({ kind: "publish", dir: generation.path });
    this.#switchTo(generation.path);
    failpoints.active?.reach("applyAfterOpenSnapshot");
  }

  /** Defragmentation needs free disk space for the pages in use, and for everything that is flushed meanwhile. */
  defragment(done: (outcome: DefragmentOutcome) => void): void {
    assert(!this.#isClosing, "the engine was used after it was closed");
    if (this.#defragmentation !== undefined || this.#pendingDefragmentation !== undefined) {
      done({ ok: false, reason: "underWay" });
      return;
    }
    const neededBytes = this.#usedBytes + buckets.length * pageBytes + reserveBytes;
    const availableBytes = availableBytesAt(this.#store.dir);
    if (availableBytes < neededBytes) {
      done({ ok: false, reason: "noSpace", neededBytes, availableBytes });
      return;
    }
    const due: PendingDefragmentation = { done, target: undefined };
    this.#pendingDefragmentation = due;
    this.#worker().send({ kind: "begin" }, (begun) => {
      if (this.#pendingDefragmentation !== due) {
        if (begun.ok) this.#worker().send({ kind: "discard", dir: begun.dir });
      } else if (begun.ok) {
        due.target = begun.dir;
        this.#maybeBeginDefragmentation();
      } else {
        this.#pendingDefragmentation = undefined;
        done({ ok: false, reason: "failed", text: begun.text });
      }
    });
  }

  #maybeBeginDefragmentation(): void {
    const due = this.#pendingDefragmentation;
    if (due?.target === undefined || this.#onFlushed !== undefined) return;
    this.#pendingDefragmentation = undefined;
    try {
      this.#defragmentation = this.#startDefragmentation(due.target, due.done);
    } catch (error) {
      const text = (error as Error).message;
      this.#worker().send({ kind: "discard", dir: due.target }, () =>
        due.done({ ok: false, reason: "failed", text }),
      );
    }
  }

  #startDefragmentation(target: string, done: (outcome: DefragmentOutcome) => void): Defragmentation {
    return new Defragmentation({
      source: this.#store.dir,
      target,
      pin: this.pages.pin,
      usedBytes: this.#usedBytes,
      onResume: () => {
        const flush = this.#pausedFlush;
        this.#pausedFlush = undefined;
        if (flush !== undefined) this.#write(flush);
      },
      onEnded: (end) => this.#endDefragmentation(end, done),
    });
  }

  #endDefragmentation(end: DefragmentResult, done: (outcome: DefragmentOutcome) => void): void {
    const { target } = must(this.#defragmentation, "a defragmentation ended that was not running");
    this.#defragmentation = undefined;
    if (end.kind === "complete") {
      this.#worker().send({ kind: "replaceLive", dir: target }, () => done({ ok: true }));
      this.#switchTo(target);
      return;
    }
    if (end.kind === "damaged") {
      this.#fail(new FatalError("STORE_DAMAGED", end.text, { file: this.#store.file }));
    }
    this.#worker().send({ kind: "removeDead", dir: target }, () =>
      done(
        end.kind === "interrupted"
          ? { ok: false, reason: "interrupted" }
          : { ok: false, reason: "failed", text: end.text },
      ),
    );
    this.#maybeClose();
  }

  /** The size of the pages in use. With large values, it is up to twice the reported `sizeInUseBytes`. */
  get #usedBytes(): number {
    return this.#store.environment.readPageUsage().pages * pageBytes;
  }

  #cancelDefragmentation(): void {
    const due = this.#pendingDefragmentation;
    this.#pendingDefragmentation = undefined;
    if (due?.target !== undefined) this.#worker().send({ kind: "discard", dir: due.target });
    due?.done({ ok: false, reason: "interrupted" });
    this.#defragmentation?.cancel();
  }

  /** Opens the store in a directory that the worker is making live, and closes the previous store. */
  #switchTo(dir: string): void {
    const before = this.#store;
    this.#store = this.#openStore(dir);
    this.#size = reportedSize(usageOf(this.#disk, this.#store), this.#countsPadding);
    this.#closingCount++;
    // The worker handles its requests in order, so a flush in progress is finished first.
    this.#worker().send({ kind: "close", dir: before.dir }, () =>
      closeStore(before, () => {
        this.#worker().send({ kind: "removeDead", dir: before.dir });
        this.#closingCount--;
        this.#maybeClose();
      }),
    );
  }

  /** The store can be read until the event loop iteration in which `done` runs. */
  close(done: () => void): void {
    assert(!this.#isClosing, "the engine was closed twice");
    this.#isClosing = true;
    this.#onClosed = done;
    this.#cancelDefragmentation();
    this.#maybeClose();
  }

  #maybeClose(): void {
    const done = this.#onClosed;
    if (done === undefined || this.#closingCount > 0 || this.#defragmentation !== undefined) return;
    const thread = this.#thread;
    const closeHere = (): void => closeStore(this.#store, () => this.#leave(done));
    if (thread === undefined) setImmediate(closeHere);
    else thread.send({ kind: "close", dir: this.#store.dir }, () => thread.end(closeHere));
  }

  #leave(done: () => void): void {
    const { file } = this.#store;
    try {
      orFatal(file, () => leaveGeneration(this.#memberPath, file, this.#disk));
    } catch (error) {
      if (!(error instanceof FatalError)) throw error;
      this.#fail(error);
    }
    done();
  }

  #openStore(dir: string): OpenStore {
    const file = `${dir}/${dataFileName}`;
    const environment = orFatal(dir, () => new Environment(dir, { syncs: this.#syncs }));
    const disk = this.#disk;
    const reader = orFatal(
      dir,
      () => new StoreReader({ environment, file, disk, onFatal: (error) => this.#fail(error) }),
    );
    return { dir, file, environment, reader };
  }

  #worker(): StoreThread {
    this.#thread ??= new StoreThread({
      memberPath: this.#memberPath,
      syncs: this.#syncs,
      onFatal: (error) => this.#fail(error),
    });
    return this.#thread;
  }

  #fail(error: FatalError): void {
    if (this.#hasFailed) return;
    this.#hasFailed = true;
    this.#onFatal(error);
  }
}

/** A defragmentation that was requested. It begins when its directory exists and no flush is in progress. */
interface PendingDefragmentation {
  readonly done: (outcome: DefragmentOutcome) => void;
  target: string | undefined;
}

interface Flush {
  readonly arena: Uint8Array<ArrayBuffer>;
  /** True if the store will hold key index updates that are not merged into the index yet (see FlushBatch). */
  readonly hasPostponed: boolean;
}

/** The paths, LMDB environment and reader of one open store. */
interface OpenStore {
  readonly dir: string;
  readonly file: string;
  readonly environment: Environment;
  readonly reader: StoreReader;
}

/** Closes this thread's side of a store. That waits for no I/O, because this thread never writes. */
function closeStore({ reader, environment }: OpenStore, done: () => void): void {
  reader.close();
  environment.close(done);
}

function awaitDirectory(send: (done: (prepared: PrepareResult) => void) => void): Promise<string> {
  return new Promise((resolve, reject) => {
    send((prepared) => (prepared.ok ? resolve(prepared.dir) : reject(new Error(prepared.text))));
  });
}

/** Runs `work` and converts its errors to FatalErrors. Opening a store also writes, so the result may be DISK_FULL. */
function orFatal<T>(path: string, work: () => T): T {
  try {
    return work();
  } catch (error) {
    throw fatalOfFailedWrite(error, path, { flushBytes: 0, availableBytes: availableBytesAt(path) });
  }
}

function usageOf(disk: StoreDisk, { file, environment }: OpenStore): FileUsage {
  const { fileBytes } = readDataFile(disk, file);
  const use = environment.readPageUsage();
  const waste = orFatal(file, () =>
    withTreeFile(disk, file, (trees) => new OverflowWaste(trees, use, fileBytes)),
  );
  return { fileBytes, use, paddingShare: waste.share };
}
