// Checks etcd's nine watch guarantees, and a tenth of ours, against what clients recorded during random histories with
// slow consumers, small budgets, compactions and snapshot restores.

import assert from "node:assert/strict";
import { test } from "node:test";
import { emptyBytes, textOf, utf8 } from "../../lib/bytes.ts";
import { SeededRandom } from "../../lib/random.ts";
import { isFull } from "../../lib/testing/mode.ts";
import { codecs } from "../../wire/codecs.ts";
import { type Change, createRequest, PlainHistory, watchHarness } from "./testing/watch-testing.ts";
import { eventsSize, type WatchResponse } from "./watch-response.ts";
import type { WatchCreateRequest, WatchStream } from "./watch-stream.ts";

interface SeenEvent {
  readonly type: "put" | "delete";
  readonly key: string;
  readonly revision: number;
  readonly kv: Uint8Array;
  readonly isCreate: boolean;
  readonly previous: Uint8Array | undefined;
  /** The number of the batch in which the event arrived: one response, or a run of fragments. */
  readonly batch: number;
}

/** One watch as its client saw it. */
interface Record {
  readonly request: WatchCreateRequest;
  /** The store's revision when the watch was created. */
  readonly createdAt: number;
  readonly events: SeenEvent[];
  /** The progress notifications, each with the number of events received before it. */
  readonly bookmarks: { readonly revision: number; readonly eventCount: number }[];
  end: "open" | "canceled" | { readonly compactRevision: number };
  batch: number;
  isInFragments: boolean;
  /** The size of the events of the last batch. */
  batchBytes: number;
}

interface Client {
  readonly stream: WatchStream;
  /** Create requests whose response has not been read yet. */
  readonly pending: { readonly request: WatchCreateRequest; readonly createdAt: number }[];
  readonly live: Map<bigint, Record>;
  /** Watches that a compaction canceled and that the client has not canceled yet. */
  readonly compacted: Set<bigint>;
  readonly records: Record[];
}

const keys = ["a", "aa", "ab", "b", "c\0", "c"];

function record(client: Client, response: WatchResponse): void {
  for (const [id, watch] of client.live) {
    assert.ok(!watch.isInFragments || id === response.watchId, "nothing comes between fragments");
  }
  if (response.created) {
    const created = client.pending.shift();
    assert.ok(created !== undefined, "a created response has a request");
    if (response.canceled) return;
    const fresh: Record = {
      ...created,
      events: [],
      bookmarks: [],
      end: "open",
      batch: 0,
      isInFragments: false,
      batchBytes: 0,
    };
    client.live.set(response.watchId, fresh);
    client.records.push(fresh);
    return;
  }
  if (response.watchId === -1n) {
    for (const watch of client.live.values()) bookmark(watch, response);
    return;
  }
  if (client.compacted.delete(response.watchId)) {
    assert.ok(
      response.canceled && response.compactRevision === 0,
      "a compacted watch gets only the response to its cancel",
    );
    return;
  }
  const watch = client.live.get(response.watchId);
  assert.ok(watch !== undefined, "responses belong to a watch that is open");
  if (response.canceled) recordCancel(client, watch, response);
  else if (response.events.length === 0) bookmark(watch, response);
  else recordEvents(watch, response);
}

function recordCancel(client: Client, watch: Record, response: WatchResponse): void {
  client.live.delete(response.watchId);
  // Discard a partly received response.
  while (watch.isInFragments && watch.events.at(-1)?.batch === watch.batch) watch.events.pop();
  watch.isInFragments = false;
  assert.equal(response.revision === 0, response.compactRevision !== 0);
  if (response.compactRevision !== 0) client.compacted.add(response.watchId);
  watch.end = response.compactRevision === 0 ? "canceled" : { compactRevision: response.compactRevision };
}

