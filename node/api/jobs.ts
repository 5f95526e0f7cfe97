// Adapts the scheduler's tasks to promises and ApiErrors, for responses whose client decides when the next slice runs.

import type { JobEnd, Task } from "../core/replica/scheduler.ts";
import { type ApiError, apiError, endedForSpace } from "./errors.ts";

/** Runs one slice, and resolves to true if the job is finished. Rejects with the job's error, or with an ApiError. */
export function nextSlice(task: Task): Promise<boolean> {
  return new Promise((resolve, reject) => {
    task.slice(
      (end) => (end && end !== "finished" ? reject(jobError(end)) : resolve(end === "finished")),
      reject,
    );
  });
}

/** Throws an ApiError if the task was interrupted, so that what it has pinned may be gone. */
export function checkTask(task: Task): void {
  const end = task.interruption();
  if (end !== undefined) throw jobError(end);
}

/** Returns the error for a job that has not finished. A client retries if the store was replaced or needed its space. */
export function jobError(end: JobEnd): ApiError {
  if (end === "gaveWay") return endedForSpace();
  return apiError(end === "storeReplaced" ? "leaderChanged" : end === "stopped" ? "stopped" : "canceled");
}
