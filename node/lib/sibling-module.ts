// Locates the entry modules of threads and child processes. The build does not rewrite .ts to .js in their names.

import { type Transferable, Worker } from "node:worker_threads";
import { smallYoungGeneration } from "./memory/garbage.ts";

/** Starts the thread whose entry module is `NAME-worker`, next to the caller, whose `import.meta.url` is given. */
export function startWorker<Data>(
  url: string,
  name: string,
  workerData: Data,
  transferList: Transferable[] = [],
): Worker {
  return new Worker(siblingModule(url, `${name}-worker`), {
    name,
    resourceLimits: smallYoungGeneration,
    workerData,
    transferList,
  });
}

/**
 * Returns the URL of the module `name` in the directory of the caller, whose `import.meta.url` is given. The build
 * finds such modules by their names, which end in -worker or -process, and puts each next to the module that uses it.
 */
export function siblingModule(url: string, name: `${string}-worker` | `${string}-process`): URL {
  return new URL(`./${name}${url.slice(url.lastIndexOf("."))}`, url);
}
