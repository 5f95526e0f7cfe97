// The WAL worker's thread. It calls the disk synchronously, so neither libuv's pool nor the main thread can delay it.

import { workerData } from "node:worker_threads";
import { nodeDisk, withoutSyncs } from "../disk.ts";
import { type LogWorkerData, runLogLoop } from "./log-loop.ts";

const data = workerData as LogWorkerData;
runLogLoop(data, data.syncs ? nodeDisk : withoutSyncs(nodeDisk));
