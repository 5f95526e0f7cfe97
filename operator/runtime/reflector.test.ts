import assert from "node:assert/strict";
import { test } from "node:test";
import { ApiError, type ApiRequest, type KubeClient, type WatchRequest } from "../kube/client.ts";
import type { KubeObject } from "../kube/objects.ts";
import { silentLogger } from "../lib/testing/silent-logger.ts";
import { Reflector } from "./reflector.ts";
import { ManualClock, settled } from "./testing/manual-clock.ts";

const expired = () => new ApiError({ status: 410, reason: "Expired", message: "too old" });
const object = (name: string, resourceVersion: string): KubeObject => ({
  metadata: { namespace: "n", name, resourceVersion },
});

/** A watch that the reflector opened and the test now drives. */
interface OpenWatch {
  readonly request: WatchRequest;
  end(): void;
  fail(error: Error): void;
}

/** Responds to lists from a script, and hands watches to the test. */
class ScriptedApi implements KubeClient {
  readonly lists: ApiRequest[] = [];
  readonly watches: OpenWatch[] = [];
  /** The responses in order. The last one is repeated. */
  readonly responses: (() => unknown)[] = [];

  async request(request: ApiRequest): Promise<unknown> {
    this.lists.push(request);
    const response = this.responses.length > 1 ? this.responses.shift() : this.responses[0];
    return response?.();
  }

  watch(request: WatchRequest): Promise<void> {
    return new Promise((resolve, reject) => {
      request.signal.addEventListener("abort", () => reject(new Error("aborted")));
      this.watches.push({ request, end: resolve, fail: reject });
    });
  }

  get last(): OpenWatch {
    const watch = this.watches.at(-1);
    assert.ok(watch, "a watch is open");
    return watch;
  }
}

function list(resourceVersion: string, ...items: KubeObject[]) {
  return () => ({ metadata: { resourceVersion }, items });
}

async function reflecting(...responses: (() => unknown)[]) {
  const [api, clock, stop] = [new ScriptedApi(), new ManualClock(), new AbortController()];
  api.responses.push(...responses);
  const changes: string[] = [];
  const reflector = new Reflector<KubeObject>({
    client: api,
    path: "/things",
    clock,
    random: () => 0,
    log: silentLogger,
    onChange: ({ before, now }) =>
      changes.push(`${before?.metadata.resourceVersion ?? "-"}>${now?.metadata.resourceVersion ?? "-"}`),
  });
  const running = reflector.run(stop.signal);
  await settled();
  const names = () => [...reflector.all()].map((item) => item.metadata.name).sort();
  return { api, clock, stop, running, reflector, changes, names };
}

test("lists in pages, and starts the watch at the list's resourceVersion", async () => {
  const { api, reflector, names } = await reflecting(
    () => ({ metadata: { resourceVersion: "7", continue: "more" }, items: [object("a", "1")] }),
    list("7", object("b", "2")),
  );
  assert.deepEqual(names(), ["a", "b"]);
  assert.equal(reflector.hasSynced, true);
  assert.equal(api.lists[1]?.query?.["continue"], "more");
  assert.equal(api.last.request.query["resourceVersion"], "7");
  assert.equal(api.last.request.query["allowWatchBookmarks"], "true");
});

test("is not synced before the last page", async () => {
  const { reflector } = await reflecting(
    () => ({ metadata: { resourceVersion: "7", continue: "more" }, items: [object("a", "1")] }),
    () => {
      throw new Error("connection reset");
    },
  );
  assert.equal(reflector.hasSynced, false);
  assert.deepEqual([...reflector.all()], []);
});

test("events update the cache, and a closed watch resumes after the last event", async () => {
  const { api, clock, names, changes } = await reflecting(list("7", object("a", "1")));
  const { request } = api.last;
  request.onEvent({ type: "ADDED", object: object("b", "8") });
  request.onEvent({ type: "MODIFIED", object: object("a", "9") });
  request.onEvent({ type: "DELETED", object: object("b", "10") });
  assert.deepEqual(names(), ["a"]);
  assert.deepEqual(changes, ["->1", "->8", "1>9", "10>-"]);
  api.last.end();
  await clock.advance(1_000);
  assert.equal(api.lists.length, 1);
  assert.equal(api.last.request.query["resourceVersion"], "10");
});

test("a bookmark only advances the resourceVersion", async () => {
  const { api, clock, changes } = await reflecting(list("7"));
  api.last.request.onEvent({ type: "BOOKMARK", object: { metadata: { resourceVersion: "500" } } });
  api.last.end();
  await clock.advance(1_000);
  assert.equal(api.last.request.query["resourceVersion"], "500");
  assert.deepEqual(changes, []);
});

