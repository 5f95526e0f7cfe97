// The operator with admin permissions, against a real API server that enforces storage class rules and the real
// controller that binds PVCs. The test plays the CSI driver by writing the PVC's status.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { eventually } from "../../node/lib/testing/eventually.ts";
import { schemaRevision, schemaRevisionAnnotation } from "../../operator/api/group.ts";
import { type ControlPlane, startControlPlane } from "./support/control-plane.ts";
import { apply, type Cli, kubectlFor } from "./support/kubectl.ts";
import { type RunningOperator, startOperator } from "./support/operator.ts";

let plane: ControlPlane;
let kubectl: Cli;
let operator: RunningOperator | undefined;

before(async () => {
  plane = await startControlPlane({ withCrds: true, withControllers: true });
  kubectl = await kubectlFor(plane.adminKubeconfig);
  for (const name of ["grows", "fixed"]) {
    const outcome = await apply(kubectl, storageClass(name, name === "grows"), volume(name), cluster(name));
    assert.equal(outcome.code, 0, outcome.stderr);
  }
  operator = await startOperator(plane);
});
after(async () => {
  await operator?.stop();
  await plane.stop();
});

function storageClass(name: string, allowVolumeExpansion: boolean): object {
  return {
    apiVersion: "storage.k8s.io/v1",
    kind: "StorageClass",
    metadata: { name },
    provisioner: "example.com/none",
    allowVolumeExpansion,
  };
}

function volume(name: string): object {
  return {
    apiVersion: "v1",
    kind: "PersistentVolume",
    metadata: { name },
    spec: {
      capacity: { storage: "1Gi" },
      accessModes: ["ReadWriteOnce"],
      storageClassName: name,
      csi: { driver: "example.com", volumeHandle: name },
    },
  };
}

function cluster(name: string): object {
  return {
    apiVersion: "etcdlike.io/v1alpha1",
    kind: "EtcdLikeCluster",
    metadata: { name, namespace: "default" },
    spec: { replicas: 1, storage: { size: "1Gi", storageClassName: name } },
  };
}

async function pvcOf(name: string): Promise<string> {
  let pvc = "";
  await eventually(`the PVC of ${name} is bound`, async () => {
    const selector = `-l=etcdlike.io/cluster=${name}`;
    const path = "-o=jsonpath={range .items[*]}{.metadata.name} {.status.phase}{end}";
    const [found = "", phase] = (await kubectl("get", "pvc", selector, path)).split(" ");
    pvc = found;
    return phase === "Bound";
  });
  return pvc;
}

/** Marks the cluster as formed, and increases its storage size. */
async function declareLarger(name: string): Promise<void> {
  await operator?.stop();
  const formed = JSON.stringify({ status: { clusterId: "c1", operation: null } });
  await kubectl("patch", "elc", name, "--subresource=status", "--type=merge", "-p", formed);
  const size = JSON.stringify({ spec: { storage: { size: "2Gi" } } });
  await kubectl("patch", "elc", name, "--type=merge", "-p", size);
  operator = await startOperator(plane);
}

async function storageReady(name: string): Promise<string> {
  const path = '{.status.conditions[?(@.type=="StorageReady")].reason}';
  return kubectl("get", "elc", name, "-o", `jsonpath=${path}`);
}

test("a PVC is expanded if its storage class allows it, and StorageReady follows the driver's progress", async () => {
  const pvc = await pvcOf("grows");
  await declareLarger("grows");
  const requested = () => kubectl("get", "pvc", pvc, "-o", "jsonpath={.spec.resources.requests.storage}");
  await eventually("the PVC requests more", async () => (await requested()) === "2Gi");
  await eventually("the status reports Resizing", async () => (await storageReady("grows")) === "Resizing");
  const done = JSON.stringify({ status: { capacity: { storage: "2Gi" } } });
  await kubectl("patch", "pvc", pvc, "--subresource=status", "--type=merge", "-p", done);
  await eventually("the status reports Sized", async () => (await storageReady("grows")) === "Sized");
});

test("a storage size that cannot be provisioned can be lowered again", async () => {
  const pvc = await pvcOf("grows");
  const requested = () => kubectl("get", "pvc", pvc, "-o", "jsonpath={.spec.resources.requests.storage}");
  for (const size of ["100Ti", "3Gi"]) {
    const spec = JSON.stringify({ spec: { storage: { size } } });
    await kubectl("patch", "elc", "grows", "--type=merge", "-p", spec);
    await eventually(`the PVC requests ${size}`, async () => (await requested()) === size);
    const path = "jsonpath={.metadata.generation} {.status.observedGeneration}";
    await eventually("the status is up to date", async () => {
      const [declared, seen] = (await kubectl("get", "elc", "grows", "-o", path)).split(" ");
      return declared === seen;
    });
  }
});

test("an EtcdLikeDefrag for a missing cluster stays Pending with an explanation", async () => {
  const outcome = await apply(kubectl, {
    apiVersion: "etcdlike.io/v1alpha1",
    kind: "EtcdLikeDefrag",
    metadata: { name: "lost", namespace: "default" },
    spec: { clusterRef: { name: "nowhere" }, rule: { all: true } },
  });
  assert.equal(outcome.code, 0, outcome.stderr);
  await eventually("the status reports the missing cluster", async () => {
    const text = await kubectl("get", "eld", "lost", "-o", "jsonpath={.status.phase} {.status.message}");
    return text === "Pending EtcdLikeCluster nowhere does not exist in this namespace";
  });
});

test("a storage class without volume expansion is reported with the API server's message", async () => {
  const pvc = await pvcOf("fixed");
  await declareLarger("fixed");
  await eventually("the resize is rejected", async () => (await storageReady("fixed")) === "ResizeRefused");
  const message = await kubectl(
    ...["get", "elc", "fixed", "-o"],
    'jsonpath={.status.conditions[?(@.type=="StorageReady")].message}',
  );
  assert.match(message, /must support resize/);
  const requested = await kubectl("get", "pvc", pvc, "-o", "jsonpath={.spec.resources.requests.storage}");
  assert.equal(requested, "1Gi");
});

test("a cluster is not Ready while the CRDs are newer than the operator", async () => {
  const crd = "crd/etcdlikeclusters.etcdlike.io";
  const reasonOf = (type: string) =>
    kubectl("get", "elc", "fixed", "-o", `jsonpath={.status.conditions[?(@.type=="${type}")].reason}`);
  assert.equal(await reasonOf("VersionsCompatible"), "Compatible");
  await kubectl("annotate", "--overwrite", crd, `${schemaRevisionAnnotation}=${schemaRevision + 1}`);
  await eventually("the operator notices", async () => (await reasonOf("Ready")) === "OperatorTooOld");
  await kubectl("annotate", "--overwrite", crd, `${schemaRevisionAnnotation}=${schemaRevision}`);
  await eventually(
    "the condition recovers",
    async () => (await reasonOf("VersionsCompatible")) === "Compatible",
  );
});
