// Tests in-place restores: their order, and what must exist before the members are stopped.
import assert from "node:assert/strict";
import { test } from "node:test";
import { labels } from "../../api/group.ts";
import { ApiError, type ApiRequest } from "../../kube/client.ts";
import { Run, snapshotFile } from "../testing/run.ts";

test("a blocked restore does not run after a newer restore has run", async () => {
  const run = new Run({ spec: { replicas: 1 } });
  const { api } = run.sim;
  await run.until(() => run.isReady());
  const release = await blockedRestore(run, "older");
  await run.restore("newer");
  await run.until(() => run.cluster().status?.lastRestore?.name === "newer" && run.isReady());
  const pods = run.sim.podNames();
  // The older restore's trial Job can be scheduled now. The newer restore's object may be gone.
  api.erase("etcdlikerestores", "newer");
  release();
  await run.runFor(60);
  assert.deepEqual([run.cluster().status?.lastRestore?.name, run.sim.podNames()], ["newer", pods]);
});

test("a queued restore still runs if the preceding EtcdLikeRestore is deleted just as it finishes", async () => {
  const run = new Run({ spec: { replicas: 1 } });
  const { api } = run.sim;
  await run.until(() => run.isReady());
  const release = await blockedRestore(run, "wrong");
  await run.restore("right");
  run.sim.tick();
  release();
  const { beforeChange } = api;
  api.beforeChange = (request: ApiRequest) => {
    beforeChange(request);
    const { clusterToken, operation } = run.cluster().status ?? {};
    const isFormed = operation?.run === "wrong" && clusterToken?.endsWith(`-${operation.runUid}`) === true;
    if (isFormed) api.erase("etcdlikerestores", "wrong");
  };
  await run.until(() => run.cluster().status?.lastRestore?.name === "wrong");
  assert.equal(api.get("etcdlikerestores", "wrong"), undefined);
  await run.until(() => run.cluster().status?.lastRestore?.name === "right" && run.isReady());
});

test("a rollback warns if the restored member may have served, and quarantines its PVC", async () => {
  const run = new Run({ spec: { replicas: 1 } });
  const { api, pods } = run.sim;
  await run.until(() => run.isReady());
  const old = run.sim.podNames();
  await run.restore("back");
  const founder = () => run.cluster().status?.operation?.member ?? "";
  await run.until(() => api.get("pods", founder()) !== undefined);
  const name = founder();
  // The member runs and is evicted while the operator is away.
  for (let second = 0; second < 10; second++) run.sim.tick();
  pods.fail(api.get("pods", name) ?? assert.fail("the founder has no Pod"));
  api.delete("etcdlikerestores", "back");
  await run.until(() => run.isReady() && run.sim.podNames().join() === old.join());
  assert.match(
    run.warnings.join(),
    new RegExp(`RestoredMemberDiscarded: ${name} may have acknowledged writes`),
  );
  assert.ok(api.get("persistentvolumeclaims", `data-${name}`)?.metadata.labels?.[labels.quarantined]);
  assert.ok(run.cluster().status?.rolledBackAt);
});

for (const plural of ["secrets", "persistentvolumeclaims"]) {
  test(`the old members keep serving until a restore can create its ${plural}`, async () => {
    const run = new Run({ spec: {} });
    const { api } = run.sim;
    await run.until(() => run.isReady());
    const pods = run.sim.podNames();
    const check = api.beforeChange;
    let isFull = true;
    api.beforeChange = (request: ApiRequest) => {
      if (isFull && request.method === "POST" && request.path.endsWith(`/${plural}`)) {
        const message = `${plural} "x" is forbidden: exceeded quota: q, requested: ${plural}=1`;
        throw new ApiError({ status: 403, reason: "Forbidden", message });
      }
      check(request);
    };
    const progressing = () => run.cluster().status?.conditions?.find(({ type }) => type === "Progressing");
    await run.restore("back");
    await run.until(() => progressing()?.reason === "QuotaExceeded", 30);
    for (const name of pods.slice(1)) evict(run, name);
    await run.runFor(60);
    assert.deepEqual(run.sim.podNames(), pods);
    assert.equal(progressing()?.reason, "QuotaExceeded");
    isFull = false;
    await run.until(() => run.cluster().status?.lastRestore?.name === "back" && run.isReady());
  });
}

