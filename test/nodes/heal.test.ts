// Our images and our chart on three real nodes: a cluster comes up, and what fails is healed by itself, under a
// client that writes all the time.
import assert from "node:assert/strict";
import { globSync } from "node:fs";
import { open } from "node:fs/promises";
import { join } from "node:path";
import { before, type TestContext, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { list } from "./api.ts";
import {
  firstCluster,
  folderOf,
  get,
  hasRestarted,
  killProcess,
  kubectl,
  make,
  memberIds,
  type Pod,
  podNames,
  pods,
  status,
  untilReady,
  wipeDisks,
} from "./first-cluster.ts";
import { assertReplaced, heals } from "./healing.ts";
import { assertHelmTestPasses, installOperator } from "./install.ts";
import { namespace } from "./namespaces.ts";

before(() => installOperator());

const cluster = firstCluster({ healing: { replaceAfterSeconds: 60, maxReplacementsPerHour: 20 } });

async function keepsItsMembers(
  t: TestContext,
  what: string,
  fail: (victim: Pod) => Promise<unknown>,
  isOver: (victim: Pod) => Promise<boolean>,
): Promise<void> {
  const before = await memberIds();
  await heals(t, what, fail, isOver);
  assert.deepEqual(await memberIds(), before);
}

async function isKeptAside(victim: Pod): Promise<boolean> {
  const label = await get(`pvc/data-${victim.metadata.name}`, ".metadata.labels.etcdlike\\.io/quarantined");
  return label === "true";
}

async function lastWords(victim: Pod): Promise<string> {
  const events = await kubectl("get", "events", "-n", namespace, "-o", "jsonpath={.items[*].message}");
  return new RegExp(`${victim.metadata.name}: it exited with (\\w+)`).exec(events)?.[1] ?? "";
}

test("a cluster of three members is Ready", async (t) => {
  const sinceMs = performance.now();
  await make(cluster);
  await untilReady(t, "three members", sinceMs);
  assert.equal(new Set((await pods()).map((pod) => pod.spec.nodeName)).size, 3, "one member on each node");
});

test("helm test passes", assertHelmTestPasses);

test("a process that is killed runs again as the same member", async (t) => {
  await keepsItsMembers(t, "a killed process", killProcess, hasRestarted);
});

test("clients of the Service lose no other member when the leader's process is killed", async (t) => {
  const leader = await status("leader");
  const [victim] = (await pods()).filter(({ metadata }) => metadata.name === leader);
  assert.ok(victim);
  const others = podNames(await pods()).filter((name) => name !== leader);
  const takenOut = new Set<string>();
  let isOver = false;
  const watching = (async () => {
    while (!isOver) {
      const ready = await readyBehindService();
      for (const name of others) if (!ready.includes(name)) takenOut.add(name);
      await sleep(100);
    }
  })();
  t.after(() => {
    isOver = true;
  });
  const sinceMs = performance.now();
  await killProcess(victim);
  await untilReady(t, "a killed leader", sinceMs, () => hasRestarted(victim));
  isOver = true;
  await watching;
  assert.deepEqual([...takenOut], []);
});

/** Pods that the client Service sends to. */
async function readyBehindService(): Promise<readonly string[]> {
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
  await keepsItsMembers(
    t,
    "a deleted Pod",
    ({ metadata }) => kubectl("delete", "pod", metadata.name, "-n", namespace, "--wait=false"),
    async ({ metadata }) => {
      const now = (await pods()).find((pod) => pod.metadata.name === metadata.name);
      return now !== undefined && now.metadata.uid !== metadata.uid;
    },
  );
});

test("a member on a disk whose contents are gone is replaced, its volume kept aside", async (t) => {
  const victim = await assertReplaced(t, "a wiped disk", ({ metadata }) => wipeDisks([metadata.name]));
  assert.equal(await lastWords(victim), "DATA_LOST", "its own last words decide");
  assert.ok(await isKeptAside(victim));
});

test("a member with a damaged log is replaced, its volume kept aside", async (t) => {
  const victim = await assertReplaced(t, "a damaged log", async (pod) => {
    await damageLog(await folderOf(`data-${pod.metadata.name}`));
    await killProcess(pod);
  });
  assert.equal(await lastWords(victim), "WAL_DAMAGED", "its own last words decide");
  assert.ok(await isKeptAside(victim));
});

/** Changes one byte of a write. */
async function damageLog(folder: string): Promise<void> {
  for (const file of globSync("**/*.wal", { cwd: folder }).sort()) {
    const log = await open(join(folder, file), "r+");
    try {
      const at = (await log.readFile()).indexOf("load/");
      if (at === -1) continue;
      await log.write("m", at);
      return;
    } finally {
      await log.close();
    }
  }
  assert.fail(`no write of the load in a log below ${folder}`);
}
