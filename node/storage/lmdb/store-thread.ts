// The main thread's side of the store worker. Requests are executed in order, so a flush that is submitted after a
// generation switch is written after CURRENT is durable. The engine has only a few requests in flight at a time.

import type { Worker } from "node:worker_threads";
import { must } from "../../lib/assert.ts";
import { FatalError } from "../../lib/fatal.ts";
import { startWorker } from "../../lib/sibling-module.ts";
import { ExitLock } from "./exit-lock.ts";
import type {
  FromStoreWorker,
  ResultOf,
  StoreRequest,
  StoreWorkerData,
  ToStoreWorker,
} from "./store-worker.ts";

/** How long process exit waits for a transaction, which takes tens of milliseconds unless the disk hangs. */
const exitWaitMs = 10_000;

export interface StoreThreadOptions {
  readonly memberPath: string;
  readonly syncs: boolean;
  /** Called when the worker has failed. No request callback runs after this. */
  readonly onFatal: (error: FatalError) => void;
}

export class StoreThread {
  readonly #worker: Worker;
  readonly #onFatal: (error: FatalError) => void;
  /** Lets the worker end its transaction before the process exits. */
  readonly #onExit: () => void;
  /** Invariant: the worker keeps the process alive only while this map of pending callbacks is not empty. */
  readonly #callbacks = new Map<number, (result: never) => void>();
  #lastId = 0;

  constructor({ memberPath, syncs, onFatal }: StoreThreadOptions) {
    const lock = new ExitLock();
    this.#onFatal = onFatal;
    this.#worker = startWorker<StoreWorkerData>(import.meta.url, "store", {
      memberPath,
      lockMemory: lock.memory,
      syncs,
    });
    this.#worker.on("message", (message: FromStoreWorker) => this.#onMessage(message));
    // The worker emits "error" only for a bug, since it reports LMDB and disk failures as messages.
    this.#worker.on("error", (error) => {
      throw error;
    });
    this.#onExit = () => lock.end(exitWaitMs);
    process.on("exit", this.#onExit);
  }

  /** Sends a request to the worker. A flush's buffer is transferred to the worker and returned in the result. */
  send<const R extends StoreRequest>(request: R, done: (result: ResultOf<R>) => void = () => {}): void {
    const id = ++this.#lastId;
    this.#callbacks.set(id, done);
    this.#worker.ref();
    const transfer = request.kind === "write" ? [request.arena.buffer] : [];
    this.#worker.postMessage({ id, request } satisfies ToStoreWorker, transfer);
  }

  /** Calls `done` when the worker has finished its requests and exited. Its stores must be closed. */
  end(done: () => void): void {
    // This placeholder, under an ID that no request uses, keeps the process alive until the worker exits.
    this.#callbacks.set(0, done);
    this.#worker.ref();
    this.#worker.once("exit", () => {
      process.off("exit", this.#onExit);
      done();
    });
    this.#worker.postMessage("end" satisfies ToStoreWorker);
  }

  #onMessage(message: FromStoreWorker): void {
    if (message.kind === "failed") {
      // The failed worker runs no more transactions, so process exit need not wait for it.
      process.off("exit", this.#onExit);
      this.#worker.unref();
      this.#onFatal(new FatalError(message.reason, message.message, message.details));
      return;
    }
    const done = must(this.#callbacks.get(message.id), "the store worker responded to an unknown request");
    this.#callbacks.delete(message.id);
    if (this.#callbacks.size === 0) this.#worker.unref();
    // The signature of `send` ties the result type to the request type.
    done(message.result as never);
  }
}
