// Verifies that the traffic checks detect the violations that they are meant to detect.
import assert from "node:assert/strict";
import { test } from "node:test";
import type { History } from "../e2e/kill/history.ts";
import { checkTraffic } from "./checks.ts";
import type { Operation, Recorded, Watched } from "./traffic.ts";

const first = { key: "a", value: "1" };
const second = { key: "b", value: "2" };

function written(kv: typeof first, revision: number): Operation {
  return { startMs: revision, writes: [kv], response: { endMs: revision + 0.5, revision } };
}

function historyOf(...pairs: readonly (typeof first)[]): History {
  return new Map(pairs.map((kv, i) => [i + 2, [{ kind: "put" as const, ...kv, lease: 0 }]]));
}

function watched(...pairs: readonly (typeof first)[]): Watched {
  return { member: "m0", events: pairs.map((kv, i) => ({ revision: i + 2, kv })) };
}

const valid: Recorded = {
  operations: [
    written(first, 2),
    { startMs: 2.6, writes: [], reads: "a", response: { endMs: 2.7, revision: 2, value: "1" } },
    written(second, 3),
  ],
  watched: [watched(first, second)],
};
const history = historyOf(first, second);

test("accepts a correct history", () => {
  checkTraffic(valid, history);
});

test("detects a watcher that received no events", () => {
  assert.throws(() => checkTraffic({ ...valid, watched: [watched()] }, history), {
    message: "the watcher of m0 saw nothing",
  });
});

test("detects a watcher that missed an event or received a wrong event", () => {
  const late: Watched = { member: "m0", events: [{ revision: 3, kv: second }] };
  assert.throws(() => checkTraffic({ ...valid, watched: [late] }, history), /the watcher of m0 saw/);
  assert.throws(
    () => checkTraffic({ ...valid, watched: [watched(first, { key: "b", value: "3" })] }, history),
    /the watcher of m0 saw/,
  );
});

test("detects a lost acknowledged write", () => {
  assert.throws(
    () => checkTraffic(valid, historyOf(first)),
    /acknowledged at 3: b=2; what is there: nothing/,
  );
});

test("detects a change that no client requested", () => {
  const recorded = { ...valid, operations: [written(first, 2)] };
  assert.throws(() => checkTraffic(recorded, history), /revision 3 was never asked for/);
});

test("detects an operation with a lower revision than an operation that completed before it started", () => {
  const stale: Operation = {
    startMs: 5,
    writes: [],
    reads: "b",
    response: { endMs: 6, revision: 2, value: undefined },
  };
  const recorded = { ...valid, operations: [...valid.operations, stale] };
  assert.throws(() => checkTraffic(recorded, history), /read of b at revision 2 began after a response at 3/);
});

test("detects a read that returns a wrong value", () => {
  const wrong: Operation = {
    startMs: 5,
    writes: [],
    reads: "b",
    response: { endMs: 6, revision: 3, value: "1" },
  };
  const recorded = { ...valid, operations: [...valid.operations, wrong] };
  assert.throws(() => checkTraffic(recorded, history), /read of b at revision 3: 1, not 2/);
});
