// Compactions that follow a large revision: which watchers they wait for, and for how long.
import assert from "node:assert/strict";
import { test } from "node:test";
import { utf8 } from "../../lib/bytes.ts";
import { codecs } from "../../wire/codecs.ts";
import { type Change, createRequest, drain, open, type WatchBed, watchBed } from "./testing/watch-testing.ts";
import type { WatchHubOptions } from "./watch-hub-options.ts";
import type { WatchResponse } from "./watch-response.ts";
import type { WatchStream } from "./watch-stream.ts";

const keys = Array.from({ length: 300 }, (_, i) => `k${1000 + i}`);
const deletions = keys.map((key): Change => [key]);
const all = { rangeEnd: "l" };

/** The keys are written in revision 2. A part has 4 events, and more than 100 are not kept in memory. */
function filledBed(options: Partial<WatchHubOptions> = {}): WatchBed {
  const bed = watchBed({
    roundEventsMax: 4,
    holdIdleMsMax: 3_000,
    holdMsMax: 10_000,
    batchBytesMax: 200,
    ...options,
  });
  bed.commit(...keys.map((key): Change => [key, "old"]));
  bed.hub.tick(0);
  return bed;
}

/** Deletes all keys as a request does that runs in turns. */
function deleteInTurns(bed: WatchBed): void {
  const { revision, events } = bed.history.commit(deletions);
  bed.hub.touch(events);
  bed.hub.notifyUnheld(revision);
}

function readAll(bed: WatchBed, stream: WatchStream): WatchResponse[] {
  const responses: WatchResponse[] = [];
  do {
    bed.sync();
    for (let next = stream.next(); next !== undefined; next = stream.next()) responses.push(next);
  } while (stream.laggingCount > 0);
  return responses;
}

function readOne(bed: WatchBed, stream: WatchStream): WatchResponse {
  for (;;) {
    const response = stream.next();
    if (response !== undefined) return response;
    bed.sync();
  }
}

function eventsOf(responses: readonly WatchResponse[], watchId = 0n) {
  const own = responses.filter((response) => response.watchId === watchId);
  return own.flatMap(({ events }) => events.map((event) => codecs.Event.decode(event)));
}

for (const [how, options, remove] of [
  ["in turns", {}, deleteInTurns],
  ["at once, with too many bytes for memory", { wholeBytesMax: 1_000 }, (bed) => bed.commit(...deletions)],
  ["at once, beyond the stream's budget", { streamBudgetBytes: 1_000 }, (bed) => bed.commit(...deletions)],
] as const satisfies [string, Partial<WatchHubOptions>, (bed: WatchBed) => unknown][]) {
  for (const compactRevision of [3, 5]) {
    test(`all watchers of a stream outlast a compaction at ${compactRevision} after a deletion ${how}`, () => {
      const bed = filledBed(options);
      const stream = open(bed);
      stream.create(createRequest("k", { ...all, prevKv: true }));
      stream.create(createRequest("k", { ...all, prevKv: true, fragment: true }));
      stream.create(createRequest("other"));
      drain(stream);
      remove(bed);
      bed.commit(["other", "1"]);
      bed.commit(["k", "new"]);
      bed.compact(compactRevision);
      const responses = readAll(bed, stream);
      for (const watchId of [0n, 1n]) {
        const previous = eventsOf(responses, watchId).map(({ prevKv }) => prevKv?.value);
        assert.deepEqual(previous, [...keys.map(() => utf8("old")), undefined]);
      }
      assert.equal(eventsOf(responses, 2n).length, 1);
      bed.hub.tick(100);
      assert.equal(bed.history.holds.count, 0);
    });
  }
}

test("a watcher that catches up outlasts a compaction once the large revision is being read for it", () => {
  const bed = filledBed();
  deleteInTurns(bed);
  const stream = open(bed);
  stream.create(createRequest("k", { ...all, startRevision: 2 }));
  bed.hub.syncStep();
  bed.compact(bed.commit(["other", "1"]));
  assert.equal(eventsOf(readAll(bed, stream)).length, 2 * keys.length);
});

