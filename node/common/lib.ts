// The parts of node/lib that the operator uses too.

export { assert, must, never } from "../lib/assert.ts";
export { type BackoffOptions, backoffMs } from "../lib/backoff.ts";
export { exitProcess } from "../lib/exit-process.ts";
export { installLookup } from "../lib/net/lookup.ts";
export { plainLine } from "../lib/text/plain-text.ts";
export { shellWord } from "../lib/text/shell-word.ts";
export { decodeText, readTextFile } from "../lib/text/text-file.ts";
export { memberPoolThreads, startThreadPool } from "../lib/thread-pool.ts";
