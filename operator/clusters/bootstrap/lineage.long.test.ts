// Tests the bootstrap that may start empty, and the record of which clusters the data descends from.
import assert from "node:assert/strict";
import { test } from "node:test";
import { must } from "../../../node/common/lib.ts";
import { containerOf } from "../testing/kubelet.ts";
import { Run, snapshotFile } from "../testing/run.ts";
import { backUpAndDelete } from "../testing/velero.ts";

const latest = { pvc: { claimName: snapshotFile.pvc.claimName } };
const bootstrap = { restoreFrom: { ifNoBackup: "StartEmpty", latest, bumpRevision: 1_000 } };

/** Runs until the first member has a Pod, and lets its init container end with this result. */
async function restoreWith(run: Run, result: object): Promise<readonly string[]> {
  const { api, pods } = run.sim;
  await run.until(() => pods.all.length > 0);
  const pod = must(pods.all[0], "it exists");
  const terminated = { exitCode: 0, message: JSON.stringify(result) };
  const initContainerStatuses = [{ name: "restore", restartCount: 0, state: { terminated } }];
  api.edit("pods", pod.metadata.name, { status: { initContainerStatuses } });
  await run.until(() => run.isReady());
  return containerOf(pod, "initContainers")?.args ?? [];
}

test("a cluster that may start empty restores only the snapshots of its own namespace", async () => {
  const run = new Run({ spec: { version: "0.6.0", bootstrap } });
  const args = await restoreWith(run, { restored: false, reason: "NoBackup" });
  assert.ok(args.includes("--allow-empty") && args.includes("--cluster=default/c"), args.join(" "));
  assert.deepEqual(run.cluster().status?.lineage, [run.cluster().status?.clusterId]);
});

for (const replicas of [1, 3]) {
  test(`no Pod of ${replicas} can still read the backups when the cluster is Ready, and a skipped snapshot is reported`, async () => {
    const run = new Run({ spec: { version: "0.6.0", replicas, bootstrap } });
    await restoreWith(run, { restored: true, damaged: ["newest.db"] });
    assert.deepEqual(
      run.sim.pods.all.flatMap((pod) => containerOf(pod, "initContainers") ?? []),
      [],
    );
    assert.match(run.warnings.join("\n"), /^SnapshotDamaged: .*newest\.db$/);
  });
}

test("one Event says that a cluster has started empty, or has skipped a newer file without a manifest", async () => {
  const artifact = { name: "old.db", uri: "file:///artifacts/old.db" };
  for (const [result, expected] of [
    [{ restored: false, reason: "NoBackup" }, ["StartedEmpty"]],
    [{ restored: true, artifact, unverified: ["newest.db"] }, ["SnapshotSkipped"]],
    [{ restored: true, artifact }, []],
  ] as const) {
    const run = new Run({ spec: { version: "0.6.0", bootstrap } });
    const reasons: string[] = [];
    run.onEvent = (_, { reason }) => reasons.push(reason);
    await restoreWith(run, result);
    assert.deepEqual(
      reasons.filter((one) => /Empty|Skipped/.test(one)),
      expected,
    );
  }
});

test("the first member is not stopped while it serves alone, even if the kubelet has not reported its start", async () => {
  const run = new Run({ spec: { version: "0.6.0", bootstrap } });
  const { api, pods } = run.sim;
  const edit = api.edit.bind(api);
  api.edit = (plural, name, patch) => {
    const isStart = JSON.stringify(patch).includes('"running"') && pods.all.length === 1;
    return edit(plural, name, isStart ? {} : patch);
  };
  await run.until(() => pods.all.length > 0);
  const uid = pods.all[0]?.metadata.uid;
  await run.until(() => pods.all.length > 1);
  assert.equal(pods.all[0]?.metadata.uid, uid);
  await run.until(() => run.isReady());
  assert.deepEqual(run.warnings, []);
});

for (const field of ["timeline", "history"]) {
  test(`a cluster whose manifest sets latest.${field} does not start empty`, async () => {
    const restoreFrom = { ...bootstrap.restoreFrom, latest: { ...latest, [field]: "a1" } };
    const args = await restoreWith(new Run({ spec: { version: "0.6.0", bootstrap: { restoreFrom } } }), {});
    assert.ok(args.includes("--history=a1") && !args.includes("--allow-empty"), args.join(" "));
  });
}

test("with read-only credentials, a new cluster skips each file that it has found damaged", async () => {
  const run = new Run({ spec: { version: "0.6.0", bootstrap } });
  const { api, pods } = run.sim;
  const skipped = () =>
    pods.all
      .flatMap((pod) => containerOf(pod, "initContainers")?.env ?? [])
      .find(({ name }) => name === "ETCDLIKE_SKIP_DAMAGED")?.value;
  await run.reconcileUntilIdle();
  for (const [file, expected] of [
    ["3.db", "3.db"],
    ["2.db", "2.db,3.db"],
  ]) {
    const { name, uid } = must(pods.all[0], "it exists").metadata;
    pods.lost.add(uid);
    const terminated = {
      exitCode: 1,
      message: JSON.stringify({ error: "its SHA-256 differs", damaged: [file] }),
    };
    api.edit("pods", name, {
      status: { initContainerStatuses: [{ name: "restore", restartCount: 0, state: { terminated } }] },
    });
    await run.reconcileUntilIdle();
    pods.lost.delete(uid);
    await run.until(() => skipped() === expected, 5);
  }
});

test("adding that bootstrap to a running cluster restarts no member", async () => {
  const run = new Run({ spec: { version: "0.6.0" } });
  await run.until(() => run.isReady());
  const uids = () => run.sim.pods.all.map(({ metadata }) => metadata.uid);
  const before = uids();
  run.set({ bootstrap });
  await run.runFor(30);
  assert.deepEqual([uids(), run.isReady()], [before, true]);
});

test("the lineage outlasts the first member, the cluster object and a move with Velero", async () => {
  const run = new Run({
    spec: { version: "0.6.0", bootstrap, storage: { size: "1Gi", reclaimPolicy: "Retain" } },
  });
  const { api } = run.sim;
  await restoreWith(run, { restored: true, lineage: ["b1", "a1"] });
  const expected = [run.cluster().status?.clusterId, "b1", "a1"];
  assert.deepEqual(run.cluster().status?.lineage, expected);

  const [first = ""] = run.sim.podNames();
  run.sim.damage(first);
  await run.until(() => run.isReady() && !run.sim.podNames().includes(first));
  await run.recreateWithOrphans();
  await run.until(() => run.isReady());
  assert.deepEqual(run.cluster().status?.lineage, expected);

  const restoreObjects = backUpAndDelete(api);
  run.sim.stopAll();
  await restoreObjects("secrets", "etcdlikemembers", "etcdlikeclusters");
  await run.until(() => run.isReady());
  assert.deepEqual(run.cluster().status?.lineage, expected);
});

test("with an agent that reports no lineage, a restore takes it from the EtcdLikeSnapshot of its file", async () => {
  const run = new Run({ spec: {} });
  await run.until(() => run.isReady());
  await run.declare("etcdlikesnapshots", "old", { destination: latest });
  const artifact = { uri: "pvc://backups/a.db", sizeBytes: 1, sha256: "" };
  run.sim.api.edit("etcdlikesnapshots", "old", { status: { phase: "Succeeded", clusterId: "a1", artifact } });
  await run.restore("back");
  await run.until(() => run.cluster().status?.lastRestore?.name === "back" && run.isReady());
  assert.deepEqual(run.cluster().status?.lineage?.slice(1), ["a1"]);
});
