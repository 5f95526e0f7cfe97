// What a signal does to a command: it stops the work that must undo something, or else removes the temporary files and ends
// the process.

import { constants } from "node:os";
import { setImmediate } from "node:timers/promises";
import { exitProcess } from "./exit-process.ts";

const interruptions = ["SIGINT", "SIGTERM", "SIGHUP", "SIGQUIT"] as const;
const cleanups = new Set<() => void>();
const stops = new Set<AbortController>();

export class InterruptedError extends Error {
  /** What a shell reports for a program that the signal has ended. */
  readonly exitCode: number;

  constructor(signal: NodeJS.Signals) {
    super(`the command was interrupted by ${signal}`);
    this.exitCode = 128 + constants.signals[signal];
  }
}

/** Calls `cleanUp` if the process exits or is interrupted before the result is disposed of. */
export function onExit(cleanUp: () => void): Disposable {
  listen();
  cleanups.add(cleanUp);
  return { [Symbol.dispose]: () => cleanups.delete(cleanUp) };
}

/**
 * Runs `work`. A signal aborts `stop`, and makes this reject with an InterruptedError when the work has ended. A second signal
 * ends the process at once.
 */
export async function untilInterrupted<T>(stop: AbortController, work: () => Promise<T>): Promise<T> {
  listen();
  stops.add(stop);
  return work().finally(() => {
    stops.delete(stop);
    stop.signal.throwIfAborted();
  });
}

/**
 * Lets a signal take effect that has arrived during synchronous work. Await it before a result is published. The first
 * turn of the event loop may already be past the phase in which it polls for signals.
 */
export async function handlePendingSignals(): Promise<void> {
  await setImmediate();
  await setImmediate();
}

/** The listeners stay, because Node drops a signal that has arrived if its listener is removed before it runs. */
function listen(): void {
  if (process.listeners("exit").includes(runCleanups)) return;
  process.on("exit", runCleanups);
  for (const signal of interruptions) process.prependListener(signal, interrupt);
}

function interrupt(signal: NodeJS.Signals): void {
  const error = new InterruptedError(signal);
  if (stops.size > 0) {
    for (const stop of stops) stop.abort(error);
    stops.clear();
    return;
  }
  // A server has a listener of its own. It stops by itself, and needs its files until then.
  if (process.listenerCount(signal) > 1) return;
  runCleanups();
  // Unlike an exit, the signal's default action does not wait for threads, which may be blocked on a disk.
  process.off(signal, interrupt);
  process.kill(process.pid, signal);
  // The first process of a container is immune to that action.
  exitProcess(error.exitCode);
}

function runCleanups(): void {
  for (const cleanUp of [...cleanups].reverse()) {
    try {
      cleanUp();
    } catch (error) {
      console.error(`Warning: cannot remove temporary files: ${(error as Error).message}`);
    }
  }
  cleanups.clear();
}
