// Tests etcd's watch semantics, rule by rule, on the hub alone.
// Long: a table of rules that are looked up together.

import assert from "node:assert/strict";
import { test } from "node:test";
import { textOf } from "../../lib/bytes.ts";
import { codecs } from "../../wire/codecs.ts";
import { watcherOverheadBytes } from "./new-watcher.ts";
import {
  createRequest,
  drain,
  open,
  PlainHistory,
  type WatchHarness,
  watchHarness,
} from "./testing/watch-testing.ts";
import type { WatchHubOptions } from "./watch-hub-options.ts";
import { cancelReasons } from "./watch-response.ts";
import type { WatchStream } from "./watch-stream.ts";

/** Returns a harness whose store has revisions 2 to 5: a=1, a=2, b=1, a deleted. */
function harnessWithHistory(options: Partial<WatchHubOptions> = {}): WatchHarness {
  const harness = watchHarness(options);
  harness.commit(["a", "1"]);
  harness.commit(["a", "2"]);
  harness.commit(["b", "1"]);
  harness.commit(["a"]);
  return harness;
}

const emptyRange = '"mvcc: watcher range is empty"';
const duplicateId = '"mvcc: duplicate watch ID provided on the WatchStream"';

test("create requests get the same responses as from etcd", async (t) => {
  const table = [
    {
      name: "start revision 0 watches from the next revision",
      request: createRequest("a"),
      responses: ["0@5 created"],
    },
    {
      name: "a past start revision replays history",
      request: createRequest("a", { startRevision: 3 }),
      responses: ["0@5 created", "0@5: PUT a=2, DELETE a"],
    },
    {
      name: "a future start revision is accepted",
      request: createRequest("a", { startRevision: 100 }),
      responses: ["0@5 created"],
    },
    {
      name: "the largest start revision is accepted",
      request: createRequest("a", { startRevision: Number.MAX_SAFE_INTEGER }),
      responses: ["0@5 created"],
    },
    {
      name: "a negative start revision is rejected as compacted",
      request: createRequest("a", { startRevision: -1 }),
      responses: ['-1@5 created canceled "etcdserver: mvcc: required revision has been compacted"'],
    },
    {
      name: "an empty key is the smallest key",
      request: createRequest("", { rangeEnd: "b", startRevision: 2 }),
      responses: ["0@5 created", "0@5: PUT a=1, PUT a=2, DELETE a"],
    },
    {
      name: "an empty key with a zero range end watches all keys",
      request: createRequest("", { rangeEnd: "\0", startRevision: 4 }),
      responses: ["0@5 created", "0@5: PUT b=1, DELETE a"],
    },
    {
      name: "a zero range end watches all keys from the start key on",
      request: createRequest("aa", { rangeEnd: "\0", startRevision: 2 }),
      responses: ["0@5 created", "0@5: PUT b=1"],
    },
    {
      name: "a range end equal to the key is an empty range",
      request: createRequest("a", { rangeEnd: "a" }),
      responses: [`-1@5 created canceled ${emptyRange}`],
    },
    {
      name: "a range end before the key is an empty range",
      request: createRequest("b", { rangeEnd: "a" }),
      responses: [`-1@5 created canceled ${emptyRange}`],
    },
    {
      name: "a client-chosen watch ID can be any int64",
      request: createRequest("a", { watchId: -(2n ** 63n) }),
      responses: [`${-(2n ** 63n)}@5 created`],
    },
  ];
  for (const { name, request, responses } of table) {
    await t.test(name, () => {
      const harness = harnessWithHistory();
      const stream = open(harness);
      stream.create(request);
      harness.sync();
      assert.deepEqual(drain(stream), responses);
    });
  }
});

test("watch IDs are allocated per stream from zero, skipping IDs in use", () => {
  const harness = watchHarness();
  const first = open(harness);
  const second = open(harness);
  first.create(createRequest("a", { watchId: 1n }));
  first.create(createRequest("a"));
  first.create(createRequest("a"));
  second.create(createRequest("a"));
  assert.deepEqual(drain(first), ["1@1 created", "0@1 created", "2@1 created"]);
  assert.deepEqual(drain(second), ["0@1 created"]);
});

test("a watch ID in use is rejected, and is free again after a cancel", () => {
  const harness = watchHarness();
  const stream = open(harness);
  stream.create(createRequest("a", { watchId: 5n }));
  assert.deepEqual(stream.create(createRequest("b", { watchId: 5n })), {
    ok: false,
    reason: cancelReasons.duplicateId,
  });
  stream.cancel(5n);
  stream.create(createRequest("b", { watchId: 5n }));
  assert.deepEqual(drain(stream), [
    "5@1 created",
    `-1@1 created canceled ${duplicateId}`,
    "5@1 canceled",
    "5@1 created",
  ]);
});

