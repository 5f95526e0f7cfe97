// A restore starts above every revision that the cluster has had.
import assert from "node:assert/strict";
import { test } from "node:test";
import { containerOf, variableOf } from "../testing/kubelet.ts";
import type { StoredObject } from "../testing/memory-api.ts";
import { Run, snapshotFile } from "../testing/run.ts";

const backupRevision = 500;

/** Makes members report the revision in the returned object, which the test can change. */
function withRevision({ sim }: Run, revision: number): { revision: number } {
  const state = { revision };
  const probeMember = sim.probeMember.bind(sim);
  sim.probeMember = async (at) => {
    const response = await probeMember(at);
    const { probe } = response;
    return probe.hasResponded ? { ...response, probe: { ...probe, revision: state.revision } } : response;
  };
  return state;
}

function seedPodOf({ sim }: Run, before: readonly string[] = []): StoredObject | undefined {
  return sim.api
    .all("pods")
    .find((pod) => !before.includes(pod.metadata.name) && containerOf(pod, "initContainers") !== undefined);
}

/** Runs a restore to its end, and returns the --bump-revision of its first member. */
async function bumpOf(run: Run, name: string, { spec = {}, status = {} } = {}): Promise<number> {
  const before = run.sim.podNames();
  await run.restore(name, "survivor" in spec ? spec : undefined);
  run.sim.api.edit("etcdlikerestores", name, {
    spec,
    status: "survivor" in spec ? {} : { revision: backupRevision, ...status },
  });
  await run.until(() => seedPodOf(run, before) !== undefined);
  const text = JSON.stringify(seedPodOf(run, before));
  assert.doesNotMatch(text, /ETCDLIKE_BUMP_FROM_HIGHEST/);
  await run.until(() => run.cluster().status?.lastRestore?.name === name && run.isReady());
  return Number(/--bump-revision=(\d+)/.exec(text)?.[1]);
}

async function readyAt(revision: number) {
  const run = new Run({ spec: { replicas: 1 } });
  const state = withRevision(run, revision);
  await run.until(() => run.isReady());
  return { run, state };
}

test("a second restore of the same snapshot bumps the revision past all writes since the first restore", async () => {
  const { run, state } = await readyAt(900);
  state.revision = backupRevision + (await bumpOf(run, "first")) + 5_000;
  assert.ok(backupRevision + (await bumpOf(run, "second")) > state.revision);
});

test("a restore bumps the revision past writes that the operator has not observed, even if no member responds", async () => {
  const { run, state } = await readyAt(7_999_999);
  const [name = ""] = run.sim.podNames();
  run.sim.damage(name);
  await run.runFor(5);
  assert.ok(backupRevision + (await bumpOf(run, "back")) > state.revision + 900_000);
});

test("a restore bumps the revision past writes that arrive while the restore is being prepared", async () => {
  const { run, state } = await readyAt(900);
  const { api } = run.sim;
  const check = api.beforeChange;
  api.beforeChange = (request) => {
    if (request.path.endsWith("/persistentvolumeclaims")) state.revision = 90_000_000;
    check(request);
  };
  assert.ok(backupRevision + (await bumpOf(run, "back")) > 90_000_000);
});

test("after a restore with bumpRevision 0, the next restore still bumps the revision past every revision used before", async () => {
  const { run, state } = await readyAt(50_000_000);
  assert.equal(await bumpOf(run, "first", { spec: { bumpRevision: 0 } }), 0);
  state.revision = backupRevision;
  await run.runFor(5);
  assert.ok(backupRevision + (await bumpOf(run, "second")) > 50_000_000);
});

test("a restore bumps the revision past the highest revision in the archive", async () => {
  const { run } = await readyAt(900);
  const bump = await bumpOf(run, "back", { status: { highestRevision: 4_000_000_000 } });
  assert.ok(backupRevision + bump > 4_000_000_000);
});

test("a restore from a surviving member bumps the revision to just above the highest revision ever used", async () => {
  const { run, state } = await readyAt(3_000_000_000);
  state.revision = 2_000_000_000;
  await run.runFor(5);
  const [member = ""] = run.sim.podNames();
  run.sim.damage(member);
  await run.runFor(5);
  const restored = state.revision + (await bumpOf(run, "back", { spec: { survivor: { member } } }));
  assert.ok(restored > 3_000_000_000 && restored < 3_100_000_000, String(restored));
});

test("the first member salvages a survivor with --accept-loss only if the restore sets acceptLoss", async () => {
  for (const consent of [{}, { acceptLoss: true }]) {
    const run = new Run({ spec: { replicas: 1 } });
    await run.until(() => run.isReady());
    const before = run.sim.podNames();
    await run.restore("back", { survivor: { member: before[0] ?? "", ...consent } });
    await run.until(() => seedPodOf(run, before) !== undefined);
    const { args } = containerOf(seedPodOf(run, before) as StoredObject, "initContainers") ?? {};
    assert.equal(args?.includes("--accept-loss"), "acceptLoss" in consent);
  }
});

test("a restore bumps the revision past the bumps of restores that ran before the status was lost", async () => {
  const { run } = await readyAt(1_000_000_600);
  const { api } = run.sim;
  // The second of these three, whose objects are gone, restored a snapshot of the first one's timeline.
  const restored = ["1", "2", "3"].map((digit) => digit.repeat(16));
  api.edit("etcdlikeclusters", "c", { status: { revisionCeiling: null, restored } });
  assert.ok(backupRevision + (await bumpOf(run, "fourth")) > 2_000_100_000);

  await run.restore("large");
  api.edit("etcdlikerestores", "large", {
    spec: { bumpRevision: 50_000_000_000 },
    status: { phase: "Succeeded", revision: backupRevision },
  });
  assert.ok(backupRevision + (await bumpOf(run, "fifth")) > 50_000_100_000);
});

test("writes do not change the status at every reconcile", async () => {
  const { run, state } = await readyAt(5_000_000);
  await run.runFor(5);
  const { resourceVersion } = run.cluster().metadata;
  state.revision += 100_000;
  await run.reconcileUntilIdle();
  assert.equal(run.cluster().metadata.resourceVersion, resourceVersion);
});

test("a cluster bootstrapped from an archive adds bumpRevision to the archive's highest revision", async () => {
  const restoreFrom = { archive: { pvc: { claimName: snapshotFile.pvc.claimName } }, bumpRevision: 1_000 };
  const run = new Run({ spec: { replicas: 1, bootstrap: { restoreFrom } } });
  await run.until(() => seedPodOf(run) !== undefined);
  const agent = containerOf(seedPodOf(run) as StoredObject, "initContainers");
  assert.equal(variableOf(run.sim.api, agent, "ETCDLIKE_BUMP_FROM_HIGHEST"), "true");
  assert.match(JSON.stringify(agent), /"--bump-revision=1000"/);
});
