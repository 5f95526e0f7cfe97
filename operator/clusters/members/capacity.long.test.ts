// A healthy member is stopped for its successor only if a quota is in the way or a user accepts the risk, and it stays a voter.
import assert from "node:assert/strict";
import { test } from "node:test";
import { containerOf } from "../testing/kubelet.ts";
import { Run } from "../testing/run.ts";

const healing = { replaceAfterSeconds: 900, maintenanceSeconds: 14_400, maxReplacementsPerHour: 3 };

/** Starts three members on three nodes with local volumes, and capacity for one member each. */
async function fullCluster(...forbidden: readonly string[]) {
  const run = new Run({ spec: { healing, progressDeadlineSeconds: 600 } });
  const { nodes } = run.sim.pods;
  for (const node of nodes.all) node.slots = 1;
  for (const plural of forbidden) nodes.forbidden.add(plural);
  nodes.areVolumesZonal = true;
  await run.until(() => run.isReady());
  return { run, nodes, old: run.sim.podNames().at(-1) ?? "" };
}

/** Runs for this many minutes, and returns the lowest tolerance and voter count. */
async function lowestIn(run: Run, minutes: number): Promise<readonly number[]> {
  let lowest = [9, 9];
  for (let step = 0; step < minutes * 6; step++) {
    await run.runFor(10);
    lowest = [run.sim.tolerance, run.sim.voters.length].map((now, i) => Math.min(now, lowest[i] ?? 0));
  }
  return lowest;
}

test("waits for a node, however long that takes, and keeps the same successor", async () => {
  const { run, nodes, old } = await fullCluster();
  run.sim.api.delete("etcdlikemembers", old);
  assert.deepEqual(await lowestIn(run, 25), [1, 3]);
  nodes.all.push({ name: "new" });
  await run.until(() => run.isReady() && !run.sim.podNames().includes(old));
  assert.doesNotMatch(run.warnings.join(), /HealthyMember|JoinFailed/);
});

test("stops no member for a full quota while another Pod waits for a node", async () => {
  const { run, nodes, old } = await fullCluster();
  nodes.pendingPods = 1;
  nodes.quota = { pods: 3 };
  run.sim.api.delete("etcdlikemembers", old);
  assert.deepEqual(await lowestIn(run, 10), [1, 3]);
  assert.match(run.condition("Progressing")?.message ?? "", /exceeded quota.*free-capacity-for/);
});

test("a member that has freed capacity in vain starts again as a voter", async () => {
  const { run, nodes } = await fullCluster();
  const names = run.sim.podNames();
  // The scheduler does not look at volumes on a node that is full.
  nodes.isStorageExhausted = true;
  run.set({ storage: { storageClassName: "local" } });
  await run.runFor(10);
  run.followAdvice();
  assert.deepEqual(await lowestIn(run, 10), [0, 3]);
  assert.match(run.warnings.join(), /StoppingHealthyMember.*JoinFailed: \S+ does not fit even without/);
  assert.equal(
    run.warnings.filter((one) => one.startsWith("Stopping")).length,
    1,
    "the consent is for one attempt",
  );
  assert.deepEqual([run.sim.voters.map(({ name }) => name), run.sim.tolerance], [names, 1]);
});

test("stops no member if a node lacks a volume, although another node is full", async () => {
  const { run, nodes } = await fullCluster();
  nodes.all = [...nodes.all.map(({ name }) => ({ name })), { name: "full", slots: 0 }];
  nodes.isStorageExhausted = true;
  run.set({ storage: { storageClassName: "local" } });
  assert.deepEqual(await lowestIn(run, 20), [1, 3]);
  assert.match(run.condition("Progressing")?.message ?? "", /Insufficient cpu.*provide volumes/);
});

