// Builds a store from the bbolt file that another member has sent, in a separate thread.

import { FatalError } from "../../lib/fatal.ts";
import { startWorker } from "../../lib/sibling-module.ts";
import type { FromReceivedWorker, ReceivedWorkerData } from "./received-worker.ts";

/**
 * Resolves when the complete store is on disk in the generation's directory. Rejects with an Error when the snapshot is
 * invalid. Rejects with a FatalError when the member cannot continue, because the snapshot has data that this version
 * must not serve, or because the disk has failed. The thread has exited by then.
 */
export function buildReceivedStore(workerData: ReceivedWorkerData): Promise<void> {
  const worker = startWorker(import.meta.url, "received", workerData);
  let failure: unknown = new Error("the thread that builds a received store ended without a result");
  worker.on("message", (message: FromReceivedWorker) => {
    if (message.kind === "built") failure = undefined;
    else if (message.reason === undefined) failure = new Error(message.text);
    else failure = new FatalError(message.reason, message.text);
    void worker.terminate();
  });
  worker.on("error", (error) => {
    failure = error;
  });
  return new Promise((resolve, reject) => {
    worker.on("exit", () => (failure === undefined ? resolve() : reject(failure)));
  });
}
