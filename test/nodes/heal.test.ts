// Self-healing with our images and chart on three real nodes: the operator repairs each failure while a client writes
// continuously.
import assert from "node:assert/strict";
import { globSync } from "node:fs";
import { open, readFile } from "node:fs/promises";
import { join } from "node:path";
import { before, type TestContext, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { eventually } from "../../node/lib/testing/eventually.ts";
import { TestClient } from "../conformance/client.ts";
import { headPattern, zeroBlocksWith } from "../tools/damage.ts";
import { list } from "./api.ts";
import {
  applyObjects,
  endpoints,
  firstCluster,
  get,
  hasRestarted,
  hostPathOf,
  killProcess,
  kubectl,
  memberIds,
  type Pod,
  podNames,
  pods,
  status,
  untilReady,
  wipeDisks,
} from "./first-cluster.ts";
import { assertHeals, assertReplaced } from "./healing.ts";
import { assertHelmTestPasses, installOperator } from "./install.ts";
import { namespace } from "./namespaces.ts";

before(() => installOperator());

const cluster = firstCluster({ healing: { replaceAfterSeconds: 60, maxReplacementsPerHour: 20 } });

async function assertKeepsMembers(
  t: TestContext,
  what: string,
  fail: (victim: Pod) => Promise<unknown>,
  isDone: (victim: Pod) => Promise<boolean>,
): Promise<void> {
  const before = await memberIds();
  await assertHeals(t, what, fail, isDone);
  assert.deepEqual(await memberIds(), before);
}

async function isQuarantined(victim: Pod): Promise<boolean> {
  const label = await get(`pvc/data-${victim.metadata.name}`, ".metadata.labels.etcdlike\\.io/quarantined");
  return label === "true";
}

async function exitReasonOf(victim: Pod): Promise<string> {
  const events = await kubectl("get", "events", "-n", namespace, "-o", "jsonpath={.items[*].message}");
  return new RegExp(`${victim.metadata.name}: it exited with (\\w+)`).exec(events)?.[1] ?? "";
}

test("a cluster of three members is Ready", async (t) => {
  const sinceMs = performance.now();
  await applyObjects(cluster);
  await untilReady(t, "three members", sinceMs);
  assert.equal(new Set((await pods()).map((pod) => pod.spec.nodeName)).size, 3, "one member on each node");
});

test("helm test passes", assertHelmTestPasses);

test("a killed process restarts as the same member", async (t) => {
  await assertKeepsMembers(t, "a killed process", killProcess, hasRestarted);
});

test("the other members stay in the client Service's endpoints when the leader's process is killed", async (t) => {
  // The cluster is Ready when its members respond, which can be before the kubelet has probed a restarted one.
  await kubectl("wait", "--for=condition=Ready", "-n", namespace, "pods", ...podNames(await pods()));
  await eventually("all members are endpoints", async () => (await readyServiceEndpoints()).length === 3);
  const leader = await status("leader");
  const [victim] = (await pods()).filter(({ metadata }) => metadata.name === leader);
  assert.ok(victim);
  const others = podNames(await pods()).filter((name) => name !== leader);
  const removedEndpoints = new Set<string>();
  let isDone = false;
  const watching = (async () => {
    while (!isDone) {
      const ready = await readyServiceEndpoints();
      for (const name of others) if (!ready.includes(name)) removedEndpoints.add(name);
      await sleep(100);
    }
  })();
  t.after(() => {
    isDone = true;
  });
  const sinceMs = performance.now();
  await killProcess(victim);
  await untilReady(t, "a killed leader", sinceMs, () => hasRestarted(victim));
  isDone = true;
  await watching;
  assert.deepEqual([...removedEndpoints], []);
});

/** Returns the Pods that are ready endpoints of the client Service. */
async function readyServiceEndpoints(): Promise<readonly string[]> {
  const selector = "kubernetes.io/service-name=first-client";
  const items = await list<{
    endpoints: { conditions: { ready?: boolean }; targetRef?: { name: string } }[] | null;
  }>(namespace, "endpointslices", selector);
  return items
    .flatMap(({ endpoints }) => endpoints ?? [])
    .flatMap(({ conditions, targetRef }) =>
      conditions.ready === true && targetRef !== undefined ? [targetRef.name] : [],
    );
}

test("a Pod that is deleted comes back with its data and its identity", async (t) => {
  await assertKeepsMembers(
    t,
    "a deleted Pod",
    ({ metadata }) => kubectl("delete", "pod", metadata.name, "-n", namespace, "--wait=false"),
    async ({ metadata }) => {
      const now = (await pods()).find((pod) => pod.metadata.name === metadata.name);
      return now !== undefined && now.metadata.uid !== metadata.uid;
    },
  );
});

test("replaces a member whose disk was wiped, and quarantines its PVC", async (t) => {
  const victim = await assertReplaced(t, "a wiped disk", ({ metadata }) => wipeDisks([metadata.name]));
  assert.equal(await exitReasonOf(victim), "DATA_LOST", "the member's exit reason triggers the replacement");
  assert.ok(await isQuarantined(victim));
});

test("replaces a member with a corrupt WAL, and quarantines its PVC", async (t) => {
  const victim = await assertReplaced(t, "a corrupt WAL", async (pod) => {
    await corruptWal(await hostPathOf(`data-${pod.metadata.name}`));
    await killProcess(pod);
  });
  assert.equal(
    await exitReasonOf(victim),
    "WAL_DAMAGED",
    "the member's exit reason triggers the replacement",
  );
  assert.ok(await isQuarantined(victim));
});

test("replaces a member with a damaged key index, which gives no wrong response", async (t) => {
  const keys = Array.from({ length: 500 }, (_, n) => `index/${String(n).padStart(4, "0")}`);
  const clients = (await endpoints()).map((endpoint) => new TestClient(endpoint, 5_000));
  let isDone = false;
  t.after(() => {
    isDone = true;
    for (const client of clients) client.close();
  });
  for (let start = 0; start < keys.length; start += 100) {
    const success = keys.slice(start, start + 100).map((key) => ({ request_put: { key, value: "v" } }));
    assert.equal((await clients[0]?.call("Txn", { success }))?.ok, true);
  }
  const counts = new Set<number>();
  const listing = clients.map(async (client) => {
    while (!isDone) {
      const outcome = await client.call("Range", { key: "index/", range_end: "index0", keys_only: true });
      if (outcome.ok) counts.add((outcome.response["kvs"] as readonly unknown[]).length);
      await sleep(100);
    }
  });
  const victim = await assertReplaced(t, "a damaged key index", async (pod) => {
    const directory = await hostPathOf(`data-${pod.metadata.name}`);
    const [file = ""] = globSync("**/data.mdb", { cwd: directory });
    await eventually("the store has all keys", async () =>
      (await readFile(join(directory, file))).includes(headPattern("index/0499")),
    );
    assert.ok(zeroBlocksWith(join(directory, file), headPattern("index/0250")) > 0);
  });
  isDone = true;
  await Promise.all(listing);
  assert.deepEqual([...counts], [keys.length], "every list that succeeded has all keys");
  assert.equal(
    await exitReasonOf(victim),
    "STORE_DAMAGED",
    "the member's exit reason triggers the replacement",
  );
  assert.ok(await isQuarantined(victim));
});

/** Changes one byte of a write in the WAL. */
async function corruptWal(directory: string): Promise<void> {
  for (const file of globSync("**/*.wal", { cwd: directory }).sort()) {
    const log = await open(join(directory, file), "r+");
    try {
      const offset = (await log.readFile()).indexOf("load/");
      if (offset === -1) continue;
      await log.write("m", offset);
      return;
    } finally {
      await log.close();
    }
  }
  assert.fail(`no write of the client in a WAL file below ${directory}`);
}
