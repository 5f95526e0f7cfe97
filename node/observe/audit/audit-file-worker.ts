// The thread that writes the audit log's file; see file-destination.ts.

import { parentPort, workerData } from "node:worker_threads";
import type { Batch, FileWorkerData } from "./file-destination.ts";
import { LineFile } from "./line-file.ts";

const { target, ring, port } = workerData as FileWorkerData;
const file = new LineFile(target);
parentPort?.postMessage(file.open());
port.on("message", ({ start, end }: Batch) => port.postMessage(file.write(ring.subarray(start, end))));
