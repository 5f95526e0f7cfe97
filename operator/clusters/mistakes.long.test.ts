// A mistake in the spec is reported with Kubernetes' message, and correcting it recovers at every step that waits for a Pod.
import assert from "node:assert/strict";
import { test } from "node:test";
import { decide } from "./decide/decide.ts";
import { observationOf } from "./decide/testing/situation.ts";
import { podFactOf } from "./state.ts";
import { Run } from "./testing/run.ts";

function progressing(run: Run) {
  return run.cluster().status?.conditions?.find(({ type }) => type === "Progressing");
}

test("a new cluster with a wrong version forms once the version is corrected", async () => {
  const run = new Run({ spec: { version: "0.6.9" } });
  run.sim.pods.missingImages.add("etcdlike:0.6.9");
  await run.until(() => progressing(run)?.reason === "ImagePullBackOff", 30);
  assert.match(progressing(run)?.message ?? "", /its image etcdlike:0\.6\.9 cannot be pulled/);
  run.set({ version: "0.6.0" });
  await run.until(() => run.isReady(), 60);
});

test("a wrong storage size and StorageClass can be corrected until the cluster is formed", async () => {
  const run = new Run({
    spec: { storage: { size: "100Ti", storageClassName: "fast", reclaimPolicy: "Delete" } },
  });
  run.sim.pods.missingImages.add("etcdlike:0.6.0");
  await run.until(() => progressing(run)?.reason === "ImagePullBackOff", 30);
  run.set({ storage: { size: "1Gi", storageClassName: null } });
  run.sim.pods.missingImages.clear();
  await run.until(() => run.isReady(), 120);
  for (const pvc of run.sim.api.all("persistentvolumeclaims")) {
    const spec = pvc["spec"] as { storageClassName?: string; resources: { requests: { storage: string } } };
    assert.deepEqual([spec.storageClassName, spec.resources.requests.storage], [undefined, "1Gi"]);
  }
});

test("a joining member whose PVC is too large gets a new PVC once the size is corrected", async () => {
  const run = new Run({ spec: { replicas: 1 } });
  await run.until(() => run.isReady());
  run.sim.pods.volumeBytesMax = 2 ** 40;
  run.set({ replicas: 3, storage: { size: "100Ti" } });
  const pvcs = () => run.sim.api.all("persistentvolumeclaims");
  await run.until(() => pvcs().length === 3, 30);
  const namesOf = () =>
    pvcs()
      .map(({ metadata }) => metadata.name)
      .sort();
  const before = namesOf();
  run.set({ storage: { size: "2Gi" } });
  await run.until(() => run.isReady(), 60);
  assert.deepEqual(namesOf(), before, "the members themselves stay");
});

test("reverting a wrong image restarts only the member that was updated to it", async () => {
  const run = new Run({ spec: { version: "0.6.0" } });
  await run.until(() => run.isReady());
  run.sim.pods.missingImages.add("etcdlike:0.7.0");
  run.set({ version: "0.7.0" });
  await run.until(() => progressing(run)?.reason === "ImagePullBackOff", 60);
  // This field lets the API server accept the lower minor version again.
  assert.equal(run.cluster().status?.settledVersion, "0.6.0");
  const uids = () => new Map(run.sim.api.all("pods").map(({ metadata }) => [metadata.name, metadata.uid]));
  const before = uids();
  run.set({ version: "0.6.0" });
  await run.until(() => run.isReady(), 60);
  assert.equal([...uids()].filter(([name, uid]) => before.get(name) === uid).length, 2);
});

test("bootstrapping and scaling cause no warnings, and a problem causes no duplicate warnings", async () => {
  const run = new Run({ spec: {} });
  await run.until(() => run.isReady());
  run.set({ replicas: 5 });
  await run.until(() => run.isReady() && run.sim.entries.length === 5);
  assert.deepEqual(run.warnings, []);
  run.sim.pods.missingImages.add("etcdlike:0.6.1");
  run.set({ version: "0.6.1" });
  await run.until(() => progressing(run)?.reason === "ImagePullBackOff", 60);
  await run.runFor(30);
  assert.equal(new Set(run.warnings).size, run.warnings.length);
});

