import assert from "node:assert/strict";
import { test } from "node:test";
import type { Clock } from "../../lib/clock.ts";
import { mebibyte } from "../../lib/memory-limit.ts";
import { MemoryPolicy } from "./memory-policy.ts";

/** Sizes are in MiB, and `dropped`, `kept` and `objects` in MiB a second. */
const idle = {
  seconds: 10,
  limit: 4096,
  dropped: 0,
  kept: 0,
  objects: 0,
  youngResident: 1,
  heap: 0,
  buffers: 0,
  /** The utilization of the main thread in each second. */
  busy: (_second: number) => 0,
  /** The second at which allocation ends. */
  loadSeconds: Infinity,
  arePagesUrgent: (_second: number) => false,
  startsThread: false,
};
const fullLoad = { busy: () => 1 };

/** Runs the policy on a simulated heap. Returns the seconds at which each action happened. */
function run(changes: Partial<typeof idle>) {
  const load = { ...idle, ...changes };
  const heap = { dropped: 0, kept: load.buffers, objects: 0 };
  const seen = { check: [], young: [], all: [], trim: [], pages: [], cap: [], spacing: [] } as Record<
    "check" | "young" | "all" | "trim" | "pages" | "cap" | "spacing",
    number[]
  >;
  const growths = new Set<string>();
  const timers = new Set<{ readonly delayMs: number; readonly fn: () => void }>();
  const threadListeners = new Set<() => void>();
  let [nowMs, busyMs, mostDropped] = [0, 0, 0];
  const note = (action: keyof typeof seen) => void seen[action].push(nowMs / 1000);
  const clock: Clock = {
    nowMs: () => nowMs,
    after(delayMs, fn) {
      const timer = { delayMs, fn };
      assert.equal(timers.add(timer).size, 1, "there is one timer");
      return { cancel: () => timers.delete(timer) };
    },
    defer() {},
  };
  const policy = new MemoryPolicy(clock, {
    limitBytes: load.limit * mebibyte,
    busyMs: () => busyMs,
    heapBytes: () => load.heap * mebibyte,
    bufferBytes: () => (heap.dropped + heap.kept) * mebibyte,
    young: () => ({ residentBytes: load.youngResident * mebibyte, usedBytes: heap.objects * mebibyte }),
    minorGc() {
      note("young");
      heap.dropped = heap.objects = 0;
    },
    aggressiveGc: () => note("all"),
    capGarbage: () => note("cap") ?? false,
    setHeapGrowth: (growth) => note("spacing") ?? void growths.add(growth),
    limitYoungGeneration() {},
    returnFreedMemory: () => note("trim"),
    unmapLargeBuffers() {},
    onThreadStart(listener) {
      threadListeners.add(listener);
      return () => threadListeners.delete(listener);
    },
    dropStorePages: () => note("pages") ?? load.arePagesUrgent(nowMs / 1000),
  });
  if (load.startsThread) for (const listener of threadListeners) listener();
  for (const timer of timers) {
    timers.delete(timer);
    busyMs += timer.delayMs * load.busy(nowMs / 1000);
    nowMs += timer.delayMs;
    for (const part of ["dropped", "kept", "objects"] as const)
      heap[part] += nowMs > load.loadSeconds * 1000 ? 0 : (load[part] * timer.delayMs) / 1000;
    if (seen.check.length > 0) mostDropped = Math.max(mostDropped, heap.dropped);
    note("check");
    timer.fn();
    if (nowMs >= load.seconds * 1000) policy.stop();
  }
  assert.equal(threadListeners.size, 0);
  return { ...seen, mostDropped, growths };
}

const shrinksOf = (changes: Partial<typeof idle>): number[] =>
  run({ seconds: 700, youngResident: 50, ...changes }).all.map(Math.floor);

test("unreferenced buffers stay bounded in a busy member, at any allocation rate", () => {
  for (const dropped of [10, 100, 1_000])
    assert.ok(run({ ...fullLoad, dropped }).mostDropped <= 12, `${dropped} MiB a second`);
});

test("live buffers do not trigger repeated minor GCs", () => {
  assert.ok(run({ ...fullLoad, kept: 8 }).young.length <= 10);
});

