// Exits the process without the deadlock in Node's `process.exit`. V8 compiles on background threads, and such a thread
// waits for the main thread to run a GC once the heap has reached its limit. `process.exit` waits for these threads and
// runs no GC, so the process would hang forever with its sockets open (github.com/nodejs/node/issues/54918). A GC right
// before the exit frees more heap than the threads can still use.

import { existsSync } from "node:fs";
import { majorGc } from "./memory/garbage.ts";
import { hostLookups } from "./net/host-lookups.ts";

const shell = "/bin/sh";

export function exitProcess(exitCode: number): never {
  majorGc();
  if (hostLookups.isBusy) process.once("exit", () => exitWithoutThreads(exitCode));
  process.exit(exitCode);
}

/**
 * Node also waits for libuv's threads, and a getaddrinfo call can take minutes. An exec ends all threads at once. Unlike
 * `_exit`, it does not need the FFI package, which the operator's image lacks.
 */
function exitWithoutThreads(exitCode: number): void {
  if (existsSync(shell)) process.execve?.(shell, [shell, "-c", `exit ${exitCode}`], {});
}
