// Before a restore or a deletion stops all members, their last write reaches the archive, or the operator gives up.
import assert from "node:assert/strict";
import { test } from "node:test";
import { archiveFinalizer, labels } from "../../api/group.ts";
import { ApiError } from "../../kube/client.ts";
import { Run } from "../testing/run.ts";

const backup = { continuous: { destination: { pvc: { claimName: "backups" } } } };

/** Returns a cluster whose archiver lags by `lagMs`. `stops` has the archived revision at each Pod deletion. */
async function archived(lagMs: number, spec: object = {}) {
  const run = new Run({ spec: { backup, ...spec } });
  await run.until(() => run.isReady());
  const { sim } = run;
  const revisionAt = (timeMs: number) => 100 + run.fences.filter(({ atMs }) => atMs <= timeMs).length;
  run.fetchPage = async (address, path) => {
    assert.equal(address + path, "10.1.0.1:2381/status");
    const timeMs = sim.nowMs - lagMs;
    return JSON.stringify({
      last: { revision: revisionAt(timeMs) },
      completeAt: new Date(timeMs).toISOString(),
    });
  };
  const request = sim.api.request.bind(sim.api);
  const stops: number[] = [];
  sim.api.request = async (asked) => {
    if (asked.query?.["labelSelector"]?.startsWith(`${labels.snapshot}=c.archive,`))
      return {
        items: [{ status: { phase: "Pending" } }, { status: { phase: "Running", podIP: "10.1.0.1" } }],
      };
    if (asked.method === "DELETE" && asked.path.includes("/pods/")) stops.push(revisionAt(sim.nowMs - lagMs));
    return request(asked);
  };
  const warnings = () => run.warnings.filter((text) => text.startsWith("LastWritesNotArchived")).join();
  return { run, stops, warnings };
}

const stoppers = {
  async "a restore"(run: Run) {
    await run.restore("back");
    await run.until(() => run.cluster().status?.lastRestore?.name === "back");
  },
  async "a deletion"(run: Run, ...more: readonly string[]) {
    const { api, nowMs } = run.sim;
    const finalizers = [...(run.cluster().metadata.finalizers ?? []), ...more];
    assert.ok(finalizers.includes(archiveFinalizer));
    api.edit("etcdlikeclusters", "c", {
      metadata: { finalizers, deletionTimestamp: new Date(nowMs).toISOString() },
    });
    await run.until(() => run.cluster()?.metadata.finalizers?.includes(archiveFinalizer) !== true, 90);
  },
};

for (const [what, stop] of Object.entries(stoppers)) {
  test(`${what} blocks writes on every member, and stops the members after the archiver has stored the last write`, async () => {
    const { run, stops, warnings } = await archived(4_000);
    await stop(run);
    assert.equal(new Set(run.fences.map(({ address }) => address)).size, 3);
    assert.deepEqual([stops, warnings()], [[103, 103, 103], ""]);
  });

  test(`${what} proceeds with a warning when the archiver is stuck`, async () => {
    const { run, stops, warnings } = await archived(3_600_000);
    await stop(run);
    assert.equal(stops.length, 3);
    assert.match(warnings(), /did not store revision 103 within 20 s/);
  });

  test(`${what} proceeds with a warning when the quorum is lost`, async () => {
    const { run, warnings } = await archived(0);
    for (const name of run.sim.podNames().slice(1)) run.sim.damage(name);
    await stop(run);
    assert.match(warnings(), /no quorum/);
  });

  test(`${what} proceeds with a warning when writes cannot be fenced on a member`, async () => {
    const { run, warnings } = await archived(0);
    run.fenceWrites = () => Promise.reject(new Error("unknown method"));
    await stop(run);
    assert.match(warnings(), /unknown method/);
  });
}

test("deleting a cluster with orphan propagation neither blocks writes nor stops the members", async () => {
  const { run, stops } = await archived(0);
  await stoppers["a deletion"](run, "orphan");
  assert.deepEqual([run.fences, stops, run.cluster().metadata.finalizers], [[], [], ["orphan"]]);
});

test("a deletion proceeds with a warning when the operator cannot delete Pods", async () => {
  const { run, warnings } = await archived(0);
  run.sim.api.beforeChange = ({ method }) => {
    if (method === "DELETE")
      throw new ApiError({ status: 403, reason: "Forbidden", message: "Pods are protected" });
  };
  await stoppers["a deletion"](run);
  assert.match(warnings(), /Pods are protected/);
});

test("only a cluster that has an archive gets the archive finalizer", async () => {
  const { run } = await archived(0, { replicas: 1 });
  for (const [spec, isHeld] of [
    [{ backup: null }, false],
    [{ backup }, true],
  ] as const) {
    run.set(spec);
    await run.reconcileUntilIdle();
    assert.deepEqual(run.cluster().metadata.finalizers, isHeld ? [archiveFinalizer] : []);
  }
});

test("a cluster becomes Ready even if the operator may not add the finalizer", async () => {
  const run = new Run({ spec: { replicas: 1, backup } });
  const { api } = run.sim;
  const check = api.beforeChange;
  api.beforeChange = (request) => {
    if (request.method === "PATCH" && request.path.endsWith("/etcdlikeclusters/c"))
      throw new ApiError({ status: 403, reason: "Forbidden", message: "cannot patch etcdlikeclusters" });
    check(request);
  };
  await run.until(() => run.isReady());
  assert.match(run.warnings.join(), /FinalizerNotUpdated.*cannot patch/);
});
