// Follows disaster-recovery.md and velero.md: a namespace is lost with everything in it, a namespace is moved without its
// statuses, and a namespace of the operator's scope is deleted.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { after, before, test } from "node:test";
import { promisify } from "node:util";
import type { Restore, Snapshot } from "../../operator/model/snapshot-objects.ts";
import { binPath } from "../e2e/support/command.ts";
import { type Minio, startMinio } from "../tools/minio.ts";
import { gatewayOf } from "./addresses.ts";
import { ClusterUnderTest } from "./cluster-under-test.ts";
import { applyObjects, kubectl } from "./first-cluster.ts";
import { createNamespaces, grantAllNamespaces, installOperator, setValues } from "./install.ts";
import { manifestsOf } from "./manual.ts";
import { namespace, operatorNamespace } from "./namespaces.ts";

let minio: Minio;
let s3: object;
let revokeAllNamespaces: () => Promise<unknown>;
const restored = new ClusterUnderTest(namespace, "example");
const clusterRef = { name: "example" };

before(async () => {
  await installOperator(["gone"]);
  revokeAllNamespaces = await grantAllNamespaces();
  minio = await startMinio(gatewayOf("ipv4"));
});
after(() => minio?.stop());

async function listSnapshots(): Promise<string> {
  const env = { AWS_ACCESS_KEY_ID: minio.accessKey, AWS_SECRET_ACCESS_KEY: minio.secretKey };
  const args = [
    "snapshot",
    "list",
    `s3://${minio.bucket}`,
    "--s3-endpoint",
    minio.endpoint,
    "--s3-path-style",
  ];
  return (await promisify(execFile)(process.execPath, [binPath, ...args], { env })).stdout;
}

test("a cluster with authentication is restored from the bucket alone", async (t) => {
  const lost = new ClusterUnderTest(namespace, "example");
  s3 = await lost.useBucket(minio);
  await lost.apply("EtcdLikeCluster", "example", {
    replicas: 1,
    auth: { enabled: true },
    storage: { size: "1Gi" },
  });
  await lost.apply("EtcdLikeUser", "shop", { clusterRef });
  await lost.ready();
  for (const name of ["monday", "tuesday"]) {
    await lost.put(name);
    await lost.apply("EtcdLikeSnapshot", name, { clusterRef, destination: { s3 } });
    await lost.waitFor(`els/${name}`, "Verified");
  }
  await lost.until(
    "the last backup",
    async () => (await lost.cluster()).status?.lastBackup?.name === "tuesday",
  );
  assert.match(
    await lost.kubectl("get", "elc", "-o", "wide"),
    /RELEASE +LAST BACKUP .*\n.* \d+\.\d+\.\d+ +\d+[smh]/,
  );
  const { password } = await lost.entriesOf("example-root-login");
  await kubectl("delete", "namespace", namespace);

  const table = await listSnapshots();
  t.diagnostic(table);
  assert.match(
    table,
    /disaster\/example .* yes .* example\/monday-.*\n.*disaster\/example .* yes .* example\/tuesday-/,
  );
  await createNamespaces();
  await restored.useBucket(minio);
  await applyObjects(...manifestsOf("disaster-recovery.md", namespace, minio));
  await restored.apply("EtcdLikeSnapshot", "monday", { clusterRef, destination: { s3 } });
  await restored.ready();
  assert.deepEqual(await restored.keys(), ["monday", "tuesday"]);
  assert.match((await restored.cluster()).status?.restoredFrom ?? "", /\/example\/tuesday-/);
  assert.notEqual((await restored.entriesOf("example-binding"))["password"], password);
  await restored.waitFor("elu/shop");
});

test("an EtcdLikeSnapshot that is reapplied from Git together with its cluster finds its existing file", async () => {
  await restored.waitFor("els/monday", "Verified");
  const { status } = await restored.read<Snapshot>("els/monday");
  assert.equal(status?.totalKeys, 1, "it holds the data of Monday");
});