test("a watch below the compact revision is created and then canceled, while a watch at that revision works", () => {
  const harness = harnessWithHistory();
  harness.compact(4);
  const stream = open(harness);
  stream.create(createRequest("a", { startRevision: 3 }));
  stream.create(createRequest("b", { startRevision: 4 }));
  harness.sync();
  assert.deepEqual(drain(stream), ["0@5 created", "0@0 canceled compacted 4", "1@5 created", "1@5: PUT b=1"]);
  assert.equal(harness.hub.watcherCount, 1);
});

test("a watch canceled by compaction keeps its ID and blocks progress responses until the client also cancels it", () => {
  const harness = harnessWithHistory();
  harness.compact(4);
  const stream = open(harness);
  stream.create(createRequest("a", { startRevision: 3, watchId: 7n }));
  stream.create(createRequest("a", {}));
  assert.equal(drain(stream).length, 3);
  stream.requestProgress();
  stream.create(createRequest("a", { watchId: 7n }));
  assert.deepEqual(drain(stream), [
    `-1@5 created canceled "mvcc: duplicate watch ID provided on the WatchStream"`,
  ]);
  stream.cancel(7n);
  stream.requestProgress();
  assert.deepEqual(drain(stream), ["7@5 canceled", "-1@5"]);
});

test("a cancel gets one response, and an unknown watch ID is ignored", () => {
  const harness = watchHarness();
  const stream = open(harness);
  stream.create(createRequest("a"));
  stream.cancel(7n);
  stream.cancel(0n);
  stream.cancel(0n);
  harness.commit(["a", "1"]);
  assert.deepEqual(drain(stream), ["0@1 created", "0@1 canceled"]);
  assert.equal(harness.hub.watcherCount, 0);
});

test("a rejected create request gets a response with created and canceled both set, and with the cancel reason", () => {
  const harness = watchHarness();
  let isReadable = false;
  const stream = open(harness, () => {
    isReadable = true;
  });
  stream.reject("rpc error: code = PermissionDenied desc = etcdserver: permission denied");
  assert.ok(isReadable);
  assert.deepEqual(drain(stream), [
    '-1@1 created canceled "rpc error: code = PermissionDenied desc = etcdserver: permission denied"',
  ]);
});

test("a watch at a future revision gets no events or progress until that revision is reached", () => {
  const harness = watchHarness();
  const stream = open(harness);
  stream.create(createRequest("a", { startRevision: 4, progressNotify: true }));
  harness.commit(["a", "2"]);
  harness.commit(["a", "3"]);
  stream.requestProgress();
  harness.hub.tick(10_000);
  assert.deepEqual(drain(stream), ["0@1 created"]);
  harness.commit(["a", "4"]);
  stream.requestProgress();
  assert.deepEqual(drain(stream), ["0@4: PUT a=4", "-1@4"]);
});

test("a stream sends the created response, then the events in order, then progress", () => {
  const harness = watchHarness();
  const stream = open(harness);
  stream.create(createRequest("a"));
  harness.commit(["a", "1"]);
  harness.commit(["b", "1"]);
  harness.commit(["a", "2"]);
  stream.requestProgress();
  assert.deepEqual(drain(stream), ["0@1 created", "0@4: PUT a=1, PUT a=2", "-1@4"]);
});

test("new events are merged into a response that is still queued, but never overtake a progress notification", () => {
  const harness = watchHarness();
  const stream = open(harness);
  stream.create(createRequest("a"));
  stream.create(createRequest("a", { fragment: true }));
  drain(stream);
  harness.commit(["a", "1"]);
  harness.commit(["a", "2"]);
  stream.requestProgress();
  harness.commit(["a", "3"]);
  harness.commit(["a", "4"], ["b", "1"], ["a"]);
  harness.commit(["a", "5"]);
  assert.deepEqual(drain(stream), [
    "0@3: PUT a=1, PUT a=2",
    "1@2: PUT a=1",
    "1@3: PUT a=2",
    "-1@3",
    "0@4: PUT a=3",
    "1@4: PUT a=3",
    "0@6: PUT a=4, DELETE a, PUT a=5",
    "1@5: PUT a=4, DELETE a",
    "1@6: PUT a=5",
  ]);
  harness.commit(["a", "6"]);
  assert.deepEqual(drain(stream), ["0@7: PUT a=6", "1@7: PUT a=6"]);
});

