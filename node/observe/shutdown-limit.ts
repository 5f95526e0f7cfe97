// Enforces a timeout on shutdown. Everything that a member has acknowledged is in its WAL, so it may exit at any
// moment.

import { constants } from "node:os";
import { systemFunction } from "../lib/system-library.ts";

/**
 * Calls `onTimeout` if the process still runs after `seconds`. A timer cannot fire while the main thread is blocked,
 * for example waiting for a thread at exit, so the kernel kills the process with SIGALRM after 1.25 times `seconds`.
 */
export function limitShutdown(seconds: number, onTimeout: (error: Error) => void): void {
  setTimeout(() => onTimeout(new Error(`the shutdown did not finish within ${seconds} s`)), seconds * 1000);
  // Without the optional FFI package, only the timer bounds the shutdown.
  const defaultAction = null;
  systemFunction("void *signal(int, void *)")?.(constants.signals.SIGALRM, defaultAction);
  systemFunction("unsigned int alarm(unsigned int)")?.(Math.ceil(seconds * 1.25));
}
