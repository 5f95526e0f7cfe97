// Removes temporary files when the process exits or is interrupted.

import { constants } from "node:os";
import { setImmediate } from "node:timers/promises";
import { exitProcess } from "../exit-process.ts";

const interruptions = ["SIGINT", "SIGTERM", "SIGHUP", "SIGQUIT"] as const;
const cleanups = new Set<() => void>();

/** Calls `cleanUp` if the process exits or is interrupted before the result is disposed of. */
export function onExit(cleanUp: () => void): Disposable {
  // The listeners stay, because Node drops a signal that has arrived if its listener is removed before it runs.
  if (!process.listeners("exit").includes(runCleanups)) {
    process.on("exit", runCleanups);
    for (const signal of interruptions) process.prependListener(signal, interrupt);
  }
  cleanups.add(cleanUp);
  return { [Symbol.dispose]: () => cleanups.delete(cleanUp) };
}

/**
 * Lets a signal take effect that has arrived during synchronous work. Await it before a result is published. The first
 * turn of the event loop may already be past the phase in which it polls for signals.
 */
export async function handlePendingSignals(): Promise<void> {
  await setImmediate();
  await setImmediate();
}

function interrupt(signal: NodeJS.Signals): void {
  // A command with a listener of its own stops by itself, and needs its files until then.
  if (process.listenerCount(signal) > 1) return;
  runCleanups();
  // Unlike an exit, the signal's default action does not wait for threads, which may be blocked on a disk.
  process.off(signal, interrupt);
  process.kill(process.pid, signal);
  // The first process of a container is immune to that action.
  exitProcess(128 + constants.signals[signal]);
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
