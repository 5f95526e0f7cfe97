// The reflector and the transport against a real API server, under the faults that watches suffer in real life.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { KubeConfig } from "@kubernetes/client-node";
import { createTransport } from "../../node/common/kube/transport.ts";
import { eventually } from "../../node/lib/testing/eventually.ts";
import type { KubeClient } from "../../operator/kube/client.ts";
import { type KubeObject, kinds, resourcePath } from "../../operator/kube/objects.ts";
import type { Clock } from "../../operator/lib/clock.ts";
import { realClock } from "../../operator/lib/real-clock.ts";
import { silentLogger } from "../../operator/lib/testing/silent-logger.ts";
import { Reflector } from "../../operator/runtime/reflector.ts";
import { type ControlPlane, startControlPlane } from "./support/control-plane.ts";
import { type CuttingProxy, cuttingProxy } from "./support/cutting-proxy.ts";

interface ConfigMap extends KubeObject {
  readonly data?: Readonly<Record<string, string>>;
}

const configMaps = { apiVersion: "v1", kind: "ConfigMap", plural: "configmaps" };
const labelSelector = "test=reflector";

let plane: ControlPlane;
let proxy: CuttingProxy;
let direct: KubeClient;
let stop: AbortController;
let running: Promise<void>;
let reflector: Reflector<ConfigMap>;
let problems: string[];
const lists = { count: 0 };

function clientOf(kubeconfig: string): KubeClient {
  const config = new KubeConfig();
  config.loadFromFile(kubeconfig);
  return createTransport(config, { userAgent: "etcdlike-test" });
}

/** Counts the lists that a reflector has completed through `client`. */
function countingLists(client: KubeClient, completed: { count: number }): KubeClient {
  return {
    watch: (request) => client.watch(request),
    async request(request) {
      const page = (await client.request(request)) as { metadata: { continue?: string } };
      if (!page.metadata.continue) completed.count++;
      return page;
    },
  };
}

function cached(name: string): ConfigMap | undefined {
  return [...reflector.all()].find(({ metadata }) => metadata.name === name);
}

/** A real clock that shortens the watchdog's 90 s to 3 s. */
const fastWatchdogClock: Clock = {
  ...realClock,
  after: (delayMs, callback) => realClock.after(delayMs === 90_000 ? 3_000 : delayMs, callback),
};

before(async () => {
  plane = await startControlPlane();
  proxy = await cuttingProxy(plane.port);
  direct = clientOf(plane.adminKubeconfig);
  for (let i = 0; i < 1_200; i++) await put(`preset-${i}`, "0");
  stop = new AbortController();
  problems = [];
  reflector = new Reflector<ConfigMap>({
    client: countingLists(clientOf(await plane.kubeconfig("proxied", { server: proxy.url })), lists),
    path: resourcePath(configMaps, { namespace: "default" }),
    labelSelector,
    clock: fastWatchdogClock,
    random: Math.random,
    log: {
      ...silentLogger,
      warn: (message, fields) => problems.push(`${message} ${JSON.stringify(fields)}`),
    },
    onChange: () => {},
  });
  running = reflector.run(stop.signal);
});
after(async () => {
  stop.abort();
  await running;
  proxy.close();
  await plane.stop();
});

async function put(name: string, value: string): Promise<void> {
  const path = resourcePath(configMaps, { namespace: "default", name });
  await direct.request({
    method: "PATCH",
    path,
    query: { fieldManager: "test", force: "true" },
    contentType: "application/apply-patch+yaml",
    body: {
      apiVersion: "v1",
      kind: "ConfigMap",
      metadata: { name, labels: { test: "reflector" } },
      data: { value },
    },
  });
}

async function remove(name: string): Promise<void> {
  await direct.request({ method: "DELETE", path: resourcePath(configMaps, { namespace: "default", name }) });
}

/** Whether the cache equals a fresh list. */
async function isCacheCurrent(): Promise<boolean> {
  const list = (await direct.request({
    method: "GET",
    path: resourcePath(configMaps, { namespace: "default" }),
    query: { labelSelector },
  })) as { items: ConfigMap[] };
  const form = (items: Iterable<ConfigMap>) =>
    [...items].map((item) => `${item.metadata.name}@${item.metadata.resourceVersion}`).sort();
  return JSON.stringify(form(list.items)) === JSON.stringify(form(reflector.all()));
}

test("the initial list loads 1,200 objects in three pages", async () => {
  await eventually("the cache is synced", () => reflector.hasSynced);
  assert.equal([...reflector.all()].length, 1_200);
  assert.equal(lists.count, 1);
});

test("changes arrive through the watch, without another list", async () => {
  await put("one", "1");
  await put("one", "2");
  await remove("preset-3");
  await eventually("the cache is up to date", isCacheCurrent);
  assert.equal(cached("one")?.data?.["value"], "2");
  assert.equal(cached("preset-3"), undefined);
  assert.equal(lists.count, 1);
});

test("the watch resumes after a connection reset without a list, and misses nothing", async () => {
  for (let i = 0; i < 5; i++) {
    proxy.cut();
    await put("cut", String(i));
    await remove(`preset-${10 + i}`);
  }
  await eventually("the cache is up to date", isCacheCurrent);
  assert.equal(lists.count, 1);
  assert.ok(problems.length > 0, "the cuts were noticed");
});

test("a watch whose connection goes silent is closed and resumed", async () => {
  const before = problems.length;
  proxy.silence();
  await put("silent", "1");
  await eventually("the cache is up to date", isCacheCurrent);
  assert.ok(problems.slice(before).some((text) => text.includes("received no data and was reopened")));
  assert.equal(lists.count, 1);
  proxy.unsilence();
});

test("the watch resumes after an API server restart, and misses nothing", async () => {
  await plane.killApiServer();
  await plane.startApiServer();
  await put("after-restart", "1");
  await remove("preset-30");
  await eventually("the cache is up to date", isCacheCurrent);
  assert.equal(cached("preset-30"), undefined);
});

test("an expired resourceVersion causes a new list", async () => {
  const ancientLists = { count: 0 };
  const ancient = new Reflector<ConfigMap>({
    client: {
      ...countingLists(direct, ancientLists),
      watch: (request) =>
        direct.watch({
          ...request,
          query: { ...request.query, resourceVersion: ancientOnce(request.query) },
        }),
    },
    path: resourcePath(configMaps, { namespace: "default" }),
    labelSelector,
    clock: realClock,
    random: Math.random,
    log: silentLogger,
    onChange: () => {},
  });
  let isFirst = true;
  function ancientOnce(query: Readonly<Record<string, string>>): string {
    if (!isFirst) return query["resourceVersion"] ?? "";
    isFirst = false;
    return "1";
  }
  const done = new AbortController();
  const ran = ancient.run(done.signal);
  await eventually("the reflector lists again", () => ancientLists.count >= 2);
  done.abort();
  await ran;
});

test("a rejected request's error has the Kubernetes status and reason", async () => {
  const missing = resourcePath(kinds.pod, { namespace: "default", name: "missing" });
  await assert.rejects(direct.request({ method: "GET", path: missing }), { status: 404, reason: "NotFound" });
  const stranger = clientOf(await plane.kubeconfig("stranger", { token: "unknown" }));
  await assert.rejects(stranger.request({ method: "GET", path: missing }), { status: 401 });
});
