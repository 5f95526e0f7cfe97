// A cluster is recreated before its objects are gone, as with `kubectl replace --force`, or after its members were orphaned, as
// with `kubectl delete --cascade=orphan`.
import assert from "node:assert/strict";
import { test } from "node:test";
import { amountOf } from "../../lib/quantity.ts";
import { Run } from "../testing/run.ts";

test("a cluster that is recreated with the same name removes the finalizers of the old members and bootstraps new members", async () => {
  const run = new Run({ spec: { storage: { size: "1Gi", reclaimPolicy: "Delete" } } });
  const { api } = run.sim;
  await run.until(() => run.isReady());
  const [before, uid] = [run.sim.podNames(), run.cluster().metadata.uid];
  await run.replace();
  await run.reconcileUntilIdle();
  assert.deepEqual(api.all("etcdlikemembers"), [], "nobody holds the old members back");
  assert.match(JSON.stringify(run.cluster().status?.conditions), /PVCs of a previous cluster with this name/);
  await run.until(() => run.isReady());
  assert.ok(before.every((name) => !run.sim.podNames().includes(name)));
  assert.notEqual(run.cluster().metadata.uid, uid);
  const spec = api.get("services", "c-client")?.["spec"] as { selector: object } | undefined;
  assert.deepEqual(spec?.selector, {
    "etcdlike.io/cluster": "c",
    "etcdlike.io/cluster-uid": run.cluster().metadata.uid,
    "etcdlike.io/role": "voter",
  });
});

test("orphaned members keep serving under the recreated cluster", async () => {
  const run = new Run({
    spec: { auth: { enabled: true }, storage: { size: "8Gi", reclaimPolicy: "Delete" } },
  });
  const { api } = run.sim;
  await run.until(() => run.isReady());
  const uids = () => api.all("pods").map(({ metadata }) => metadata.uid);
  const kept = ({ clusterId, clusterToken, quotaBackendBytes, accessFrom } = run.cluster().status ?? {}) => ({
    clusterId,
    clusterToken,
    accessFrom,
    hasQuota: quotaBackendBytes !== undefined,
  });
  const before = [uids(), kept(), run.certificates()];
  await run.recreateWithOrphans();
  const { beforeChange } = api;
  api.beforeChange = (request) => {
    beforeChange(request);
    const served = api.get("services", "c-client")?.["spec"] as { selector: Record<string, string> };
    const isServed = api
      .all("pods")
      .some(({ metadata: { labels = {} } }) =>
        Object.entries(served.selector).every(([name, value]) => labels[name] === value),
      );
    assert.ok(isServed, `clients find a member before ${request.method} ${request.path}`);
  };
  await run.until(() => run.isReady());
  assert.deepEqual([uids(), kept(), run.certificates()], before);
  const { uid } = run.cluster().metadata;
  for (const plural of ["etcdlikemembers", "services", "persistentvolumeclaims", "networkpolicies"]) {
    for (const { metadata } of api.all(plural))
      assert.equal(metadata.ownerReferences?.[0]?.uid, uid, metadata.name);
  }
  api.beforeChange = () => {};
  api.erase("etcdlikeclusters", "c");
  await run.until(() => api.all("pods").length === 0);
  assert.deepEqual(api.all("secrets"), []);
});

test("a recreated cluster accepts clients from other namespaces only if the previous cluster did", async () => {
  for (const isOlder of [true, false]) {
    const run = new Run({ spec: {} });
    const { api } = run.sim;
    await run.until(() => run.isReady());
    // This is the status that an operator without spec.access left.
    if (isOlder) api.edit("etcdlikeclusters", "c", { status: { accessFrom: null } });
    await run.reconcileUntilIdle();
    const isOpen = () =>
      api.all("networkpolicies").every((policy) => {
        const { ingress } = policy["spec"] as { ingress: { from?: object[]; ports: { port: number }[] }[] };
        return ingress.some(({ from, ports }) => from === undefined && ports[0]?.port === 2379);
      });
    assert.equal(isOpen(), isOlder);
    await run.recreateWithOrphans();
    const seen = new Set<boolean>();
    const { beforeChange } = api;
    api.beforeChange = (request) => {
      beforeChange(request);
      seen.add(isOpen());
    };
    await run.until(() => run.isReady());
    assert.deepEqual([...seen.add(isOpen())], [isOlder]);
  }
});

test("a cluster that adopts PVCs keeps the previous backend quota, regardless of spec.storage.size", async () => {
  const sizes = [
    ["8Gi", "8Gi"],
    ["4Gi", "100Gi"],
    ["100Gi", "8Gi"],
    ["1Gi", "1Gi"],
  ] as const;
  for (const [size, sizeAfter] of sizes) {
    const run = new Run({ spec: { storage: { size, reclaimPolicy: "Retain" } } });
    await run.until(() => run.isReady());
    const { clusterId, quotaBackendBytes } = run.cluster().status ?? {};
    assert.ok(quotaBackendBytes !== undefined);
    run.sim.pods.volumeBytesMax = amountOf(size);
    await run.recreate();
    run.set({ bootstrap: { adoptFrom: { clusterId } }, storage: { size: sizeAfter } });
    await run.until(() => run.isReady());
    assert.equal(run.cluster().status?.quotaBackendBytes, quotaBackendBytes, `${size}, then ${sizeAfter}`);
  }
});
