// The storage engine on LMDB. Reads happen here, on the caller's thread, in a read transaction that is renewed when a
// flush is done. Writes happen in a worker thread, because encoding and writing ten thousand records takes tens of
// milliseconds; each flush is sent to it as one block of bytes. While a small store gets little, there is no worker, and
// flushes are written here. The engine does not know what the records mean. It is tested by the engine contract, by
// damaging files, and by reading every store that a test leaves behind.

import { Worker } from "node:worker_threads";
import { packArena } from "../../lib/arena.ts";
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
import { failpoints } from "../../lib/failpoints.ts";
import { FatalError } from "../../lib/fatal.ts";
import { smallYoungGeneration } from "../../lib/garbage.ts";
import { siblingModule } from "../../lib/sibling-module.ts";
import { withoutSyncs } from "../disk.ts";
import { SlowCalls } from "../slow-calls.ts";
import { readDataFile } from "./data-file.ts";
import { Defragmentation, type DefragmentationEnd } from "./defragmentation.ts";
import { dataFileName, Environment } from "./environment.ts";
import { availableBytesAt, fatalOfFailedWrite } from "./errors.ts";
import { LmdbGeneration, liveGeneration } from "./generation.ts";
import { OverflowRoom } from "./overflow-room.ts";
import { pageBytes } from "./page-size.ts";
import { type HeldPages, StoreReader } from "./reader.ts";
import { reserveBytes } from "./recorded-flushes.ts";
import { runningDisk } from "./running-disk.ts";
import { reportedSize } from "./size.ts";
import { StoreFlusher } from "./store-flusher.ts";
import { type StoreDisk, StoreFolder } from "./store-folder.ts";
import type { FromStoreWorker, StoreWorkerData, ToStoreWorker } from "./store-worker.ts";
import { Turn } from "./turn.ts";

/** A transaction takes tens of milliseconds. If the disk takes longer than this, it will not finish either. */
const exitWaitMs = 10_000;

/** Within these limits a flush takes this thread about a millisecond, and the disk's time. */
const flushBytesHere = 64 * 1024;
const storeBytesHere = 64 * 1024 * 1024;
const availableBytesHere = 64 * 1024 * 1024;

/** A larger buffer is not kept for the next flush, because so many bytes in a tenth of a second are rare. */
const spareBytesMax = 16 << 20;

export interface LmdbEngineOptions {
  /** The folder member/, which this process has locked. */
  readonly memberPath: string;
  /** Called at most once, with the reason why the engine has failed. It never flushes or reads again. */
  readonly onFatal: (error: FatalError) => void;
  /** Called after every flush with the time that its parts took. */
  readonly onPhases?: (phases: FlushPhases) => void;
  readonly disk?: StoreDisk;
  /** False for `--unsafe-no-fsync`: a flush is then done when it is written. */
  readonly syncs?: boolean;
  /** The folder of a generation that is still being built. The engine opens it instead of the live one. */
  readonly generation?: string;
  /** As in SlowCalls. */
  readonly slowMsMax?: number | undefined;
  /** Tells whether this member is a leader that sends to others. Its heartbeats must not wait for its disk. */
  readonly leadsOthers?: (() => boolean) | undefined;
}

export interface FlushPhases {
  /** The time to put the operations into the form in which the worker gets them. */
  readonly orderMs: number;
  /** The time to put them into pages. */
  readonly fillMs: number;
  /** The time to write and sync the pages. */
  readonly writeMs: number;
}

export interface StorePages {
  readonly path: string;
  /** Holds the state of the last finished flush, until it is released. */
  hold(): HeldPages;
  /** Makes the engine fail, because the file cannot be read or is damaged. */
  fail(error: FatalError): void;
}

export class LmdbEngine implements Engine {
  readonly #onFatal: (error: FatalError) => void;
  readonly #onPhases: ((phases: FlushPhases) => void) | undefined;
  /** The time that it took to pack the last flush. */
  #orderMs = 0;
  /** Undefined for an engine on a generation that is still being built. */
  readonly #storeFolder: StoreFolder | undefined;
  readonly #disk: StoreDisk;
  readonly #syncs: boolean;
  #open: OpenStore;
  #size: EngineSize;
  #onFlushed: (() => void) | undefined;
  #onClosed: (() => void) | undefined;
  /** A flush that waits for the end of a defragmentation. */
  #held: Flush | undefined;
  /** The memory of the last flush, to be used for the next one. */
  #spare: ArrayBuffer | undefined;
  readonly #slowCalls: SlowCalls;
  readonly #leadsOthers: () => boolean;
  #defragmentation: Defragmentation | undefined;
  /** A defragmentation that was requested during a flush. It begins after that flush. */
  #defragmentationDue: ((outcome: DefragmentOutcome) => void) | undefined;
  #isClosing = false;
  #hasFailed = false;
  /** The number of replaced stores that are still being closed. */
  #closingCount = 0;