test("object allocation triggers an early minor GC only while the member is not busy", () => {
  assert.equal(run({ ...fullLoad, objects: 20, dropped: 10 }).young.length, 0);
  assert.equal(run({ objects: 20 }).young.length, 33);
});

test("an idle member checks its memory twice per second, and runs no GC", () => {
  const { check, young, all } = run({});
  assert.deepEqual([check.length, young, all], [23, [], []]);
});

test("under a low memory limit, garbage is capped at every memory check, and V8's heap growth is tuned only if the limit is at least 512 MiB", () => {
  const low = run({ ...fullLoad, limit: 128, dropped: 100 });
  assert.deepEqual([low.cap.length, low.spacing.length], [1_000, 0]);
  assert.equal(run({ limit: 512 }).spacing.length, 20);
});

test("returns freed memory to the OS only while the member is not busy, and ever less often unless memory is low", () => {
  assert.deepEqual(run({}).trim.map(Math.floor), [3, 9]);
  assert.equal(run({ limit: 128 }).trim.length, 3);
  assert.deepEqual(run({ busy: (second) => Number(second > 4 && second < 5) }).trim.map(Math.floor), [3, 6]);
  assert.equal(run(fullLoad).trim.length, 0);
});

test("a flood of buffers lets the heap grow further and keeps freed memory, except under a low memory limit", () => {
  const flood = run({ dropped: 100 });
  assert.deepEqual([flood.growths.has("flood"), flood.trim], [true, []]);
  const { growths, trim } = run({ dropped: 100, limit: 128 });
  assert.deepEqual([growths.has("flood"), trim.length], [false, 3]);
});

test("a steady load of buffers lets the heap grow, and has a trim only every 48 s and soon after its end", () => {
  // With many objects, minor GCs run before the buffers would ask for one.
  for (const objects of [0, 20]) {
    const { growths, trim } = run({ dropped: 6, objects, seconds: 110, loadSeconds: 100 });
    assert.deepEqual([...growths].sort(), ["buffers", "light"]);
    assert.deepEqual(trim.slice(0, 3).map(Math.floor), [48, 96, 103]);
  }
});

test("a light load of buffers, or any load under a memory limit, keeps the small heap and the early trims", () => {
  for (const changes of [
    { dropped: 2, objects: 5 },
    { dropped: 6, limit: 512 },
  ]) {
    const { growths, trim } = run(changes);
    assert.deepEqual([[...growths], Math.floor(trim[0] ?? 0)], [["light"], 3]);
  }
});

test("drops the store's mapped pages from the RSS every second, or every 20 ms while new pages are being mapped quickly", () => {
  const { pages } = run({ arePagesUrgent: (second) => second < 3 });
  const within = (from: number, to: number) => pages.filter((second) => from <= second && second < to).length;
  assert.deepEqual([within(2, 3), within(6, 10)], [50, 4]);
});

test("shrinks the heap after 2 consecutive idle checks", () => {
  const shares = [0.5, 0.9, 0.01, 0.3];
  assert.deepEqual(
    shrinksOf({ seconds: 80, busy: (second) => shares[Math.floor(second / 10)] ?? 0.01 }),
    [60],
  );
});

test("does not shrink a small heap", () => {
  assert.deepEqual(shrinksOf({ youngResident: 1 }), []);
});

test("does not repeat a full GC when the buffers that triggered it turn out to be live", () => {
  assert.deepEqual(shrinksOf({ youngResident: 1, buffers: 500 }), [20]);
});

test("does not shrink a large live heap, since a full GC would take too long", () => {
  assert.deepEqual(shrinksOf({ heap: 200 }), []);
});

test("shrinks the heap at most every 5 minutes", () => {
  assert.deepEqual(shrinksOf({}), [20, 320, 620]);
});

test("under a tight memory limit, shrinks a small heap when a worker thread starts", () => {
  const thread = { ...fullLoad, startsThread: true, limit: 128 };
  assert.deepEqual([run(thread).all, run(thread).trim], [[0], [0]]);
  for (const other of [{ startsThread: false }, { limit: 256 }, { heap: 100 }])
    assert.deepEqual(run({ ...thread, ...other }).all, []);
});
