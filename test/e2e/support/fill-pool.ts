// Loaded into a member with `--import`. On SIGWINCH it blocks all of libuv's threads, as a hung disk would, until a
// writer opens the named pipe in POOL_FIFO.

import { open } from "node:fs";
import { isMainThread } from "node:worker_threads";

const poolThreads = 4;

if (isMainThread) {
  process.on("SIGWINCH", () => {
    for (let i = 0; i < poolThreads; i++) open(process.env["POOL_FIFO"] as string, "r", () => {});
    console.log("the pool is blocked");
  });
}
