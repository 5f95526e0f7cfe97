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
import { Defragmentation, type DefragmentationEnd } from "./defragment/defragmentation.ts";
import { MaintenanceOverhead } from "./defragment/maintenance-overhead.ts";
import { reserveBytes } from "./defragment/recorded-flushes.ts";
import { dataFileName, Environment } from "./environment.ts";
import { availableBytesAt, fatalOfFailedWrite } from "./errors.ts";
import { LmdbGeneration, liveGeneration } from "./generation.ts";
import { readDataFile } from "./pages/data-file.ts";
import { OverflowWaste } from "./pages/overflow-waste.ts";
import { pageBytes } from "./pages/page-size.ts";
import { type HeldPages, StoreReader } from "./reader.ts";
import { reportedSize } from "./size.ts";
import { StoreDir, type StoreDisk } from "./store-dir.ts";
import { StoreThread } from "./store-thread.ts";
import type { Prepared, WrittenFlush } from "./store-worker.ts";

/** A larger buffer is not kept for the next flush, because flushes of that size are rare. */
const spareBytesMax = 16 << 20;

export interface LmdbEngineOptions {
  /** The `member` directory, which this process has locked. */
  readonly memberPath: string;
  /** Called at most once, with the reason why the engine has failed. It never flushes or reads again. */
  readonly onFatal: (error: FatalError) => void;
  /** Called after every flush with the duration of each phase. */
  readonly onPhases?: (phases: FlushPhases) => void;
  /** The disk for opening and reading the store. The worker always writes to the real disk. */
  readonly disk?: StoreDisk;
  /** False for `--unsafe-no-fsync`: a flush is then done when it is written. */
  readonly syncs?: boolean;
  /** The directory of a generation that is still being built. The engine opens it instead of the live one. */
  readonly generation?: string;
}

export interface FlushPhases {
  /** The time to serialize the operations for the worker. */
  readonly orderMs: number;
  /** The time to insert the operations into pages. */
  readonly fillMs: number;
  /** The time to write and sync the pages. */
  readonly writeMs: number;
}

export interface StorePages {
  readonly path: string;
  /** Holds a read view as of the last finished flush, until it is released. */
  hold(): HeldPages;
  /** Makes the engine fail, because the file cannot be read or is damaged. */
  fail(error: FatalError): void;
}

