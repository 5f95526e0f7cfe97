// Exits the process without the deadlock in Node's `process.exit`. V8 compiles on background threads, and such a thread
// waits for the main thread to run a GC once the heap has reached its limit. `process.exit` waits for these threads and
// runs no GC, so the process would hang forever with its sockets open (github.com/nodejs/node/issues/54918). A GC right
// before the exit frees more heap than the threads can still use.

import { majorGc } from "./memory/garbage.ts";

export function exitProcess(exitCode: number): never {
  majorGc();
  process.exit(exitCode);
}
