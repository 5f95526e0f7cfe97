// Tests objects that are recreated from a backup or from Git, with new UIDs and without status.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Run } from "../testing/run.ts";
import { backUpAndDelete } from "../testing/velero.ts";

const beforeUsers = ["secrets", "services", "poddisruptionbudgets", "networkpolicies", "etcdlikeclusters"];

/** Recreates everything except restores from a backup, with reconciles between the kinds. */
async function move(run: Run, ...first: readonly string[]): Promise<void> {
  const restoreObjects = backUpAndDelete(run.sim.api);
  run.sim.stopAll();
  run.sim.tick(60);
  await restoreObjects(...first, ...beforeUsers);
  await run.runFor(3);
  await restoreObjects("etcdlikemembers");
  await run.until(() => run.isReady());
  await restoreObjects("etcdlikeroles", "etcdlikeusers");
  await run.runFor(5);
}

function podHashes(run: Run): unknown[] {
  return run.sim.api.all("pods").map(({ metadata }) => metadata.annotations?.["etcdlike.io/template-hash"]);
}

test("a completed EtcdLikeRestore does not run again when it is recreated with the same name, even by Velero", async () => {
  const run = new Run({ spec: { storage: { size: "1Gi", reclaimPolicy: "Retain" } } });
  const { api } = run.sim;
  await run.until(() => run.isReady());
  await run.restore("back");
  await run.until(() => run.cluster().status?.lastRestore?.name === "back" && run.isReady());
  for (const isMoved of [false, true]) {
    api.erase("etcdlikerestores", "back");
    if (isMoved) await move(run);
    run.sim.tick();
    await run.restore("back");
    await run.runFor(30);
    assert.equal(run.sim.restorations, 1);
  }
  await run.restore("back-again");
  await run.until(() => run.sim.restorations === 2);
});

test("a completed restore does not run again in a recreated cluster that adopts the PVCs", async () => {
  const run = new Run({ spec: { replicas: 1, storage: { size: "1Gi", reclaimPolicy: "Retain" } } });
  await run.until(() => run.isReady());
  await run.restore("back");
  await run.until(() => run.cluster().status?.lastRestore?.name === "back" && run.isReady());
  const { clusterId } = run.cluster().status ?? {};
  run.sim.api.erase("etcdlikerestores", "back");
  await run.recreate();
  run.set({ bootstrap: { adoptFrom: { clusterId } } });
  await run.restore("back");
  await run.until(() => run.isReady());
  await run.runFor(30);
  assert.equal(run.sim.restorations, 1);
});

for (const [what, recorded] of [
  ["its quota and access restriction", { quotaBackendBytes: 123_456_789, accessFrom: "OwnNamespace" }],
  ["the defaults of the first release", { quotaBackendBytes: undefined, accessFrom: undefined }],
] as const) {
  for (const hasPods of [false, true]) {
    test(`a cluster keeps ${what} when its Kubernetes objects are restored from a backup ${hasPods ? "with" : "without"} the Pods`, async () => {
      const run = new Run({ spec: { storage: { size: "100Mi", reclaimPolicy: "Retain" } } });
      const { api } = run.sim;
      await run.until(() => run.isReady());
      const status = {
        quotaBackendBytes: recorded.quotaBackendBytes ?? null,
        accessFrom: recorded.accessFrom ?? null,
      };
      api.edit("etcdlikeclusters", "c", { status });
      await run.reconcileUntilIdle();
      await run.until(() => run.isReady());
      const hashes = podHashes(run).toSorted();
      await move(run, ...(hasPods ? ["pods"] : []));
      const { quotaBackendBytes, accessFrom } = run.cluster().status ?? {};
      assert.deepEqual({ quotaBackendBytes, accessFrom }, recorded);
      assert.deepEqual(podHashes(run).toSorted(), hashes);
      assert.equal(run.sim.formations, 1);
    });
  }
}

for (const order of [
  [...beforeUsers, "etcdlikemembers"],
  ["etcdlikemembers", ...beforeUsers],
]) {
  test(`a hibernated cluster keeps its ID and members when its Kubernetes objects are restored from a backup, ${order[0]} first`, async () => {
    const run = new Run({
      spec: { auth: { enabled: true }, storage: { size: "1Gi", reclaimPolicy: "Retain" } },
    });
    const recorded = () => {
      const { clusterId, quotaBackendBytes, accessFrom, members = [] } = run.cluster().status ?? {};
      return { clusterId, quotaBackendBytes, accessFrom, members: members.map(({ name }) => name) };
    };
    await run.until(() => run.isReady());
    const before = recorded();
    run.set({ replicas: 0 });
    await run.until(() => run.sim.podNames().length === 0);

    const restoreObjects = backUpAndDelete(run.sim.api);
    run.sim.tick(60);
    for (const plural of order) {
      await restoreObjects(plural);
      await run.runFor(3);
    }
    assert.deepEqual(run.sim.podNames(), []);
    run.set({ replicas: 3 });
    await run.until(() => run.isReady());
    assert.deepEqual(recorded(), before);
    assert.equal(run.sim.formations, 1);
  });
}

test("etcd users and roles are kept and stay managed when the Kubernetes objects are restored from a backup", async () => {
  const run = new Run({
    spec: { auth: { enabled: true }, storage: { size: "1Gi", reclaimPolicy: "Retain" } },
  });
  const { api, accounts } = run.sim;
  await run.declare("etcdlikeroles", "orders", { permissions: [], adopt: false });
  await run.declare("etcdlikeusers", "shop", { roles: ["orders"], authentication: "Password", adopt: false });
  await run.until(() => run.isReady() && accounts.users.has("shop"));
  const shop = accounts.users.get("shop");
  const deleted = accounts.users.delete.bind(accounts.users);
  accounts.users.delete = (name) => assert.fail(`${name} is deleted`);
  await move(run);
  accounts.users.delete = deleted;
  const reasons = ["etcdlikeroles", "etcdlikeusers"].flatMap((plural) =>
    api
      .all(plural)
      .map((one) => (one["status"] as { conditions: { reason: string }[] }).conditions[0]?.reason),
  );
  assert.deepEqual([reasons, accounts.users.get("shop")], [["Applied", "Applied"], shop]);
  assert.equal(run.condition("BindingsReady")?.reason, "Current");
  api.erase("etcdlikeusers", "shop");
  await run.until(() => !accounts.users.has("shop"));
  assert.deepEqual(
    api.all("secrets").filter(({ metadata }) => metadata.name.startsWith("shop")),
    [],
  );
});
