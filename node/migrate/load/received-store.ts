// Builds a store from a snapshot that another member sends, in a separate thread.

import { Worker } from "node:worker_threads";
import { FatalError } from "../../lib/fatal.ts";
import { smallYoungGeneration } from "../../lib/memory/garbage.ts";
import { siblingModule } from "../../lib/sibling-module.ts";
import type { FromReceivedWorker, ReceivedWorkerData, ToReceivedWorker } from "./received-worker.ts";

export class ReceivedStore {
  /**
   * Resolves when the generation's folder holds the whole store, on disk. Rejects with an Error when something is wrong
   * with the snapshot. Rejects with a FatalError when the member cannot continue, because the snapshot has data that this
   * version must not serve, or because the disk has failed. The thread has ended by then.
   */
  readonly built: Promise<void>;
  readonly #worker: Worker;
  #taken: PromiseWithResolvers<void> | undefined;
  #hasEnded = false;

  constructor(workerData: ReceivedWorkerData) {
    const module = siblingModule(import.meta.url, "received-worker");
    this.#worker = new Worker(module, { name: "snapshot", resourceLimits: smallYoungGeneration, workerData });
    this.built = this.#outcome();
    this.built.catch((error: unknown) => this.#taken?.reject(error));
  }

  /**
   * Passes on a piece of the record stream, whose memory the caller must not use afterwards. Resolves when the thread
   * begins to read it, so the next piece can arrive meanwhile. Rejects like `built`. Only one call may be pending.
   */
  write(bytes: Uint8Array): Promise<void> {
    if (this.#hasEnded) return this.built;
    this.#taken = Promise.withResolvers();
    const piece = bytes.length === bytes.buffer.byteLength ? bytes : new Uint8Array(bytes);
    this.#worker.postMessage(piece satisfies ToReceivedWorker, [piece.buffer as ArrayBuffer]);
    return this.#taken.promise;
  }

  /** Ends the record stream. After "abort", `built` rejects. */
  end(how: "end" | "abort"): void {
    this.#worker.postMessage(how satisfies ToReceivedWorker);
  }

  #outcome(): Promise<void> {
    const worker = this.#worker;
    let failure: unknown = new Error("the thread that builds a received store ended without a result");
    worker.on("message", (message: FromReceivedWorker) => {
      if (message.kind === "taken") {
        this.#taken?.resolve();
        return;
      }
      if (message.kind === "built") failure = undefined;
      else if (message.reason === undefined) failure = new Error(message.text);
      else failure = new FatalError(message.reason, message.text);
      void worker.terminate();
    });
    worker.on("error", (error) => {
      failure = error;
    });
    return new Promise((resolve, reject) => {
      worker.on("exit", () => {
        this.#hasEnded = true;
        if (failure === undefined) resolve();
        else reject(failure);
      });
    });
  }
}
