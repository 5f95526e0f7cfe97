// A cluster that has not passed through 0.6.0 gets a condition that says so, and nothing else of it changes.
import assert from "node:assert/strict";
import { test } from "node:test";
import { defaultVersion } from "../api/cluster-spec.ts";
import { annotations } from "../api/group.ts";
import { Run } from "./testing/run.ts";

const storage = { size: "1Gi", reclaimPolicy: "Retain" };

async function ready(spec: object = {}): Promise<Run> {
  const run = new Run({ spec: { version: "0.6.0", storage, ...spec } });
  await run.until(() => run.isReady());
  return run;
}

function editStatus(run: Run, status: object): void {
  run.sim.api.edit("etcdlikeclusters", "c", { status });
}

/** Records a release for each member in turn, as a previous operator did. */
function recordReleases(run: Run, ...releases: readonly string[]): void {
  const members = run.cluster().status?.members?.map((one, i) => ({ ...one, release: releases[i] }));
  editStatus(run, { members });
}

function setImages(run: Run, image: string): void {
  for (const { metadata, spec } of run.state().pods) {
    const containers = spec?.containers?.map((one) => ({ ...one, image }));
    run.sim.api.edit("pods", metadata.name, { spec: { containers } });
  }
}

/** Returns everything in the API server but the cluster's conditions and its summary of the members' health. */
function objectsOf(run: Run): unknown {
  const {
    conditions: _,
    readyReplicas: _ready,
    quorum: _quorum,
    leader: _leader,
    ...status
  } = run.cluster().status ?? {};
  const { resourceVersion: __, ...metadata } = run.cluster().metadata;
  const others = [...run.sim.api.objects].filter(([key]) => key !== "etcdlikeclusters/c");
  return structuredClone({ metadata, status, others });
}

async function assertLeftAlone(run: Run, reason: string, message: RegExp): Promise<void> {
  const [before, changes] = [objectsOf(run), run.changes];
  for (let i = 0; i < 3; i++) await run.reconcileUntilIdle();
  for (const type of ["VersionsCompatible", "Ready", "Progressing"]) {
    const condition = run.condition(type);
    assert.deepEqual([condition?.status, condition?.reason], ["False", reason], type);
    assert.equal(condition?.observedGeneration, run.cluster().metadata.generation ?? 0);
    assert.match(condition?.message ?? "", message);
  }
  const green = run.cluster().status?.conditions?.filter(({ status }) => status === "True");
  assert.deepEqual(green, [], "no condition claims what the operator has not checked");
  const { readyReplicas, quorum, leader } = run.cluster().status ?? {};
  assert.deepEqual([readyReplicas, quorum, leader], [undefined, undefined, undefined]);
  assert.deepEqual(objectsOf(run), before);
  assert.equal(run.changes - changes, 1, "the conditions are written once");
  const warning = `${reason}: ${run.condition("Ready")?.message}`;
  assert.equal(run.warnings.filter((one) => one === warning).length, 1);
}

test("old CRDs stop all work on a cluster, which continues once they are upgraded", async () => {
  const run = await ready();
  run.oldCrd = { name: "etcdlikesnapshots.etcdlike.io", revision: 23 };
  run.set({ replicas: 5 });
  await run.declare("etcdlikeusers", "shop", { roles: [], authentication: "Password" });
  await run.defragment("all");
  await assertLeftAlone(
    run,
    "CrdsTooOld",
    /etcdlikesnapshots.etcdlike.io has schema revision 23.* 28.*0\.6\.0/,
  );
  run.oldCrd = undefined;
  await run.until(() => run.isReady() && run.sim.entries.length === 5);
});

test("a new cluster with an old spec.version is created once that is raised", async () => {
  const backup = { continuous: { destination: { pvc: { claimName: "backups" } } } };
  const run = new Run({ spec: { version: "0.5.0", backup } });
  await assertLeftAlone(
    run,
    "MemberTooOld",
    RegExp(`spec.version is 0.5.0.*set spec.version to ${defaultVersion}$`),
  );
  run.set({ version: defaultVersion });
  await run.until(() => run.isReady());
  assert.equal(run.cluster().status?.createdByRelease, defaultVersion);
});

test("members are not rolled back to an old spec.version", async () => {
  const run = await ready();
  recordReleases(run, "0.6.0", "0.6.0", "0.6.0");
  run.set({ version: "0.5.0" });
  await assertLeftAlone(run, "MemberTooOld", /spec.version is 0.5.0.*set spec.version back to 0.6.0/);
  run.set({ version: "0.6.0" });
  await run.until(() => run.isReady());
});

const step = "install operator 0.6.0 with its CRDs, and update the members to 0.6.0";

for (const version of ["0.5.0", "0.6.0", defaultVersion]) {
  test(`members of 0.5.0 are neither updated nor healed with spec.version ${version}`, async () => {
    const run = await ready();
    recordReleases(run, "0.5.0", "0.5.0", "0.5.0");
    run.set({ version });
    run.sim.api.erase("pods", run.sim.podNames()[0] ?? "");
    await assertLeftAlone(run, "MemberTooOld", RegExp(`c-2-\\w+ runs 0.5.0.*${step}`));
  });
}

