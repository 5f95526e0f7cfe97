import assert from "node:assert/strict";
import { test } from "node:test";
import type { ReadAhead } from "../../lib/backend.ts";
import { noLease } from "../../lib/ids.ts";
import type { Job } from "../../lib/job.ts";
import { MemoryEngine } from "../../storage/testing/memory-engine.ts";
import { Overlay } from "../mvcc/overlay/overlay.ts";
import { Store } from "../mvcc/store.ts";
import { type JobEnd, type JobOptions, Scheduler } from "./scheduler.ts";
import { TurnClock } from "./testing/turn-clock.ts";

function setUp(readAhead?: ReadAhead) {
  const clock = new TurnClock();
  const engine = Object.assign(new MemoryEngine(), readAhead && { readAhead });
  const store = new Store(new Overlay(engine));
  for (let i = 0; i < 9; i++) {
    const txn = store.beginWrite();
    txn.put({ key: Uint8Array.of(1), value: Uint8Array.of(i), lease: noLease });
    txn.end();
  }
  store.compact(3);
  const scheduler = new Scheduler({ clock, engine }, store);
  const events: string[] = [];
  /** Starts a job of three slices, which records its slices, its closing and its end. */
  const start = (name: string, options: JobOptions = {}, job: Partial<Job> = {}) => {
    let leftCount = 3;
    const step = () => events.push(name) > 0 && --leftCount === 0;
    const close = () => void (events.at(-1) === "closed" || events.push("closed"));
    return scheduler.run({ step, close, ...job }, options, (end) => events.push(end));
  };
  return { clock, store, scheduler, events, start };
}

test("the first slice runs at once unless the job waits, and a finished job is closed and unpinned", () => {
  const { clock, store, events, start } = setUp();
  start("a");
  start("b", { waitsFirst: true });
  assert.deepEqual([events, store.pins.count], [["a"], 2]);
  clock.runDeferred();
  assert.equal(events.join(), "a,a,b,a,closed,finished,b,b,closed,finished");
  assert.equal(store.pins.count, 0);
});

test("reads take one turn per event loop iteration between them, and awaited work does not queue behind them", () => {
  const { clock, events, start } = setUp();
  for (const name of ["a", "b", "c"]) start(name);
  start("urgent", { pace: "awaited" });
  events.length = 0;
  clock.endTurn();
  assert.deepEqual(events.splice(0), ["a", "urgent"]);
  clock.endTurn();
  assert.deepEqual(events, ["b", "urgent", "closed", "finished"]);
});

test("a job pins the compact revision unless it names another, and infinity pins nothing", () => {
  const { store, start } = setUp();
  start("none", {}, { oldestRevision: Infinity });
  assert.equal(store.pins.count, 0);
  start("range", {}, { oldestRevision: 7 });
  assert.equal(store.pins.lowest(), 7);
  start("default");
  assert.equal(store.pins.lowest(), 3);
});

type Harness = ReturnType<typeof setUp> & { cancel: () => void; signal: { isCancelled: boolean } };
const interruptions: readonly [string, JobEnd, (harness: Harness) => void][] = [
  ["its owner cancels it", "canceled", ({ cancel }) => cancel()],
  ["its client cancels", "canceled", ({ signal }) => Object.assign(signal, { isCancelled: true })],
  ["the store is replaced", "storeReplaced", ({ store }) => store.restored()],
  ["a compaction needs the space", "gaveWay", ({ store }) => store.pins.demand("critical", 4)],
  ["the member stops", "stopped", ({ scheduler }) => scheduler.stop()],
];
for (const [cause, end, interrupt] of interruptions) {
  test(`a job runs no further slice, and is closed and unpinned, if ${cause}`, () => {
    const harness = setUp();
    const signal = { isCancelled: false };
    interrupt({ ...harness, signal, cancel: harness.start("a", { signal }) });
    harness.clock.runDeferred();
    assert.deepEqual([harness.events, harness.store.pins.count], [["a", "closed", end], 0]);
  });
}

test("a job gives way at the demand that it chooses, and only to a compaction that it delays", () => {
  const { store, start } = setUp();
  start("a", { givesWay: (demand) => demand === "needed" }, { oldestRevision: 5 });
  store.pins.demand("critical", 5);
  store.pins.demand("wanted", 6);
  assert.equal(store.pins.count, 1);
  store.pins.demand("needed", 6);
  assert.equal(store.pins.count, 0);
});

test("an error of a job unpins it, and is thrown unless its owner takes it", () => {
  const { store, scheduler } = setUp();
  const job = { step: () => assert.fail("broken") };
  assert.throws(() => scheduler.run(job, {}, () => {}), /broken/);
  const errors: unknown[] = [];
  scheduler.run(job, {}, assert.fail, (error) => errors.push(error));
  assert.deepEqual([errors.length, store.pins.count], [1, 0]);
});

test("a slice of a cold store waits for its records, uses only those, and does not run if the store is replaced meanwhile", () => {
  const loads: ((count: number) => void)[] = [];
  const { clock, store, events, start } = setUp({
    isNeeded: true,
    probe: () => false,
    load: (_, done) => loads.push(done),
  });
  const upcoming = () => ({ keys: Array(10).fill(Uint8Array.of(1)) });
  start("a", {}, { upcoming, step: ({ recordsMax }) => events.push(`${recordsMax} records`) < 0 });
  assert.equal(events.length, 0);
  loads.shift()?.(4);
  clock.runDeferred();
  store.restored();
  loads.shift()?.(10);
  clock.runDeferred();
  assert.deepEqual(events, ["4 records", "closed", "storeReplaced"]);
});
