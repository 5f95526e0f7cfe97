import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { Slots } from "./slots.ts";

test("requests above the concurrency limit wait in order, leave the queue when cancelled, and are rejected when the queue is full", async () => {
  const slots = new Slots({ runningMax: 2, waitingMax: 64 });
  const cancels: (() => void)[] = [];
  const releases = new Map<number, () => void>();
  const errors = new Map<number, string>();
  for (let i = 0; i < 67; i++) {
    slots.take({ onCancel: (cancel) => (cancels[i] = cancel) }).then(
      (release) => releases.set(i, release),
      (error: Error) => errors.set(i, error.message),
    );
  }
  await turn();
  assert.deepEqual([...releases.keys()], [0, 1]);
  cancels[2]?.();
  releases.get(1)?.();
  await turn();
  // A call that is cancelled while it runs keeps its slot until it releases it.
  cancels[3]?.();
  await turn();
  assert.deepEqual([...releases.keys()], [0, 1, 3]);
  assert.deepEqual([...errors.keys()], [66, 2]);
  assert.match(errors.get(66) ?? "", /too many requests/);
});
