// Lets a command undo its unfinished requests to a storage before SIGINT or SIGTERM ends it.

import { constants } from "node:os";

export class InterruptedError extends Error {
  /** What a shell reports for a program that the signal has ended. */
  readonly exitCode: number;

  constructor(signal: NodeJS.Signals) {
    super(`the command was interrupted by ${signal}`);
    this.exitCode = 128 + constants.signals[signal];
  }
}

/**
 * Runs `work`. A signal aborts `stop`, and makes this reject with an InterruptedError when the work has ended. A second signal
 * ends the process at once.
 */
export async function untilInterrupted<T>(stop: AbortController, work: () => Promise<T>): Promise<T> {
  const stopListening = () => process.off("SIGINT", interrupt).off("SIGTERM", interrupt);
  const interrupt = (signal: NodeJS.Signals) => {
    stopListening();
    stop.abort(new InterruptedError(signal));
  };
  process.on("SIGINT", interrupt).on("SIGTERM", interrupt);
  return work().finally(() => {
    stopListening();
    stop.signal.throwIfAborted();
  });
}
