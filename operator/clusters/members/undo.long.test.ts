// An update whose new Pod is rejected after the old one is gone starts the member again as it was, and stops.
import assert from "node:assert/strict";
import { test } from "node:test";
import { annotations } from "../../api/group.ts";
import { containerOf } from "../testing/kubelet.ts";
import { Run, type RunOptions } from "../testing/run.ts";

const templateWith = (memory: string) => ({
  terminationGracePeriodSeconds: 30,
  resources: { requests: { memory } },
});
const memoryOf = ({ sim }: Run) =>
  sim.pods.all.map((pod) => containerOf(pod)?.resources?.requests?.["memory"]);
const uidsOf = ({ sim }: Run) => sim.pods.all.map(({ metadata }) => metadata.uid);

/** Starts an update to 512Mi, and lets `reject` take effect once the first Pod is being deleted. */
async function updateUntilStopped(
  reject: (run: Run) => void,
  options: Partial<RunOptions> = {},
): Promise<Run> {
  const run = new Run({ ...options, spec: { template: templateWith("256Mi"), ...options.spec } });
  await run.until(() => run.isReady());
  const names = run.sim.podNames();
  run.set({ template: templateWith("512Mi") });
  await run.until(() => run.sim.pods.all.some(({ metadata }) => metadata.deletionTimestamp !== undefined));
  reject(run);
  await run.until(() => run.condition("Progressing")?.reason === "UpdateRejected", 100);
  const uids = uidsOf(run);
  run.restartOperator();
  await run.runFor(300);
  assert.deepEqual([run.sim.podNames(), uidsOf(run)], [names, uids], "no other Pod is deleted");
  assert.deepEqual(memoryOf(run), Array(names.length).fill("256Mi"));
  assert.deepEqual([run.condition("Degraded")?.status, run.isReady()], ["False", false]);
  return run;
}

async function assertUpdated(run: Run, memory = "512Mi"): Promise<void> {
  await run.until(() => run.isReady());
  assert.deepEqual(new Set(memoryOf(run)), new Set([memory]));
  assert.doesNotMatch(JSON.stringify(run.sim.pods.all), /rejected-update/);
}

const byQuota = ({ sim }: Run) => Object.assign(sim.pods.nodes.quota, { memory: 256 * sim.voters.length });
const byWebhook = ({ sim }: Run) => Object.assign(sim.pods.nodes.admission, { deniedText: "512Mi" });

for (const starting of ["the founders", "a successor"])
  test(`an update is undone although the spec changed during the start of ${starting}`, async () => {
    const run = new Run({ spec: { replicas: 1, template: templateWith("256Mi") } });
    const { sim } = run;
    sim.pods.startMs = 5_000;
    if (starting === "a successor") await run.until(() => run.isReady());
    const old = sim.podNames();
    for (const name of old) sim.api.delete("etcdlikemembers", name);
    const newPod = () => sim.pods.all.find(({ metadata }) => !old.includes(metadata.name));
    await run.until(() => newPod() !== undefined);
    const { name = "" } = newPod()?.metadata ?? {};
    // The operator is away when the member starts to serve.
    await run.runFor(3);
    for (let second = 0; second < 10; second++) sim.tick();
    run.set({ template: templateWith("512Mi") });
    await run.until(() => sim.api.get("pods", name)?.metadata.deletionTimestamp !== undefined);
    byWebhook(run);
    await run.until(() => run.condition("Progressing")?.reason === "UpdateRejected", 100);
    assert.deepEqual([sim.podNames(), memoryOf(run)], [[name], ["256Mi"]]);
  });

for (const replicas of [1, 3])
  test(`an update of ${replicas} that a quota rejects continues when the quota is raised`, async () => {
    const run = await updateUntilStopped(byQuota, { spec: { replicas } });
    assert.match(
      run.condition("Ready")?.message ?? "",
      /runs as before.*exceeded quota: memory.*raise the namespace's/,
    );
    assert.match(run.warnings.join(), /UpdateRejected: the rolling update is stopped/);
    run.sim.pods.nodes.quota.memory = 512 * replicas;
    await assertUpdated(run);
  });

test("an update that a webhook rejects continues with the command in the condition", async () => {
  const run = await updateUntilStopped(byWebhook);
  run.sim.pods.nodes.admission.deniedText = undefined;
  run.followAdvice();
  await assertUpdated(run);
});

for (const memory of ["256Mi", "300Mi"])
  test(`a rejected update ends when the spec changes to ${memory}`, async () => {
    const run = await updateUntilStopped(byWebhook);
    run.set({ template: templateWith(memory) });
    await assertUpdated(run, memory);
  });

