// A restore starts above every revision that the cluster has had.
import assert from "node:assert/strict";
import { test } from "node:test";
import { startRevisionAt } from "../../../node/common/start-revision.ts";
import { containerOf, variableOf } from "../testing/kubelet.ts";
import type { StoredObject } from "../testing/memory-api.ts";
import { Run, snapshotFile } from "../testing/run.ts";

const backupRevision = 500;
const startMs = Date.UTC(2027, 0, 1);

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

function startRevisionOf(run: Run, pod: StoredObject | undefined): number {
  const agent = containerOf(pod as StoredObject, "initContainers");
  return Number(variableOf(run.sim.api, agent, "ETCDLIKE_START_REVISION") ?? 0);
}

async function bumpOf(run: Run, name: string, options = {}): Promise<number> {
  return (await restored(run, name, options)).bump;
}

/** Runs a restore to its end, and returns the --bump-revision and the start revision of its first member. */
async function restored(run: Run, name: string, { spec = {}, status = {} } = {}) {
  const before = run.sim.podNames();
  await run.restore(name, "survivor" in spec ? spec : undefined);
  run.sim.api.edit("etcdlikerestores", name, {
    spec,
    status: "survivor" in spec ? {} : { revision: backupRevision, ...status },
  });
  await run.until(() => seedPodOf(run, before) !== undefined);
  const text = JSON.stringify(seedPodOf(run, before));
  const start = startRevisionOf(run, seedPodOf(run, before));
  assert.doesNotMatch(text, /ETCDLIKE_BUMP_FROM_HIGHEST/);
  await run.until(() => run.cluster().status?.lastRestore?.name === name && run.isReady());
  return { bump: Number(/--bump-revision=(\d+)/.exec(text)?.[1]), start };
}

async function readyAt(revision: number) {
  const run = new Run({ spec: { replicas: 1 } });
  run.sim.nowMs = startMs;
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
  assert.deepEqual(await restored(run, "first", { spec: { bumpRevision: 0 } }), { bump: 0, start: 0 });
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
  const revision = state.revision + (await bumpOf(run, "back", { spec: { survivor: { member } } }));
  assert.ok(revision > 3_000_000_000 && revision < 3_100_000_000, String(revision));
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
  const ids = ["1", "2", "3"].map((digit) => digit.repeat(16));
  api.edit("etcdlikeclusters", "c", { status: { revisionCeiling: null, restored: ids } });
  assert.ok(backupRevision + (await bumpOf(run, "fourth")) > 2_000_100_000);

  await run.restore("large");
  api.edit("etcdlikerestores", "large", {
    spec: { bumpRevision: 50_000_000_000 },
    status: { phase: "Succeeded", revision: backupRevision },
  });
  assert.ok((await restored(run, "fifth")).start > 50_000_100_000);
});

test("restores in place do not get ahead of the time, so a recovery without the status starts above them", async () => {
  const { run, state } = await readyAt(900);
  for (const name of ["first", "second"]) {
    const { start } = await restored(run, name, { spec: { bumpRevision: 1_000_000_000 } });
    assert.ok(start > state.revision && start <= startRevisionAt(run.sim.nowMs), String(start));
    state.revision = start + 5_000;
    await run.runFor(30);
  }
});

test("a restore in place starts above a cluster that is ahead of the time", async () => {
  const { run, state } = await readyAt(50_000_000_000_000);
  const { start } = await restored(run, "back");
  assert.ok(start > state.revision + 1_000_000 && start < state.revision + 3_000_000, String(start));
});

test("a new cluster from the same snapshot starts above the earlier one, and a retry starts at the same revision", async () => {
  const startAfter = async (seconds: number) => {
    const run = new Run({
      spec: { replicas: 1, bootstrap: { restoreFrom: { source: snapshotFile, bumpRevision: 1_000 } } },
    });
    run.sim.nowMs = startMs + seconds * 1_000;
    await run.until(() => seedPodOf(run) !== undefined);
    const first = seedPodOf(run) as StoredObject;
    run.sim.api.erase("pods", first.metadata.name);
    run.sim.tick(10);
    await run.until(() => seedPodOf(run) !== undefined);
    assert.equal(startRevisionOf(run, seedPodOf(run)), startRevisionOf(run, first));
    return startRevisionOf(run, first);
  };
  const [first, second] = [await startAfter(1), await startAfter(61)];
  assert.equal(second - first, 6_000_000);
  assert.ok(first > 1e12 && second < 1e14);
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
