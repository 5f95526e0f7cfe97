// Locates the entry modules of threads and child processes. The build does not rewrite .ts to .js in their names.

import { type Transferable, Worker } from "node:worker_threads";
import { smallYoungGeneration } from "./memory/garbage.ts";
import { readProgramFile, threadEntry } from "./program-files.ts";
import { describeTaskLimit, taskLimit } from "./task-limit.ts";
import { buildVersion, versionModuleUrl } from "./version.ts";

/**
 * Starts the thread whose entry module is `NAME-worker`, next to the caller, whose `import.meta.url` is given. Throws an
 * Error if the system has no thread to spare, or if the program's files have been removed or replaced by another release.
 */
export function startWorker<Data>(
  url: string,
  name: string,
  workerData: Data,
  transferList: Transferable[] = [],
): Worker {
  if (!hasOwnFiles())
    throw startError(name, "the program's files were removed or replaced; restart the member");
  const { entry, ...options } = threadEntry(siblingModule(url, `${name}-worker`));
  try {
    return new Worker(entry, {
      ...options,
      name,
      resourceLimits: smallYoungGeneration,
      workerData,
      transferList,
    });
  } catch (error) {
    const limit = taskLimit();
    throw startError(name, `${(error as Error).message}${limit ? `; ${describeTaskLimit(limit)}` : ""}`);
  }
}

/**
 * Calls `onFailure` if the thread fails before its first message, as it does when a module cannot be loaded. The threads
 * report disk and LMDB failures as messages, so a later error is a bug, which ends the process.
 */
export function onStartFailure(worker: Worker, name: string, onFailure: (error: Error) => void): void {
  let hasStarted = false;
  worker.once("message", () => {
    hasStarted = true;
  });
  worker.on("error", (error: Error) => {
    if (hasStarted) throw error;
    onFailure(startError(name, error.message));
  });
}

function startError(name: string, reason: string): Error {
  return new Error(`cannot start the ${name} thread: ${reason}`);
}

/** A thread of another release would get messages that it may misread. */
function hasOwnFiles(): boolean {
  try {
    return readProgramFile(new URL(versionModuleUrl)).includes(`"${buildVersion}"`);
  } catch {
    return false;
  }
}

/**
 * Returns the URL of the module `name` in the directory of the caller, whose `import.meta.url` is given. The build
 * finds such modules by their names, which end in -worker or -process, and puts each next to the module that uses it.
 */
function siblingModule(url: string, name: `${string}-worker`): URL {
  return new URL(`./${name}${url.slice(url.lastIndexOf("."))}`, url);
}