test("a hold gives new watchers nothing that is compacted", () => {
  const bed = filledBed();
  const [held, late] = [open(bed), open(bed)];
  held.create(createRequest("k", { ...all, prevKv: true }));
  deleteInTurns(bed);
  bed.compact(3);
  held.create(createRequest("k", { ...all, startRevision: 2 }));
  assert.equal(drain(held).at(-1), "1@0 canceled compacted 3");
  late.create(createRequest("k", { ...all, startRevision: 3, prevKv: true }));
  drain(late);
  const first = readOne(bed, late);
  held.close();
  assert.equal(bed.history.holds.count, 0);
  const previous = eventsOf([first, ...readAll(bed, late)]).map(({ prevKv }) => prevKv);
  assert.deepEqual(previous, Array(keys.length).fill(undefined));
});

/** Returns a stream that has taken the first part of the deletion, which a compaction at 4 has followed. */
function heldStream(bed: WatchBed): WatchStream {
  const stream = open(bed);
  stream.create(createRequest("k", all));
  drain(stream);
  deleteInTurns(bed);
  readOne(bed, stream);
  bed.compact(bed.commit(["other", "1"]));
  return stream;
}

test("a compaction stops waiting for a consumer that takes nothing", () => {
  const bed = filledBed();
  const stream = heldStream(bed);
  for (const nowMs of [1_000, 2_000, 3_000]) bed.hub.tick(nowMs);
  assert.equal(bed.history.holds.lowest(), 3);
  bed.hub.tick(4_000);
  assert.equal(bed.history.holds.count, 0);
  assert.deepEqual(drain(stream), ["0@0 canceled compacted 4"]);
});

test("a compaction stops waiting for a consumer that reads too slowly", () => {
  const bed = filledBed();
  const stream = heldStream(bed);
  for (let nowMs = 1_000; nowMs <= 10_000; nowMs += 1_000) {
    assert.equal(bed.history.holds.count, 1);
    assert.ok(readOne(bed, stream).fragment);
    bed.hub.tick(nowMs);
  }
  assert.equal(bed.history.holds.count, 0);
  assert.deepEqual(drain(stream), ["0@0 canceled compacted 4"]);
});

test("a consumer is not idle while it waits for the member, or while the member is stalled", () => {
  const bed = filledBed();
  const stream = heldStream(bed);
  bed.hub.tick(1_000);
  bed.hub.tick(60_000);
  assert.equal(stream.next(), undefined);
  for (let nowMs = 61_000; nowMs < 66_000; nowMs += 1_000) bed.hub.tick(nowMs);
  assert.equal(readAll(bed, stream).at(-1)?.canceled, false);
});

test("a compaction does not wait for a consumer that has been idle before", () => {
  const bed = filledBed();
  const stream = open(bed);
  stream.create(createRequest("k", all));
  deleteInTurns(bed);
  for (const nowMs of [1_000, 2_000, 3_000]) bed.hub.tick(nowMs);
  bed.compact(bed.commit(["other", "1"]));
  assert.equal(bed.history.holds.count, 0);
  assert.deepEqual(drain(stream), ["0@2 created", "0@0 canceled compacted 4"]);
});

test("a later hold does not delay an earlier compaction", () => {
  const bed = filledBed();
  deleteInTurns(bed);
  bed.compact(3);
  const stream = open(bed);
  stream.create(createRequest("k", { ...all, startRevision: 3, prevKv: true }));
  bed.sync();
  bed.compact(bed.commit(["other", "1"]));
  assert.equal(bed.history.holds.lowest(), 3);
});

test("a message whose previous values are compacted halfway is not completed", () => {
  const bed = filledBed();
  const stream = open(bed);
  stream.create(createRequest("k", { ...all, prevKv: true }));
  drain(stream);
  deleteInTurns(bed);
  readOne(bed, stream);
  bed.history.compact(3);
  bed.hub.restored();
  const responses = readAll(bed, stream);
  assert.equal(responses.pop()?.compactRevision, 3);
  assert.ok(responses.every(({ fragment }) => fragment));
});
