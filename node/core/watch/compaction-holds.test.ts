// Tests compactions that follow a large revision: which watchers delay them, and for how long.
import assert from "node:assert/strict";
import { test } from "node:test";
import { utf8 } from "../../lib/bytes.ts";
import { codecs } from "../../wire/codecs.ts";
import {
  type Change,
  createRequest,
  drain,
  open,
  type WatchHarness,
  watchHarness,
} from "./testing/watch-testing.ts";
import type { WatchHubOptions } from "./watch-hub-options.ts";
import type { WatchResponse } from "./watch-response.ts";
import type { WatchStream } from "./watch-stream.ts";

const keys = Array.from({ length: 300 }, (_, i) => `k${1000 + i}`);
const deletions = keys.map((key): Change => [key]);
const all = { rangeEnd: "l" };

/** Writes the keys in revision 2. A part has 4 events, and at most 100 events are buffered per watcher. */
function filledHarness(options: Partial<WatchHubOptions> = {}): WatchHarness {
  const harness = watchHarness({
    roundEventsMax: 4,
    holdIdleMsMax: 3_000,
    holdMsMax: 10_000,
    batchBytesMax: 200,
    ...options,
  });
  harness.commit(...keys.map((key): Change => [key, "old"]));
  harness.hub.tick(0);
  return harness;
}

/** Deletes all keys like a request that is applied in slices. */
function deleteInSlices(harness: WatchHarness): void {
  const { revision, events } = harness.history.commit(deletions);
  harness.hub.touch(events);
  harness.hub.notifyUnbuffered(revision);
}

function readAll(harness: WatchHarness, stream: WatchStream): WatchResponse[] {
  const responses: WatchResponse[] = [];
  do {
    harness.sync();
    for (let next = stream.next(); next !== undefined; next = stream.next()) responses.push(next);
  } while (stream.laggingCount > 0);
  return responses;
}

function readOne(harness: WatchHarness, stream: WatchStream): WatchResponse {
  for (;;) {
    const response = stream.next();
    if (response !== undefined) return response;
    harness.sync();
  }
}

function eventsOf(responses: readonly WatchResponse[], watchId = 0n) {
  const own = responses.filter((response) => response.watchId === watchId);
  return own.flatMap(({ events }) => events.map((event) => codecs.Event.decode(event)));
}

for (const [how, options, remove] of [
  ["in several slices", {}, deleteInSlices],
  [
    "in one slice, too large to buffer",
    { revisionBytesMax: 1_000 },
    (harness) => harness.commit(...deletions),
  ],
  [
    "in one slice, above the stream's budget",
    { streamBudgetBytes: 1_000 },
    (harness) => harness.commit(...deletions),
  ],
] as const satisfies [string, Partial<WatchHubOptions>, (harness: WatchHarness) => unknown][]) {
  for (const compactRevision of [3, 5]) {
    test(`no watcher of a stream is canceled by a compaction at revision ${compactRevision} that follows a deletion ${how}`, () => {
      const harness = filledHarness(options);
      const stream = open(harness);
      stream.create(createRequest("k", { ...all, prevKv: true }));
      stream.create(createRequest("k", { ...all, prevKv: true, fragment: true }));
      stream.create(createRequest("other"));
      drain(stream);
      remove(harness);
      harness.commit(["other", "1"]);
      harness.commit(["k", "new"]);
      harness.compact(compactRevision);
      const responses = readAll(harness, stream);
      for (const watchId of [0n, 1n]) {
        const previous = eventsOf(responses, watchId).map(({ prevKv }) => prevKv?.value);
        assert.deepEqual(previous, [...keys.map(() => utf8("old")), undefined]);
      }
      assert.equal(eventsOf(responses, 2n).length, 1);
      harness.hub.tick(100);
      assert.equal(harness.history.holds.count, 0);
    });
  }
}

test("a compaction does not cancel an unsynced watcher that has already started to read a large revision", () => {
  const harness = filledHarness();
  deleteInSlices(harness);
  const stream = open(harness);
  stream.create(createRequest("k", { ...all, startRevision: 2 }));
  harness.hub.syncStep();
  harness.compact(harness.commit(["other", "1"]));
  assert.equal(eventsOf(readAll(harness, stream)).length, 2 * keys.length);
});

