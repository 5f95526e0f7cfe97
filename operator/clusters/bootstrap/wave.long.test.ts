// A new cluster starts all its members at once, and stays safe if one of them is late, lost or outdated.
import assert from "node:assert/strict";
import { test } from "node:test";
import { labels } from "../../api/group.ts";
import { volumeNameOf } from "../../model/names.ts";
import { containerOf, isFirst } from "../testing/kubelet.ts";
import { Run, snapshotFile } from "../testing/run.ts";

const quarantined = ({ sim }: Run) =>
  sim.api
    .all("persistentvolumeclaims")
    .flatMap(({ metadata }) => (metadata.labels?.[labels.quarantined] ? metadata.name : []));

for (const replicas of [3, 5]) {
  test(`creates the Pods of ${replicas} members before any has started, and changes no membership`, async () => {
    const run = new Run({ spec: { replicas } });
    await run.reconcileUntilIdle();
    assert.equal(run.sim.podNames().length, replicas);
    await run.until(() => run.isReady());
    assert.deepEqual([run.sim.history, run.warnings, run.sim.pods.all.filter(isFirst)], [[], [], []]);
  });
}

test("serves with a quorum if one member cannot start, and adds another when it can", async () => {
  const run = new Run({ spec: {} });
  run.sim.pods.nodes.quota.pods = 2;
  await run.until(() => run.condition("Available")?.status === "True", 30);
  await run.runFor(30);
  assert.deepEqual([run.sim.voters.length, run.condition("Degraded")?.status], [2, "True"]);
  run.sim.pods.nodes.quota = {};
  await run.until(() => run.isReady());
  assert.doesNotMatch(run.warnings.join(), /DATA_LOST/);
});

for (const lostCount of [1, 2, 3]) {
  test(`no founder starts again on an empty volume after ${lostCount} of 3 are lost while the operator is down`, async () => {
    const run = new Run({ spec: {} });
    await run.reconcileUntilIdle();
    const { sim } = run;
    while (!sim.hasQuorum) sim.tick();
    const lost = sim.podNames().slice(0, lostCount);
    for (const name of lost) {
      sim.api.delete("pods", name);
      sim.api.delete("persistentvolumeclaims", volumeNameOf(name));
    }
    sim.tick();
    run.restartOperator();
    if (lostCount === 2) {
      await run.runFor(300);
      assert.deepEqual(
        [sim.formations, quarantined(run)],
        [1, []],
        "the last founder has acknowledged writes",
      );
      run.followAdvice();
    }
    await run.until(() => run.isReady());
    assert.deepEqual(
      sim.podNames().filter((name) => lost.includes(name)),
      [],
    );
    assert.equal(sim.formations, lostCount === 1 ? 1 : 2);
    if (lostCount === 2) assert.equal(quarantined(run).length, 1, "the remaining volume is kept");
  });
}

test("a change of the StorageClass keeps the data of members that run, even before the operator has reached them", async () => {
  const run = new Run({ spec: { replicas: 1 } });
  run.sim.isReachable = () => false;
  await run.until(() => run.sim.hasQuorum);
  run.set({ storage: { storageClassName: "fast" } });
  await run.runFor(5);
  run.sim.isReachable = () => true;
  await run.until(() => run.isReady() && run.condition("StorageReady")?.status === "True");
  assert.equal(run.sim.formations, 1);
});

for (const change of [
  { storage: { size: "2Gi" } },
  { storage: { storageClassName: "fast" } },
  { replicas: 1 },
])
  for (const seconds of [0, 1, 2, 3])
    test(`a bootstrap is finished if ${JSON.stringify(change)} follows its Pods after ${seconds} s`, async () => {
      const run = new Run({ spec: {} });
      run.sim.pods.nodes.areVolumesZonal = true;
      await run.reconcileUntilIdle();
      for (let second = 0; second < seconds; second++) run.sim.tick();
      run.set(change);
      await run.until(() => run.isReady() && run.condition("StorageReady")?.status === "True");
      assert.deepEqual(
        [run.sim.formations, run.events.filter((one) => one.includes("starting over"))],
        [1, []],
      );
    });

test("founders that get their nodes just before they are discarded form the cluster", async () => {
  const run = new Run({ spec: {} });
  const { sim } = run;
  const { nodes } = sim.pods;
  for (const node of nodes.all) node.isCordoned = true;
  await run.runFor(10);
  const founders = sim.podNames();
  const { beforeChange } = sim.api;
  sim.api.beforeChange = (request) => {
    if (request.method === "DELETE" && nodes.usable.length === 0) {
      for (const node of nodes.all) node.isCordoned = false;
      while (!sim.hasQuorum) sim.tick();
    }
    beforeChange(request);
  };
  run.set({ storage: { size: "2Gi" } });
  await run.until(() => run.isReady());
  assert.deepEqual([nodes.usable.length, sim.formations, sim.podNames()], [3, 1, founders]);
});

