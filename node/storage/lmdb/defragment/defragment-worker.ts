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
import { extendDataFile, type Meta, readDataFile } from "../pages/data-file.ts";
import { sealGeneration } from "../store-folder.ts";
import { readFormat } from "../store-format.ts";
import { Turn, type TurnMemory } from "../turn.ts";
import { StoreWriter } from "../writer.ts";
import { checkRecordCounts, copyRecords } from "./record-copy.ts";
import { RecordedFlushes, reserveBytes } from "./recorded-flushes.ts";

export interface DefragmentWorkerData {
  /** The folder of the live generation, which this process has open. */
  readonly source: string;
  /** The size of its pages that are in use. */
  readonly usedBytes: number;
  /** The folder of the new generation, which is empty. */
  readonly target: string;
  /** The file with the recorded flushes. It is inside the target folder. */
  readonly recordPath: string;
  readonly turnMemory: TurnMemory;
}

export type ToDefragmentWorker =
  /** The newest state of the live store. Its pages stay in place until the thread's next message. */
  | { readonly kind: "held"; readonly meta: Meta }
  /** Asks the thread to apply the recorded flushes up to this position in their file. */
  | { readonly kind: "replay"; readonly end: number }
  /** Says that nothing more was flushed, and asks the thread to complete the new store. */
  | { readonly kind: "finish" }
  /** Asks the thread to stop and to close both stores. */
  | { readonly kind: "cancel" };

export type FromDefragmentWorker =
  /** Asks for a state of the live store to read. */
  | { readonly kind: "hold" }
  /** Says that the state is not read any more. */
  | { readonly kind: "release" }
  | { readonly kind: "copied" }
  | { readonly kind: "replayed"; readonly end: number }
  /** The last message; both stores are closed. If `isWhole`, the new store is complete and sealed. */
  | { readonly kind: "ended"; readonly isWhole: boolean }
  /** Also a last message. `isDamaged` means that the live store has a damaged record. */
  | { readonly kind: "failed"; readonly text: string; readonly isDamaged: boolean };

/** The copy is synced in pieces of this size, so that a sync of the log waits for little of it. */
const batchBytes = fitToMemory(8 * mebibyte);
/** A copy that has grown to this many times the store is chasing new records. It reads the rest from one state. */
const chaseFactor = 1.25;

const port = must(parentPort ?? undefined, "this file must run as a worker thread");
const { source, usedBytes, target, recordPath, turnMemory } = workerData as DefragmentWorkerData;
const files = { disk: nodeDisk, source: `${source}/${dataFileName}`, target: `${target}/${dataFileName}` };
const turn = new Turn(turnMemory);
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
class Ending extends Error {}

run().then(answer, (error: unknown) => {
  if (error instanceof Ending) return;
  const text = error instanceof Error ? error.message : String(error);
  answer({
    kind: "failed",
    text,
    isDamaged: error instanceof FatalError && error.reason === "STORE_DAMAGED",
  });
});

async function run(): Promise<FromDefragmentWorker> {
  turn.giveBack();
  failAt("defragOpenFileError");
  await withTarget(async () => {});
  failpoints.active?.reach("defragBeforeCopy");
  await copy();
  failAt("defragdbFail");
  if (!isCancelled) {
    answer({ kind: "copied" });
    await withTarget(replay);
  }
  const last = await heldState();
  if (last === undefined) return { kind: "ended", isWhole: false };
  checkRecordCounts({ ...files, meta: last });
  if (nodeDisk.stat(recordPath) !== undefined) nodeDisk.unlink(recordPath);
  extendDataFile(nodeDisk, files.target, readDataFile(nodeDisk, files.target));
  // Nothing is flushed to the live store now, so its format is that of the copy.
  sealGeneration(nodeDisk, target, readFormat(nodeDisk, source));
  failpoints.active?.reach("defragBeforeRename");
  return { kind: "ended", isWhole: true };
}

/** Fails with the text that is set for the failpoint. */
function failAt(name: "defragOpenFileError" | "defragdbFail"): void {
  const text = failpoints.active?.reach(name);
  if (text !== undefined) throw new Error(String(text));
}

/** Has LMDB open the new store for some work. The first time it makes an empty one. */
async function withTarget(work: (environment: Environment) => Promise<void>): Promise<void> {
  const environment = inTurn(() => new Environment(target));
  try {
    await work(environment);
  } finally {
    await new Promise<void>((done) => environment.close(done));
  }
}

/** Holds each state of the live store for one batch only, because flushes grow its file while one is held. */
async function copy(): Promise<void> {
  let meta = await heldState();
  if (meta === undefined) return;
  const batches = copyRecords({ ...files, meta, batchBytes });
  try {
    while (meta !== undefined && !isCancelled) {
      const batch = batches.next(meta);
      if (batch.done === true) return;
      const { copiedBytes, sync } = batch.value;
      const keepsState = copiedBytes > chaseFactor * usedBytes;
      if (!keepsState) answer({ kind: "release" });
      sync();
      checkFreeSpace(copiedBytes > usedBytes ? batchBytes : Math.min(batchBytes, usedBytes - copiedBytes));
      garbage.check();
      if (keepsState) await turnOfEventLoop();
      else meta = await heldState();
    }
  } finally {
    batches.return();
  }
}

/** Resolves with undefined when the defragmentation was canceled. */
async function heldState(): Promise<Meta | undefined> {
  answer({ kind: "hold" });
  const message = await nextMessage();
  if (message === undefined) return undefined;
  assert(message.kind === "held", "another message came in place of a held state", { kind: message.kind });
  return message.meta;
}

/** Resolves with undefined when the defragmentation was canceled. */
async function nextMessage(): Promise<ToDefragmentWorker | undefined> {
  while (!isCancelled && inbox.length === 0) await new Promise<void>((resolve) => (wake = resolve));
  return isCancelled ? undefined : inbox.shift();
}

async function replay(environment: Environment): Promise<void> {
  const writer = new StoreWriter(environment);
  const flushes = new RecordedFlushes(nodeDisk, recordPath);
  for (let message = await nextMessage(); message?.kind === "replay"; message = await nextMessage()) {
    while (flushes.position < message.end && !isCancelled) {
      const arena = flushes.next();
      checkFreeSpace(arena.length);
      inTurn(() => writer.write(arena));
      garbage.check();
      await turnOfEventLoop();
    }
    answer({ kind: "replayed", end: message.end });
  }
}

/** Throws unless the disk has room for so many bytes. */
function checkFreeSpace(bytes: number): void {
  const available = availableBytesAt(target);
  if (available < reserveBytes + bytes) {
    throw new Error(
      `the next ${bytes} bytes do not fit: ${available} bytes are free on the disk, and ${reserveBytes} must stay free`,
    );
  }
}

/** Runs a transaction, unless the process is exiting. */
function inTurn<T>(work: () => T): T {
  if (!turn.take()) throw new Ending();
  try {
    return work();
  } finally {
    turn.giveBack();
  }
}

function turnOfEventLoop(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve));
}

function answer(message: FromDefragmentWorker): void {
  port.postMessage(message);
  if (message.kind === "ended" || message.kind === "failed") port.close();
}
