import assert from "node:assert/strict";
import { test } from "node:test";
import { ApiError } from "./errors.ts";
import type { MemberApi } from "./member-api.ts";
import { FakeCall, memberApiOf, TurnClock } from "./testing/member.ts";

function setUp(): { readonly api: MemberApi; readonly clock: TurnClock } {
  const clock = new TurnClock();
  return { clock, api: memberApiOf({}, clock) };
}

test("concurrent long reads run round-robin, one slice per event loop iteration", async () => {
  const { api, clock } = setUp();
  const call = new FakeCall();
  const steps: string[] = [];
  const read = (name: string): Promise<void> => {
    let left = 3;
    const step = (): boolean => {
      steps.push(name);
      return --left === 0;
    };
    return api.run({ step }, call);
  };
  const reads = Promise.all(["a", "b", "c"].map(read));
  assert.deepEqual(steps, ["a", "b", "c"]);
  for (let turn = 1; turn <= 6; turn++) {
    await clock.turn();
    assert.equal(steps.length, 3 + turn);
  }
  await reads;
  assert.deepEqual(steps.slice(3), ["a", "b", "c", "a", "b", "c"]);
});

test("a long read stops when its client cancels", async () => {
  const { api, clock } = setUp();
  const call = new FakeCall();
  let count = 0;
  const read = api.run({ step: () => ++count < 0 }, call);
  const ended = assert.rejects(read, (error) => error instanceof ApiError && error.code === "Canceled");
  await clock.turn();
  call.cancel();
  await clock.turn();
  await ended;
  assert.equal(count, 2);
});
