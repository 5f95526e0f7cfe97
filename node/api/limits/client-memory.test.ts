import assert from "node:assert/strict";
import { test } from "node:test";
import { type CallPool, ClientMemory, leaseCountMaxOf } from "./client-memory.ts";

const callBytes = 8 * 1024;
const budgetBytes = 1600 * callBytes;

function setUp(freeBytes = Infinity) {
  const state = { hub: { watcherBytes: 0 }, lessor: { size: 0 } };
  return { ...state, memory: new ClientMemory({ budgetBytes, freeBytes }, state) };
}

/** Opens calls until one is rejected, and returns their number. */
function fill(pool: CallPool, holder = { heldBytes: 0 }): number {
  let count = 0;
  assert.throws(
    () => {
      for (; count < 10_000; count++) pool.take(holder, callBytes);
    },
    { code: "ResourceExhausted" },
  );
  return count;
}

test("clients that leak streams leave a fifth to those with few, and get back what they release", () => {
  const { memory } = setUp();
  const leaker = { heldBytes: 0 };
  assert.equal(fill(memory.streams, leaker), 1280);
  assert.deepEqual([fill(memory.streams), fill(memory.streams)], [16, 16]);
  memory.streams.release(leaker, leaker.heldBytes);
  assert.equal(fill(memory.streams, leaker), 1280 - 32);
});

test("leases take at most half of the budget, and half of the memory beside it", () => {
  const countsMax = [4, 1.25].map((factor) =>
    leaseCountMaxOf({ budgetBytes, freeBytes: factor * budgetBytes }),
  );
  assert.deepEqual(countsMax, [51_200, 12_800]);
});

test("any number of leases leaves half of the budget to watchers and streams", () => {
  const { memory, lessor } = setUp();
  lessor.size = 5_000_000;
  assert.equal(memory.watcherBytesMax, budgetBytes / 2);
  assert.equal(fill(memory.streams), 640);
});

test("watchers that have used up the budget lock out no stream or request", () => {
  const { memory, hub } = setUp();
  hub.watcherBytes = budgetBytes;
  assert.deepEqual([fill(memory.streams), fill(memory.requests)], [80, 213]);
});

test("watchers and other streams leave space for renewals", () => {
  const { memory, hub } = setUp();
  for (let i = 0; i < 100; i++) fill(memory.streams);
  hub.watcherBytes = memory.watcherBytesMax;
  assert.deepEqual([fill(memory.streams), fill(memory.vitalStreams)], [0, 80]);
});

test("connections shrink the budget once they have used the memory beside it", () => {
  const { memory } = setUp(2 * budgetBytes);
  memory.connectionBytes = budgetBytes / 2;
  assert.equal(memory.watcherBytesMax, budgetBytes);
  memory.connectionBytes = budgetBytes;
  assert.equal(memory.watcherBytesMax, budgetBytes / 2);
});

test("watchers leave space for connections, and both leave space for the leases that other members grant", () => {
  const freeBytes = 1.5 * budgetBytes;
  const { memory, hub, lessor } = setUp(freeBytes);
  hub.watcherBytes = memory.watcherBytesMax;
  memory.connectionBytes = memory.connectionBytesMax;
  lessor.size = leaseCountMaxOf({ budgetBytes, freeBytes });
  assert.equal(memory.connectionBytesMax, budgetBytes / 4);
  assert.equal(hub.watcherBytes + memory.connectionBytes + 128 * lessor.size, freeBytes);
});

test("requests in flight are bounded, and take nothing from the others", () => {
  const { memory } = setUp();
  assert.equal(fill(memory.requests), 640);
  assert.equal(memory.watcherBytesMax, budgetBytes);
});
