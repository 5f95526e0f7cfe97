// Ends the process without the deadlock that Node has in `process.exit`. V8 compiles in threads of its own, and such a
// thread waits for the main thread to collect garbage once the heap has reached its limit. `process.exit` waits for
// these threads and collects nothing, so that the process would stay for ever, with its sockets open
// (github.com/nodejs/node/issues/54918). A collection right before leaves them more room than they can still use.

import { collectGarbage } from "./memory/garbage.ts";

export function endProcess(exitCode: number): never {
  collectGarbage();
  process.exit(exitCode);
}
