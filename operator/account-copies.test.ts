import assert from "node:assert/strict";
import { test } from "node:test";
import { AccountCopies } from "./account-copies.ts";
import { ApiError, type KubeClient } from "./kube/client.ts";
import { silentLogger } from "./lib/testing/silent-logger.ts";
import { Reflector } from "./runtime/reflector.ts";
import { ManualClock, settled } from "./runtime/testing/manual-clock.ts";

test("users are followed from when they can be listed, and unknown again when they cannot", async () => {
  let status = 404;
  const client: KubeClient = {
    async request({ path }) {
      const isDefinition = path.includes("/customresourcedefinitions/");
      const isRefused = status === 403 ? path === "/users" : status !== 200;
      if (isRefused) throw new ApiError({ status, reason: "Refused", message: path });
      if (isDefinition) return { metadata: { annotations: { "etcdlike.io/schema-revision": "7" } } };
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
  const said: string[] = [];
  const note = (message: string) => void said.push(message);
  const log = { ...silentLogger, info: note, warn: note };
  const copies = new AccountCopies({
    ...{ client, clock, log, paths: ["/users"] },
    follow: () => [
      {
        name: "users",
        reflector: new Reflector({
          ...{ client, clock, log: silentLogger, path: "/users", random: () => 0, onChange: () => {} },
        }),
      },
    ],
  });
  const names = () =>
    copies.watched.flatMap(({ reflector }) => [...reflector.all()].map(({ metadata }) => metadata.name));
  assert.equal(copies.missing, "users and roles");
  const stop = new AbortController();
  const running = copies.run(stop.signal);
  await clock.advance(600_000);
  assert.deepEqual([said.length, copies.missing, names()], [1, undefined, []]);
  assert.match(copies.obstacle ?? "", /404/);

  status = 200;
  await clock.advance(60_000);
  assert.deepEqual([copies.obstacle, copies.missing, names()], [undefined, undefined, ["shop"]]);
  status = 500;
  await clock.advance(60_000);
  assert.deepEqual([copies.obstacle, names()], [undefined, ["shop"]]);
  status = 403;
  await clock.advance(60_000);
  assert.match(copies.obstacle ?? "", /403/);
  assert.deepEqual([said.length, names()], [3, []]);

  stop.abort();
  await settled();
  await running;
});