test("new watchers cannot read compacted history that is retained for a slow stream", () => {
  const harness = filledHarness();
  const [held, late] = [open(harness), open(harness)];
  held.create(createRequest("k", { ...all, prevKv: true }));
  deleteInSlices(harness);
  harness.compact(3);
  held.create(createRequest("k", { ...all, startRevision: 2 }));
  assert.equal(drain(held).at(-1), "1@0 canceled compacted 3");
  late.create(createRequest("k", { ...all, startRevision: 3, prevKv: true }));
  drain(late);
  const first = readOne(harness, late);
  held.close();
  assert.equal(harness.history.holds.count, 0);
  const previous = eventsOf([first, ...readAll(harness, late)]).map(({ prevKv }) => prevKv);
  assert.deepEqual(previous, Array(keys.length).fill(undefined));
});

/** Returns a stream that has read the first part of the deletion, after which the store was compacted at 4. */
function heldStream(harness: WatchHarness): WatchStream {
  const stream = open(harness);
  stream.create(createRequest("k", all));
  drain(stream);
  deleteInSlices(harness);
  readOne(harness, stream);
  harness.compact(harness.commit(["other", "1"]));
  return stream;
}

test("a compaction stops waiting for a consumer that reads nothing", () => {
  const harness = filledHarness();
  const stream = heldStream(harness);
  for (const nowMs of [1_000, 2_000, 3_000]) harness.hub.tick(nowMs);
  assert.equal(harness.history.holds.lowest(), 3);
  harness.hub.tick(4_000);
  assert.equal(harness.history.holds.count, 0);
  assert.deepEqual(drain(stream), ["0@0 canceled compacted 4"]);
});

test("a compaction stops waiting for a consumer that reads too slowly", () => {
  const harness = filledHarness();
  const stream = heldStream(harness);
  for (let nowMs = 1_000; nowMs <= 10_000; nowMs += 1_000) {
    assert.equal(harness.history.holds.count, 1);
    assert.ok(readOne(harness, stream).fragment);
    harness.hub.tick(nowMs);
  }
  assert.equal(harness.history.holds.count, 0);
  assert.deepEqual(drain(stream), ["0@0 canceled compacted 4"]);
});

test("time that a watch consumer spends waiting for a busy or stalled member does not count as idle time", () => {
  const harness = filledHarness();
  const stream = heldStream(harness);
  harness.hub.tick(1_000);
  harness.hub.tick(60_000);
  assert.equal(stream.next(), undefined);
  for (let nowMs = 61_000; nowMs < 66_000; nowMs += 1_000) harness.hub.tick(nowMs);
  assert.equal(readAll(harness, stream).at(-1)?.canceled, false);
});

test("a compaction does not wait for a consumer that was already idle", () => {
  const harness = filledHarness();
  const stream = open(harness);
  stream.create(createRequest("k", all));
  deleteInSlices(harness);
  for (const nowMs of [1_000, 2_000, 3_000]) harness.hub.tick(nowMs);
  harness.compact(harness.commit(["other", "1"]));
  assert.equal(harness.history.holds.count, 0);
  assert.deepEqual(drain(stream), ["0@2 created", "0@0 canceled compacted 4"]);
});

test("an earlier compaction is not delayed when a later compaction has to retain history for a slow stream", () => {
  const harness = filledHarness();
  deleteInSlices(harness);
  harness.compact(3);
  const stream = open(harness);
  stream.create(createRequest("k", { ...all, startRevision: 3, prevKv: true }));
  harness.sync();
  harness.compact(harness.commit(["other", "1"]));
  assert.equal(harness.history.holds.lowest(), 3);
});

test("a watch is canceled if its prev_kv values are compacted while a large response is being sent", () => {
  const harness = filledHarness();
  const stream = open(harness);
  stream.create(createRequest("k", { ...all, prevKv: true }));
  drain(stream);
  deleteInSlices(harness);
  readOne(harness, stream);
  harness.history.compact(3);
  harness.hub.restored();
  const responses = readAll(harness, stream);
  assert.equal(responses.pop()?.compactRevision, 3);
  assert.ok(responses.every(({ fragment }) => fragment));
});
