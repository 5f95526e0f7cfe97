import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { Deadlines } from "./deadlines.ts";

function harness(t: TestContext) {
  let nowMs = 0;
  t.mock.timers.enable({ apis: ["setTimeout"] });
  t.mock.method(performance, "now", () => nowMs);
  const timers = t.mock.method(globalThis, "setTimeout");
  const deadlines = new Deadlines();
  const ended: string[] = [];
  return {
    deadlines,
    ended,
    timerCount: () => timers.mock.callCount(),
    add(deadlineMs: number) {
      const call = { deadlineMs, onDeadline: () => void ended.push(`${deadlineMs} at ${nowMs}`) };
      deadlines.add(call);
      return call;
    },
    passUntil(timeMs: number) {
      while (nowMs < timeMs) {
        nowMs++;
        t.mock.timers.tick(1);
      }
    },
  };
}

test("calls expire at their deadlines regardless of insertion order, and a finished call does not expire", (t) => {
  const { deadlines, ended, add, passUntil } = harness(t);
  const calls = [70_000, 1e15, 300, 100, 102, 200].map(add);
  for (const call of calls.slice(-1)) deadlines.delete(call);
  passUntil(71_000);
  assert.deepEqual(ended, ["100 at 100", "102 at 105", "300 at 300", "70000 at 70000"]);
});

test("calls that finish before their deadlines share one timer", (t) => {
  const { deadlines, ended, add, passUntil, timerCount } = harness(t);
  for (let nowMs = 0; nowMs < 10_000; nowMs += 10) {
    const call = add(nowMs + 30_000);
    passUntil(nowMs + 10);
    deadlines.delete(call);
  }
  passUntil(50_000);
  assert.deepEqual({ ended, timers: timerCount() }, { ended: [], timers: 1 });
});