test("a member that crashes while it waits to be moved keeps its vote", async () => {
  const { run, nodes } = await fullCluster();
  nodes.all = [...nodes.all.map(({ name }) => ({ name })), { name: "full", slots: 0 }];
  nodes.isStorageExhausted = true;
  run.set({ storage: { storageClassName: "local" } });
  await run.runFor(150);
  const { member = "" } = run.cluster().status?.operation ?? {};
  run.sim.kill(member);
  run.sim.pods.silentUntilMs.set(run.sim.api.get("pods", member)?.metadata.uid ?? "", run.sim.nowMs + 60_000);
  assert.deepEqual(await lowestIn(run, 2), [0, 3]);
});

for (const [how, accept] of [
  ["the command in the condition", (run: Run) => run.followAdvice()],
  ["spec.fencedMembers", (run: Run, old: string) => run.set({ fencedMembers: [old] })],
] as const)
  test(`a user lets a healthy member free capacity on a node with ${how}`, async () => {
    const { run, old } = await fullCluster("nodes");
    run.sim.api.delete("etcdlikemembers", old);
    assert.deepEqual(await lowestIn(run, 2), [1, 3]);
    assert.match(
      run.condition("Progressing")?.message ?? "",
      new RegExp(`add or uncordon.*stop ${old}, at the risk`),
    );
    accept(run, old);
    await run.until(() => run.sim.voters.length === 3 && run.sim.voters.every(({ name }) => name !== old));
  });

test("a healthy member frees capacity in a full quota by itself", async () => {
  const { run, nodes, old } = await fullCluster();
  nodes.quota = { pods: 3 };
  run.sim.api.delete("etcdlikemembers", old);
  const phases = new Set<string | undefined>();
  const { beforeChange } = run.sim.api;
  run.sim.api.beforeChange = (request) => {
    phases.add(run.cluster().status?.operation?.phase);
    beforeChange(request);
  };
  await run.until(() => run.isReady() && !run.sim.podNames().includes(old));
  assert.deepEqual([...phases].filter(Boolean), ["Joining", "FreeingCapacity", "JoiningAlone", "CleaningUp"]);
});

test("a member that has freed capacity in a quota gets it back before the next successor", async () => {
  const { run, nodes, old } = await fullCluster();
  const { sim } = run;
  nodes.quota = { pods: 3 };
  nodes.isStorageExhausted = true;
  sim.api.delete("etcdlikemembers", old);
  const successor = () => run.cluster().status?.operation?.replacement ?? "";
  await run.until(() => sim.api.get("pods", successor()) !== undefined);
  sim.api.delete("etcdlikemembers", successor());
  await run.until(() => sim.api.get("pods", old) !== undefined, 20);
});

for (const hasSpareNode of [true, false])
  test(`an update ${hasSpareNode ? "replaces" : "does not stop"} a member whose node has lost its label`, async () => {
    const { run, nodes } = await fullCluster();
    for (const node of nodes.all) node.pool = "storage";
    run.set({ template: { nodeSelector: { pool: "storage" } } });
    await run.until(() => run.isReady());
    Object.assign(nodes.all[2] ?? {}, { pool: "other" });
    if (hasSpareNode) nodes.all.push({ name: "spare", pool: "storage" });
    const misplaced = run.sim.pods.all.find((pod) => nodes.nodeOf(pod)?.pool === "other");
    await run.runFor(10);
    run.set({ restartedAt: "now" });
    await run.runFor(600);
    assert.deepEqual([run.isReady(), run.sim.tolerance], [hasSpareNode, 1]);
    const { uid } = run.sim.api.get("pods", misplaced?.metadata.name ?? "")?.metadata ?? {};
    assert.equal(uid, hasSpareNode ? undefined : misplaced?.metadata.uid);
  });

