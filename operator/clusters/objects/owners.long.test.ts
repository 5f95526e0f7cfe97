// Tests what is deleted with a cluster: PVCs follow the current spec.storage.reclaimPolicy, and root's Secret stays while any does.
import assert from "node:assert/strict";
import { test } from "node:test";
import { crashPoints } from "../testing/crash-points.ts";
import type { StoredObject } from "../testing/memory-api.ts";
import { Run } from "../testing/run.ts";
import { Violation } from "../testing/violation.ts";

const clusterIdAnnotation = "etcdlike.io/cluster-id";
const policy = (reclaimPolicy: "Retain" | "Delete") => ({ storage: { size: "1Gi", reclaimPolicy } });

function isOwned({ metadata }: StoredObject): boolean {
  return (metadata.ownerReferences ?? []).length > 0;
}

/** Deletes the cluster, and returns what is left of it. */
async function leftOf(run: Run): Promise<{ readonly volumes: number; readonly secrets: readonly string[] }> {
  const { api } = run.sim;
  api.erase("etcdlikeclusters", "c");
  await run.until(() => api.all("pods").length === 0);
  await run.runFor(3);
  return {
    volumes: api.all("persistentvolumeclaims").length,
    secrets: api.all("secrets").map(({ metadata }) => metadata.name),
  };
}

/** Fails at any change while deleting the cluster would delete root's Secret but retain a PVC. */
function watchPassword({ sim: { api } }: Run): void {
  const { beforeChange } = api;
  api.beforeChange = (request) => {
    beforeChange(request);
    const root = api.get("secrets", "c-root-login");
    const isLeft = api
      .all("persistentvolumeclaims")
      .some((pvc) => pvc.metadata.annotations?.[clusterIdAnnotation] !== undefined && !isOwned(pvc));
    const isLost = isLeft && root !== undefined && isOwned(root);
    if (isLost) throw new Violation(`the password goes and volumes stay before ${request.path}`);
  };
}

test("changing reclaimPolicy updates the owner references of existing PVCs", async () => {
  const run = new Run({ spec: { ...policy("Delete"), auth: { enabled: true } } });
  await run.until(() => run.isReady());
  watchPassword(run);
  run.set(policy("Retain"));
  await run.until(() => run.isReady());
  assert.ok(run.sim.api.all("persistentvolumeclaims").every((pvc) => !isOwned(pvc)));
  run.set(policy("Delete"));
  await run.until(() => run.isReady());
  assert.ok(run.sim.api.all("persistentvolumeclaims").every(isOwned));
  run.set(policy("Retain"));
  await run.until(() => run.isReady());
  assert.deepEqual(await leftOf(run), { volumes: 3, secrets: ["c-root-login"] });
});

test("the root password Secret is retained with the PVCs, even after spec.auth is changed or removed", async () => {
  for (const auth of [null, { credentialsSecretRef: { name: "c-root-login" } }]) {
    const run = new Run({ spec: { ...policy("Delete"), auth: { enabled: true } } });
    await run.until(() => run.isReady());
    run.set({ auth });
    await run.until(() => run.isReady());
    watchPassword(run);
    run.set(policy("Retain"));
    await run.until(() => run.isReady());
    assert.deepEqual(await leftOf(run), { volumes: 3, secrets: ["c-root-login"] });
  }
});

test("with reclaimPolicy Delete, the root password Secret is deleted with the PVCs and never before them", async () => {
  const run = new Run({ spec: { ...policy("Retain"), auth: { enabled: true } } });
  await run.until(() => run.isReady());
  watchPassword(run);
  run.set(policy("Delete"));
  await run.until(() => run.isReady());
  assert.deepEqual(await leftOf(run), { volumes: 0, secrets: [] });
});

test("deleting a cluster that is blocked by a previous cluster's PVCs keeps those PVCs and their root password Secret", async () => {
  const run = new Run({ spec: { ...policy("Retain"), auth: { enabled: true } } });
  await run.until(() => run.isReady());
  await run.recreate();
  run.set(policy("Delete"));
  await run.runFor(5);
  assert.deepEqual(await leftOf(run), { volumes: 3, secrets: ["c-root-login"] });
});

test("a quarantined PVC and its root Secret are retained even with reclaimPolicy Delete", async () => {
  const run = new Run({ spec: { ...policy("Delete"), auth: { enabled: true } } });
  await run.until(() => run.isReady());
  const [damaged = ""] = run.sim.podNames();
  run.sim.damage(damaged);
  await run.until(() => run.isReady() && !run.sim.podNames().includes(damaged));
  run.set(policy("Retain"));
  await run.until(() => run.isReady());
  run.set(policy("Delete"));
  await run.until(() => run.isReady());
  assert.deepEqual(await leftOf(run), { volumes: 1, secrets: ["c-root-login"] });
});

test("a crash while reclaimPolicy changes never retains a PVC without its root Secret", async () => {
  const play = async (crashAt?: { readonly change: number; readonly isDone: boolean }) => {
    const spec = { replicas: 1, ...policy("Delete"), auth: { enabled: true } };
    const run = new Run({ spec, ...(crashAt === undefined ? {} : { crashAt }) });
    await run.until(() => run.isReady());
    watchPassword(run);
    const before = run.changes;
    for (const reclaimPolicy of ["Retain", "Delete", "Retain"] as const) {
      run.set(policy(reclaimPolicy));
      await run.until(() => run.isReady());
    }
    assert.deepEqual(await leftOf(run), { volumes: 1, secrets: ["c-root-login"] });
    return [before, run.changes] as const;
  };
  const [before, after] = await play();
  for (const point of crashPoints({ start: before, end: after, stride: 3 })) await play(point);
});

test("never adopts or deletes copies that a user made of the cluster's objects", async () => {
  const run = new Run({ spec: { ...policy("Delete"), auth: { enabled: true } } });
  const { api } = run.sim;
  await run.until(() => run.isReady());
  const created = [...api.objects].filter(([key]) => /^(services|poddis|networkp|secrets)/.test(key));
  const copies = created.map(
    ([
      key,
      {
        kind,
        metadata: { name, labels },
        ...content
      },
    ]) => {
      const [plural = ""] = key.split("/");
      // The copy is what `kubectl get` shows, with another name and without the owner.
      return { plural, body: { ...content, kind, metadata: { name: `${name}-mine`, labels } } };
    },
  );
  // An application often gives its own objects the name of its cluster.
  for (const plural of ["services", "poddisruptionbudgets", "networkpolicies"]) {
    const copy = copies.find((one) => one.plural === plural);
    assert.ok(copy !== undefined);
    const { body } = copy;
    copies.push({ plural, body: { ...body, metadata: { ...body.metadata, name: "c" } } });
  }
  for (const { plural, body } of copies) {
    await api.request({ method: "POST", path: `/api/v1/namespaces/default/${plural}`, body });
  }
  const stored = () => copies.map(({ plural, body }) => api.get(plural, body.metadata.name));
  const before = stored();
  assert.ok(before.length > 10);
  run.set({ auth: { enabled: true, credentialsSecretRef: { name: "c-root-login-mine" } } });
  await run.until(() => run.isReady());
  await run.recreateWithOrphans();
  await run.until(() => run.isReady());
  assert.deepEqual(stored(), before);
  await leftOf(run);
  assert.deepEqual(stored(), before);
  assert.equal(api.all("secrets").length, copies.filter(({ plural }) => plural === "secrets").length);
});