/** Deletes the namespace, keeps its volumes, and creates its objects again as Velero does. */
async function moveNamespace(target: ClusterUnderTest): Promise<void> {
  interface Item {
    readonly kind: string;
    readonly metadata: Readonly<Record<string, unknown>> & { readonly annotations?: Record<string, string> };
    readonly spec?: Record<string, unknown>;
  }
  const kinds = "pvc,secret,pods,svc,pdb,netpol,elc,elm,elr,els,elu,etcdlikeroles";
  const { items } = JSON.parse(await target.kubectl("get", kinds, "-o", "json")) as { items: Item[] };
  const volumes = items.flatMap(({ kind, spec }) =>
    kind === "PersistentVolumeClaim" ? [`pv/${spec?.["volumeName"]}`] : [],
  );
  await kubectl("patch", ...volumes, "-p", '{"spec":{"persistentVolumeReclaimPolicy":"Retain"}}');
  await kubectl("delete", "namespace", target.namespace);
  await kubectl("patch", ...volumes, "--type=json", "-p", '[{"op":"remove","path":"/spec/claimRef"}]');
  await createNamespaces();
  await applyObjects(
    ...items.map(({ metadata: { name, namespace, labels, annotations = {}, finalizers }, ...item }) => {
      const kept = Object.entries(annotations).filter(
        ([key]) => !/^(pv|kubectl)\.kubernetes\.io\//.test(key),
      );
      const { nodeName: _node, ...spec } = item.spec ?? {};
      if (spec["clusterIP"] !== "None") Object.assign(spec, { clusterIP: undefined, clusterIPs: undefined });
      const metadata = { name, namespace, labels, annotations: Object.fromEntries(kept), finalizers };
      return { ...item, metadata, status: undefined, ...(item.spec && { spec }) };
    }),
  );
}

test("a moved namespace repeats neither a restore nor a snapshot, and keeps its quota and its users", async () => {
  await restored.apply("EtcdLikeSnapshot", "wednesday", { clusterRef, destination: { s3 } });
  const restore = { clusterRef, consent: "example", snapshotRef: { name: "wednesday" } };
  await restored.apply("EtcdLikeRestore", "last-year", restore);
  await restored.waitFor("elr/last-year", "Complete");
  await restored.ready();
  await restored.put("since");
  const recorded = async () => {
    const { clusterId, quotaBackendBytes, accessFrom } = (await restored.cluster()).status ?? {};
    const { artifact, revision } = (await restored.read<Snapshot>("els/wednesday")).status ?? {};
    return { clusterId, quotaBackendBytes, accessFrom, artifact, revision };
  };
  const before = await recorded();

  await moveNamespace(restored);
  await restored.waitFor("elr/last-year", "Complete");
  await restored.waitFor("els/wednesday", "Verified");
  await restored.ready();
  await restored.waitFor("elu/shop");
  assert.deepEqual(await recorded(), before);

  // A manifest that is reapplied from Git lacks the annotation.
  await restored.kubectl("delete", "elr", "last-year");
  await restored.apply("EtcdLikeRestore", "last-year", restore);
  const reason = async () => (await restored.read<Restore>("elr/last-year")).status?.conditions?.[0]?.reason;
  await restored.until("the restore is rejected", async () => (await reason()) === "AlreadyRestored");
  assert.deepEqual(await restored.keys(), ["monday", "since", "tuesday"]);
});

test("deleting a namespace in the operator's scope affects no other namespace, even after the operator restarts", async () => {
  // This creates the Role of the moved namespace again.
  await setValues();
  await revokeAllNamespaces();
  await kubectl("delete", "namespace", "gone");
  await kubectl("delete", "pods", "-n", operatorNamespace, "--all");
  await kubectl("wait", "-n", operatorNamespace, "--for=condition=Ready", "pods", "--all", "--timeout=5m");
  const [victim] = await restored.pods();
  await restored.kubectl("delete", "pod", victim?.metadata.name ?? "");
  await restored.until("the Pod is back", async () =>
    (await restored.pods()).some(({ metadata }) => metadata.name === victim?.metadata.name),
  );
  await restored.ready();
  assert.match(await restored.condition("AuthReady"), /^True/);
  const log = await kubectl("logs", "-n", operatorNamespace, "deployments/one-etcdlike-operator");
  assert.match(log, /"namespace":"gone".*a namespace is missing or forbidden/);
  assert.match(
    log,
    new RegExp(`"namespace":"${namespace}","cluster":"example","member":"${victim?.metadata.name}"`),
  );
});
