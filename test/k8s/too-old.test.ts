// The operator with the CRDs and clusters of releases before 0.6.0, on a real API server. The old CRDs come from git history. The tests
// run in order, and follow a user who has skipped 0.6.0.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";
import type { KubernetesObject } from "@kubernetes/client-node";
import { eventually } from "../../node/lib/testing/eventually.ts";
import { apiVersion, archiveFinalizer } from "../../operator/api/group.ts";
import { conditionOf } from "../../operator/model/conditions.ts";
import type { Cluster } from "../../operator/model/objects.ts";
import { checkout, packageVersion, releases } from "../release/version.ts";
import { type ControlPlane, startControlPlane } from "./support/control-plane.ts";
import { apply, type Cli, kubectlFor, waitForCrds } from "./support/kubectl.ts";
import { type RunningOperator, startOperator } from "./support/operator.ts";

let plane: ControlPlane;
let kubectl: Cli;
let operator: RunningOperator | undefined;

const destination = { pvc: { claimName: "backups" } };
const since = "2026-01-01T00:00:00Z";

async function applyCrds(directory: string): Promise<void> {
  await kubectl("apply", "--server-side", "--force-conflicts", "-f", directory);
  await waitForCrds(kubectl, directory);
}

function applyCrdsOf(version: string): Promise<void> {
  const { commit } = releases.find((one) => one.version === version) ?? assert.fail(version);
  const directory = join(plane.dir, commit);
  mkdirSync(directory);
  const archive = execFileSync("git", ["archive", commit, "crds"], { cwd: checkout, maxBuffer: 1 << 26 });
  execFileSync("tar", ["-x", "-C", directory], { input: archive });
  return applyCrds(join(directory, "crds"));
}

async function declare(namespace: string, kind: string, name: string, spec: object): Promise<void> {
  const outcome = await apply(kubectl, { apiVersion, kind, metadata: { namespace, name }, spec });
  assert.equal(outcome.code, 0, outcome.stderr);
}

function patch(namespace: string, body: object, ...flags: readonly string[]): Promise<string> {
  return kubectl("patch", "elc/c", "-n", namespace, "--type=merge", "-p", JSON.stringify(body), ...flags);
}

/** Gives the cluster the status of an operator that has found it Ready with one member of this release. */
function recordRelease(namespace: string, release: string, more: object = {}): Promise<string> {
  const conditions = ["Available", "Ready"].map((type) => ({
    type,
    status: "True",
    reason: "Ready",
    message: "",
    lastTransitionTime: since,
  }));
  const members = [{ name: "c-0-abcd", health: "Healthy", since, release }];
  const status = {
    observedGeneration: 1,
    clusterId: "c1",
    settledVersion: release,
    members,
    conditions,
    ...more,
  };
  return patch(namespace, { status }, "--subresource=status");
}

/** Waits until the cluster's VersionsCompatible condition has this reason for the current spec, and returns the cluster. */
function untilReason(namespace: string, reason: string): Promise<Cluster> {
  return eventually(`the cluster in ${namespace} reports ${reason}`, async () => {
    const cluster: Cluster = JSON.parse(await kubectl("get", "elc/c", "-n", namespace, "-o=json"));
    const condition = conditionOf(cluster, "VersionsCompatible");
    return (
      condition?.reason === reason && condition.observedGeneration === cluster.metadata.generation && cluster
    );
  });
}

/** Checks that the cluster says why it is not Ready, and that the operator has created and changed nothing but a schedule's status. */
async function assertLeftAlone(namespace: string, reason: string, message: RegExp): Promise<void> {
  const cluster = await untilReason(namespace, reason);
  const ready = conditionOf(cluster, "Ready");
  assert.deepEqual([ready?.status, ready?.reason], ["False", reason]);
  assert.match(ready?.message ?? "", message);
  assert.equal(conditionOf(cluster, "Available")?.status, "Unknown");
  assert.equal(cluster.metadata.finalizers, undefined);
  const kinds = "elm,els,elss,elr,eld,pods,pvc,services,secrets,pdb,networkpolicies,deployments,jobs";
  const listed = await kubectl("get", kinds, "-n", namespace, "-o=json", "--show-managed-fields");
  const items: readonly KubernetesObject[] = JSON.parse(listed).items;
  const writes = items.flatMap(({ kind, metadata }) =>
    (metadata?.managedFields ?? [])
      .filter(({ manager }) => manager?.startsWith("etcdlike-operator"))
      .map(({ subresource }) => `${kind}/${subresource}`),
  );
  assert.deepEqual(
    writes.filter((one) => one !== "EtcdLikeSnapshotSchedule/status"),
    [],
  );
}