test("a rolling update to 0.6.0 is not continued, but the cluster recovers when its last member reports 0.6.0", async () => {
  const run = await ready();
  recordReleases(run, "0.6.0", "0.5.0", "0.6.0");
  editStatus(run, { settledVersion: "0.5.0" });
  await assertLeftAlone(run, "MemberTooOld", /^c-1-\w+ runs 0.5.0, but/);
  run.sim.release = "0.6.0";
  run.fetchPage = async () => 'etcdlike_build_info{version="0.6.0"} 1\n';
  await run.until(() => run.isReady());
  const { currentRelease, settledVersion } = run.cluster().status ?? {};
  assert.deepEqual([currentRelease, settledVersion], ["0.6.0", "0.6.0"]);
});

test("a member that turns out to run an old release stops the reconcile that finds it", async () => {
  const run = await ready();
  run.sim.release = "0.5.0";
  run.set({ replicas: 5 });
  await run.reconcileUntilIdle();
  assert.equal(run.condition("Ready")?.reason, "MemberTooOld");
  const { operation, members = [] } = run.cluster().status ?? {};
  assert.deepEqual([operation, members.map(({ release }) => release)], [undefined, Array(3).fill("0.5.0")]);
});

for (const [record, status] of [
  ["its members' releases", (run: Run) => recordReleases(run, "0.5.0", "0.5.0", "0.5.0")],
  ["status.settledVersion", (run: Run) => editStatus(run, { settledVersion: "0.5.0" })],
] as const) {
  test(`a hibernated cluster is not woken if it is old according to ${record}`, async () => {
    const run = await ready();
    run.set({ replicas: 0 });
    await run.until(() => run.sim.podNames().length === 0);
    status(run);
    run.set({ replicas: 3 });
    await assertLeftAlone(run, "MemberTooOld", RegExp(`0.5.0.*${step}`));
    assert.equal(run.condition("Available")?.reason, "Hibernated", "operator 0.6.0 may need it");
  });
}

test("members that report no release are judged by their images until all have run 0.6.0", async () => {
  const run = await ready();
  editStatus(run, { settledVersion: "0.5.0" });
  setImages(run, "registry:5000/etcdlike:0.5.0");
  await assertLeftAlone(run, "MemberTooOld", /runs 0.5.0/);
  setImages(run, "registry:5000/etcdlike:0.6.0");
  await run.until(() => run.isReady());
  // spec.template.pod can name an image whose tags are not etcdlike's versions.
  setImages(run, "own/build:0.1.0");
  await run.runFor(3);
  assert.equal(run.condition("VersionsCompatible")?.status, "True");
});

test("a status that operator 0.6.0 has never written is not taken over", async () => {
  const run = await ready();
  editStatus(run, { stage: null });
  await assertLeftAlone(run, "StatusTooOld", /older than 0.6.0.*install operator 0.6.0/);
  editStatus(run, { stage: "Running" });
  await run.until(() => run.isReady());
});

for (const record of ["EtcdLikeMembers", "Pods"]) {
  test(`a cluster that is applied again with the default version does not adopt old ${record}`, async () => {
    const run = await ready();
    if (record === "Pods") setImages(run, "etcdlike:0.5.0");
    else
      for (const name of run.sim.podNames())
        run.sim.api.edit("etcdlikemembers", name, { status: { release: "0.5.0" } });
    run.set({ version: defaultVersion });
    await run.recreateWithOrphans();
    await assertLeftAlone(run, "MemberTooOld", RegExp(`runs 0.5.0.*${step}`));
  });
}

test("the members of a deleted old cluster do not hold up a new one with its name", async () => {
  const run = await ready({ storage: { size: "1Gi", reclaimPolicy: "Delete" } });
  for (const name of run.sim.podNames())
    run.sim.api.edit("etcdlikemembers", name, { status: { release: "0.5.0" } });
  await run.replace();
  await run.until(() => run.isReady());
});

for (const cause of ["members", "CRDs"]) {
  test(`a cluster with old ${cause} can be deleted: its writes are fenced for the archive, and its PVCs stay`, async () => {
    const run = await ready({ backup: { continuous: { destination: { pvc: { claimName: "backups" } } } } });
    if (cause === "members") recordReleases(run, "0.5.0", "0.5.0", "0.5.0");
    else run.oldCrd = { name: "etcdlikeclusters.etcdlike.io", revision: 23 };
    await run.reconcileUntilIdle();
    const { api } = run.sim;
    await api.request({ method: "DELETE", path: clusterPath });
    await run.until(() => ["etcdlikeclusters", "etcdlikemembers"].every((one) => api.all(one).length === 0));
    assert.deepEqual([run.fences.length, api.all("persistentvolumeclaims").length], [3, 3]);
  });
}

const clusterPath = "/apis/etcdlike.io/v1alpha1/namespaces/default/etcdlikeclusters/c";

test("the deletion of an old cluster in a migration waits, until the user forces it", async () => {
  const run = await ready();
  const { api } = run.sim;
  recordReleases(run, "0.5.0", "0.5.0", "0.5.0");
  run.set({ bootstrap: { migrateFrom: { endpoints: ["http://etcd:2379"] } } });
  editStatus(run, { migration: { phase: "Paused", clusterId: run.cluster().status?.clusterId } });
  api.edit("etcdlikeclusters", "c", { metadata: { finalizers: ["etcdlike.io/migration"] } });
  await api.request({ method: "DELETE", path: clusterPath });
  await assertLeftAlone(run, "MemberTooOld", /deletion is on hold.*etcdlike.io\/force-delete=true/);
  run.annotate({ [annotations.forceDelete]: "true" });
  await run.until(() => api.get("etcdlikeclusters", "c") === undefined);
});
