import assert from "node:assert/strict";
import { test } from "node:test";
import { LongCalls } from "./long-calls.ts";

/** A call that the test completes by hand. */
function controlled(): { call: () => Promise<void>; started: () => number; end: (error?: Error) => void } {
  let count = 0;
  let finish: (error?: Error) => void = () => {};
  const call = () => {
    count++;
    return new Promise<void>((resolve, reject) => {
      finish = (error) => (error === undefined ? resolve() : reject(error));
    });
  };
  return { call, started: () => count, end: (error) => finish(error) };
}

const longWaitMs = 60_000;

test("does not start a long-running request again while it is in progress, and reports when it completes", async () => {
  const calls = new LongCalls(1);
  const { call, started, end } = controlled();
  assert.deepEqual(await calls.joinOrStart("a", call), { isOver: false });
  assert.deepEqual(await calls.joinOrStart("a", call), { isOver: false });
  assert.equal(started(), 1);
  end();
  assert.deepEqual(await calls.joinOrStart("a", call), { isOver: true });
  assert.equal(started(), 1);
});

test("reports a request's completion only once, and then starts a new request for the same key", async () => {
  const calls = new LongCalls(longWaitMs);
  let count = 0;
  const call = async () => {
    count++;
  };
  assert.deepEqual(await calls.joinOrStart("a", call), { isOver: true });
  assert.deepEqual(await calls.joinOrStart("a", call), { isOver: true });
  assert.equal(count, 2);
});

test("reports the error of a failed request without affecting requests with other keys", async () => {
  const calls = new LongCalls(1);
  const { call, end } = controlled();
  assert.deepEqual(await calls.joinOrStart("a", call), { isOver: false });
  assert.deepEqual(await calls.joinOrStart("b", async () => {}), { isOver: true });
  const error = new Error("no space");
  end(error);
  assert.deepEqual(await calls.joinOrStart("a", call), { isOver: true, error });
});