/** Waits until the operator has looked at the snapshot, the schedule and the restore. */
function untilBackupsWarned(reason: string): Promise<unknown> {
  return eventually(`the backups report ${reason}`, async () => {
    const selector = `--field-selector=reason=${reason}`;
    const names = await kubectl("get", "events", "-n=old", selector, "-o=jsonpath={..involvedObject.name}");
    return ["once", "often", "back"].every((name) => names.split(" ").includes(name));
  });
}

before(async () => {
  plane = await startControlPlane({ withControllers: true });
  kubectl = await kubectlFor(plane.adminKubeconfig);
  for (const name of ["old", "new", "deleted"]) await kubectl("create", "namespace", name);
  await applyCrdsOf("0.1.0");
  await declare("old", "EtcdLikeCluster", "c", { replicas: 1, version: "0.5.0" });
  await declare("new", "EtcdLikeCluster", "c", { replicas: 1, version: packageVersion() });
  operator = await startOperator(plane);
});
after(async () => {
  await operator?.stop();
  await plane.stop();
});

test("with the CRDs of the first release, every cluster says so and is left alone", async () => {
  for (const namespace of ["old", "new"])
    await assertLeftAlone(
      namespace,
      "CrdsTooOld",
      /schema revision 4, but this operator needs 28.*operator 0\.6\.0/,
    );
});

test("with the CRDs of 0.5.0, a cluster does not stay Ready, and its backups are left alone", async () => {
  await applyCrdsOf("0.5.0");
  const clusterRef = { name: "c" };
  await eventually("the API server uses these CRDs", async () => {
    const body = JSON.stringify({ spec: { backup: { continuous: { destination } } } });
    const patched = await kubectl("patch", "elc/c", "-n=old", "--type=merge", "-p", body, "-o=json");
    return JSON.parse(patched).spec.backup !== undefined;
  });
  await recordRelease("old", "0.5.0");
  await declare("old", "EtcdLikeSnapshot", "once", { clusterRef, destination });
  await declare("old", "EtcdLikeSnapshotSchedule", "often", {
    clusterRef,
    schedule: "* * * * *",
    template: { destination },
  });
  await declare("old", "EtcdLikeRestore", "back", { clusterRef, consent: "c", survivor: {} });
  await declare("old", "EtcdLikeDefrag", "all", { clusterRef, rule: { all: true } });
  await untilBackupsWarned("CrdsTooOld");
  await assertLeftAlone("old", "CrdsTooOld", /but this operator needs 28/);
});

test("with the current CRDs, a new cluster is created while the one with members of 0.5.0 is left alone", async () => {
  await applyCrds(join(checkout, "crds"));
  await untilReason("new", "Compatible");
  await eventually(
    "the new cluster has a Pod",
    async () => (await kubectl("get", "pods", "-n=new", "-o=name")) !== "",
  );
  await untilBackupsWarned("MemberTooOld");
  await eventually("the schedule says that it takes no snapshots", async () => {
    const fields = "-o=jsonpath={.status.conditions[*].status} {.status.conditions[*].reason}";
    return (await kubectl("get", "elss/often", "-n=old", fields)) === "False MemberTooOld";
  });
  await assertLeftAlone("old", "MemberTooOld", /^c-0-abcd runs 0\.5\.0.*install operator 0\.6\.0/);
});

test("raising spec.version does not hide the old members", async () => {
  for (const version of ["0.6.0", packageVersion()]) {
    await patch("old", { spec: { version } });
    await assertLeftAlone("old", "MemberTooOld", /^c-0-abcd runs 0\.5\.0/);
  }
});

test("a cluster with current members still waits for a status of operator 0.6.0, and is then managed with its backups", async () => {
  await recordRelease("old", "0.6.0");
  await assertLeftAlone("old", "StatusTooOld", /install operator 0\.6\.0/);
  await recordRelease("old", "0.6.0", { stage: "Running" });
  await untilReason("old", "Compatible");
  await eventually("the snapshot has a status", async () => {
    return (await kubectl("get", "els/once", "-n=old", "-o=jsonpath={.status.phase}")) !== "";
  });
});

test("the finalizer of an old cluster does not block its deletion", async () => {
  await declare("deleted", "EtcdLikeCluster", "c", {
    version: "0.5.0",
    backup: { continuous: { destination } },
  });
  await recordRelease("deleted", "0.5.0");
  await patch("deleted", { metadata: { finalizers: [archiveFinalizer] } });
  await untilReason("deleted", "MemberTooOld");
  await kubectl("delete", "elc/c", "-n=deleted", "--timeout=50s");
});