test("the member comes back with the requests that it had, although the LimitRange has changed", async () => {
  const run = new Run({ spec: {} });
  const { admission } = run.sim.pods.nodes;
  Object.assign(admission, { defaultMib: 256, quota: { memory: 768 } });
  await run.until(() => run.isReady());
  run.set({ restartedAt: "now" });
  await run.until(() => run.sim.pods.all.some(({ metadata }) => metadata.deletionTimestamp !== undefined));
  admission.defaultMib = 1_024;
  await run.until(() => run.condition("Progressing")?.reason === "UpdateRejected", 100);
  assert.deepEqual([memoryOf(run), run.sim.tolerance], [Array(3).fill("256Mi"), 1]);
});

test("a quota that counts the deleted Pod for a few seconds longer does not stop the update", async () => {
  const run = new Run({ spec: { template: templateWith("256Mi") } });
  await run.until(() => run.isReady());
  run.set({ template: templateWith("512Mi") });
  await run.until(() => run.sim.pods.all.some(({ metadata }) => metadata.deletionTimestamp !== undefined));
  byQuota(run);
  await run.runFor(10);
  run.sim.pods.nodes.quota = {};
  await assertUpdated(run);
  assert.doesNotMatch(run.warnings.join(), /UpdateRejected/);
});

for (const seconds of [20, 25, 31, 45, 62, 90])
  test(`an update continues after a webhook has rejected every Pod for ${seconds} s`, async () => {
    const run = new Run({ spec: { template: templateWith("256Mi") } });
    const { admission } = run.sim.pods.nodes;
    await run.until(() => run.isReady());
    run.set({ template: templateWith("512Mi") });
    await run.until(() => run.sim.pods.all.some(({ metadata }) => metadata.deletionTimestamp !== undefined));
    admission.deniedText = "etcdlike";
    await run.runFor(seconds);
    admission.deniedText = undefined;
    await assertUpdated(run);
  });

for (const replicas of [1, 3])
  test(`a move of ${replicas} to another node pool replaces the members, whose volumes are zonal`, async () => {
    const inPool = (pool: string) => ({ ...templateWith("256Mi"), nodeSelector: { pool } });
    const run = new Run({ spec: { replicas, template: inPool("old") } });
    const { nodes } = run.sim.pods;
    nodes.areVolumesZonal = true;
    for (const node of nodes.all) node.pool = "old";
    await run.until(() => run.isReady());
    nodes.all.push(...["d", "e", "f"].map((name) => ({ name: `node-${name}`, pool: "new" })));
    run.set({ template: inPool("new") });
    await run.runFor(300);
    const pools = run.sim.pods.all.map((pod) => nodes.nodeOf(pod)?.pool);
    assert.deepEqual([run.isReady(), pools], [true, Array(replicas).fill("new")]);
  });

test("the member comes back while the operator keeps crashing", async () => {
  let count = 0;
  const crash = () => (++count % 40 === 0 ? "after" : "no");
  await updateUntilStopped(byWebhook, { crash });
});

for (const [what, forge] of [
  [
    "a Pod template that the operator does not allow",
    { template: { ...templateWith("256Mi"), pod: { serviceAccountName: "admin" } } },
  ],
  ["no template", { template: null }],
  ["a key of another Secret", { auth: { enabled: true, jwt: { secretName: "other", key: "password" } } }],
] as const)
  test(`a record on the PVC with ${what} gives no Pod`, async () => {
    const run = new Run({ spec: { template: templateWith("256Mi") } });
    const { api } = run.sim;
    await run.until(() => run.isReady());
    run.set({ template: templateWith("512Mi") });
    await run.until(() => run.sim.pods.all.some(({ metadata }) => metadata.deletionTimestamp !== undefined));
    byWebhook(run);
    const pvc = `data-${run.cluster().status?.operation?.member}`;
    const record = JSON.parse(
      api.get("persistentvolumeclaims", pvc)?.metadata.annotations?.[annotations.previousPod] ?? "",
    );
    Object.assign(record.spec, forge);
    api.edit("persistentvolumeclaims", pvc, {
      metadata: { annotations: { [annotations.previousPod]: JSON.stringify(record) } },
    });
    await run.runFor(50);
    assert.deepEqual([run.sim.pods.all.length, run.condition("Progressing")?.reason], [2, "WebhookRefused"]);
    assert.ok(await run.isStable());
  });