test("founders that may have run and cannot start again are discarded only on request", async () => {
  const run = new Run({ spec: { replicas: 5 } });
  const { sim } = run;
  await run.reconcileUntilIdle();
  while (!sim.hasQuorum) sim.tick();
  for (const name of sim.podNames()) sim.api.delete("pods", name);
  sim.tick();
  sim.pods.nodes.quota.pods = 1;
  run.set({ replicas: 1 });
  await run.runFor(300);
  assert.equal(sim.formations, 1);
  run.followAdvice();
  await run.until(() => run.isReady());
  assert.deepEqual([sim.formations, quarantined(run).length], [2, 5]);
});

const fromBackup = { bootstrap: { restoreFrom: { source: snapshotFile, bumpRevision: 0 } } };

test("a backup that is added to the spec discards no founder that a kubelet may be starting, and is not ignored", async () => {
  const run = new Run({ spec: {} });
  const { sim } = run;
  await run.reconcileUntilIdle();
  const founders = sim.podNames();
  // The Pods are scheduled, and their kubelets have not reported yet.
  for (const [i, name] of founders.entries()) {
    sim.api.edit("pods", name, { spec: { nodeName: sim.pods.nodes.all[i]?.name } });
    sim.api.edit("persistentvolumeclaims", volumeNameOf(name), {
      status: { phase: "Bound", capacity: { storage: "1Gi" } },
    });
  }
  run.set(fromBackup);
  await run.runFor(120);
  assert.deepEqual([sim.podNames(), sim.restorations, run.isReady()], [founders, 0, false]);
  assert.match(
    run.condition("Progressing")?.message ?? "",
    /restoreFrom has changed.*Revert.*discard-founders/,
  );
  run.followAdvice();
  await run.until(() => run.isReady());
  assert.deepEqual([sim.restorations, quarantined(run).length], [1, 3]);
});

test("one edit that corrects the image and adds a backup restores that backup", async () => {
  const run = new Run({ spec: { image: { repository: "typo" } } });
  run.sim.pods.missingImages.add(`typo:${run.cluster().spec.version}`);
  await run.runFor(60);
  run.set({ image: { repository: null }, ...fromBackup });
  await run.until(() => run.isReady());
  assert.deepEqual([run.sim.restorations, run.sim.formations], [1, 1]);
});

test("a cluster whose quota admits one Pod starts over when it is scaled to one member", async () => {
  const run = new Run({ spec: {} });
  run.sim.pods.nodes.quota = { pods: 1 };
  await run.runFor(60);
  run.set({ replicas: 1 });
  await run.until(() => run.isReady());
  assert.deepEqual(
    [run.sim.voters.length, quarantined(run).length],
    [1, 1],
    "only the PVC that was used is kept",
  );
});

test("a backup that is added while a quota admits no Pod is restored", async () => {
  const run = new Run({ spec: {} });
  run.sim.pods.nodes.quota = { pods: 0 };
  await run.runFor(60);
  run.set(fromBackup);
  run.sim.pods.nodes.quota = {};
  await run.until(() => run.isReady());
  assert.deepEqual([run.sim.restorations, quarantined(run)], [1, []]);
});

test("a corrected StorageClass leaves no PVC behind", async () => {
  const run = new Run({
    spec: { storage: { size: "1Gi", reclaimPolicy: "Retain", storageClassName: "missing" } },
  });
  await run.runFor(10);
  run.set({ storage: { storageClassName: "fast" } });
  await run.until(() => run.isReady());
  assert.equal(run.sim.api.all("persistentvolumeclaims").length, 3);
});

const requestsOf = ({ sim }: Run) => sim.pods.all.map((pod) => containerOf(pod)?.resources?.requests);

test("members request CPU and memory by default, unless the spec or a LimitRange decides that", async () => {
  const table = [
    [undefined, undefined, { cpu: "100m", memory: "256Mi" }],
    [{ limits: { memory: "1Gi" } }, undefined, undefined],
    [undefined, { type: "Container", default: { memory: "128Mi" } }, { cpu: "100m" }],
    [undefined, { type: "Pod", max: { cpu: "50m", memory: "1Gi" } }, undefined],
    [undefined, { type: "PersistentVolumeClaim", max: { storage: "9Gi" } }, { cpu: "100m", memory: "256Mi" }],
  ];
  for (const [resources, limit, expected] of table) {
    const run = new Run({
      spec: { replicas: 1, template: { terminationGracePeriodSeconds: 30, resources } },
    });
    const body = { metadata: { name: "range" }, spec: { limits: [limit ?? []].flat() } };
    await run.sim.api.request({ method: "POST", path: "/api/v1/namespaces/default/limitranges", body });
    await run.until(() => run.isReady());
    assert.deepEqual(requestsOf(run), [expected], JSON.stringify([resources, limit]));
  }
});

test("a cluster of 0.4.0 gets no default requests, nor does one whose LimitRanges are unknown", async () => {
  const run = new Run({ spec: { replicas: 1 } });
  run.sim.pods.nodes.forbidden.add("limitranges");
  await run.until(() => run.isReady());
  assert.deepEqual(requestsOf(run), [undefined]);
  run.sim.pods.nodes.forbidden.clear();
  run.sim.api.edit("etcdlikeclusters", "c", { status: { createdByRelease: "0.4.0" } });
  run.set({ replicas: 3 });
  await run.until(() => run.isReady());
  assert.deepEqual(requestsOf(run), [undefined, undefined, undefined]);
});