test("a queued response collects up to 256 events, and watchers of the same range share one event list", () => {
  const harness = watchHarness();
  const streams = [open(harness), open(harness)];
  for (const stream of streams) {
    stream.create(createRequest("a"));
    drain(stream);
  }
  for (let i = 0; i < 300; i++) harness.commit(["a", "1"]);
  const [first, second] = streams.map((stream) => [stream.next(), stream.next(), stream.next()]);
  assert.deepEqual(
    first?.map((response) => response?.events.length),
    [256, 44, undefined],
  );
  assert.equal(second?.[0]?.events, first?.[0]?.events);
  assert.equal(second?.[1]?.events, first?.[1]?.events);
});

test("filters drop puts or deletes, and no empty response is sent", () => {
  const harness = watchHarness();
  const stream = open(harness);
  stream.create(createRequest("a", { filters: [0] }));
  stream.create(createRequest("a", { filters: [1] }));
  stream.create(createRequest("a", { filters: [0, 1] }));
  drain(stream);
  harness.commit(["a", "1"]);
  harness.commit(["a"]);
  harness.commit(["a", "2"], ["a"]);
  // Watchers of one revision have no order among themselves.
  assert.deepEqual(drain(stream).sort(), ["0@4: DELETE a, DELETE a", "1@4: PUT a=1, PUT a=2"]);
});

test("prev_kv is the value at the previous revision, and is absent for creates", () => {
  const harness = watchHarness();
  const stream = open(harness);
  stream.create(createRequest("a", { prevKv: true }));
  drain(stream);
  harness.commit(["a", "1"]);
  harness.commit(["a", "2"]);
  harness.commit(["a", "3"], ["a"]);
  harness.commit(["a", "4"], ["a"]);
  harness.commit(["a", "5"]);
  harness.commit(["a"], ["a", "6"]);
  assert.deepEqual(drain(stream), [
    "0@3: PUT a=1, PUT a=2 (was 1)",
    "0@4: PUT a=3 (was 2), DELETE a (was 2)",
    "0@6: PUT a=4, DELETE a, PUT a=5",
    // A key recreated in the transaction that deleted it counts as a create, although it existed before.
    "0@7: DELETE a (was 5), PUT a=6",
  ]);
});

test("prev_kv is absent when the previous revision is compacted", () => {
  const harness = harnessWithHistory();
  harness.compact(5);
  const stream = open(harness);
  stream.create(createRequest("a", { startRevision: 5, prevKv: true }));
  harness.sync();
  assert.deepEqual(drain(stream), ["0@5 created", "0@5: DELETE a"]);
});

test("a delete event contains only the key and the revision", () => {
  const harness = harnessWithHistory();
  const stream = open(harness);
  stream.create(createRequest("a", { startRevision: 5 }));
  harness.sync();
  stream.next();
  const event = codecs.Event.decode(stream.next()?.events[0] ?? new Uint8Array(0));
  assert.equal(event.type, 1);
  assert.deepEqual(
    { ...event.kv, key: textOf(event.kv?.key ?? new Uint8Array(0)) },
    { ...codecs.KeyValue.create({ modRevision: 5 }), key: "a" },
  );
});

test("the events of one transaction arrive in one response, in transaction order", () => {
  const harness = watchHarness();
  const stream = open(harness);
  stream.create(createRequest("", { rangeEnd: "\0" }));
  harness.commit(["b", "1"], ["a", "1"], ["b"], ["c", "1"]);
  assert.deepEqual(drain(stream), ["0@1 created", "0@2: PUT b=1, PUT a=1, DELETE b, PUT c=1"]);
});

test("a large revision is fragmented only for watchers that enabled fragmentation, and the last response has no fragment flag", () => {
  const harness = watchHarness({ fragmentBytesMax: 500 });
  const stream = open(harness);
  stream.create(createRequest("", { rangeEnd: "\0", fragment: true }));
  stream.create(createRequest("", { rangeEnd: "\0", fragment: false }));
  drain(stream);
  const value = "v".repeat(200);
  harness.commit(["a", value], ["b", value], ["c", value], ["d", value], ["e", value]);
  assert.deepEqual(
    drain(stream).map((text) => text.replaceAll(value, "v")),
    [
      "0@2 fragment: PUT a=v, PUT b=v",
      "0@2 fragment: PUT c=v, PUT d=v",
      "0@2: PUT e=v",
      "1@2: PUT a=v, PUT b=v, PUT c=v, PUT d=v, PUT e=v",
    ],
  );
});

