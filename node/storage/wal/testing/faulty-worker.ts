// A WAL worker for tests, on a disk whose failures the test controls.

import { workerData } from "node:worker_threads";
import { type LogWorkerData, runLogLoop } from "../log-loop.ts";
import { faultyDisk } from "./faulty-disk.ts";

const data = workerData as LogWorkerData;

runLogLoop(data, faultyDisk(data.memberDir));
