// Builds a store from a snapshot that another member sent, in a separate thread.

import { Worker } from "node:worker_threads";
import { FatalError } from "../lib/fatal.ts";
import { smallCodeRange } from "../lib/memory/garbage.ts";
import { siblingModule } from "../lib/sibling-module.ts";
import type { ReceivedWorkerAnswer, ReceivedWorkerData } from "./received-worker.ts";

/**
 * Resolves when the generation's folder holds the whole store, on disk. Rejects with an Error when something is wrong
 * with the file. Rejects with a FatalError when the member cannot go on, because the file has data that this version
 * must not serve, or because the disk has failed.
 */
export function buildReceivedStore(data: ReceivedWorkerData): Promise<void> {
  const module = siblingModule(import.meta.url, "received-worker");
  const worker = new Worker(module, { name: "snapshot", resourceLimits: smallCodeRange, workerData: data });
  return new Promise((resolve, reject) => {
    let answer: ReceivedWorkerAnswer | undefined;
    worker.on("message", (message: ReceivedWorkerAnswer) => {
      answer = message;
      void worker.terminate();
    });
    worker.on("error", reject);
    worker.on("exit", () => {
      if (answer === undefined)
        reject(
          new Error(
            "the worker thread that builds the store from a received snapshot ended without a result",
          ),
        );
      else if (answer.ok) resolve();
      else
        reject(
          answer.reason === undefined ? new Error(answer.text) : new FatalError(answer.reason, answer.text),
        );
    });
  });
}