  /** Opens the live generation, or creates the first one. Throws a FatalError when the store is damaged. */
  constructor(options: LmdbEngineOptions) {
    const { memberPath, generation, syncs = true } = options;
    const disk = options.disk ?? (syncs ? runningDisk : withoutSyncs(runningDisk));
    this.#onFatal = options.onFatal;
    this.#onPhases = options.onPhases;
    this.#slowCalls = new SlowCalls(options.slowMsMax);
    this.#leadsOthers = options.leadsOthers ?? (() => false);
    this.#disk = disk;
    this.#syncs = syncs;
    if (generation === undefined) {
      this.#storeFolder = orFatal(memberPath, () => new StoreFolder(memberPath, disk));
    }
    const folder =
      generation ?? orFatal(memberPath, () => liveGeneration(this.#storeFolder as StoreFolder, disk, syncs));
    this.#open = this.#openStore(folder);
    this.#size = sizeOf(disk, this.#open);
  }

  get(bucket: Bucket, key: Uint8Array): Uint8Array | undefined {
    return this.#open.reader.get(bucket, key);
  }

  cursor(bucket: Bucket, range: KeyRange): Cursor {
    return this.#open.reader.cursor(bucket, range);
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
    if (this.#suitsThisThread(flush)) {
      this.#writeHere(flush);
      return;
    }
    this.#defragmentation?.onFlushBegins();
    const recordPath = this.#defragmentation?.recordPath;
    const { arena, hasPostponed } = flush;
    this.#startWorker(this.#open).postMessage({ kind: "write", arena, hasPostponed, recordPath }, [
      arena.buffer,
    ]);
  }

