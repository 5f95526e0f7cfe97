import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { realClock } from "./real-clock.ts";

/** Returns a function that advances the time, and the list of delays that Node's timers were given. */
function mockTime(t: TestContext, startMs: number) {
  let nowMs = startMs;
  t.mock.timers.enable({ apis: ["setTimeout"] });
  t.mock.method(performance, "now", () => nowMs);
  const timers = t.mock.method(globalThis, "setTimeout");
  return {
    advance(ms: number): void {
      for (let i = 0; i < ms; i++) {
        nowMs++;
        t.mock.timers.tick(1);
      }
    },
    delays: () => timers.mock.calls.map((call) => call.arguments[1]),
  };
}

test("periodic timers that started at different times share one timer of Node", (t) => {
  const { advance, delays } = mockTime(t, 1_010);
  const seen: string[] = [];
  const start = (name: string, periodMs: number) =>
    realClock.after(periodMs, () => seen.push(`${name} ${performance.now()}`), "periodic");
  start("slow", 200);
  advance(120);
  start("fast", 100);
  advance(100);
  assert.deepEqual(seen, ["slow 1200", "fast 1200"]);
  assert.deepEqual(delays(), [190]);
});

test("a periodic timer that Node runs slightly early does not run twice for one tick", (t) => {
  const { advance, delays } = mockTime(t, 2_099.5);
  realClock.after(100, () => {}, "periodic");
  assert.deepEqual(delays(), [101]);
  advance(101);
});

test("cancelling a periodic timer leaves the others of its tick, also during that tick", (t) => {
  const { advance } = mockTime(t, 3_010);
  const seen: string[] = [];
  realClock.after(100, assert.fail, "periodic").cancel();
  realClock.after(100, () => second.cancel(), "periodic");
  const second = realClock.after(100, assert.fail, "periodic");
  realClock.after(100, () => seen.push("third"), "periodic");
  advance(100);
  assert.deepEqual(seen, ["third"]);
});