test("a single event is never split, and every fragment has at least one event", () => {
  const harness = watchHarness({ fragmentBytesMax: 500 });
  const stream = open(harness);
  stream.create(createRequest("", { rangeEnd: "\0", fragment: true }));
  drain(stream);
  const value = "v".repeat(1_000);
  harness.commit(["a", value]);
  harness.commit(["a", value], ["b", value]);
  assert.deepEqual(
    drain(stream).map((text) => text.replaceAll(value, "v")),
    ["0@2: PUT a=v", "0@3 fragment: PUT a=v", "0@3: PUT b=v"],
  );
});

test("an idle, synced watcher with progress_notify gets one progress notification per interval", () => {
  const harness = watchHarness();
  const stream = open(harness);
  stream.create(createRequest("a", { progressNotify: true }));
  stream.create(createRequest("b", { progressNotify: true }));
  stream.create(createRequest("c"));
  drain(stream);
  harness.hub.tick(999);
  assert.deepEqual(drain(stream), [], "not before the interval");
  harness.commit(["a", "1"]);
  harness.hub.tick(1_100);
  assert.deepEqual(
    drain(stream),
    ["0@2: PUT a=1", "1@2"],
    "a watcher that had an event waits for the next interval",
  );
  harness.hub.tick(1_101);
  assert.deepEqual(drain(stream), []);
  harness.hub.tick(2_300);
  assert.deepEqual(drain(stream), ["0@2", "1@2"]);
});

test("a progress request gets one response for the stream, once all its watchers are synced", () => {
  const harness = harnessWithHistory();
  const stream = open(harness);
  stream.requestProgress();
  assert.deepEqual(drain(stream), [], "without watches there is no response");
  stream.create(createRequest("a"));
  stream.create(createRequest("b", { startRevision: 2 }));
  drain(stream);
  stream.requestProgress();
  stream.requestProgress();
  assert.deepEqual(drain(stream), [], "one watcher lags");
  harness.sync();
  assert.deepEqual(drain(stream), ["1@5: PUT b=1", "-1@5"]);
  stream.requestProgress();
  assert.deepEqual(drain(stream), ["-1@5"]);
});

test("a consumer is notified of a progress response when its watcher catches up without an event", () => {
  const harness = harnessWithHistory();
  const seen: string[] = [];
  const stream = open(harness, () => seen.push(...drain(stream)));
  stream.create(createRequest("never written", { startRevision: 2 }));
  stream.requestProgress();
  assert.deepEqual(seen, ["0@5 created"]);
  harness.sync();
  assert.deepEqual(seen, ["0@5 created", "-1@5"]);
});

test("a compaction does not cancel synced watchers or watchers that start at the compact revision", () => {
  const harness = harnessWithHistory();
  const stream = open(harness);
  stream.create(createRequest("a"));
  stream.create(createRequest("a", { startRevision: 5 }));
  harness.compact(5);
  harness.sync();
  harness.commit(["a", "9"]);
  assert.deepEqual(drain(stream).sort(), [
    "0@5 created",
    "0@6: PUT a=9",
    "1@5 created",
    "1@6: DELETE a, PUT a=9",
  ]);
});

test("watchers neither repeat nor lose events when a snapshot replaces the store", () => {
  const history = new PlainHistory();
  const harness = watchHarness({}, history);
  const stream = open(harness);
  stream.create(createRequest("a"));
  stream.create(createRequest("a", { startRevision: 7 }));
  stream.create(createRequest("a", { startRevision: 100, progressNotify: true }));
  harness.commit(["a", "2"]);
  drain(stream);
  for (let i = 3; i <= 8; i++) history.commit([["a", String(i)]]);
  harness.hub.restored();
  harness.hub.tick(5_000);
  harness.sync();
  harness.commit(["a", "9"]);
  assert.deepEqual(drain(stream).sort(), [
    "0@9: PUT a=3, PUT a=4, PUT a=5, PUT a=6, PUT a=7, PUT a=8, PUT a=9",
    "1@9: PUT a=7, PUT a=8, PUT a=9",
  ]);
});

test("restoring a snapshot that is compacted past a watcher's revision cancels the watch", () => {
  const history = new PlainHistory();
  const harness = watchHarness({}, history);
  const stream = open(harness);
  stream.create(createRequest("a"));
  drain(stream);
  for (let i = 2; i <= 9; i++) history.commit([["a", String(i)]]);
  history.compact(6);
  harness.hub.restored();
  assert.deepEqual(drain(stream), ["0@0 canceled compacted 6"]);
});

