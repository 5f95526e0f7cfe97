// What goes with a cluster that is deleted, and what stays: volumes as spec.storage.reclaimPolicy says now, and root's
// password with them.
import assert from "node:assert/strict";
import { test } from "node:test";
import { crashPoints } from "./testing/crash-points.ts";
import type { StoredObject } from "./testing/memory-api.ts";
import { Run } from "./testing/run.ts";
import { Violation } from "./testing/violation.ts";

const clusterIdAnnotation = "etcdlike.io/cluster-id";
const policy = (reclaimPolicy: "Retain" | "Delete") => ({ storage: { size: "1Gi", reclaimPolicy } });

function isOwned({ metadata }: StoredObject): boolean {
  return (metadata.ownerReferences ?? []).length > 0;
}

/** What is left of the cluster once it was deleted. */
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

/** Fails at any change while root's password would go with the cluster, and a volume would stay. */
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

test("volumes stay or go as spec says when the cluster is deleted, whatever it said when they were made", async () => {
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

test("root's password stays with the volumes whatever spec says of authentication by then", async () => {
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

test("root's password goes only with the last volume that it opens", async () => {
  const run = new Run({ spec: { ...policy("Retain"), auth: { enabled: true } } });
  await run.until(() => run.isReady());
  watchPassword(run);
  run.set(policy("Delete"));
  await run.until(() => run.isReady());
  assert.deepEqual(await leftOf(run), { volumes: 0, secrets: [] });
});

test("a new cluster that waits beside volumes of one before takes no password with it", async () => {
  const run = new Run({ spec: { ...policy("Retain"), auth: { enabled: true } } });
  await run.until(() => run.isReady());
  await run.recreate();
  run.set(policy("Delete"));
  await run.runFor(5);
  assert.deepEqual(await leftOf(run), { volumes: 3, secrets: ["c-root-login"] });
});

test("a volume that was put aside stays under Delete too, and so does the password that opens it", async () => {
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

test("an operator that crashes while it brings in another policy parts no volume from its password", async () => {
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

test("copies that users made of the cluster's objects stay theirs", async () => {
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
      // What `kubectl get` shows, under another name and without the owner.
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
