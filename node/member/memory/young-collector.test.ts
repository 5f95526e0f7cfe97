import assert from "node:assert/strict";
import { test } from "node:test";
import { ManualClock } from "../../api/testing/member.ts";
import { mebibyte } from "../../lib/memory/memory-limit.ts";
import { YoungCollector } from "./young-collector.ts";

/** Lets a heap grow by so many MiB a second for ten seconds. */
function run({ dropped = 0, kept = 0, objects = 0, isBusy = true }) {
  const clock = new ManualClock();
  const heap = { dropped: 0, kept: 0, objects: 0 };
  const seen = { checks: 0, collections: 0, mostDropped: 0 };
  const collector = new YoungCollector(clock, {
    bufferBytes: () => (heap.dropped + heap.kept) * mebibyte,
    youngBytes: () => heap.objects * mebibyte,
    isBusy: () => isBusy,
    collect() {
      seen.collections++;
      heap.dropped = heap.objects = 0;
    },
  });
  let nowMs = 0;
  for (const timer of clock.timers) {
    clock.timers.delete(timer);
    nowMs += timer.delayMs;
    heap.dropped += (dropped * timer.delayMs) / 1000;
    heap.kept += (kept * timer.delayMs) / 1000;
    heap.objects += (objects * timer.delayMs) / 1000;
    if (seen.checks++ > 0) seen.mostDropped = Math.max(seen.mostDropped, heap.dropped);
    timer.fn();
    if (nowMs >= 10_000) collector.stop();
  }
  return seen;
}

test("dropped buffers do not pile up in a busy member, however fast they come", () => {
  for (const dropped of [10, 100, 1_000])
    assert.ok(run({ dropped }).mostDropped <= 12, `${dropped} MiB a second`);
});

test("buffers that stay in use are no reason to collect again", () => {
  assert.ok(run({ kept: 8 }).collections <= 10);
});

test("objects are collected early only while there is time to spare", () => {
  assert.equal(run({ objects: 20, dropped: 10 }).collections, 0);
  assert.equal(run({ objects: 20, isBusy: false }).collections, 40);
});

test("an idle member is checked seldom, and never collected", () => {
  assert.deepEqual(run({ isBusy: false }), { checks: 52, collections: 0, mostDropped: 0 });
});
