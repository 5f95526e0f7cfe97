// Tests how the hub treats consumers that read slowly or not at all, and how they affect other consumers.

import assert from "node:assert/strict";
import { test } from "node:test";
import { codecs } from "../../wire/codecs.ts";
import { createRequest, drain, open, watchHarness } from "./testing/watch-testing.ts";

test("watchers of an unread stream become unsynced, and get every event in order once it is read", () => {
  const harness = watchHarness({ streamBudgetBytes: 2_000, roundRevisionsMax: 7 });
  const stream = open(harness);
  stream.create(createRequest("a"));
  drain(stream);
  for (let i = 2; i <= 101; i++) harness.commit(["a", String(i).padStart(100, "0")]);
  assert.ok(stream.queuedBytes < 2_300, "one revision beyond the budget at most");
  assert.equal(harness.hub.laggingCount, 1);
  harness.sync();
  assert.ok(stream.queuedBytes < 2_300);
  const values: number[] = [];
  while (harness.hub.laggingCount > 0 || stream.queuedBytes > 0) {
    for (const text of drain(stream))
      for (const put of text.matchAll(/PUT a=0*(\d+)/g)) values.push(Number(put[1]));
    harness.sync();
  }
  assert.deepEqual(
    values,
    Array.from({ length: 100 }, (_, i) => i + 2),
  );
});

test("a sync of a slow stream's watchers is requested only when the stream becomes writable again", () => {
  const harness = watchHarness({ streamBudgetBytes: 2_000 });
  const stream = open(harness);
  stream.create(createRequest("a"));
  drain(stream);
  for (let i = 0; i < 20; i++) harness.commit(["a", "v".repeat(200)]);
  assert.equal(harness.syncsWanted(), 0);
  assert.equal(harness.hub.syncStep(), true, "nothing can be done for a full stream");
  while (stream.queuedBytes > 1_000) {
    assert.equal(harness.syncsWanted(), 0);
    stream.next();
  }
  assert.equal(harness.syncsWanted(), 1);
});

test("a slow watch stream does not delay another stream", () => {
  const harness = watchHarness({ streamBudgetBytes: 1_000 });
  const slow = open(harness);
  const quick = open(harness);
  slow.create(createRequest("a"));
  quick.create(createRequest("a"));
  drain(quick);
  for (let i = 0; i < 50; i++) {
    harness.commit(["a", "v".repeat(300)]);
    assert.equal(drain(quick).length, 1);
  }
  assert.equal(harness.hub.laggingCount, 1);
});

test("a slow watcher whose revision is compacted is canceled, even if its stream is not being read", () => {
  const harness = watchHarness({ streamBudgetBytes: 1_000 });
  const stream = open(harness);
  stream.create(createRequest("a"));
  for (let i = 0; i < 10; i++) harness.commit(["a", "v".repeat(300)]);
  harness.compact(11);
  const texts = drain(stream).map((text) => text.replaceAll(/v+/g, "v"));
  assert.deepEqual(texts, ["0@1 created", "0@4: PUT a=v, PUT a=v, PUT a=v", "0@0 canceled compacted 11"]);
  assert.equal(harness.hub.laggingCount, 0);
});

test("hundreds of watches on one slow stream each get all events or a cancellation", () => {
  const harness = watchHarness({ streamBudgetBytes: 20_000, roundWatchersMax: 64, roundRevisionsMax: 10 });
  const stream = open(harness);
  for (let i = 0; i < 300; i++) stream.create(createRequest("a", { prevKv: true }));
  const next = new Map<string, number>();
  const ended = new Map<string, number>();
  const read = (responses: number) => {
    for (let i = 0; i < responses; i++) {
      const response = stream.next();
      if (response === undefined) return;
      const id = String(response.watchId);
      if (response.created) next.set(id, 2);
      if (response.canceled) ended.set(id, response.compactRevision);
      for (const bytes of response.events) {
        const { kv, prevKv } = codecs.Event.decode(bytes);
        assert.equal(kv?.modRevision, next.get(id));
        assert.ok(
          prevKv === undefined
            ? kv?.modRevision === 2 || (kv?.modRevision ?? 0) <= harness.history.compactRevision()
            : prevKv.modRevision === (kv?.modRevision ?? 0) - 1,
        );
        next.set(id, (next.get(id) ?? 0) + 1);
      }
    }
  };
  for (let round = 0; round < 200; round++) {
    const revision = harness.commit(["a", String(round)]);
    harness.hub.syncStep();
    read(40);
    if (round % 50 === 49) harness.compact(revision - 20);
  }
  while (harness.hub.laggingCount > 0 || stream.queuedBytes > 0) {
    read(1_000);
    harness.sync();
  }
  assert.equal(next.size, 300);
  assert.ok(ended.size > 0 && ended.size < 300, `${ended.size} overtaken`);
  for (const [id, revision] of next) {
    const compactRevision = ended.get(id);
    if (compactRevision === undefined) assert.equal(revision, 202, `watch ${id} is complete`);
    else assert.ok(revision < compactRevision, `watch ${id} was overtaken`);
  }
});