  /** Whether the flush is no reason to start a worker. */
  #suitsThisThread({ arena, hasPostponed }: Flush): boolean {
    const { folder, worker } = this.#open;
    if (worker !== undefined || hasPostponed || this.#defragmentation !== undefined) return false;
    // A generation that is being built gets all its records in few flushes.
    if (this.#storeFolder === undefined || this.#leadsOthers()) return false;
    // The named places where tests let a flush fail are the worker's.
    if (failpoints.active !== undefined || this.#slowCalls.areTooMany) return false;
    // In a large store a transaction may have a long list of free pages to read.
    if (arena.length > flushBytesHere || this.#size.sizeBytes > storeBytesHere) return false;
    // A failed write of LMDB damages memory that it shares with its thread, and this one still has to say why it ends.
    return availableBytesAt(folder) >= availableBytesHere;
  }

  #writeHere({ arena, hasPostponed }: Flush): void {
    const store = this.#open;
    const { folder, file, environment } = store;
    const startedMs = performance.now();
    try {
      store.flusher ??= new StoreFlusher(folder, environment);
      store.flusher.probe();
      const flushed = store.flusher.write(arena, hasPostponed);
      this.#slowCalls.add(performance.now() - startedMs);
      const spare = arena.buffer;
      // Whoever flushes expects the answer in a later turn.
      setImmediate(() => this.#onMessage(store, { kind: "written", ...flushed, recorded: undefined, spare }));
    } catch (error) {
      const space = { flushBytes: arena.length, availableBytes: availableBytesAt(folder) };
      this.#fail(fatalOfFailedWrite(error, file, space));
    }
  }

  size(): EngineSize {
    return this.#size;
  }

  sharePage(bucket: Bucket, one: Uint8Array, other: Uint8Array): boolean {
    return this.#open.reader.sharePage(bucket, one, other);
  }

  /**
   * The pages of the live store, for a thread that reads the file itself. It may hold each state only for a short time.
   * When another store becomes live, an open file stays as it was.
   */
  get pages(): StorePages {
    const { file, reader } = this.#open;
    return { path: file, hold: () => reader.hold(), fail: (error) => this.#fail(error) };
  }

  /** Creates the folder of a new generation and returns its path. The caller fills it, then seals or discards it. */
  beginGeneration(): string {
    return this.#folder().begin();
  }

  /** Marks a generation as complete. The caller has written, synced and closed its files. */
  sealGeneration(path: string): StoreGeneration {
    this.#folder().seal(path);
    return new LmdbGeneration(this.#folder(), path);
  }

  discardGeneration(path: string): void {
    this.#folder().discard(path);
  }

  install(generation: StoreGeneration): void {
    assert(generation instanceof LmdbGeneration, "the generation belongs to another kind of engine");
    assert(this.#onFlushed === undefined, "a generation was installed during a flush");
    assert(!this.#isClosing, "the engine was used after it was closed");
    this.#cancelDefragmentation();
    failpoints.active?.reach("applyBeforeOpenSnapshot");
    this.#folder().publish(generation.path);
    this.#switchTo(generation.path);
    failpoints.active?.reach("applyAfterOpenSnapshot");
  }

  /** The disk needs as much free space as is in use, and space for everything that is flushed until the end. */
  defragment(done: (outcome: DefragmentOutcome) => void): void {
    assert(!this.#isClosing, "the engine was used after it was closed");
    if (this.#defragmentation !== undefined || this.#defragmentationDue !== undefined) {
      done({ ok: false, reason: "underWay" });
      return;
    }
    const neededBytes = this.#size.sizeInUseBytes + buckets.length * pageBytes + reserveBytes;
    const availableBytes = availableBytesAt(this.#open.folder);
    if (availableBytes < neededBytes) {
      done({ ok: false, reason: "noSpace", neededBytes, availableBytes });
      return;
    }
    if (this.#onFlushed === undefined) this.#beginDefragmentation(done);
    else this.#defragmentationDue = done;
  }

  #beginDefragmentation(done: (outcome: DefragmentOutcome) => void): void {
    this.#defragmentation = new Defragmentation({
      source: this.#open.folder,
      target: this.#folder().begin(),
      held: this.#open.reader.hold(),
      sizeInUseBytes: this.#size.sizeInUseBytes,
      onReleased: () => {
        const flush = this.#held;
        this.#held = undefined;
        if (flush !== undefined) this.#write(flush);
      },
      onEnded: (end) => done(this.#endDefragmentation(end)),
    });
  }

  #endDefragmentation(end: DefragmentationEnd): DefragmentOutcome {
    const { target } = must(this.#defragmentation, "a defragmentation ended that was not running");
    this.#defragmentation = undefined;
    if (end.kind === "whole") {
      this.#folder().replaceLive(target);
      this.#switchTo(target);
      return { ok: true };
    }
    this.#folder().removeDead(target);
    if (end.kind === "damaged") {
      this.#fail(new FatalError("STORE_DAMAGED", end.text, { file: this.#open.file }));
    }
    this.#closeIfDue();
    return end.kind === "interrupted"
      ? { ok: false, reason: "interrupted" }
      : { ok: false, reason: "failed", text: end.text };
  }

  #cancelDefragmentation(): void {
    const due = this.#defragmentationDue;
    this.#defragmentationDue = undefined;
    due?.({ ok: false, reason: "interrupted" });
    this.#defragmentation?.cancel();
  }

  /** Opens the store in a folder, which is live by now, and closes the previous one. */
  #switchTo(folder: string): void {
    const before = this.#open;
    this.#open = this.#openStore(folder);
    this.#size = sizeOf(this.#disk, this.#open);
    this.#closingCount++;
    before.onClosed = () => {
      this.#folder().removeDead(before.folder);
      this.#closingCount--;
      this.#closeIfDue();
    };
    this.#closeStore(before);
  }

  #closeStore(store: OpenStore): void {
    if (store.worker === undefined) setImmediate(() => this.#onMessage(store, { kind: "closed" }));
    else store.worker.postMessage({ kind: "close" } satisfies ToStoreWorker);
  }

  close(done: () => void): void {
    assert(!this.#isClosing, "the engine was closed twice");
    this.#isClosing = true;
    this.#onClosed = done;
    this.#cancelDefragmentation();
    this.#closeIfDue();
  }

  #closeIfDue(): void {
    if (!this.#isClosing || this.#closingCount > 0 || this.#defragmentation !== undefined) return;
    this.#close();
  }

  #close(): void {
    this.#open.onClosed = () => this.#onClosed?.();
    // The worker handles its messages in order, so a flush under way is finished first.
    this.#closeStore(this.#open);
  }

  #folder(): StoreFolder {
    return must(this.#storeFolder, "the engine was opened without a store folder");
  }

  #openStore(folder: string): OpenStore {
    const file = `${folder}/${dataFileName}`;
    const environment = orFatal(folder, () => new Environment(folder, { syncs: this.#syncs }));
    const disk = this.#disk;
    const reader = orFatal(
      folder,
      () => new StoreReader({ environment, file, disk, onFatal: (error) => this.#fail(error) }),
    );
    return { folder, file, environment, reader };
  }

  #startWorker(store: OpenStore): Worker {
    if (store.worker !== undefined) return store.worker;
    const turn = new Turn();
    const worker = startWorker({ folder: store.folder, turnMemory: turn.memory, syncs: this.#syncs });
    worker.on("message", (message: FromStoreWorker) => this.#onMessage(store, message));
    // Only a bug leads here, since failures of LMDB and the disk arrive as messages.
    worker.on("error", (error) => {
      throw error;
    });
    store.worker = worker;
    store.flusher = undefined;
    store.onExit = () => turn.end(exitWaitMs);
    process.on("exit", store.onExit);
    return worker;
  }

  #onMessage(store: OpenStore, message: FromStoreWorker): void {
    switch (message.kind) {
      case "written": {
        const done = this.#onFlushed;
        assert(
          done !== undefined && store === this.#open,
          "a flush ended that was not running on the live store",
        );
        this.#onFlushed = undefined;
        this.#size = message.size;
        this.#spare = message.spare.byteLength <= spareBytesMax ? message.spare : undefined;
        this.#onPhases?.({ orderMs: this.#orderMs, fillMs: message.fillMs, writeMs: message.writeMs });
        store.reader.renew();
        this.#defragmentation?.onFlushEnds(message.recorded);
        const due = this.#defragmentationDue;
        this.#defragmentationDue = undefined;
        if (due !== undefined) this.#beginDefragmentation(due);
        done();
        return;
      }
      case "failed":
        this.#fail(new FatalError(message.reason, message.message, message.details));
        return;
      case "closed":
        removeExitListener(store);
        store.reader.close();
        store.environment.close(() => store.onClosed?.());
    }
  }

  #fail(error: FatalError): void {
    if (this.#hasFailed) return;
    this.#hasFailed = true;
    // The worker does nothing more, so the exit has nothing to wait for.
    removeExitListener(this.#open);
    this.#onFatal(error);
  }
}

interface Flush {
  readonly arena: Uint8Array<ArrayBuffer>;
  /** As in FlushBatch. */
  readonly hasPostponed: boolean;
}

/** The objects that belong to one open generation. */
interface OpenStore {
  readonly folder: string;
  readonly file: string;
  readonly environment: Environment;
  readonly reader: StoreReader;
  /** Undefined until there is more to write than suits the main thread. */
  worker?: Worker;
  /** Writes flushes on this thread while there is no worker. */
  flusher?: StoreFlusher | undefined;
  /** Lets the worker end its transaction before the process exits. */
  onExit?: () => void;
  onClosed?: () => void;
}

function removeExitListener({ onExit }: OpenStore): void {
  if (onExit !== undefined) process.off("exit", onExit);
}

/** Turns an error into a FatalError. Opening a store also writes a little, so the disk may turn out to be full here. */
function orFatal<T>(path: string, work: () => T): T {
  try {
    return work();
  } catch (error) {
    throw fatalOfFailedWrite(error, path, { flushBytes: 0, availableBytes: availableBytesAt(path) });
  }
}

function startWorker(workerData: StoreWorkerData): Worker {
  return new Worker(siblingModule(import.meta.url, "store-worker"), {
    name: "store",
    resourceLimits: smallYoungGeneration,
    workerData,
  });
}

function sizeOf(disk: StoreDisk, { file, environment }: OpenStore): EngineSize {
  const { fileBytes } = readDataFile(disk, file);
  return reportedSize(fileBytes, environment.readPageUse(), new OverflowRoom(environment, fileBytes));
}