function recordEvents(watch: Record, response: WatchResponse): void {
  if (!watch.isInFragments) watch.batch++;
  watch.batchBytes = (watch.isInFragments ? watch.batchBytes : 0) + eventsSize(response.events);
  if (!watch.request.fragment && (watch.isInFragments || response.fragment)) {
    const fits = response.fragment
      ? watch.batchBytes < response.totalBytes
      : watch.batchBytes === response.totalBytes;
    assert.ok(fits, "unrequested parts form one message");
  }
  watch.isInFragments = response.fragment;
  for (const bytes of response.events) watch.events.push(decode(bytes, watch.batch));
  assert.ok((watch.events.at(-1)?.revision ?? 0) <= response.revision, "the header is not behind its events");
}

function bookmark(watch: Record, { revision }: WatchResponse): void {
  watch.bookmarks.push({ revision, eventCount: watch.events.length });
}

function decode(bytes: Uint8Array, batch: number): SeenEvent {
  const { type, kv, prevKv } = codecs.Event.decode(bytes);
  assert.ok(kv !== undefined);
  return {
    type: type === 0 ? "put" : "delete",
    key: textOf(kv.key),
    revision: kv.modRevision,
    kv: codecs.KeyValue.encode(kv),
    isCreate: type === 0 && kv.createRevision === kv.modRevision,
    previous: prevKv && codecs.KeyValue.encode(prevKv),
    batch,
  };
}

function wants({ request }: Record, type: "put" | "delete", key: string): boolean {
  const [start, end] = [textOf(request.key) || "\0", textOf(request.rangeEnd)];
  const isInRange = end === "" ? key === start : key >= start && (end === "\0" || key < end);
  return isInRange && !request.filters.includes(type === "put" ? 0 : 1);
}

function firstRevision({ request, createdAt }: Record): number {
  return request.startRevision === 0 ? createdAt + 1 : request.startRevision;
}

/** Returns the events that the watch must see in [first, end), according to the model's history. */
function expected(watch: Record, history: PlainHistory, end: number): { key: string; revision: number }[] {
  const wanted: { key: string; revision: number }[] = [];
  for (let revision = firstRevision(watch); revision < end; revision++) {
    for (const { type, key } of history.revisions.get(revision)?.events ?? []) {
      if (wants(watch, type, textOf(key))) wanted.push({ key: textOf(key), revision });
    }
  }
  return wanted;
}

