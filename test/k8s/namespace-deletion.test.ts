// Deletes a namespace of the quickstart's scoped install, with the real namespace controller and only the chart's RBAC
// permissions. The controller deletes the operator's Role together with the objects that have its finalizers.
import assert from "node:assert/strict";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { eventually } from "../../node/lib/testing/eventually.ts";
import { type ControlPlane, startControlPlane } from "./support/control-plane.ts";
import { apply, type Cli, helmFor, kubectlFor } from "./support/kubectl.ts";
import { type RunningOperator, startOperator } from "./support/operator.ts";

const chart = join(import.meta.dirname, "..", "..", "charts", "etcdlike");
const account = "system:serviceaccount:etcdlike:etcdlike-operator";

let plane: ControlPlane;
let kubectl: Cli;
let operator: RunningOperator | undefined;
let notes = "";

before(async () => {
  plane = await startControlPlane({ withCrds: true, withControllers: true });
  kubectl = await kubectlFor(plane.adminKubeconfig);
  const helm = await helmFor(plane.adminKubeconfig, plane.dir);
  for (const name of ["db", "paused", "kept"]) await kubectl("create", "namespace", name);
  notes = await helm(
    ...["install", "etcdlike", chart, "--namespace", "etcdlike", "--create-namespace"],
    ...["--set", "crds.enabled=false,scope.namespaces={db,paused,kept}"],
  );
  const token = (await kubectl("create", "token", "etcdlike-operator", "-n", "etcdlike")).trim();
  const adminKubeconfig = await plane.kubeconfig("operator", { token });
  const flags = [
    "--namespaces=db,paused,kept",
    "--lease-namespace=etcdlike",
    "--lease-name=etcdlike-operator",
  ];
  operator = await startOperator({ ...plane, operatorKubeconfig: adminKubeconfig }, flags);
});
after(async () => {
  await operator?.stop();
  await plane.stop();
});

async function finalizersIn(namespace: string): Promise<readonly string[]> {
  const path = "jsonpath={.items[*].metadata.finalizers[*]}";
  return [...new Set((await kubectl("get", "elc,elm,els", "-n", namespace, "-o", path)).split(" "))].sort();
}

const allFinalizers = ["etcdlike.io/archive", "etcdlike.io/member", "etcdlike.io/snapshot"];

/** Creates a cluster with an archive and 50 snapshots, and waits for their finalizers. */
async function fill(namespace: string): Promise<void> {
  const destination = { pvc: { claimName: "backups" } };
  const object = (kind: string, name: string, spec: object) => ({
    apiVersion: "etcdlike.io/v1alpha1",
    kind,
    metadata: { name, namespace },
    spec,
  });
  const snapshot = { clusterRef: { name: "example" }, destination, deletionPolicy: "Delete" };
  const outcome = await apply(
    kubectl,
    object("EtcdLikeCluster", "example", { backup: { continuous: { destination } } }),
    ...Array.from({ length: 50 }, (_, i) => object("EtcdLikeSnapshot", `s${i}`, snapshot)),
  );
  assert.equal(outcome.code, 0, outcome.stderr);
  await eventually("the objects have their finalizers", async () => {
    return (await finalizersIn(namespace)).join() === allFinalizers.join();
  });
}

async function deleteNamespace(name: string): Promise<void> {
  const outcome = await kubectl.attempt("delete", "namespace", name, "--timeout=50s");
  assert.equal(outcome.code, 0, `${outcome.stderr}\n${operator?.tail()}`);
}

test("deleting a managed namespace finishes, and the operator keeps managing the other ones", async () => {
  for (const namespace of ["db", "kept"]) await fill(namespace);
  await deleteNamespace("db");
  assert.deepEqual(await finalizersIn("kept"), allFinalizers);
  const uid = () => kubectl("get", "pods", "-n", "kept", "-o", "jsonpath={.items[*].metadata.uid}");
  await eventually("the member has a Pod", async () => (await uid()) !== "");
  const old = await uid();
  await kubectl("delete", "pods", "--all", "-n", "kept");
  await eventually("the Pod is created again", async () => ![old, ""].includes(await uid()));
});

test("deleting a namespace also finishes if it has no Pods that delay the namespace controller", async () => {
  await fill("paused");
  await kubectl("patch", "elc", "example", "-n", "paused", "--type=merge", "-p", '{"spec":{"paused":true}}');
  await eventually("the cluster is paused", async () => {
    const path = 'jsonpath={.status.conditions[?(@.type=="Paused")].status}';
    return (await kubectl("get", "elc", "example", "-n", "paused", "-o", path)) === "True";
  });
  await kubectl("delete", "pods", "--all", "-n", "paused");
  await deleteNamespace("paused");
});

test("the operator may watch only its own Namespace objects", async () => {
  const may = async (...what: string[]) =>
    (await kubectl.attempt("auth", "can-i", ...what, `--as=${account}`)).code === 0;
  assert.deepEqual(
    [
      await may("watch", "namespaces/kept"),
      await may("watch", "namespaces/default"),
      await may("list", "namespaces"),
    ],
    [true, false, false],
  );
});

test("the commands in the chart's notes name a namespace", () => {
  assert.match(notes, /kubectl wait .*--namespace db /);
  assert.match(notes, /kubectl patch .*--namespace NAMESPACE /);
});
