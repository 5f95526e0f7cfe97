// Tests revisions with many events: the form in which a watcher receives them, and how often history is read for them.
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  createRequest,
  describe,
  drain,
  open,
  PlainHistory,
  type WatchHarness,
  watchHarness,
} from "./testing/watch-testing.ts";
import type { WatchHubOptions } from "./watch-hub-options.ts";
import { cancelReasons, eventsSize, type WatchResponse } from "./watch-response.ts";

const keys = 1_000;
const options = { roundEventsMax: 10 };
const name = (i: number) => `k${String(i).padStart(4, "0")}`;

/** A history that counts the calls for parts of a revision, and what they returned. */
class CountingHistory extends PlainHistory {
  parts = 0;
  records = 0;

  override readPart(...args: Parameters<PlainHistory["readPart"]>): ReturnType<PlainHistory["readPart"]> {
    const part = super.readPart(...args);
    this.parts++;
    this.records += part.events.length;
    return part;
  }
}

test("many watchers that each match a few events of a large revision share the history reads", () => {
  const history = new CountingHistory();
  const harness = watchHarness(options, history);
  harness.commit(...Array.from({ length: keys }, (_, i) => [name(i), "1"] as const));
  const streams = Array.from({ length: keys / 10 }, (_, i) => {
    const stream = harness.hub.openStream(() => {}, 0);
    stream.create(createRequest(name(10 * i), { rangeEnd: name(10 * (i + 1)), startRevision: 2 }));
    return stream;
  });
  harness.sync();
  for (const [i, stream] of streams.entries()) {
    const puts = Array.from({ length: 10 }, (_, at) => `PUT ${name(10 * i + at)}=1`).join(", ");
    assert.deepEqual(drain(stream), ["0@2 created", `0@2: ${puts}`]);
  }
  assert.equal(harness.hub.laggingCount, 0);
  // There are five passes, and each begins where the previous pass became full.
  assert.ok(history.records <= 3 * keys, `${history.records} records were read for ${keys} events`);
});

test("each syncStep call reads a bounded part of a large revision, however many streams are waiting for it", () => {
  const history = new CountingHistory();
  const harness = watchHarness(options, history);
  harness.commit(...Array.from({ length: keys }, (_, i) => [name(i), "1"] as const));
  const streams = Array.from({ length: 20 }, () => harness.hub.openStream(() => {}, 0));
  for (const stream of streams) stream.create(createRequest("k", { rangeEnd: "l", startRevision: 2 }));
  const events = streams.map(() => 0);
  let partsMax = 0;
  while (harness.hub.laggingCount > 0) {
    const before = history.parts;
    harness.hub.syncStep();
    partsMax = Math.max(partsMax, history.parts - before);
    for (const [i, stream] of streams.entries())
      for (let next = stream.next(); next !== undefined; next = stream.next())
        events[i] = (events[i] ?? 0) + next.events.length;
  }
  assert.deepEqual(
    events,
    streams.map(() => keys),
  );
  // One part is read for the shared pass, and one for a consumer.
  assert.ok(partsMax <= 2, `${partsMax} parts were read in one step`);
  // The revision is read once for the pass, and once for all consumers, since they watch the same range.
  assert.ok(history.records <= 3 * keys, `${history.records} records were read for ${keys} events`);
});

/** Returns the responses with events or a cancel that a watcher of all keys gets, from revision 2 on. */
function responsesOf(harness: WatchHarness, fields: Parameters<typeof createRequest>[1]): WatchResponse[] {
  const stream = open(harness);
  stream.create(createRequest("k", { rangeEnd: "l", startRevision: 2, ...fields }));
  drain(stream);
  const responses: WatchResponse[] = [];
  while (stream.laggingCount > 0) {
    harness.sync();
    for (let next = stream.next(); next !== undefined; next = stream.next()) responses.push(next);
  }
  return responses;
}

function harnessWithRevision(more: Partial<WatchHubOptions>): WatchHarness {
  const harness = watchHarness({ ...options, ...more });
  harness.commit(...Array.from({ length: keys }, (_, i) => [name(i), "1"] as const));
  return harness;
}

test("for a watcher without fragmentation, a large revision is queued in parts that each carry the size of the whole response", () => {
  const parts = responsesOf(harnessWithRevision({ batchBytesMax: 500 }), {});
  const events = parts.flatMap((part) => part.events);
  assert.equal(events.length, keys);
  assert.ok(parts.every((part) => eventsSize(part.events) <= 500));
  assert.deepEqual(new Set(parts.map(({ totalBytes }) => totalBytes)), new Set([eventsSize(events)]));
  assert.equal(
    parts.findIndex(({ fragment }) => !fragment),
    parts.length - 1,
  );
});

test("for a watcher with fragmentation, a large revision is sent as separate responses that each fit the request size limit", () => {
  const parts = responsesOf(harnessWithRevision({ fragmentBytesMax: 500, messageBytesMax: 500 }), {
    fragment: true,
  });
  assert.equal(parts.flatMap((part) => part.events).length, keys);
  assert.ok(parts.every((part) => part.totalBytes === 0 && eventsSize(part.events) < 450));
});

test("a revision too large for one message cancels the watch with a reason, before any event is sent", () => {
  const harness = harnessWithRevision({ batchBytesMax: 500, messageBytesMax: 5_000 });
  assert.deepEqual(responsesOf(harness, {}).map(describe), [
    `0@2 canceled "${cancelReasons.revisionTooLarge}"`,
  ]);
  assert.equal(harness.hub.watcherCount, 0);
});
