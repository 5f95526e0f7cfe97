// Exits without a deadlock in Node's `process.exit`. Once the heap has reached its limit, V8's compiler threads wait for the main
// thread to run a GC, while `process.exit` waits for those threads, so the process hangs with its sockets open
// (github.com/nodejs/node/issues/54918). A GC just before the exit frees more memory than they can still allocate.

import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";

export function exitProcess(exitCode: number): never {
  setFlagsFromString("--expose-gc");
  const collectGarbage = runInNewContext("gc") as () => void;
  collectGarbage();
  process.exit(exitCode);
}
