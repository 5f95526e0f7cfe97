// Exits the process without the deadlock in Node's `process.exit`. V8 compiles on background threads, and such a thread
// waits for the main thread to run a GC once the heap has reached its limit. `process.exit` waits for these threads and
// runs no GC, so the process would hang forever with its sockets open (github.com/nodejs/node/issues/54918). A GC right
// before the exit frees more heap than the threads can still use.

import { accessSync, constants } from "node:fs";
import { majorGc } from "./memory/garbage.ts";
import { hostLookups } from "./net/host-lookups.ts";
import { systemFunction } from "./system-library.ts";

const shell = "/bin/sh";

export function exitProcess(exitCode: number): never {
  majorGc();
  if (hostLookups.isBusy) process.once("exit", () => exitWithoutThreads(exitCode));
  process.exit(exitCode);
}

/**
 * Node also waits for libuv's threads, and a getaddrinfo call can take minutes. `_exit` ends all threads at once. So does an
 * exec, for programs without the FFI package, such as the operator. Without either, the exit waits for the lookup.
 */
function exitWithoutThreads(exitCode: number): void {
  systemFunction("void _exit(int)")?.(exitCode);
  if (isExecutable(shell)) process.execve?.(shell, [shell, "-c", `exit ${exitCode}`], {});
}

/** Node aborts if an exec fails. */
function isExecutable(path: string): boolean {
  try {
    accessSync(path, constants.X_OK);
    return true;
  } catch {
    return false;
  }
}
