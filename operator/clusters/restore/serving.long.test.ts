// A restore from a survivor keeps every write of a cluster that still serves, whatever the order in which kubelets stop its Pods.
import assert from "node:assert/strict";
import { test } from "node:test";
import { nodeNameOf } from "../testing/kubelet.ts";
import { Run } from "../testing/run.ts";

/** Starts a cluster, and makes the kubelets of all members but a follower late. */
async function withLateKubelets(spec: object) {
  const run = new Run({ spec: spec });
  const { sim } = run;
  sim.pods.nodes.all = Array.from({ length: 5 }, (_, i) => ({ name: `node-${i}` }));
  await run.until(() => run.isReady());
  const pod = sim.pods.all.find(({ metadata }) => metadata.name !== sim.leaderName());
  assert.ok(pod !== undefined);
  for (const node of sim.pods.nodes.all)
    if (node.name !== nodeNameOf(pod)) node.lateUntilMs = sim.nowMs + 100_000;
  return { run, sim, member: pod.metadata.name, result: () => run.cluster().status?.lastRestore };
}

for (const replicas of [3, 5]) {
  test(`keeps the writes that ${replicas} members acknowledge while their kubelets are late`, async () => {
    const { run, sim, member, result } = await withLateKubelets({ replicas });
    await run.restore("again", { survivor: { member } });
    await run.until(() => result() !== undefined);
    assert.deepEqual([sim.restorations, sim.lostWrites, result()?.warning], [1, 0, undefined]);
  });
}

test("keeps them also when the members reject the operator's login", async () => {
  const { run, sim, member, result } = await withLateKubelets({ auth: { enabled: true } });
  for (const { metadata } of sim.api.all("secrets"))
    if (metadata.name.endsWith("-login")) sim.api.delete("secrets", metadata.name);
  await run.until(() => run.condition("Available")?.reason === "LoginRefused", 60);
  await run.restore("again", { survivor: { member } });
  await run.until(() => result() !== undefined);
  assert.deepEqual([sim.restorations, sim.lostWrites, result()?.warning], [1, 0, undefined]);
});

test("is rejected, and the members return, if the survivor fails while the others still serve", async () => {
  const { run, sim, member, result } = await withLateKubelets({});
  await run.restore("again", { survivor: { member } });
  await run.until(() => sim.pods.all.some(({ metadata }) => metadata.deletionTimestamp !== undefined));
  sim.loseNodeOf(member);
  await run.until(() => result() !== undefined);
  assert.match(result()?.refusal ?? "", /writes/);
  sim.recoverNodeOf(member);
  await run.until(() => run.isReady());
  assert.equal(sim.restorations, 0);
});

test("is rejected if someone deletes the survivor's Pod while late kubelets keep a quorum running", async () => {
  const { run, sim, member, result } = await withLateKubelets({});
  await run.restore("again", { survivor: { member } });
  await run.until(() => sim.pods.all.some(({ metadata }) => metadata.deletionTimestamp !== undefined));
  for (const name of sim.podNames()) sim.api.delete("pods", name);
  await run.until(() => result() !== undefined);
  assert.deepEqual([sim.restorations, result()?.refusal !== undefined], [0, true]);
});

test("says what may be lost if the survivor had no quorum", async () => {
  const { run, sim, member, result } = await withLateKubelets({});
  for (const name of sim.podNames()) if (name !== member) sim.damage(name);
  await run.restore("again", { survivor: { member } });
  await run.until(() => result() !== undefined);
  assert.match(
    result()?.warning ?? "",
    new RegExp(`^${member} was not known to be in a quorum.*acknowledged without it`),
  );
});