test("reads the status of the member's container, and ignores sidecars", () => {
  const terminated = { exitCode: 137, reason: "OOMKilled" };
  const fact = podFactOf({
    metadata: { name: "c-0" },
    status: {
      containerStatuses: [
        { name: "istio-proxy", restartCount: 0, state: { running: {} } },
        {
          name: "etcdlike",
          restartCount: 3,
          lastState: { terminated },
          state: { waiting: { reason: "CrashLoopBackOff" } },
        },
      ],
    },
  });
  assert.deepEqual(
    [fact.isIdle, fact.restarts, fact.problem?.reason, fact.exit?.code],
    [true, 3, "OOMKilled", 137],
  );
});

test("the conditions name a member's failing init container", () => {
  const observation = observationOf({ unreachable: ["c-1"] });
  const terminated = { exitCode: 1 };
  const { problem, isIdle } = podFactOf({
    metadata: { name: "c-1" },
    status: { initContainerStatuses: [{ name: "vault", state: { terminated } }] },
  });
  const pods = observation.pods.map((pod) =>
    pod.name === "c-1" ? Object({ ...pod, problem, isIdle }) : pod,
  );
  const { conditions } = decide({ ...observation, pods }).status;
  const ready = conditions?.find(({ type }) => type === "Ready");
  assert.match(ready?.message ?? "", /c-1 .*its init container vault fails: it exited with code 1/);
});

test("a quantity in milli-units gets one Event and a condition, which clears once it is corrected", async () => {
  const run = new Run({ spec: { prefixQuotas: [{ prefix: "/a", bytes: "100m" }] } });
  await run.until(() => run.isReady());
  await run.runFor(20);
  const message = "spec.prefixQuotas[0].bytes is 100m, which is 0.1 bytes: use a unit such as Mi or Gi";
  assert.deepEqual(
    [run.warnings, run.condition("SpecPlausible")?.message],
    [[`TinyQuantity: ${message}`], message],
  );
  run.set({ prefixQuotas: [{ prefix: "/a", bytes: "100Mi" }] });
  await run.until(() => run.isReady());
  assert.deepEqual([run.warnings.length, run.condition("SpecPlausible")?.status], [1, "True"]);
});

test("retained PVCs and Secrets never get Argo CD's instance label, even if spec.objectLabels contains it", async () => {
  const objectLabels = { "app.kubernetes.io/instance": "shop", team: "shop" };
  const run = new Run({
    spec: { auth: { enabled: true }, storage: { size: "1Gi", reclaimPolicy: "Retain" }, objectLabels },
  });
  await run.until(() => run.isReady());
  const { api } = run.sim;
  const kept = ["persistentvolumeclaims", "secrets"]
    .flatMap((plural) => api.all(plural))
    .filter(({ metadata }) => (metadata.ownerReferences ?? []).length === 0);
  assert.equal(kept.length, 4, "three claims and root's password");
  for (const { metadata } of kept) {
    const { team, "app.kubernetes.io/instance": instance } = metadata.labels ?? {};
    assert.deepEqual([team, instance], ["shop", undefined], metadata.name);
  }
  assert.ok(!run.events.join().includes("Argo CD"), "no label was taken off afterwards");
});

/** Simulates a webhook that overrides the size of every PVC. Returns a counter of the requests that it has changed. */
function changeSizes(run: Run, storage: string): () => number {
  const { api } = run.sim;
  const request = api.request.bind(api);
  let count = 0;
  api.request = (asked) => {
    const body = asked.body as { spec?: { resources?: object } } | undefined;
    const isAboutSize = asked.path.includes("/persistentvolumeclaims") && body?.spec?.resources !== undefined;
    if (!isAboutSize) return request(asked);
    count++;
    return request({
      ...asked,
      body: { ...body, spec: { ...body.spec, resources: { requests: { storage } } } },
    });
  };
  return () => count;
}

test("members join with PVCs that a webhook has enlarged", async () => {
  const run = new Run({ spec: { replicas: 1 } });
  await run.until(() => run.isReady());
  const changed = changeSizes(run, "10Gi");
  run.set({ replicas: 3 });
  await run.until(() => run.isReady(), 60);
  assert.equal(changed(), 2);
});

test("reports ResizeRefused when a webhook reverts a PVC expansion, and does not retry in every reconcile", async () => {
  const run = new Run({ spec: { replicas: 1 } });
  await run.until(() => run.isReady());
  const changed = changeSizes(run, "1Gi");
  run.set({ storage: { size: "2Gi" } });
  await run.runFor(60);
  assert.equal(changed(), 1);
  const events = run.cluster().status?.conditions?.find(({ type }) => type === "StorageReady");
  assert.deepEqual([events?.reason, /1Gi/.test(events?.message ?? "")], ["ResizeRefused", true]);
});