const guarantees: { [name: string]: (watch: Record, history: PlainHistory) => void } = {
  filter(watch) {
    for (const { type, key } of watch.events) assert.ok(wants(watch, type, key));
  },
  ordered(watch) {
    for (const [i, { revision }] of watch.events.entries()) {
      assert.ok(revision >= (watch.events[i - 1]?.revision ?? 0));
    }
  },
  unique(watch, history) {
    const seen = new Map<string, number>();
    for (const { revision, key } of watch.events) {
      const name = `${revision} ${key}`;
      seen.set(name, (seen.get(name) ?? 0) + 1);
      const written =
        history.revisions.get(revision)?.events.filter((event) => textOf(event.key) === key) ?? [];
      assert.ok((seen.get(name) ?? 0) <= written.length);
    }
  },
  atomic(watch) {
    const batches = new Map<number, number>();
    for (const { revision, batch } of watch.events) {
      assert.equal(batches.getOrInsert(revision, batch), batch);
    }
    assert.ok(!watch.isInFragments, "fragments end");
  },
  reliable(watch, history) {
    const last = watch.events.at(-1)?.revision ?? 0;
    const seen = watch.events.map(({ key, revision }) => ({ key, revision }));
    assert.deepEqual(seen, expected(watch, history, last + 1));
  },
  resumable(watch, history) {
    const first = watch.events[0];
    if (first === undefined) return;
    assert.ok(first.revision >= firstRevision(watch));
    assert.deepEqual(expected(watch, history, first.revision), []);
  },
  bookmark(watch) {
    for (const { revision, eventCount } of watch.bookmarks) {
      assert.ok(revision >= watch.request.startRevision);
      for (const event of watch.events.slice(0, eventCount)) assert.ok(event.revision <= revision);
      for (const event of watch.events.slice(eventCount)) assert.ok(event.revision > revision);
    }
  },
  isCreate(watch, history) {
    for (const { type, key, revision, isCreate } of watch.events) {
      if (type === "put" && isCreate) {
        const written = history.revisions.get(revision)?.events ?? [];
        const wasDeletedInside = written.some(
          (event) => event.type === "delete" && textOf(event.key) === key,
        );
        assert.ok(history.stateAt(key, revision - 1) === undefined || wasDeletedInside);
      }
    }
  },
  previous(watch, history) {
    for (const { key, revision, isCreate, previous } of watch.events) {
      const before = history.stateAt(key, revision - 1)?.kv;
      if (!watch.request.prevKv || isCreate) assert.equal(previous, undefined);
      else if (previous !== undefined) assert.deepEqual(previous, before);
      else assert.ok(before === undefined || revision - 1 < history.compactRevision());
    }
  },
  completeOrCanceled(watch, history) {
    if (watch.end === "canceled") return;
    if (watch.end === "open") {
      const seen = watch.events.map(({ key, revision }) => ({ key, revision }));
      assert.deepEqual(seen, expected(watch, history, history.currentRevision() + 1));
    } else {
      const next = watch.events.at(-1)?.revision ?? firstRevision(watch) - 1;
      assert.ok(next < watch.end.compactRevision, "a compacted watch was behind the compact revision");
    }
  },
};

interface Coverage {
  compacted: number;
  canceled: number;
  lagged: number;
  held: number;
  bookmarks: number;
  fragments: number;
  previous: number;
  restores: number;
  unbuffered: number;
}

