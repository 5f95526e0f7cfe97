// The thread that writes to the store and to the folders of its generations. It handles requests in order and responds to
// each one when it is durable. After the first failure it responds to nothing more.

import { parentPort, workerData } from "node:worker_threads";
import { must, never } from "../../lib/assert.ts";
import type { FatalDetails, FatalReason } from "../../lib/fatal.ts";
import { nodeDisk, withoutSyncs } from "../disk.ts";
import { FlushRecorder } from "./defragment/recorded-flushes.ts";
import { dataFileName, Environment, lockFileName } from "./environment.ts";
import { availableBytesAt, fatalOfFailedWrite, fatalOfStoreError } from "./errors.ts";
import { createLockFile } from "./mapping.ts";
import { runningDisk } from "./running-disk.ts";
import { type FlushedStore, StoreFlusher } from "./store-flusher.ts";
import { StoreFolder } from "./store-folder.ts";
import { formatOf } from "./store-format.ts";
import { Turn, type TurnMemory } from "./turn.ts";

export interface StoreWorkerData {
  readonly memberPath: string;
  readonly turnMemory: TurnMemory;
  readonly syncs: boolean;
}

interface WriteRequest {
  readonly kind: "write";
  readonly folder: string;
  readonly arena: Uint8Array<ArrayBuffer>;
  /** As in FlushBatch. */
  readonly hasPostponed: boolean;
  /** The file in which a defragmentation needs this flush, too. */
  readonly recordPath: string | undefined;
}

/** `folder` is that of a generation. The requests for generations are the methods of StoreFolder. */
export type StoreRequest =
  | WriteRequest
  | { readonly kind: "begin" }
  | {
      readonly kind: "announce";
      readonly folder: string;
      readonly index: number;
      readonly hasPostponed: boolean;
    }
  | {
      readonly kind: "open" | "close" | "publish" | "replaceLive" | "discard" | "removeDead";
      readonly folder: string;
    };

export interface WrittenFlush extends FlushedStore {
  /**
   * The length of the file with the recorded flushes, or the reason why this flush is not in it. Undefined when no record
   * was requested.
   */
  readonly recorded: number | string | undefined;
  /** The memory of this flush, to be used for another one. */
  readonly spare: ArrayBuffer;
}

/** The outcome of a step towards a new generation. A failure leaves the live store usable. */
export type Prepared =
  | { readonly ok: true; readonly folder: string }
  | { readonly ok: false; readonly text: string };

export type ResultOf<R extends StoreRequest> = R extends WriteRequest
  ? WrittenFlush
  : R["kind"] extends "begin" | "announce"
    ? Prepared
    : undefined;

export type ToStoreWorker = { readonly id: number; readonly request: StoreRequest } | "end";

export type FromStoreWorker =
  | { readonly kind: "done"; readonly id: number; readonly result: ResultOf<StoreRequest> | Prepared }
  | {
      readonly kind: "failed";
      readonly reason: FatalReason;
      readonly message: string;
      readonly details: FatalDetails;
    };

interface OpenStore {
  readonly environment: Environment;
  readonly flusher: StoreFlusher;
}

const port = must(parentPort ?? undefined, "this file must run as a worker thread");
const { memberPath, turnMemory, syncs } = workerData as StoreWorkerData;
const turn = new Turn(turnMemory);
const recorder = new FlushRecorder(nodeDisk);
const stores = new Map<string, OpenStore>();
let storeFolder: StoreFolder | undefined;

turn.giveBack();

port.on("message", (message: ToStoreWorker) => {
  if (message === "end") {
    port.close();
    return;
  }
  if (!turn.take()) return;
  try {
    carryOut(message.id, message.request);
  } catch (error) {
    fail(error, message.request);
  } finally {
    turn.giveBack();
  }
});

function carryOut(id: number, request: StoreRequest): void {
  const respond = (result?: WrittenFlush | Prepared, transfer: ArrayBuffer[] = []): void =>
    port.postMessage({ kind: "done", id, result } satisfies FromStoreWorker, transfer);
  switch (request.kind) {
    case "open":
      opened(request.folder);
      respond();
      return;
    case "write":
      respond(write(request), [request.arena.buffer]);
      return;
    case "close":
      close(request.folder, () => respond());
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
      generations()[request.kind](request.folder);
      respond();
      return;
    default:
      never(request);
  }
}

function opened(folder: string): OpenStore {
  const known = stores.get(folder);
  if (known !== undefined) return known;
  const environment = new Environment(folder, { syncs });
  const store = { environment, flusher: new StoreFlusher(folder, environment) };
  stores.set(folder, store);
  return store;
}

function write({ folder, arena, hasPostponed, recordPath }: WriteRequest): WrittenFlush {
  const flushed = opened(folder).flusher.write(arena, hasPostponed);
  return { ...flushed, recorded: recorder.record(recordPath, arena), spare: arena.buffer };
}

function close(folder: string, done: () => void): void {
  recorder.record(undefined);
  const store = stores.get(folder);
  stores.delete(folder);
  if (store === undefined) done();
  else store.environment.close(done);
}

/** The first call comes before any new generation is begun, so it finds none that it would take for a leftover. */
function generations(): StoreFolder {
  storeFolder ??= new StoreFolder(memberPath, syncs ? runningDisk : withoutSyncs(runningDisk));
  return storeFolder;
}

function announce({ folder, index, hasPostponed }: Extract<StoreRequest, { kind: "announce" }>): string {
  // Otherwise the main thread would write this file when it opens the store.
  createLockFile(`${folder}/${lockFileName}`, false);
  generations().seal(folder, formatOf({ hasPostponed }));
  generations().announce(folder, index);
  return folder;
}

function prepare(step: () => string): Prepared {
  try {
    return { ok: true, folder: step() };
  } catch (error) {
    return { ok: false, text: fatalOfStoreError(error, memberPath).message };
  }
}

/** Reports a failure of LMDB or the disk as the last response. Any other exception is a bug and ends the process. */
function fail(error: unknown, request: StoreRequest): void {
  const isOfStore = request.kind === "open" || request.kind === "write";
  const file = isOfStore ? `${request.folder}/${dataFileName}` : memberPath;
  const flushBytes = request.kind === "write" ? request.arena.length : 0;
  const space = { flushBytes, availableBytes: availableBytesAt(memberPath) };
  const { reason, message, details } = fatalOfFailedWrite(error, file, space);
  // On a full disk the log may have failed first, and then the exit waits for the turn already.
  turn.giveBack();
  port.postMessage({ kind: "failed", reason, message, details } satisfies FromStoreWorker);
  // LMDB has written the text of this error beyond the end of its memory. The process ends now, and until then this thread
  // must not free any memory, which could end it earlier and without its reason.
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0);
}
