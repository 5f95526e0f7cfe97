// What comes after the first day, on real nodes: defragmenting under a client that writes, a cluster that is declared
// again on the volumes it left, and disks lost beyond the quorum.
import assert from "node:assert/strict";
import { before, test } from "node:test";
import {
  condition,
  etcdctl,
  firstCluster,
  get,
  isGone,
  kubectl,
  make,
  memberIds,
  patchSpec,
  podNames,
  pods,
  resource,
  startLoad,
  status,
  untilReady,
  verifiedLoad,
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

test("a run defragments every member while a client writes", async (t) => {
  const sinceMs = performance.now();
  await make(firstCluster());
  await untilReady(t, "three members", sinceMs);
  const load = await startLoad(t);
  for (let i = 0; i < 10; i++) await etcdctl(["put", `big/${i}`], { input: "x".repeat(1_000_000) });
  await etcdctl(["del", "big/", "--prefix"]);
  const answer = JSON.parse(await etcdctl(["get", "big/", "-w", "json"])) as { header: { revision: number } };
  await etcdctl(["compact", "--physical", String(answer.header.revision)]);
  await make(resource("EtcdLikeDefrag", "now", { clusterRef: { name: "first" }, rule: { all: true } }));
  await poll("the run is over", async () => (await get("eld/now", ".status.completedAt")) !== "");
  const text = await get("eld/now", ".status");
  t.diagnostic(text);
  const { phase, members } = JSON.parse(text) as RunStatus;
  assert.equal(phase, "Succeeded");
  assert.deepEqual(
    members.map((member) => member.outcome),
    ["Defragmented", "Defragmented", "Defragmented"],
  );
  assert.ok(members.every((member) => member.dbSizeBytesAfter < member.dbSizeBytesBefore));
  assert.equal(await verifiedLoad(t, load), 0);
});

test("all objects deleted and declared again: no second cluster, and the old one on request", async (t) => {
  const [ids, clusterId, count] = [await memberIds(), await status("clusterId"), await loadKeyCount()];
  await kubectl("delete", "elc", "first", "-n", namespace);
  await poll("its members are gone", () => isGone("first", "elm", "pods"));
  await make(firstCluster());
  await poll("it says how the volumes are taken over", async () =>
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

test("two of three disks are lost: the status says so, and nothing is taken away", async (t) => {
  const before = { volumes: await volumes(), members: await status("members[*].id") };
  const [survivor, ...victims] = podNames(await pods());
  await patchSpec({ healing: { replaceAfterSeconds: 10 } });
  const sinceMs = performance.now();
  await wipeDisks(victims);
  await poll("the loss is told", async () => (await condition("Available", "reason")) === "QuorumLost");
  t.diagnostic(`told after ${((performance.now() - sinceMs) / 1_000).toFixed(1)} s`);
  await poll("the operator has seen both members exit several times", async () => {
    const crashing = (await pods()).filter(
      ({ status: at }) => (at.containerStatuses?.[0]?.restartCount ?? 0) >= 3,
    );
    return crashing.length === 2;
  });
  assert.deepEqual({ volumes: await volumes(), members: await status("members[*].id") }, before);
  assert.ok(podNames(await pods()).includes(survivor ?? ""));
  assert.equal(await condition("Available", "reason"), "QuorumLost");
});
