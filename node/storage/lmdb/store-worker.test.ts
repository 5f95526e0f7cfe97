import assert from "node:assert/strict";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { test } from "node:test";
import { Worker } from "node:worker_threads";
import { scratchDir } from "../../lib/testing/scratch.ts";
import { ExitLock } from "./exit-lock.ts";
import type { StoreWorkerData, ToStoreWorker } from "./store-worker.ts";

test("a failed worker does not block a process exit that began for another reason", async (t) => {
  const file = `${scratchDir(t)}/file`;
  writeFileSync(file, "");
  const lock = new ExitLock();
  const workerData: StoreWorkerData = { memberPath: file, lockMemory: lock.memory, syncs: true };
  const worker = new Worker(new URL("./store-worker.ts", import.meta.url), { workerData });
  t.after(() => worker.terminate());
  worker.postMessage({ id: 1, request: { kind: "open", dir: `${file}/store` } } satisfies ToStoreWorker);
  const [{ kind }] = await once(worker, "message");
  assert.equal(kind, "failed");
  assert.ok(lock.take(), "the lock is free");
});
