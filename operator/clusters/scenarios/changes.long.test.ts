// Tests changes to a running cluster with authentication: scaling out, rolling updates, another StorageClass, client TLS, fencing.
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Member } from "../../model/objects.ts";
import { containerOf, variableOf } from "../testing/kubelet.ts";
import { Run } from "../testing/run.ts";

async function ready(spec: object = {}): Promise<Run> {
  const run = new Run({ spec: { auth: { enabled: true }, ...spec }, allowsPodTemplates: true });
  await run.until(() => run.isReady());
  return run;
}

const podUids = (run: Run) => run.sim.api.all("pods").map(({ metadata }) => metadata.uid);

/** Returns whether the cluster was Ready in each status that is written from now on. */
function watchReady(run: Run): boolean[] {
  const { api } = run.sim;
  const { beforeChange } = api;
  const seen: boolean[] = [];
  api.beforeChange = (request) => {
    beforeChange(request);
    if (!request.path.endsWith("/c/status")) return;
    const { status } = request.body as ReturnType<Run["cluster"]>;
    seen.push(status?.conditions?.find(({ type }) => type === "Ready")?.status === "True");
  };
  return seen;
}

test("scaling from one member to three never pauses at two voters", async () => {
  const run = await ready({ replicas: 1 });
  run.set({ replicas: 3 });
  await run.until(() => {
    assert.notEqual(run.sim.entries.filter(({ isLearner }) => !isLearner).length, 2);
    return run.isReady();
  });
  assert.equal(run.sim.entries.length, 3);
});

test("scaling from one member to three adds both learners to the member list before it creates their Pods", async () => {
  const run = await ready({ replicas: 1 });
  const { api } = run.sim;
  const { beforeChange } = api;
  const namesAtCreation: string[][] = [];
  api.beforeChange = (request) => {
    beforeChange(request);
    if (request.method === "POST" && request.path.endsWith("/pods"))
      namesAtCreation.push(run.sim.entries.filter(({ isLearner }) => isLearner).map(({ name }) => name));
  };
  run.set({ replicas: 3 });
  await run.until(() => run.isReady() && run.sim.entries.length === 3);
  const neitherStarted = ["", ""];
  assert.deepEqual(namesAtCreation, [neitherStarted, neitherStarted]);
});

test("scaling from one member to three keeps the quorum when the node of either learner is lost", async () => {
  for (const index of [1, 2]) {
    const run = await ready({ replicas: 1 });
    run.set({ replicas: 3 });
    await run.until(() => (run.sim.entries[index]?.name ?? "") !== "");
    run.sim.loseNodeOf(run.sim.entries[index]?.name ?? "");
    await run.until(() => {
      assert.ok(run.sim.hasQuorum);
      return run.isReady();
    }, 1_000);
  }
});

for (const [what, change] of Object.entries({
  "a declared restart": { restartedAt: "now" },
  "another log level": { options: { logLevel: "warn" } },
  "turning client TLS on": { tls: { client: { mode: "Mutual", allowPlaintext: true } } },
  "another storage class": { storage: { storageClassName: "fast" } },
})) {
  test(`${what} replaces every Pod, and Ready is false until the last Pod is replaced`, async () => {
    const run = await ready({ healing: { replaceAfterSeconds: 60, maxReplacementsPerHour: 1 } });
    const before = podUids(run);
    const seen = watchReady(run);
    run.set(change);
    await run.until(() => {
      assert.ok(run.sim.hasQuorum);
      return podUids(run).every((uid) => !before.includes(uid)) && run.isReady();
    });
    assert.ok(seen.indexOf(true) > seen.lastIndexOf(false), `Ready was ${seen.join()}`);
    assert.equal(run.cluster().status?.replacedAt, undefined);
    assert.ok(await run.isStable());
  });
}

test("a StorageClass that does not exist removes no member, and can be corrected", async () => {
  const run = await ready();
  const before = podUids(run);
  run.set({ storage: { storageClassName: "missing" } });
  await run.runFor(30);
  assert.ok(before.every((uid) => podUids(run).includes(uid)));
  run.set({ storage: { storageClassName: "fast" } });
  await run.until(() => run.isReady());
  const members = run.sim.api.all("etcdlikemembers") as unknown as Member[];
  assert.deepEqual(
    members.map(({ spec }) => spec.storage.storageClassName),
    ["fast", "fast", "fast"],
  );
});

test("corruption checks are enabled by default, and the spec or the Pod template overrides them", async () => {
  const checks = async (spec: object) => {
    const { sim } = await ready({ replicas: 1, ...spec });
    const [container] = sim.api.all("pods").map((pod) => containerOf(pod));
    const names = container?.env?.map(({ name }) => name) ?? [];
    assert.equal(new Set(names).size, names.length);
    return ["ETCD_CORRUPT_CHECK_TIME", "ETCD_FEATURE_GATES"].map((name) =>
      variableOf(sim.api, container, name),
    );
  };
  assert.deepEqual(await checks({}), ["6h", "CompactHashCheck=true"]);
  const corruptionCheck = { intervalSeconds: 0, afterCompaction: false };
  assert.deepEqual(await checks({ options: { corruptionCheck } }), ["0s", "CompactHashCheck=false"]);
  const pod = { containers: [{ name: "etcdlike", env: [{ name: "ETCD_CORRUPT_CHECK_TIME", value: "1h" }] }] };
  assert.deepEqual(await checks({ template: { pod } }), ["1h", "CompactHashCheck=true"]);
});

test("a leader listed in spec.fencedMembers transfers leadership and stops, and a second listed member keeps running", async () => {
  const run = await ready();
  const { sim } = run;
  const leader = sim.leaderName() ?? "";
  const other = sim.podNames().find((name) => name !== leader) ?? "";
  const ids = sim.entries.map(({ id }) => id);
  run.set({ fencedMembers: [leader, other] });
  await run.runFor(120);
  assert.ok(sim.history.some((what) => what.startsWith("move leader")));
  assert.deepEqual([sim.podNames().length, sim.podNames().includes(leader)], [2, false]);
  assert.deepEqual([run.cluster().status?.quorum, run.isReady()], ["2/2 (+0)", false]);
  assert.match(run.condition("Progressing")?.message ?? "", new RegExp(`not fencing ${other}`));

  const running = podUids(run);
  run.set({ fencedMembers: [leader], restartedAt: "now" });
  await run.runFor(30);
  assert.deepEqual(podUids(run), running, "an update waits for the missing vote");

  run.set({ fencedMembers: null });
  await run.until(() => run.isReady());
  assert.deepEqual(
    sim.entries.map(({ id }) => id),
    ids,
  );
});
