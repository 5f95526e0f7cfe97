// The main thread's side of the store worker. Requests are carried out in order, so a flush that is submitted after a
// switch of generations is written after CURRENT is durable. The engine has only a few requests under way at a time.

import { Worker } from "node:worker_threads";
import { must } from "../../lib/assert.ts";
import { FatalError } from "../../lib/fatal.ts";
import { smallYoungGeneration } from "../../lib/memory/garbage.ts";
import { siblingModule } from "../../lib/sibling-module.ts";
import type {
  FromStoreWorker,
  ResultOf,
  StoreRequest,
  StoreWorkerData,
  ToStoreWorker,
} from "./store-worker.ts";
import { Turn } from "./turn.ts";

/** A transaction takes tens of milliseconds. If the disk takes longer than this, it will not finish either. */
const exitWaitMs = 10_000;

export interface StoreThreadOptions {
  readonly memberPath: string;
  readonly syncs: boolean;
  /** The worker has failed. No callback of a request runs after this. */
  readonly onFatal: (error: FatalError) => void;
}

export class StoreThread {
  readonly #worker: Worker;
  readonly #onFatal: (error: FatalError) => void;
  /** Lets the worker end its transaction before the process exits. */
  readonly #onExit: () => void;
  /** Invariant: the worker keeps the process alive only while this is not empty. */
  readonly #waiting = new Map<number, (result: never) => void>();
  #lastId = 0;

  constructor({ memberPath, syncs, onFatal }: StoreThreadOptions) {
    const turn = new Turn();
    this.#onFatal = onFatal;
    this.#worker = new Worker(siblingModule(import.meta.url, "store-worker"), {
      name: "store",
      resourceLimits: smallYoungGeneration,
      workerData: { memberPath, turnMemory: turn.memory, syncs } satisfies StoreWorkerData,
    });
    this.#worker.on("message", (message: FromStoreWorker) => this.#onMessage(message));
    // Only a bug leads here, since failures of LMDB and the disk arrive as messages.
    this.#worker.on("error", (error) => {
      throw error;
    });
    this.#onExit = () => turn.end(exitWaitMs);
    process.on("exit", this.#onExit);
  }

  /** The memory of a flush moves to the worker, and comes back in the result. */
  ask<const R extends StoreRequest>(request: R, done: (result: ResultOf<R>) => void = () => {}): void {
    const id = ++this.#lastId;
    this.#waiting.set(id, done);
    this.#worker.ref();
    const transfer = request.kind === "write" ? [request.arena.buffer] : [];
    this.#worker.postMessage({ id, request } satisfies ToStoreWorker, transfer);
  }

  /** Calls `done` when the worker has finished its requests and exited. Its stores must be closed. */
  end(done: () => void): void {
    // No request has this id, so the process stays alive until the exit.
    this.#waiting.set(0, done);
    this.#worker.ref();
    this.#worker.once("exit", () => {
      process.off("exit", this.#onExit);
      done();
    });
    this.#worker.postMessage("end" satisfies ToStoreWorker);
  }

  #onMessage(message: FromStoreWorker): void {
    if (message.kind === "failed") {
      // The worker does nothing more, so the exit has nothing to wait for.
      process.off("exit", this.#onExit);
      this.#worker.unref();
      this.#onFatal(new FatalError(message.reason, message.message, message.details));
      return;
    }
    const done = must(this.#waiting.get(message.id), "the store worker responded to an unknown request");
    this.#waiting.delete(message.id);
    if (this.#waiting.size === 0) this.#worker.unref();
    // `ask` has tied the type of the result to that of the request.
    done(message.result as never);
  }
}
