// A pool of worker threads, each of which runs one task at a time.

import { isMainThread, parentPort, Worker } from "node:worker_threads";
import { runTask, type Task, type TaskResult } from "./runs.ts";

/** Calls `onResult` as each task finishes. Rejects when a worker fails. */
export async function runTasks(
  tasks: readonly Task[],
  workers: number,
  onResult: (result: TaskResult) => void,
): Promise<void> {
  let next = 0;
  const work = (): Promise<void> =>
    new Promise((resolve, reject) => {
      const worker = new Worker(new URL(import.meta.url));
      const dispatch = (): void => {
        const task = tasks[next++];
        if (task === undefined) void worker.terminate().then(() => resolve());
        else worker.postMessage(task);
      };
      worker.on("error", reject);
      worker.on("message", (result: TaskResult) => {
        onResult(result);
        dispatch();
      });
      dispatch();
    });
  await Promise.all(Array.from({ length: workers }, work));
}

if (!isMainThread) parentPort?.on("message", (task: Task) => parentPort?.postMessage(runTask(task)));
