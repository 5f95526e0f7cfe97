// The thread that writes to the store. It handles the flushes in order and answers each one when it is durable. After
// the first failure it answers nothing more.

import { parentPort, workerData } from "node:worker_threads";
import { must } from "../../lib/assert.ts";
import type { FatalDetails, FatalReason } from "../../lib/fatal.ts";
import { nodeDisk } from "../disk.ts";
import { dataFileName, Environment } from "./environment.ts";
import { availableBytesAt, fatalOfFailedWrite } from "./errors.ts";
import { FlushRecorder } from "./recorded-flushes.ts";
import { type FlushedStore, StoreFlusher } from "./store-flusher.ts";
import { Turn, type TurnMemory } from "./turn.ts";

export interface StoreWorkerData {
  readonly folder: string;
  readonly turnMemory: TurnMemory;
  readonly syncs: boolean;
}

export type ToStoreWorker =
  /** `recordPath` is the file in which a defragmentation needs this flush, too. */
  | {
      readonly kind: "write";
      readonly arena: Uint8Array<ArrayBuffer>;
      /** As in FlushBatch. */
      readonly hasPostponed: boolean;
      readonly recordPath: string | undefined;
    }
  | { readonly kind: "close" };

export type FromStoreWorker =
  | (FlushedStore & {
      readonly kind: "written";
      /**
       * The length of the file with the recorded flushes, or the reason why this flush is not in it. Undefined when no
       * record was requested.
       */
      readonly recorded: number | string | undefined;
      /** The memory of this flush, to be used for another one. */
      readonly spare: ArrayBuffer;
    })
  | {
      readonly kind: "failed";
      readonly reason: FatalReason;
      readonly message: string;
      readonly details: FatalDetails;
    }
  | { readonly kind: "closed" };

const port = must(parentPort ?? undefined, "this file must run as a worker thread");
const { folder, turnMemory, syncs } = workerData as StoreWorkerData;
const turn = new Turn(turnMemory);
const file = `${folder}/${dataFileName}`;
let environment: Environment | undefined;
let flusher: StoreFlusher | undefined;
const recorder = new FlushRecorder(nodeDisk);

inTurn(() => {
  guarded(0, () => {
    environment = new Environment(folder, { syncs });
    flusher = new StoreFlusher(folder, environment);
  });
});

port.on("message", (message: ToStoreWorker) => {
  if (!turn.take()) return;
  inTurn(() => {
    if (message.kind === "write") {
      guarded(message.arena.length, () => write(message));
    } else close();
  });
});

/** Runs `work` and gives the turn back, even when `work` throws. */
function inTurn(work: () => void): void {
  try {
    work();
  } finally {
    turn.giveBack();
  }
}

function write({ arena, hasPostponed, recordPath }: ToStoreWorker & { kind: "write" }): void {
  const flushed = must(flusher, "a flush arrived before the store was opened").write(arena, hasPostponed);
  const recorded = recorder.record(recordPath, arena);
  const spare = arena.buffer;
  answer({ kind: "written", ...flushed, recorded, spare }, [spare]);
}

function close(): void {
  recorder.record(undefined);
  const finish = (): void => {
    answer({ kind: "closed" });
    port.close();
  };
  if (environment === undefined) finish();
  else environment.close(finish);
}

/** Reports a failure of LMDB or the disk as the last answer. Any other exception is a bug and ends the process. */
function guarded(flushBytes: number, work: () => void): void {
  try {
    work();
  } catch (error) {
    const space = { flushBytes, availableBytes: availableBytesAt(folder) };
    const { reason, message, details } = fatalOfFailedWrite(error, file, space);
    // On a full disk the log may have failed first, and then the exit waits for the turn already.
    turn.giveBack();
    answer({ kind: "failed", reason, message, details });
    // LMDB has written the text of this error beyond the end of its memory. The process ends now, and until then this thread
    // must not free any memory, which could end it earlier and without its reason.
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0);
  }
}

function answer(message: FromStoreWorker, transfer: ArrayBuffer[] = []): void {
  port.postMessage(message, transfer);
}