test("the old members serve until a restore stops them, and never serve afterwards", async () => {
  const run = new Run({ spec: { replicas: 1 } });
  const { api } = run.sim;
  await run.until(() => run.isReady());
  const pods = run.sim.podNames();
  const [name = ""] = pods;
  const message = () => run.cluster().status?.operation?.message ?? "";
  const s3 = { endpoint: "https://s3", bucket: "b", key: "a.db", credentialsSecretRef: { name: "keys" } };
  await run.restore("back", { source: { s3 } });
  await run.until(() => message().includes("keys"));
  const uid = api.get("pods", name)?.metadata.uid;
  evict(run, name);
  await run.runFor(60);
  assert.deepEqual(run.sim.podNames(), pods);
  assert.notEqual(api.get("pods", name)?.metadata.uid, uid);

  const data = { AWS_ACCESS_KEY_ID: "aWQ=", AWS_SECRET_ACCESS_KEY: "a2V5" };
  const addKeys = () =>
    api.request({
      method: "POST",
      path: "/api/v1/namespaces/default/secrets",
      body: { kind: "Secret", metadata: { name: "keys" }, data },
    });
  await addKeys();
  await run.until(() => api.get("pods", name)?.metadata.deletionTimestamp !== undefined);
  api.erase("secrets", "keys");
  await run.runFor(60);
  assert.deepEqual(run.sim.podNames(), []);
  assert.match(message(), /keys/);
  await addKeys();
  await run.until(() => run.cluster().status?.lastRestore?.name === "back" && run.isReady());
});

test("a restore stops every old member before it forms the new cluster, even if a Pod has lost its labels", async () => {
  const run = new Run({ spec: {} });
  const { api } = run.sim;
  await run.until(() => run.isReady());
  const [name = ""] = run.sim.podNames();
  await run.restore("back");
  const labelSet = Object.keys(api.get("pods", name)?.metadata.labels ?? {});
  const labels = Object.fromEntries(labelSet.map((label) => [label, null]));
  api.edit("pods", name, { metadata: { labels } });
  await run.until(() => run.cluster().status?.lastRestore?.name === "back" && run.isReady());
  assert.equal(run.sim.restorations, 1);
});

/** Creates a restore whose trial Job is unschedulable. Returns a function that marks it as verified. */
async function blockedRestore(run: Run, name: string): Promise<() => void> {
  const { api } = run.sim;
  await run.restore(name);
  const verifiedRestore = api.get("etcdlikerestores", name)?.["status"];
  const lastTransitionTime = new Date(run.sim.nowMs).toISOString();
  const waiting = {
    type: "Complete",
    status: "False",
    reason: "Unschedulable",
    message: "",
    lastTransitionTime,
  };
  api.edit("etcdlikerestores", name, { status: { phase: "Verifying", conditions: [waiting] } });
  run.sim.tick();
  return () => api.edit("etcdlikerestores", name, { status: verifiedRestore as object });
}

function evict(run: Run, name: string): void {
  const deletionTimestamp = new Date(run.sim.nowMs).toISOString();
  run.sim.api.edit("pods", name, { metadata: { deletionTimestamp } });
}

test("a restore whose first member cannot start reports a lost quorum, so that the alert fires", async () => {
  const run = new Run({ spec: {} });
  await run.until(() => run.isReady());
  run.sim.pods.damagedFiles.add(snapshotFile.pvc.path);
  await run.restore("back");
  await run.until(() => run.condition("Available")?.reason === "Restarting");
  await run.until(() => run.condition("Available")?.reason === "QuorumLost", 30);
});