test("a stream is congested when its client sends requests faster than it reads responses", () => {
  const harness = watchHarness({ streamBudgetBytes: 1_000 });
  const stream = open(harness);
  while (!stream.isCongested) stream.create(createRequest("a", { startRevision: -1 }));
  assert.ok(stream.queuedBytes < 1_100);
  drain(stream);
  stream.create(createRequest("a"));
  for (let i = 0; i < 1_000 && !stream.isCongested; i++) stream.requestProgress();
  assert.ok(stream.isCongested && stream.queuedBytes < 1_100);
});

test("a progress request on a congested stream gets its response after the events before it", () => {
  // The first event fills the queue, and any further one makes the watcher lag.
  for (const eventCount of [1, 2, 30]) {
    const harness = watchHarness({ streamBudgetBytes: 1_000 });
    const stream = open(harness);
    stream.create(createRequest("a"));
    drain(stream);
    for (let i = 0; i < eventCount; i++) harness.commit(["a", "v".repeat(1_000)]);
    const revision = harness.commit(["other", "1"]);
    assert.ok(stream.isCongested);
    stream.requestProgress();
    const seen: string[] = [];
    while (harness.hub.laggingCount > 0 || stream.queuedBytes > 0) {
      seen.push(...drain(stream));
      harness.sync();
    }
    seen.push(...drain(stream));
    assert.equal(seen.pop(), `-1@${revision}`);
    assert.equal(seen.join().match(/PUT/g)?.length, eventCount);
  }
});

test("a stuck consumer does not slow down sync rounds, however many of its watchers are unsynced", () => {
  const watchers = 1_000;
  const harness = watchHarness({ streamBudgetBytes: 20_000 });
  const [stuck, quick] = [open(harness), open(harness)];
  for (let i = 0; i < watchers; i++) stuck.create(createRequest("a"));
  quick.create(createRequest("a"));
  drain(quick);
  for (let i = 0; i < 3; i++) harness.commit(["a", "x".repeat(20_000)]);
  assert.equal(harness.hub.laggingCount, watchers + 1);
  // Count how often the hub checks the stream.
  let checks = 0;
  Object.defineProperty(stuck, "isWritable", {
    get() {
      checks++;
      return false;
    },
  });
  const rounds = 4;
  for (let i = 0; i < rounds; i++) {
    drain(quick);
    harness.hub.syncStep();
  }
  assert.equal(harness.hub.laggingCount, watchers);
  assert.ok(checks <= 3 * rounds, `the hub checked the stream ${checks} times`);
});

test("many slow consumers stay within the hub's total queue limit, and miss no events", () => {
  const options = { streamBudgetBytes: 16_000, queuedBytesMax: 64_000, roundRevisionsMax: 10 };
  const harness = watchHarness(options);
  const streams = Array.from({ length: 40 }, (_, i) => {
    const stream = open(harness);
    stream.create(createRequest(`k${i}`));
    return stream;
  });
  const held = (): number => streams.reduce((sum, { queuedBytes }) => sum + queuedBytes, 0);
  const rounds = 20;
  for (let round = 0; round < rounds; round++) {
    for (let i = 0; i < streams.length; i++) harness.commit([`k${i}`, String(round).padEnd(1_000, ".")]);
    harness.sync();
  }
  const tight = options.streamBudgetBytes / 8 + 1_200;
  assert.ok(held() <= options.queuedBytesMax + streams.length * tight, `${held()} bytes`);
  const received = streams.map(() => 0);
  for (let round = 0; round < 100 && received.some((count) => count < rounds); round++) {
    for (const [i, stream] of streams.entries()) {
      for (let next = stream.next(); next !== undefined; next = stream.next()) {
        received[i] = (received[i] ?? 0) + next.events.length;
      }
    }
    harness.sync();
  }
  assert.deepEqual(new Set(received), new Set([rounds]));
  assert.equal(held(), 0);
});
