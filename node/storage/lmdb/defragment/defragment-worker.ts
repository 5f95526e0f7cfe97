// The thread that writes a new copy of a store without its free space. It checks every record of the old file and
// appends it to the new one in key order, and then applies the flushes that were made in the meantime. Copying records
// instead of pages fills the new pages, and finds every damaged record. Between two batches the thread handles
// messages, and the process may exit there.

import { parentPort, workerData } from "node:worker_threads";
import { assert, must } from "../../../lib/assert.ts";
import { failpoints } from "../../../lib/failpoints.ts";
import { FatalError } from "../../../lib/fatal.ts";
import { GarbageLimit } from "../../../lib/memory/garbage.ts";
import { fitToMemory, mebibyte } from "../../../lib/memory-limit.ts";
import { nodeDisk } from "../../disk.ts";
import { dataFileName, Environment } from "../environment.ts";
import { availableBytesAt } from "../errors.ts";
import { ExitLock, type ExitLockMemory } from "../exit-lock.ts";
import { markStore } from "../link-mark.ts";
import { extendDataFile, type Meta, readDataFile } from "../pages/data-file.ts";
import { sealGeneration } from "../store-dir.ts";
import { readFormat } from "../store-format.ts";
import { StoreWriter } from "../writer.ts";
import { checkRecordCounts, copyRecords } from "./record-copy.ts";
import { RecordedFlushes, reserveBytes } from "./recorded-flushes.ts";

export interface DefragmentWorkerData {
  /** The directory of the live store, which this process has open. */
  readonly source: string;
  /** The total size of the live store's used pages. */
  readonly usedBytes: number;
  /** The directory of the new generation, which is empty. */
  readonly target: string;
  /** The file, inside `target`, that logs the flushes made to the live store during the copy. */
  readonly flushLogPath: string;
  readonly lockMemory: ExitLockMemory;
}

export type ToDefragmentWorker =
  /** The newest read view of the live store. It stays pinned until this thread sends its next message. */
  | { readonly kind: "held"; readonly meta: Meta }
  /** Asks the thread to apply the recorded flushes up to this position in their file. */
  | { readonly kind: "replay"; readonly end: number }
  /** Signals that there are no more flushes, and asks the thread to complete the new store. */
  | { readonly kind: "finish" }
  /** Asks the thread to stop and to close both stores. */
  | { readonly kind: "cancel" };

export type FromDefragmentWorker =
  /** Requests a read view of the live store. */
  | { readonly kind: "hold" }
  /** Releases the read view. */
  | { readonly kind: "release" }
  | { readonly kind: "copied" }
  | { readonly kind: "replayed"; readonly end: number }
  /** The last message; both stores are closed. If `isComplete`, the new store is finished and has its FORMAT file. */
  | { readonly kind: "ended"; readonly isComplete: boolean }
  /** The last message after a failure. `isDamaged` means that the live store has a damaged record. */
  | { readonly kind: "failed"; readonly text: string; readonly isDamaged: boolean };

/** The number of bytes copied between syncs, so that a WAL fsync never waits behind much unsynced data. */
const batchBytes = fitToMemory(8 * mebibyte);
/** Once the copy is this many times the store's size, it keeps one read view, so that new writes cannot prolong it. */
const copyGrowthFactorMax = 1.25;

const port = must(parentPort ?? undefined, "this file must run as a worker thread");
const { source, usedBytes, target, flushLogPath, lockMemory } = workerData as DefragmentWorkerData;
const files = { disk: nodeDisk, source: `${source}/${dataFileName}`, target: `${target}/${dataFileName}` };
const lock = new ExitLock(lockMemory);
const garbage = new GarbageLimit();
const inbox: ToDefragmentWorker[] = [];
let isCancelled = false;
let wake: () => void = () => {};
port.on("message", (message: ToDefragmentWorker) => {
  if (message.kind === "cancel") isCancelled = true;
  else inbox.push(message);
  wake();
});

/** Thrown when the process is exiting, which must not wait for another transaction. */
class ProcessExiting extends Error {}

run().then(respond, (error: unknown) => {
  if (error instanceof ProcessExiting) return;
  const text = error instanceof Error ? error.message : String(error);
  respond({
    kind: "failed",
    text,
    isDamaged: error instanceof FatalError && error.reason === "STORE_DAMAGED",
  });
});