export class LmdbEngine implements Engine {
  readonly #onFatal: (error: FatalError) => void;
  readonly #onPhases: ((phases: FlushPhases) => void) | undefined;
  /** The time that it took to pack the last flush. */
  #orderMs = 0;
  readonly #memberPath: string;
  readonly #disk: StoreDisk;
  readonly #syncs: boolean;
  /** Undefined until the engine first needs to write. */
  #thread: StoreThread | undefined;
  #open: OpenStore;
  #overhead: MaintenanceOverhead;
  #onFlushed: (() => void) | undefined;
  #onClosed: (() => void) | undefined;
  /** A flush that waits for the end of a defragmentation. */
  #held: Flush | undefined;
  /** The buffer of the last flush, which the next flush reuses. */
  #spare: ArrayBuffer | undefined;
  #defragmentation: Defragmentation | undefined;
  #defragmentationDue: DueDefragmentation | undefined;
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
    const dir =
      generation ?? orFatal(memberPath, () => liveGeneration(new StoreDir(memberPath, disk), disk, syncs));
    this.#open = this.#openStore(dir);
    this.#overhead = new MaintenanceOverhead(sizeOf(disk, this.#open));
  }

  /** Starts the worker ahead of the first flush. Resolves when it has opened the store. */
  start(): Promise<void> {
    return new Promise((resolve) => this.#worker().send({ kind: "open", dir: this.#open.dir }, resolve));
  }

  get(bucket: Bucket, key: Uint8Array): Uint8Array | undefined {
    return this.#open.reader.get(bucket, key);
  }

  cursor(bucket: Bucket, range: KeyRange): Cursor {
    return this.#open.reader.cursor(bucket, range);
  }

  recordBytes(key: Uint8Array): number | undefined {
    return this.#open.reader.recordBytes(key);
  }

  flush(operations: FlushBatch, done: () => void): void {
    assert(!this.#isClosing, "the engine was used after it was closed");
    assert(this.#onFlushed === undefined, "a flush began before the last one ended");
    this.#onFlushed = done;
    if (this.#hasFailed) return;
    const startedMs = performance.now();
    const arena = operations.pack?.(this.#spare) ?? packArena(operations);
    this.#orderMs = performance.now() - startedMs;
    this.#spare = undefined;
    const flush = { arena, hasPostponed: operations.hasPostponed ?? false };
    if (this.#defragmentation?.isHolding === true) this.#held = flush;
    else this.#write(flush);
  }

  #write(flush: Flush): void {
    this.#defragmentation?.onFlushBegins();
    const store = this.#open;
    const recordPath = this.#defragmentation?.recordPath;
    this.#worker().send({ kind: "write", dir: store.dir, ...flush, recordPath }, (written) =>
      this.#onWritten(store, written),
    );
  }

  #onWritten(store: OpenStore, { size, spare, fillMs, writeMs, recorded }: WrittenFlush): void {
    const done = this.#onFlushed;
    assert(
      done !== undefined && store === this.#open,
      "a flush ended that was not running on the live store",
    );
    this.#onFlushed = undefined;
    this.#overhead.onFlushed(size, { isDefragmenting: this.#defragmentation !== undefined });
    this.#spare = spare.byteLength <= spareBytesMax ? spare : undefined;
    this.#onPhases?.({ orderMs: this.#orderMs, fillMs, writeMs });
    store.reader.renew();
    this.#defragmentation?.onFlushEnds(recorded);
    this.#beginDefragmentationIfDue();
    done();
  }

  size(): EngineSize {
    return this.#overhead.size;
  }

  sharePage(bucket: Bucket, one: Uint8Array, other: Uint8Array): boolean {
    return this.#open.reader.sharePage(bucket, one, other);
  }

  /**
   * The pages of the live store, for a thread that reads the file directly. That thread may hold each read view only
   * briefly. When another store becomes live, an already open file stays unchanged.
   */
  get pages(): StorePages {
    const { file, reader } = this.#open;
    const overhead = this.#overhead;
    return { path: file, hold: () => overhead.watch(reader.hold()), fail: (error) => this.#fail(error) };
  }

  /** Creates the directory of a new generation and resolves with its path. The caller fills it, then announces or discards it. */
  beginGeneration(): Promise<string> {
    return dirOf((done) => this.#worker().send({ kind: "begin" }, done));
  }

  /**
   * Marks a generation as complete, and announces it as the store of the snapshot at `index` (see StoreGeneration). The
   * caller has written, synced and closed its files. `hasPostponed` is as in FlushBatch.
   */
  async announceGeneration(dir: string, index: number, hasPostponed = false): Promise<StoreGeneration> {
    await dirOf((done) => this.#worker().send({ kind: "announce", dir, index, hasPostponed }, done));
    return new LmdbGeneration(dir, () => this.discardGeneration(dir));
  }

  /** Does nothing while the engine is closing; the next start removes the generation instead. */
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

  /** Needs free disk space for the pages in use, and for everything that is flushed during the defragmentation. */
  defragment(done: (outcome: DefragmentOutcome) => void): void {
    assert(!this.#isClosing, "the engine was used after it was closed");
    if (this.#defragmentation !== undefined || this.#defragmentationDue !== undefined) {
      done({ ok: false, reason: "underWay" });
      return;
    }
    const neededBytes = this.#usedBytes + buckets.length * pageBytes + reserveBytes;
    const availableBytes = availableBytesAt(this.#open.dir);
    if (availableBytes < neededBytes) {
      done({ ok: false, reason: "noSpace", neededBytes, availableBytes });
      return;
    }
    const due: DueDefragmentation = { done, target: undefined };
    this.#defragmentationDue = due;
    this.#worker().send({ kind: "begin" }, (begun) => {
      if (this.#defragmentationDue !== due) {
        if (begun.ok) this.#worker().send({ kind: "discard", dir: begun.dir });
      } else if (begun.ok) {
        due.target = begun.dir;
        this.#beginDefragmentationIfDue();
      } else {
        this.#defragmentationDue = undefined;
        done({ ok: false, reason: "failed", text: begun.text });
      }
    });
  }

  #beginDefragmentationIfDue(): void {
    const due = this.#defragmentationDue;
    if (due?.target === undefined || this.#onFlushed !== undefined) return;
    this.#defragmentationDue = undefined;
    this.#defragmentation = new Defragmentation({
      source: this.#open.dir,
      target: due.target,
      hold: this.pages.hold,
      usedBytes: this.#usedBytes,
      onReleased: () => {
        const flush = this.#held;
        this.#held = undefined;
        if (flush !== undefined) this.#write(flush);
      },
      onEnded: (end) => this.#endDefragmentation(end, due.done),
    });
  }

  #endDefragmentation(end: DefragmentationEnd, done: (outcome: DefragmentOutcome) => void): void {
    const { target } = must(this.#defragmentation, "a defragmentation ended that was not running");
    this.#defragmentation = undefined;
    if (end.kind === "complete") {
      this.#worker().send({ kind: "replaceLive", dir: target }, () => done({ ok: true }));
      this.#switchTo(target, this.size());
      return;
    }
    if (end.kind === "damaged") {
      this.#fail(new FatalError("STORE_DAMAGED", end.text, { file: this.#open.file }));
    }
    this.#worker().send({ kind: "removeDead", dir: target }, () =>
      done(
        end.kind === "interrupted"
          ? { ok: false, reason: "interrupted" }
          : { ok: false, reason: "failed", text: end.text },
      ),
    );
    this.#closeIfDue();
  }

  /** The size of the pages in use. With large values, it is up to twice the reported `sizeInUseBytes`. */
  get #usedBytes(): number {
    return this.#open.environment.readPageUse().pages * pageBytes;
  }

  #cancelDefragmentation(): void {
    const due = this.#defragmentationDue;
    this.#defragmentationDue = undefined;
    if (due?.target !== undefined) this.#worker().send({ kind: "discard", dir: due.target });
    due?.done({ ok: false, reason: "interrupted" });
    this.#defragmentation?.cancel();
  }

  /** Opens the store in a directory that the worker is making live, and closes the previous store. */
  #switchTo(dir: string, defragmented?: EngineSize): void {
    const before = this.#open;
    this.#open = this.#openStore(dir);
    this.#overhead = new MaintenanceOverhead(sizeOf(this.#disk, this.#open), defragmented);
    this.#closingCount++;
    this.#closeStore(before, () => {
      this.#worker().send({ kind: "removeDead", dir: before.dir });
      this.#closingCount--;
      this.#closeIfDue();
    });
  }

  #closeStore({ dir, reader, environment }: OpenStore, done: () => void): void {
    const closeHere = (): void => {
      reader.close();
      environment.close(done);
    };
    // The worker handles its requests in order, so a flush in progress is finished first.
    if (this.#thread === undefined) setImmediate(closeHere);
    else this.#thread.send({ kind: "close", dir }, closeHere);
  }

  close(done: () => void): void {
    assert(!this.#isClosing, "the engine was closed twice");
    this.#isClosing = true;
    this.#onClosed = done;
    this.#cancelDefragmentation();
    this.#closeIfDue();
  }

  #closeIfDue(): void {
    const done = this.#onClosed;
    if (done === undefined || this.#closingCount > 0 || this.#defragmentation !== undefined) return;
    this.#closeStore(this.#open, () => (this.#thread === undefined ? done() : this.#thread.end(done)));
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
interface DueDefragmentation {
  readonly done: (outcome: DefragmentOutcome) => void;
  target: string | undefined;
}

interface Flush {
  readonly arena: Uint8Array<ArrayBuffer>;
  /** As in FlushBatch. */
  readonly hasPostponed: boolean;
}

/** The objects that belong to one open generation. */
interface OpenStore {
  readonly dir: string;
  readonly file: string;
  readonly environment: Environment;
  readonly reader: StoreReader;
}

function dirOf(send: (done: (prepared: Prepared) => void) => void): Promise<string> {
  return new Promise((resolve, reject) => {
    send((prepared) => (prepared.ok ? resolve(prepared.dir) : reject(new Error(prepared.text))));
  });
}

/** Turns an error into a FatalError. Opening a store also writes a little, so the disk may turn out to be full here. */
function orFatal<T>(path: string, work: () => T): T {
  try {
    return work();
  } catch (error) {
    throw fatalOfFailedWrite(error, path, { flushBytes: 0, availableBytes: availableBytesAt(path) });
  }
}

function sizeOf(disk: StoreDisk, { file, environment }: OpenStore): EngineSize {
  const { fileBytes } = readDataFile(disk, file);
  return reportedSize(fileBytes, environment.readPageUse(), new OverflowWaste(environment, fileBytes));
}
