// The thread that writes to the store and to its generation directories. It handles requests in order and responds to
// each one when it is durable. After the first failure it stops responding.

import { parentPort, workerData } from "node:worker_threads";
import { must, never } from "../../lib/assert.ts";
import type { FatalFields } from "../../lib/fatal.ts";
import { GarbageLimit } from "../../lib/memory/garbage.ts";
import { nodeDisk, withoutSyncs } from "../disk.ts";
import { asyncUnlinkDisk } from "./async-unlink-disk.ts";
import { FlushRecorder } from "./defragment/recorded-flushes.ts";
import { dataFileName, Environment, lockFileName } from "./environment.ts";
import { availableBytesAt, fatalOfFailedWrite, fatalOfStoreError } from "./errors.ts";
import { ExitLock, type ExitLockMemory } from "./exit-lock.ts";
import { markStore } from "./link-mark.ts";
import { createLockFile } from "./mapping.ts";
import { prepareFreeList } from "./pages/free-list.ts";
import { StoreDir } from "./store-dir.ts";
import { type FlushStats, StoreFlusher } from "./store-flusher.ts";
import { formatOf } from "./store-format.ts";

export interface StoreWorkerData {
  readonly memberPath: string;
  readonly lockMemory: ExitLockMemory;
  readonly syncs: boolean;
}

interface WriteRequest {
  readonly kind: "write";
  readonly dir: string;
  readonly arena: Uint8Array<ArrayBuffer>;
  /** True if the store will hold key index updates that are not merged into the index yet (see FlushBatch). */
  readonly hasPostponed: boolean;
  /** During a defragmentation, the file in which this flush must also be recorded. */
  readonly flushLogPath: string | undefined;
}

/** `dir` is a generation's directory. The generation requests correspond to the methods of StoreDir. */
export type StoreRequest =
  | WriteRequest
  | { readonly kind: "begin" }
  | {
      readonly kind: "announce";
      readonly dir: string;
      readonly index: number;
      readonly hasPostponed: boolean;
    }
  | {
      readonly kind: "open" | "close" | "publish" | "replaceLive" | "discard" | "removeDead";
      readonly dir: string;
    };

export interface FlushResult extends FlushStats {
  /**
   * During a defragmentation, the new length of the flush log file, or an error message if this flush could not be
   * logged. Undefined when the request named no such file.
   */
  readonly recorded: number | string | undefined;
  /** The buffer of this flush, which a later flush can reuse. */
  readonly spare: ArrayBuffer;
}

/** The outcome of creating or announcing a new store directory. A failure leaves the live store usable. */
export type PrepareResult =
  { readonly ok: true; readonly dir: string } | { readonly ok: false; readonly text: string };

export type ResultOf<R extends StoreRequest> = R extends WriteRequest
  ? FlushResult
  : R["kind"] extends "begin" | "announce"
    ? PrepareResult
    : undefined;

export type ToStoreWorker = { readonly id: number; readonly request: StoreRequest } | "end";

export type FromStoreWorker =
  | { readonly kind: "done"; readonly id: number; readonly result: ResultOf<StoreRequest> | PrepareResult }
  | ({ readonly kind: "failed" } & FatalFields);

interface OpenStore {
  readonly environment: Environment;
  readonly flusher: StoreFlusher;
}

const port = must(parentPort ?? undefined, "this file must run as a worker thread");
const { memberPath, lockMemory, syncs } = workerData as StoreWorkerData;
const lock = new ExitLock(lockMemory);
const recorder = new FlushRecorder(nodeDisk);
const garbage = new GarbageLimit();
const stores = new Map<string, OpenStore>();
let storeDir: StoreDir | undefined;

lock.release();

port.on("message", (message: ToStoreWorker) => {
  if (message === "end") {
    port.close();
    return;
  }
  if (!lock.take()) return;
  try {
    execute(message.id, message.request);
  } catch (error) {
    fail(error, message.request);
  } finally {
    lock.release();
  }
});

function execute(id: number, request: StoreRequest): void {
  const respond = (result?: FlushResult | PrepareResult, transfer: ArrayBuffer[] = []): void =>
    port.postMessage({ kind: "done", id, result } satisfies FromStoreWorker, transfer);
  switch (request.kind) {
    case "open":
      openStore(request.dir);
      respond();
      return;
    case "write":
      respond(write(request), [request.arena.buffer]);
      return;
    case "close":
      close(request.dir, () => respond());
      return;
    case "begin":
      respond(prepare(() => generations().begin()));
      return;
    case "announce":
      respond(prepare(() => announce(request)));
      return;
    case "publish":
    case "replaceLive":
    case "discard":
    case "removeDead":
      generations()[request.kind](request.dir);
      respond();
      return;
    default:
      never(request);
  }
}

function openStore(dir: string): OpenStore {
  return stores.getOrInsertComputed(dir, () => {
    const environment = new Environment(dir, { syncs });
    return { environment, flusher: new StoreFlusher(dir, environment) };
  });
}

function write({ dir, arena, hasPostponed, flushLogPath }: WriteRequest): FlushResult {
  const flushed = openStore(dir).flusher.write(arena, hasPostponed);
  // The pages that were read to check the flush are garbage now.
  garbage.check();
  return { ...flushed, recorded: recorder.record(flushLogPath, arena), spare: arena.buffer };
}

function close(dir: string, done: () => void): void {
  recorder.record(undefined);
  const store = stores.get(dir);
  stores.delete(dir);
  if (store === undefined) done();
  else store.environment.close(done);
}

/** Opens the StoreDir on first use, which removes leftover stores. No new store exists yet that it could remove. */
function generations(): StoreDir {
  storeDir ??= new StoreDir(memberPath, syncs ? asyncUnlinkDisk : withoutSyncs(asyncUnlinkDisk));
  return storeDir;
}

function announce({ dir, index, hasPostponed }: Extract<StoreRequest, { kind: "announce" }>): string {
  // The pages come from another member, so check their free list as at a start.
  prepareFreeList(nodeDisk, `${dir}/${dataFileName}`);
  markStore(nodeDisk, `${dir}/${dataFileName}`);
  // Create the lock file here, so that the main thread does not have to write it when it opens the store.
  createLockFile(`${dir}/${lockFileName}`);
  generations().seal(dir, formatOf({ hasPostponed }));
  generations().announce(dir, index);
  return dir;
}

function prepare(step: () => string): PrepareResult {
  try {
    return { ok: true, dir: step() };
  } catch (error) {
    return { ok: false, text: fatalOfStoreError(error, memberPath).message };
  }
}

/** Reports an LMDB or disk failure as the last response. Any other exception is a bug and crashes the process. */
function fail(error: unknown, request: StoreRequest): void {
  const usesDataFile = request.kind === "open" || request.kind === "write";
  const file = usesDataFile ? `${request.dir}/${dataFileName}` : memberPath;
  const flushBytes = request.kind === "write" ? request.arena.length : 0;
  const space = { flushBytes, availableBytes: availableBytesAt(memberPath) };
  const { reason, message, details } = fatalOfFailedWrite(error, file, space);
  // On a full disk the WAL may have failed first, in which case the exit handler is already waiting for the lock.
  lock.release();
  port.postMessage({ kind: "failed", reason, message, details } satisfies FromStoreWorker);
  // Block forever: LMDB has overrun a buffer while formatting this error, so freeing memory in this thread could crash
  // the process before it reports the reason and exits.
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0);
}