test("an update does not stop a member on a cordoned node, and restarts it once the node is uncordoned", async () => {
  const { run, nodes } = await fullCluster();
  const names = run.sim.podNames();
  const node = nodes.all[2] ?? assert.fail("there are three nodes");
  node.isCordoned = true;
  run.set({ restartedAt: "now" });
  await run.runFor(120);
  assert.deepEqual(await lowestIn(run, 10), [1, 3]);
  assert.match(run.condition("Progressing")?.message ?? "", /add or uncordon a node/);
  node.isCordoned = false;
  await run.until(() => run.isReady());
  assert.deepEqual([run.sim.podNames(), run.cluster().status?.updatedReplicas], [names, 3]);
});

for (const cache of ["current", "stale"])
  test(`an update does not stop a member whose node has just lost its label, with a ${cache} cache`, async () => {
    const { run, nodes } = await fullCluster();
    for (const node of nodes.all) node.pool = "storage";
    run.set({ template: { nodeSelector: { pool: "storage" } } });
    await run.until(() => run.isReady());
    const uids = () => run.sim.pods.all.map(({ metadata }) => metadata.uid);
    const before = uids();
    const { beforeChange } = run.sim.api;
    run.sim.api.beforeChange = (request) => {
      beforeChange(request);
      const beginsUpdate = JSON.stringify(request.body ?? {}).includes('"type":"Update"');
      run.frozen = beginsUpdate && cache === "stale" ? { cluster: run.state().cluster } : {};
      if (beginsUpdate) for (const node of nodes.all) node.pool = "other";
    };
    run.set({ restartedAt: "now" });
    await run.runFor(120);
    // A successor may wait for a node beside them.
    assert.deepEqual([nodes.all[0]?.pool, uids().filter((uid) => before.includes(uid))], ["other", before]);
  });

for (const fault of ["REMOVED", "STORE_DAMAGED"] as const)
  test(`a voter that the quorum needs gets the quota of a member that exits with ${fault}`, async () => {
    const { run, nodes } = await fullCluster();
    const { sim } = run;
    const [useless = "", needed = ""] = sim.podNames();
    if (fault === "REMOVED") sim.removeExternally(useless);
    else sim.damage(useless, fault);
    sim.api.delete("pods", needed);
    nodes.quota = { pods: 2 };
    sim.tick();
    run.restartOperator();
    await run.until(() => sim.hasQuorum, 60);
  });

test("waits for a cordoned node, but not for a deleted one while the next is cordoned", async () => {
  const { run, nodes, old } = await fullCluster();
  const pod = run.sim.pods.all.find(({ metadata }) => metadata.name === old);
  const drained = pod && nodes.nodeOf(pod);
  assert.ok(drained !== undefined && pod !== undefined);
  drained.isCordoned = true;
  nodes.all.push({ name: "new" });
  assert.ok(run.sim.pods.evict(pod));
  await run.runFor(1_000);
  assert.equal(run.cluster().status?.incarnations, 1, "no replacement has begun");
  nodes.all = nodes.all.filter((one) => one !== drained);
  Object.assign(nodes.all[0] ?? {}, { isCordoned: true });
  await run.until(() => run.sim.tolerance === 1, 60);
});

for (const [what, memory, forbidden, isUpdated] of [
  ["fits both quotas", "200Mi", "nodes", true],
  ["exceeds the quota that the rejection may not name", "512Mi", "nodes", false],
  ["cannot be checked against the quotas", "200Mi", "resourcequotas", false],
] as const) {
  test(`an update that ${what} ${isUpdated ? "runs" : "stops no member"}`, async () => {
    const { run, nodes } = await fullCluster(forbidden);
    nodes.quota = { pods: 3, memory: 768 };
    run.set({ template: { resources: { requests: { memory } } } });
    await run.runFor(90);
    const requests = run.sim.pods.all.map((pod) => containerOf(pod)?.resources?.requests?.["memory"]);
    assert.deepEqual(requests, Array(3).fill(isUpdated ? memory : "256Mi"));
    assert.equal(run.condition("Progressing")?.reason, isUpdated ? "Idle" : "QuotaExceeded");
  });
}
