import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout as delay } from "node:timers/promises";
import { realClock } from "./real-clock.ts";

test("a timer for more than 2^31 ms does not fire before a shorter one", async () => {
  let hasFired = false;
  const timer = realClock.after(2 ** 31, () => {
    hasFired = true;
  });
  await delay(5);
  timer.cancel();
  assert.equal(hasFired, false);
});
