// A worker thread of the cluster simulator. It runs one task at a time.

import { parentPort } from "node:worker_threads";
import { assert } from "../../../node/lib/assert.ts";
import { runTask, type Task } from "./runs.ts";

assert(parentPort !== null, "a worker has a parent");
const parent = parentPort;
parent.on("message", (task: Task) => parent.postMessage(runTask(task)));