function run(seed: number, coverage: Coverage): void {
  const random = new SeededRandom(seed);
  const pick = <T>(items: readonly T[]): T => items[random.below(items.length)] as T;
  const chance = (percent: number) => random.below(100) < percent;
  const history = new PlainHistory();
  const harness = watchHarness(
    {
      streamBudgetBytes: pick([200, 1_000, 10_000]),
      fragmentBytesMax: 200,
      roundWatchersMax: pick([1, 3, 100]),
      roundRevisionsMax: pick([1, 4, 100]),
      roundBytesMax: pick([1, 500, 100_000]),
      batchBytesMax: pick([1, 300, 100_000]),
      roundEventsMax: pick([1, 2, 1_000]),
      revisionBytesMax: pick([100, 100_000]),
      holdIdleMsMax: pick([0, 1_000, 10_000]),
      holdMsMax: pick([1_000, 100_000]),
    },
    history,
  );
  const clients: Client[] = Array.from({ length: 4 }, () => ({
    stream: harness.hub.openStream(() => {}, 0),
    pending: [],
    live: new Map(),
    compacted: new Set(),
    records: [],
  }));
  const transaction = (): Change[] =>
    Array.from({ length: chance(70) ? 1 : 1 + random.below(5) }, () =>
      chance(70) ? [pick(keys), "v".repeat(random.below(90))] : [pick(keys)],
    );
  const read = (client: Client, count: number) => {
    for (let i = 0; i < count; i++) {
      const response = client.stream.next();
      if (response === undefined) return;
      if (response.fragment) coverage.fragments++;
      record(client, response);
    }
  };
  const watch = (client: Client) => {
    const request = createRequest(pick([...keys, ""]), {
      rangeEnd: pick(["", "", "\0", "b", "c", "d"]),
      startRevision: pick([
        0,
        1 + random.below(history.currentRevision()),
        history.currentRevision() + random.below(20),
      ]),
      filters: pick([[], [], [], [0], [1]]),
      prevKv: chance(50),
      fragment: chance(50),
      progressNotify: chance(50),
    });
    client.pending.push({ request, createdAt: history.currentRevision() });
    client.stream.create(request);
  };
  /** Commits one transaction whose events are not buffered, while clients keep sending requests. */
  const commitUnbuffered = (client: Client) => {
    const changes = transaction();
    if (chance(10)) harness.hub.touchAll();
    for (const change of changes) {
      harness.hub.touch([{ type: "put", key: utf8(change[0]), modRevision: 0, kv: emptyBytes }]);
      if (chance(30)) watch(client);
      if (chance(30)) client.stream.cancel(BigInt(random.below(5)));
      if (chance(30)) harness.hub.syncStep();
    }
    harness.hub.notifyUnbuffered(history.commit(changes).revision);
    coverage.unbuffered++;
  };
  const restore = () => {
    for (let i = random.below(10); i > 0; i--) history.commit(transaction());
    harness.hub.restored();
    coverage.restores++;
  };
  const compact = () => {
    const revision = history.compactRevision() + 1 + random.below(10);
    if (revision > 0 && revision <= history.currentRevision()) harness.compact(revision);
  };
  const readBias = pick([2, 10, 30]);
  for (let step = 0; step < 400; step++) {
    const client = pick(clients);
    const action = random.below(100);
    if (action < 10) {
      commitUnbuffered(client);
    } else if (action < 50) {
      harness.commit(...transaction());
    } else if (action < 50 + readBias) {
      read(client, 1 + random.below(10));
    } else if (action < 88) {
      harness.hub.syncStep();
    } else if (action < 92) {
      watch(client);
    } else if (action < 93) {
      client.stream.cancel(BigInt(random.below(5)));
    } else if (action < 95) {
      client.stream.requestProgress();
    } else if (action < 97) {
      harness.hub.tick(step * 100);
    } else if (action < 98) {
      restore();
    } else {
      compact();
    }
    coverage.held += history.holds.count;
    coverage.lagged += harness.hub.laggingCount;
  }
  for (
    let rounds = 0;
    harness.hub.laggingCount > 0 || clients.some(({ stream }) => stream.queuedBytes > 0);
    rounds++
  ) {
    assert.ok(rounds < 10_000, "everything is delivered once all clients read");
    for (const client of clients) read(client, 1_000);
    harness.hub.syncStep();
  }
  harness.hub.tick(40_000);
  assert.equal(history.holds.count, 0, "no compaction waits once all clients have caught up");
  for (const { pending, records } of clients) {
    assert.equal(pending.length, 0, "every request gets a response");
    for (const watch of records) {
      checkGuarantees(watch, history, seed);
      addCoverage(coverage, watch);
    }
  }
}

function checkGuarantees(watch: Record, history: PlainHistory, seed: number): void {
  for (const [name, holds] of Object.entries(guarantees)) {
    try {
      holds(watch, history);
    } catch (cause) {
      throw new Error(`seed ${seed}: guarantee "${name}" is broken`, { cause });
    }
  }
}

function addCoverage(coverage: Coverage, watch: Record): void {
  if (watch.end === "canceled") coverage.canceled++;
  else if (watch.end !== "open") coverage.compacted++;
  coverage.bookmarks += watch.bookmarks.length;
  for (const { previous } of watch.events) if (previous !== undefined) coverage.previous++;
}

test("etcd's nine watch guarantees hold over random histories, and every watch is complete or canceled", () => {
  const coverage: Coverage = {
    compacted: 0,
    canceled: 0,
    lagged: 0,
    held: 0,
    bookmarks: 0,
    fragments: 0,
    previous: 0,
    restores: 0,
    unbuffered: 0,
  };
  const seeds = isFull ? 150 : 30;
  for (let seed = 1; seed <= seeds; seed++) run(seed, coverage);
  for (const [name, count] of Object.entries(coverage))
    assert.ok(count > (2 * seeds) / 3, `${name} happened ${count} times`);
});
