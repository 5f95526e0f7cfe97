import assert from "node:assert/strict";
import { test } from "node:test";
import { AnswerMemory } from "./answer-memory.ts";
import type { Answer } from "./call.ts";
import { FakeCall, TurnClock } from "./testing/member.ts";
import { WaitingForRoom } from "./waiting-for-room.ts";

/** A memory of 100 bytes, of which another response has 60. */
function rig() {
  const clock = new TurnClock();
  const memory = new AnswerMemory(100, 100);
  const waiting = new WaitingForRoom(clock, { encoded: memory, objects: new AnswerMemory(1, 1) });
  const other = memory.open();
  other.hold(60);
  const outcomes: string[] = [];
  const run = (attempt: (answer: Answer<string>) => void, requestBytes = 0): void =>
    waiting.run(
      { call: new FakeCall(), attempt, requestBytes: () => requestBytes },
      { succeed: (text) => outcomes.push(text), fail: (error) => outcomes.push((error as Error).message) },
    );
  /** Returns an attempt that needs so many bytes for a moment. */
  const needing = (bytes: number) => (answer: Answer<string>) => {
    const share = memory.open();
    share.hold(bytes);
    share.release();
    answer.succeed(`${bytes} bytes`);
  };
  return { clock, other, outcomes, run, needing };
}

const refusal = "etcdserver: too many requests";

test("a call that fits is answered while others wait, and those beyond the bound are refused", async () => {
  const { clock, other, outcomes, run, needing } = rig();
  for (const bytes of [50, 51, 52, 10]) run(needing(bytes), 2 * 1024 * 1024);
  assert.deepEqual(outcomes, [refusal, "10 bytes"]);
  other.release();
  await clock.settle();
  assert.deepEqual(outcomes.slice(2), ["50 bytes", "51 bytes"]);
  assert.equal(clock.timers.size, 0);
});

test("a call that has its turn when the patience ends is refused only if that attempt lacks room, too", async () => {
  for (const [bytes, outcome] of [
    [50, "50 bytes"],
    [90, refusal],
  ] as const) {
    const { clock, other, outcomes, run, needing } = rig();
    const needs = [50, bytes];
    run((answer) => needing(needs.shift() ?? 0)(answer));
    other.hold(20);
    for (const { fn } of [...clock.timers]) fn();
    assert.deepEqual(outcomes, []);
    await clock.settle();
    assert.deepEqual(outcomes, [outcome]);
  }
});
