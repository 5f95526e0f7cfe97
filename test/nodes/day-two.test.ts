// Day-2 operations on real nodes: defragmentation under write load, recreating a cluster on its retained volumes, and
// the loss of a majority of the disks.
import assert from "node:assert/strict";
import { before, test } from "node:test";
import {
  applyObjects,
  condition,
  etcdctl,
  firstCluster,
  get,
  isGone,
  kubectl,
  memberIds,
  patchSpec,
  podNames,
  pods,
  resource,
  startLoad,
  status,
  untilReady,
  verifyLoad,
  wipeDisks,
} from "./first-cluster.ts";
import { installOperator } from "./install.ts";
import { namespace } from "./namespaces.ts";
import { poll } from "./poll.ts";

before(() => installOperator());

async function volumes(): Promise<string[]> {
  const path = "{range .items[*]}{.metadata.uid} {.metadata.deletionTimestamp}{.metadata.labels}{end}";
  const text = await kubectl("get", "pvc", "-n", namespace, "-o", `jsonpath=${path}`);
  return text.split("}").sort();
}

async function loadKeyCount(): Promise<number> {
  const text = await etcdctl(["get", "load/", "--prefix", "--count-only", "-w", "fields"]);
  return Number(/"Count" : (\d+)/.exec(text)?.[1]);
}

interface RunStatus {
  readonly phase: string;
  readonly members: readonly {
    readonly outcome: string;
    readonly dbSizeBytesBefore: number;
    readonly dbSizeBytesAfter: number;
  }[];
}

test("an EtcdLikeDefrag defragments every member while a client writes", async (t) => {
  const sinceMs = performance.now();
  await applyObjects(firstCluster());
  await untilReady(t, "three members", sinceMs);
  const load = await startLoad(t);
  for (let i = 0; i < 10; i++) await etcdctl(["put", `big/${i}`], { input: "x".repeat(1_000_000) });
  await etcdctl(["del", "big/", "--prefix"]);
  const response = JSON.parse(await etcdctl(["get", "big/", "-w", "json"])) as {
    header: { revision: number };
  };
  await etcdctl(["compact", "--physical", String(response.header.revision)]);
  await applyObjects(
    resource("EtcdLikeDefrag", "now", { clusterRef: { name: "first" }, rule: { all: true } }),
  );
  await poll(
    "the defragmentation is complete",
    async () => (await get("eld/now", ".status.completedAt")) !== "",
  );
  const text = await get("eld/now", ".status");
  t.diagnostic(text);
  const { phase, members } = JSON.parse(text) as RunStatus;
  assert.equal(phase, "Succeeded");
  assert.deepEqual(
    members.map((member) => member.outcome),
    ["Defragmented", "Defragmented", "Defragmented"],
  );
  assert.ok(members.every((member) => member.dbSizeBytesAfter < member.dbSizeBytesBefore));
  assert.equal(await verifyLoad(t, load), 0);
});

test("a recreated cluster does not bootstrap over retained PVCs, and adopts them when adoptFrom is set", async (t) => {
  const [ids, clusterId, count] = [await memberIds(), await status("clusterId"), await loadKeyCount()];
  await kubectl("delete", "elc", "first", "-n", namespace);
  await poll("its members are gone", () => isGone("first", "elm", "pods"));
  await applyObjects(firstCluster());
  await poll("the status explains how to adopt the PVCs", async () =>
    (await condition("Progressing", "message")).includes(`spec.bootstrap.adoptFrom.clusterId: ${clusterId}`),
  );
  assert.match(await condition("Progressing", "message"), /PVCs of a previous cluster with this name exist/);
  assert.equal(await condition("Progressing", "reason"), "Blocked");
  assert.equal((await kubectl("get", "elm", "-n", namespace, "-o", "name")).trim(), "");
  const sinceMs = performance.now();
  await patchSpec({ bootstrap: { adoptFrom: { clusterId } } });
  await untilReady(t, "adopted", sinceMs);
  assert.equal(await status("clusterId"), clusterId);
  assert.deepEqual(await memberIds(), ids);
  assert.ok(count > 0);
  assert.equal(await loadKeyCount(), count);
});

test("reports QuorumLost and removes no member or PVC when two of three disks are lost", async (t) => {
  const before = { volumes: await volumes(), members: await status("members[*].id") };
  const [survivor, ...victims] = podNames(await pods());
  await patchSpec({ healing: { replaceAfterSeconds: 10 } });
  const sinceMs = performance.now();
  await wipeDisks(victims);
  await poll("QuorumLost is reported", async () => (await condition("Available", "reason")) === "QuorumLost");
  t.diagnostic(`reported after ${((performance.now() - sinceMs) / 1_000).toFixed(1)} s`);
  await poll("the operator has seen both members exit several times", async () => {
    const crashing = (await pods()).filter(
      ({ status: podStatus }) => (podStatus.containerStatuses?.[0]?.restartCount ?? 0) >= 3,
    );
    return crashing.length === 2;
  });
  assert.deepEqual({ volumes: await volumes(), members: await status("members[*].id") }, before);
  assert.ok(podNames(await pods()).includes(survivor ?? ""));
  assert.equal(await condition("Available", "reason"), "QuorumLost");
});
