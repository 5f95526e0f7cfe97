import assert from "node:assert/strict";
import { test } from "node:test";
import type { Clock } from "../../lib/clock.ts";
import { silentMetrics } from "../../lib/silent-metrics.ts";
import { MemoryEngine } from "../../storage/testing/memory-engine.ts";
import { Overlay } from "../mvcc/overlay/overlay.ts";
import { Store } from "../mvcc/store.ts";
import { RecentUsage } from "../usage/recent-usage.ts";
import type { WatchHub } from "../watch/watch-hub.ts";
import { Background } from "./background.ts";
import { Scheduler } from "./scheduler.ts";

test("unsynced watchers are synced at most once per event loop iteration, however often a sync is requested", () => {
  let timers: (() => void)[] = [];
  let deferred: (() => void)[] = [];
  const clock: Clock = {
    nowMs: () => 0,
    after: (_ms, fn) => {
      timers.push(fn);
      return { cancel() {} };
    },
    defer: (fn) => void deferred.push(fn),
  };
  let steps = 0;
  const hub = {
    eventCount: 0,
    tick() {},
    syncStep() {
      steps++;
      return false;
    },
  };
  const engine = new MemoryEngine();
  const store = new Store(new Overlay(engine));
  const background = new Background(
    { clock, metrics: silentMetrics },
    {
      usage: new RecentUsage(0),
      store,
      scheduler: new Scheduler({ clock, engine }, store),
      hub: hub as unknown as WatchHub,
      maintenance: { limitsHistory: false },
      loop: { isRunning: true },
    },
  );
  background.start();
  const turns = 50;
  for (let turn = 0; turn < turns; turn++) {
    background.onSyncWanted();
    const due = [...timers, ...deferred];
    timers = [];
    deferred = [];
    for (const fn of due) fn();
  }
  assert.ok(steps >= turns / 2 && steps <= turns, `${steps} steps in ${turns} turns`);
});
