import assert from "node:assert/strict";
import { test } from "node:test";
import { AuthCaches } from "./auth-caches.ts";
import { ApiError, type KubeClient } from "./kube/client.ts";
import { silentLogger } from "./lib/testing/silent-logger.ts";
import { Reflector } from "./runtime/reflector.ts";
import { ManualClock, settled } from "./runtime/testing/manual-clock.ts";

test("starts watching EtcdLikeUsers once they can be listed, and clears their cache when listing is forbidden", async () => {
  let status = 404;
  const client: KubeClient = {
    async request({ path }) {
      const isCrd = path.includes("/customresourcedefinitions/");
      const isRejected = status === 403 ? path === "/users" : status !== 200;
      if (isRejected) throw new ApiError({ status, reason: "Refused", message: path });
      if (isCrd) return { metadata: { annotations: { "etcdlike.io/schema-revision": "7" } } };
      return {
        metadata: { resourceVersion: "1" },
        items: [{ metadata: { name: "shop", resourceVersion: "1" } }],
      };
    },
    watch: ({ signal }) =>
      new Promise((_resolve, reject) => {
        signal.addEventListener("abort", () => reject(new Error("aborted")));
      }),
  };
  const clock = new ManualClock();
  const messages: string[] = [];
  const note = (message: string) => void messages.push(message);
  const log = { ...silentLogger, info: note, warn: note };
  const caches = new AuthCaches({
    client,
    clock,
    log,
    paths: ["/users"],
    createCaches: () => [
      {
        name: "users",
        reflector: new Reflector({
          client,
          clock,
          log: silentLogger,
          path: "/users",
          random: () => 0,
          onChange: () => {},
        }),
      },
    ],
  });
  const names = () =>
    caches.watched.flatMap(({ reflector }) => [...reflector.all()].map(({ metadata }) => metadata.name));
  assert.equal(caches.missing, "users and roles");
  const stop = new AbortController();
  const running = caches.run(stop.signal);
  await clock.advance(600_000);
  assert.deepEqual([messages.length, caches.missing, names()], [1, undefined, []]);
  assert.match(caches.obstacle ?? "", /404/);

  status = 200;
  await clock.advance(60_000);
  assert.deepEqual([caches.obstacle, caches.missing, names()], [undefined, undefined, ["shop"]]);
  status = 500;
  await clock.advance(60_000);
  assert.deepEqual([caches.obstacle, names()], [undefined, ["shop"]]);
  status = 403;
  await clock.advance(60_000);
  assert.match(caches.obstacle ?? "", /403/);
  assert.deepEqual([messages.length, names()], [3, []]);

  stop.abort();
  await settled();
  await running;
});
