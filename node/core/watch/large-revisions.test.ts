// Revisions with very many events: the form in which a watcher gets them, and how often history is read for them.
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  createRequest,
  describe,
  drain,
  open,
  PlainHistory,
  type WatchBed,
  watchBed,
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

test("many watchers that want a few events each of a large revision share its readings", () => {
  const history = new CountingHistory();
  const bed = watchBed(options, history);
  bed.commit(...Array.from({ length: keys }, (_, i) => [name(i), "1"] as const));
  const streams = Array.from({ length: keys / 10 }, (_, i) => {
    const stream = bed.hub.openStream(() => {}, 0);
    stream.create(createRequest(name(10 * i), { rangeEnd: name(10 * (i + 1)), startRevision: 2 }));
    return stream;
  });
  bed.sync();
  for (const [i, stream] of streams.entries()) {
    const puts = Array.from({ length: 10 }, (_, at) => `PUT ${name(10 * i + at)}=1`).join(", ");
    assert.deepEqual(drain(stream), ["0@2 created", `0@2: ${puts}`]);
  }
  assert.equal(bed.hub.laggingCount, 0);
  // Five passes, each of which begins where the one before it was full.
  assert.ok(history.records <= 3 * keys, `${history.records} records were read for ${keys} events`);
});

test("a step reads one part, however many consumers wait for theirs", () => {
  const history = new CountingHistory();
  const bed = watchBed(options, history);
  bed.commit(...Array.from({ length: keys }, (_, i) => [name(i), "1"] as const));
  const streams = Array.from({ length: 20 }, () => bed.hub.openStream(() => {}, 0));
  for (const stream of streams) stream.create(createRequest("k", { rangeEnd: "l", startRevision: 2 }));
  const events = streams.map(() => 0);
  let partsMax = 0;
  while (bed.hub.laggingCount > 0) {
    const before = history.parts;
    bed.hub.syncStep();
    partsMax = Math.max(partsMax, history.parts - before);
    for (const [i, stream] of streams.entries())
      for (let next = stream.next(); next !== undefined; next = stream.next())
        events[i] = (events[i] ?? 0) + next.events.length;
  }
  assert.deepEqual(
    events,
    streams.map(() => keys),
  );
  // One for the pass that all share, and one for a consumer.
  assert.ok(partsMax <= 2, `${partsMax} parts were read in one step`);
  // Once for the pass, and once for all consumers, as they want the same.
  assert.ok(history.records <= 3 * keys, `${history.records} records were read for ${keys} events`);
});

/** Returns the responses with events or a cancel that a watcher of all keys gets, from revision 2 on. */
function responsesOf(bed: WatchBed, fields: Parameters<typeof createRequest>[1]): WatchResponse[] {
  const stream = open(bed);
  stream.create(createRequest("k", { rangeEnd: "l", startRevision: 2, ...fields }));
  drain(stream);
  const responses: WatchResponse[] = [];
  while (stream.laggingCount > 0) {
    bed.sync();
    for (let next = stream.next(); next !== undefined; next = stream.next()) responses.push(next);
  }
  return responses;
}

function bedWithRevision(more: Partial<WatchHubOptions>): WatchBed {
  const bed = watchBed({ ...options, ...more });
  bed.commit(...Array.from({ length: keys }, (_, i) => [name(i), "1"] as const));
  return bed;
}

test("without fragments, every part tells the size of the one message that the parts make up", () => {
  const parts = responsesOf(bedWithRevision({ batchBytesMax: 500 }), {});
  const events = parts.flatMap((part) => part.events);
  assert.equal(events.length, keys);
  assert.ok(parts.every((part) => eventsSize(part.events) <= 500));
  assert.deepEqual(new Set(parts.map(({ wholeBytes }) => wholeBytes)), new Set([eventsSize(events)]));
  assert.equal(
    parts.findIndex(({ fragment }) => !fragment),
    parts.length - 1,
  );
});

test("with fragments, the parts are messages of their own within the request limit", () => {
  const parts = responsesOf(bedWithRevision({ fragmentBytesMax: 500, messageBytesMax: 500 }), {
    fragment: true,
  });
  assert.equal(parts.flatMap((part) => part.events).length, keys);
  assert.ok(parts.every((part) => part.wholeBytes === 0 && eventsSize(part.events) < 450));
});

test("a revision that one message cannot hold cancels the watch with the reason, before any event", () => {
  const bed = bedWithRevision({ batchBytesMax: 500, messageBytesMax: 5_000 });
  assert.deepEqual(responsesOf(bed, {}).map(describe), [`0@2 canceled "${cancelReasons.revisionTooLarge}"`]);
  assert.equal(bed.hub.watcherCount, 0);
});