for (const [what, breakIt] of [
  ["a 410 response", (watch: OpenWatch) => watch.fail(expired())],
  [
    "a 410 ERROR event",
    (watch: OpenWatch) => {
      try {
        watch.request.onEvent({
          type: "ERROR",
          object: { code: 410, reason: "Expired", message: "too old" },
        });
      } catch (error) {
        watch.fail(error as Error);
      }
    },
  ],
] as const) {
  test(`relists after ${what}, and reports the missed changes and deletions`, async () => {
    const { api, clock, names, changes } = await reflecting(
      list("7", object("a", "1"), object("b", "2"), object("c", "3")),
      list("90", object("a", "1"), object("c", "80")),
    );
    breakIt(api.last);
    await clock.advance(2_000);
    assert.deepEqual(names(), ["a", "c"]);
    assert.deepEqual(changes.slice(3), ["2>-", "3>80"]);
    assert.equal(api.last.request.query["resourceVersion"], "90");
  });
}

test("restarts the list when its continue token has expired", async () => {
  const { clock, names } = await reflecting(
    () => ({ metadata: { resourceVersion: "7", continue: "more" }, items: [object("a", "1")] }),
    () => {
      throw expired();
    },
    list("9", object("b", "8")),
  );
  await clock.advance(2_000);
  assert.deepEqual(names(), ["b"]);
});

test("resumes a broken watch with exponential backoff, without relisting", async () => {
  const { api, clock } = await reflecting(list("7"));
  const openedAt: number[] = [];
  for (let i = 0; i < 4; i++) {
    const count = api.watches.length;
    api.last.fail(new Error("ECONNRESET"));
    while (api.watches.length === count) await clock.advance(100);
    openedAt.push(clock.nowMs());
  }
  assert.equal(api.lists.length, 1);
  const delays = openedAt.map((at, i) => at - (openedAt[i - 1] ?? 0));
  assert.deepEqual(delays, [500, 1_000, 2_000, 4_000]);
});

test("resets the backoff after a long outage as soon as the server responds, even with 410 or 429", async () => {
  const starting = () => {
    throw new ApiError({ status: 429, reason: "TooManyRequests", message: "storage is (re)initializing" });
  };
  const { api, clock, reflector, names } = await reflecting(list("7"), starting, list("9", object("a", "8")));
  for (let i = 0; i < 10; i++) {
    api.last.fail(new Error("ECONNREFUSED"));
    await clock.advance(30_000);
  }
  api.last.fail(new Error("ECONNREFUSED"));
  await settled();
  reflector.retryNow();
  await settled();
  api.last.fail(expired());
  await clock.advance(1_500);
  assert.deepEqual(names(), ["a"]);
});

test("keeps retrying after any number of server errors", async () => {
  const { api, clock, names } = await reflecting(
    ...Array.from({ length: 50 }, () => () => {
      throw new ApiError({ status: 500, reason: "InternalError", message: "no" });
    }),
    list("7", object("a", "1")),
  );
  await clock.advance(60 * 60_000);
  assert.equal(api.lists.length >= 51, true);
  assert.deepEqual(names(), ["a"]);
});

test("honors Retry-After", async () => {
  const { api, clock } = await reflecting(() => {
    throw new ApiError({ status: 429, reason: "TooManyRequests", message: "busy", retryAfterMs: 20_000 });
  }, list("7"));
  await clock.advance(19_000);
  assert.equal(api.lists.length, 1);
  await clock.advance(1_000);
  assert.equal(api.lists.length, 2);
});

test("reopens a silent watch from its last resourceVersion", async () => {
  const { api, clock } = await reflecting(list("7"));
  await clock.advance(60_000);
  api.last.request.onBytes();
  await clock.advance(60_000);
  assert.equal(api.watches.length, 1);
  await clock.advance(30_000);
  assert.equal(api.watches.length, 2);
  assert.equal(api.lists.length, 1);
  assert.equal(api.last.request.query["resourceVersion"], "7");
});

test("relists every ten minutes even if the watches are healthy", async () => {
  const { api, clock } = await reflecting(list("7"));
  for (let i = 0; i < 11; i++) {
    await clock.advance(60_000);
    api.last.end();
    await settled();
  }
  assert.equal(api.lists.length, 2);
});

test("an exception while handling an event ends one watch, but not the reflector", async () => {
  const { api, clock, names } = await reflecting(list("7"));
  try {
    api.last.request.onEvent({ type: "SURPRISE", object: object("a", "8") });
  } catch (error) {
    api.last.fail(error as Error);
  }
  await clock.advance(1_000);
  api.last.request.onEvent({ type: "ADDED", object: object("a", "8") });
  assert.deepEqual(names(), ["a"]);
});

test("aborting the signal ends the watch and the reflector", async () => {
  const { stop, running, api } = await reflecting(list("7"));
  stop.abort();
  await running;
  assert.equal(api.last.request.signal.aborted, true);
});