test("watchers share the bytes of an event", () => {
  const harness = watchHarness();
  const streams = Array.from({ length: 1_000 }, () => open(harness));
  for (const stream of streams) stream.create(createRequest("a"));
  harness.commit(["a", "1"]);
  const seen = new Set<unknown>();
  for (const stream of streams) {
    stream.next();
    seen.add(stream.next()?.events[0]);
  }
  assert.equal(seen.size, 1);
  assert.equal(harness.hub.eventCount, 1_000);
});

test("unsynced watchers at nearby revisions share history reads", () => {
  const harness = watchHarness();
  for (let i = 0; i < 500; i++) harness.commit([`k${i}`, "1"]);
  const streams = Array.from({ length: 500 }, () => open(harness));
  for (const [i, stream] of streams.entries())
    stream.create(createRequest(`k${i}`, { startRevision: 2 + (i % 3) }));
  harness.sync();
  assert.ok(harness.history.reads <= 3, `${harness.history.reads} reads`);
  assert.deepEqual(drain(streams[499] as WatchStream), ["0@501 created", "0@501: PUT k499=1"]);
});

test("10,000 range watchers each get only their own keys", () => {
  const harness = watchHarness();
  const stream = open(harness);
  const name = (i: number) => `key/${String(i).padStart(5, "0")}/`;
  for (let i = 0; i < 10_000; i++) stream.create(createRequest(name(i), { rangeEnd: `${name(i)}\xff` }));
  drain(stream);
  for (let i = 0; i < 10_000; i += 100) harness.commit([`${name(i)}x`, "1"]);
  assert.deepEqual(
    drain(stream).map((text) => Number(text.split("@")[0])),
    Array.from({ length: 100 }, (_, i) => i * 100),
  );
});

test("a stream may use four fifths of what the others leave of the watchers' memory budget", () => {
  const harness = harnessWithHistory();
  const fill = (stream: WatchStream, request = createRequest("a")): number => {
    let count = 0;
    for (; harness.hub.hasSpaceForWatcher(stream, 25 * (watcherOverheadBytes + 1)); count++)
      stream.create(request);
    return count;
  };
  const [first, second] = [open(harness), open(harness)];
  assert.deepEqual([fill(first), fill(second)], [20, 4]);
  first.close();
  assert.equal(fill(second), 16);
  second.cancel(0n);
  assert.equal(fill(second), 1);
  second.close();
  // The IDs of compacted watches count, and so do long keys.
  harness.compact(4);
  assert.equal(fill(open(harness), { ...createRequest("a"), startRevision: 2 }), 101);
  assert.equal(fill(open(harness), createRequest("a".repeat(8 * watcherOverheadBytes))), 3);
});

test("onReadable fires only once until the consumer has drained the queue", () => {
  const harness = watchHarness();
  let calls = 0;
  const stream = open(harness, () => calls++);
  stream.create(createRequest("a"));
  harness.commit(["a", "1"]);
  assert.equal(calls, 1);
  stream.next();
  stream.next();
  harness.commit(["a", "2"]);
  assert.equal(calls, 1, "the consumer has not seen undefined yet");
  drain(stream);
  harness.commit(["a", "3"]);
  assert.equal(calls, 2);
});

test("a consumer may read, create and cancel from inside onReadable", () => {
  const harness = watchHarness();
  const texts: string[] = [];
  const stream: WatchStream = open(harness, () => {
    const got = drain(stream);
    texts.push(...got);
    if (got.includes("0@2: PUT a=1")) {
      stream.create(createRequest("b", { startRevision: 2 }));
      stream.cancel(0n);
    }
  });
  stream.create(createRequest("a"));
  harness.commit(["a", "1"]);
  harness.sync();
  assert.deepEqual(texts, ["0@1 created", "0@2: PUT a=1", "1@2 created", "0@2 canceled"]);
});

test("closing a stream removes its watches and ignores later requests", () => {
  const harness = harnessWithHistory();
  const stream = open(harness);
  stream.create(createRequest("a"));
  stream.create(createRequest("a", { startRevision: 2 }));
  stream.close();
  stream.close();
  harness.sync();
  harness.commit(["a", "1"]);
  stream.requestProgress();
  assert.equal(stream.create(createRequest("a")).ok, false);
  stream.reject("late");
  assert.deepEqual(drain(stream), []);
  assert.deepEqual([harness.hub.streams.size, harness.hub.watcherCount, harness.hub.laggingCount], [0, 0, 0]);
});

test("notifying the hub of revisions out of order fails an assertion", () => {
  const harness = harnessWithHistory();
  assert.throws(() => harness.hub.notify({ revision: 5, events: [] }), /the hub got revisions out of order/);
});