async function run(): Promise<FromDefragmentWorker> {
  lock.release();
  failIfInjected("defragOpenFileError");
  await withTargetStore(async () => {});
  failpoints.active?.reach("defragBeforeCopy");
  await copy();
  failIfInjected("defragdbFail");
  if (!isCancelled) {
    respond({ kind: "copied" });
    await withTargetStore(replay);
  }
  const last = await acquireView();
  if (last === undefined) return { kind: "ended", isComplete: false };
  checkRecordCounts({ ...files, meta: last });
  if (nodeDisk.stat(flushLogPath) !== undefined) nodeDisk.unlink(flushLogPath);
  extendDataFile(nodeDisk, files.target, readDataFile(nodeDisk, files.target));
  markStore(nodeDisk, files.target);
  // Flushes to the live store are paused now, so its format also applies to the copy.
  sealGeneration(nodeDisk, target, readFormat(nodeDisk, source));
  failpoints.active?.reach("defragBeforeRename");
  return { kind: "ended", isComplete: true };
}

/** Throws an Error with the failpoint's configured text if the failpoint is enabled. */
function failIfInjected(name: "defragOpenFileError" | "defragdbFail"): void {
  const text = failpoints.active?.reach(name);
  if (text !== undefined) throw new Error(String(text));
}

/** Opens the new store with LMDB and runs `work`. The first call creates an empty store. */
async function withTargetStore(work: (environment: Environment) => Promise<void>): Promise<void> {
  const environment = withLock(() => new Environment(target));
  try {
    await work(environment);
  } finally {
    await new Promise<void>((done) => environment.close(done));
  }
}

/** Copies all records. Each read view is pinned for one batch only, because flushes grow the file while it is pinned. */
async function copy(): Promise<void> {
  let meta = await acquireView();
  if (meta === undefined) return;
  const batches = copyRecords({ ...files, meta, batchBytes });
  try {
    while (meta !== undefined && !isCancelled) {
      const batch = batches.next(meta);
      if (batch.done === true) return;
      const { copiedBytes, sync } = batch.value;
      const keepsView = copiedBytes > copyGrowthFactorMax * usedBytes;
      if (!keepsView) respond({ kind: "release" });
      sync();
      checkFreeSpace(copiedBytes > usedBytes ? batchBytes : Math.min(batchBytes, usedBytes - copiedBytes));
      garbage.check();
      if (keepsView) await yieldToEventLoop();
      else meta = await acquireView();
    }
  } finally {
    batches.return();
  }
}

/** Asks the main thread to pin a read view of the live store. Resolves with undefined after a cancellation. */
async function acquireView(): Promise<Meta | undefined> {
  respond({ kind: "hold" });
  const message = await nextMessage();
  if (message === undefined) return undefined;
  assert(message.kind === "held", "another message came in place of a held state", { kind: message.kind });
  return message.meta;
}

/** Waits for the main thread's next message. Resolves with undefined when the defragmentation was canceled. */
async function nextMessage(): Promise<ToDefragmentWorker | undefined> {
  while (!isCancelled && inbox.length === 0) await new Promise<void>((resolve) => (wake = resolve));
  return isCancelled ? undefined : inbox.shift();
}

async function replay(environment: Environment): Promise<void> {
  const writer = new StoreWriter(environment);
  const flushes = new RecordedFlushes(nodeDisk, flushLogPath);
  for (let message = await nextMessage(); message?.kind === "replay"; message = await nextMessage()) {
    while (flushes.position < message.end && !isCancelled) {
      const arena = flushes.next();
      checkFreeSpace(arena.length);
      withLock(() => writer.write(arena));
      garbage.check();
      await yieldToEventLoop();
    }
    respond({ kind: "replayed", end: message.end });
  }
}

/** Throws unless the disk has this many bytes free, in addition to the reserve. */
function checkFreeSpace(bytes: number): void {
  const available = availableBytesAt(target);
  if (available < reserveBytes + bytes) {
    throw new Error(
      `the next ${bytes} bytes do not fit: ${available} bytes are free on the disk, and ${reserveBytes} must stay free`,
    );
  }
}

/** Runs an LMDB transaction while holding the exit lock. Throws ProcessExiting if the process is exiting. */
function withLock<T>(work: () => T): T {
  if (!lock.take()) throw new ProcessExiting();
  try {
    return work();
  } finally {
    lock.release();
  }
}

function yieldToEventLoop(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve));
}

function respond(message: FromDefragmentWorker): void {
  port.postMessage(message);
  if (message.kind === "ended" || message.kind === "failed") port.close();
}
