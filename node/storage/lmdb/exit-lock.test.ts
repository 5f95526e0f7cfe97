import assert from "node:assert/strict";
import { once } from "node:events";
import { test } from "node:test";
import { Worker } from "node:worker_threads";
import { ExitLock } from "./exit-lock.ts";

const workerSource = `
  const { workerData } = require("node:worker_threads");
  const steps = new Int32Array(workerData.steps);
  import(workerData.module).then(({ ExitLock }) => {
    const lock = new ExitLock(workerData.memory);
    Atomics.wait(steps, 1, 0, 50);
    Atomics.store(steps, 0, 1);
    lock.release();
  });
`;

test("process exit waits until the worker releases the lock, and the lock cannot be acquired afterwards", async () => {
  const lock = new ExitLock();
  const steps = new Int32Array(new SharedArrayBuffer(8));
  const worker = new Worker(workerSource, {
    eval: true,
    workerData: {
      module: new URL("./exit-lock.ts", import.meta.url).href,
      memory: lock.memory,
      steps: steps.buffer,
    },
  });
  lock.end(20_000);
  assert.equal(Atomics.load(steps, 0), 1);
  assert.equal(lock.take(), false);
  await once(worker, "exit");
});

test("the lock has one holder at a time", () => {
  const lock = new ExitLock();
  assert.equal(lock.take(), false);
  lock.release();
  assert.equal(lock.take(), true);
  assert.equal(lock.take(), false);
});

test("process exit waits for the lock no longer than the timeout", () => {
  const lock = new ExitLock();
  lock.end(1);
  lock.release();
  lock.end(1);
  assert.equal(lock.take(), false);
});
