// What the hub does for consumers that read slowly or not at all, and what they cost the others.

import assert from "node:assert/strict";
import { test } from "node:test";
import { codecs } from "../../wire/codecs.ts";
import { createRequest, drain, open, watchBed } from "./testing/watch-testing.ts";

test("watchers of a stream that is not read lag, and get everything in order once it is", () => {
  const bed = watchBed({ streamBudgetBytes: 2_000, roundRevisionsMax: 7 });
  const stream = open(bed);
  stream.create(createRequest("a"));
  drain(stream);
  for (let i = 2; i <= 101; i++) bed.commit(["a", String(i).padStart(100, "0")]);
  assert.ok(stream.queuedBytes < 2_300, "one revision beyond the budget at most");
  assert.equal(bed.hub.laggingCount, 1);
  bed.sync();
  assert.ok(stream.queuedBytes < 2_300);
  const values: number[] = [];
  while (bed.hub.laggingCount > 0 || stream.queuedBytes > 0) {
    for (const text of drain(stream))
      for (const put of text.matchAll(/PUT a=0*(\d+)/g)) values.push(Number(put[1]));
    bed.sync();
  }
  assert.deepEqual(
    values,
    Array.from({ length: 100 }, (_, i) => i + 2),
  );
});

test("the hub asks for a round when a slow stream has room again, and no sooner", () => {
  const bed = watchBed({ streamBudgetBytes: 2_000 });
  const stream = open(bed);
  stream.create(createRequest("a"));
  drain(stream);
  for (let i = 0; i < 20; i++) bed.commit(["a", "v".repeat(200)]);
  assert.equal(bed.syncsWanted(), 0);
  assert.equal(bed.hub.syncStep(), false, "nothing can be done for a full stream");
  while (stream.queuedBytes > 1_000) {
    assert.equal(bed.syncsWanted(), 0);
    stream.next();
  }
  assert.equal(bed.syncsWanted(), 1);
});

test("one slow stream does not hold up another", () => {
  const bed = watchBed({ streamBudgetBytes: 1_000 });
  const slow = open(bed);
  const quick = open(bed);
  slow.create(createRequest("a"));
  quick.create(createRequest("a"));
  drain(quick);
  for (let i = 0; i < 50; i++) {
    bed.commit(["a", "v".repeat(300)]);
    assert.equal(drain(quick).length, 1);
  }
  assert.equal(bed.hub.laggingCount, 1);
});

test("a slow watcher that compaction overtakes is told so, also when nobody reads", () => {
  const bed = watchBed({ streamBudgetBytes: 1_000 });
  const stream = open(bed);
  stream.create(createRequest("a"));
  for (let i = 0; i < 10; i++) bed.commit(["a", "v".repeat(300)]);
  bed.compact(11);
  const texts = drain(stream).map((text) => text.replaceAll(/v+/g, "v"));
  assert.deepEqual(texts, ["0@1 created", "0@4: PUT a=v, PUT a=v, PUT a=v", "0@0 canceled compacted 11"]);
  assert.equal(bed.hub.laggingCount, 0);
});

test("M7: hundreds of watches on one stream that is read slowly get all events or a cancel", () => {
  const bed = watchBed({ streamBudgetBytes: 20_000, roundWatchersMax: 64, roundRevisionsMax: 10 });
  const stream = open(bed);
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
            ? kv?.modRevision === 2 || (kv?.modRevision ?? 0) <= bed.history.compactRevision()
            : prevKv.modRevision === (kv?.modRevision ?? 0) - 1,
        );
        next.set(id, (next.get(id) ?? 0) + 1);
      }
    }
  };
  for (let round = 0; round < 200; round++) {
    const revision = bed.commit(["a", String(round)]);
    bed.hub.syncStep();
    read(40);
    if (round % 50 === 49) bed.compact(revision - 20);
  }
  while (bed.hub.laggingCount > 0 || stream.queuedBytes > 0) {
    read(1_000);
    bed.sync();
  }
  assert.equal(next.size, 300);
  assert.ok(ended.size > 0 && ended.size < 300, `${ended.size} overtaken`);
  for (const [id, revision] of next) {
    const compactRevision = ended.get(id);
    if (compactRevision === undefined) assert.equal(revision, 202, `watch ${id} is complete`);
    else assert.ok(revision < compactRevision, `watch ${id} was overtaken`);
  }
});

test("a stream says when its client asks faster than it reads", () => {
  const bed = watchBed({ streamBudgetBytes: 1_000 });
  const stream = open(bed);
  while (!stream.isCongested) stream.create(createRequest("a", { startRevision: -1 }));
  assert.ok(stream.queuedBytes < 1_100);
  drain(stream);
  stream.create(createRequest("a"));
  for (let i = 0; i < 1_000; i++) stream.requestProgress();
  assert.ok(stream.queuedBytes < 1_100, "progress is dropped instead of piled up");
});

test("a consumer that does not read costs the others nothing, however many of its watchers lag", () => {
  const watchers = 1_000;
  const bed = watchBed({ streamBudgetBytes: 20_000 });
  const [stuck, quick] = [open(bed), open(bed)];
  for (let i = 0; i < watchers; i++) stuck.create(createRequest("a"));
  quick.create(createRequest("a"));
  drain(quick);
  for (let i = 0; i < 3; i++) bed.commit(["a", "x".repeat(20_000)]);
  assert.equal(bed.hub.laggingCount, watchers + 1);
  // Counts how often the hub looks at the stream.
  let looks = 0;
  Object.defineProperty(stuck, "isWritable", {
    get() {
      looks++;
      return false;
    },
  });
  const rounds = 4;
  for (let i = 0; i < rounds; i++) {
    drain(quick);
    bed.hub.syncStep();
  }
  assert.equal(bed.hub.laggingCount, watchers);
  assert.ok(looks <= 3 * rounds, `the hub looked at the stream ${looks} times`);
});

test("very many slow consumers hold no more together than the hub may, and miss nothing", () => {
  const options = { streamBudgetBytes: 16_000, queuedBytesMax: 64_000, roundRevisionsMax: 10 };
  const bed = watchBed(options);
  const streams = Array.from({ length: 40 }, (_, i) => {
    const stream = open(bed);
    stream.create(createRequest(`k${i}`));
    return stream;
  });
  const held = (): number => streams.reduce((sum, { queuedBytes }) => sum + queuedBytes, 0);
  const rounds = 20;
  for (let round = 0; round < rounds; round++) {
    for (let i = 0; i < streams.length; i++) bed.commit([`k${i}`, String(round).padEnd(1_000, ".")]);
    bed.sync();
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
    bed.sync();
  }
  assert.deepEqual(new Set(received), new Set([rounds]));
  assert.equal(held(), 0);
});
