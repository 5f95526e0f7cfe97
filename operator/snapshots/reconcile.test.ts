// Reconciles snapshots and restores in situations that the seeds of test/sim/operator do not draw.
import assert from "node:assert/strict";
import { test } from "node:test";
import { observationOf } from "../clusters/decide/testing/situation.ts";
import { ApiError } from "../kube/client.ts";
import { SnapshotSimulation } from "./testing/simulation.ts";

const { cluster } = observationOf({});
const s3 = {
  bucket: "backups",
  region: "us-east-1",
  forcePathStyle: true,
  credentialsSecretRef: { name: "keys" },
};
const spec = {
  clusterRef: { name: "c" },
  destination: { s3 },
  deletionPolicy: "Delete",
  activeDeadlineSeconds: 3_600,
};
const snapshots = "etcdlikesnapshots";

function verified(sim: SnapshotSimulation, name: string): string | undefined {
  const { conditions = [] } = sim.status(snapshots, name) as {
    conditions?: { type: string; status: string }[];
  };
  return conditions.find(({ type }) => type === "Verified")?.status;
}

test("reports a missing Secret or PVC immediately, and takes the snapshot once the object exists", async () => {
  const sim = new SnapshotSimulation({ cluster });
  await sim.add("secrets", { metadata: { name: "other" }, data: { accessKey: "YQ==" } });
  const complete = (name: string) => {
    const { conditions = [] } = sim.status(snapshots, name) as { conditions?: Record<string, string>[] };
    return conditions.find(({ type }) => type === "Complete");
  };
  const to = (destination: object) => ({ spec: { ...spec, destination } });
  await sim.create(snapshots, "no-secret", to({ s3: { ...s3, credentialsSecretRef: { name: "late" } } }));
  await sim.create(snapshots, "no-claim", to({ pvc: { claimName: "backupz" } }));
  await sim.create(snapshots, "of-member", to({ pvc: { claimName: "data-x-0" } }));
  await sim.add("persistentvolumeclaims", {
    metadata: { name: "data-x-0", labels: { "etcdlike.io/member": "x-0" } },
  });
  await sim.create(snapshots, "wrong-keys", to({ s3: { ...s3, credentialsSecretRef: { name: "other" } } }));
  // The first reconcile only adds finalizers.
  for (let round = 0; round < 2; round++) await sim.reconcile();
  assert.equal(complete("wrong-keys")?.["reason"], "SecretUnfit");
  assert.equal(complete("no-secret")?.["reason"], "SecretMissing");
  assert.equal(complete("no-claim")?.["message"], "PersistentVolumeClaim backupz does not exist");
  assert.equal(complete("of-member")?.["reason"], "ClaimInUse");
  assert.deepEqual(sim.names("jobs"), ["no-claim-take", "no-secret-take"], "their Pods wait");
  const data = { AWS_ACCESS_KEY_ID: "YQ==", AWS_SECRET_ACCESS_KEY: "Yg==" };
  await sim.add("secrets", { metadata: { name: "late" }, data });
  await sim.reconcile();
  assert.equal(complete("no-secret")?.["reason"], "Running");
  await sim.until(() => verified(sim, "no-secret") === "True");
});

test("a restore from a survivor inspects an unreachable member's volume with a read-only Job", async () => {
  const since = "2026-03-10T02:50:00Z";
  const members = ["c-0", "c-1"].map((name) => ({ name, health: "Unreachable" as const, since }));
  const left = { ...cluster, status: { ...cluster.status, members } };
  const sim = new SnapshotSimulation({ cluster: left });
  const labelSet = { "etcdlike.io/cluster": "c" };
  const { apiVersion, kind } = { apiVersion: "etcdlike.io/v1alpha1", kind: "EtcdLikeCluster" };
  const ownerReferences = [{ apiVersion, kind, name: "c", uid: cluster.metadata.uid }];
  for (const { name } of members) {
    const metadata = { name, namespace: "default", labels: labelSet, ownerReferences };
    await sim.create("etcdlikemembers", name, { metadata, spec: { volumeName: `data-${name}` } });
  }
  await sim.add("persistentvolumeclaims", { metadata: { name: "data-c-1", labels: labelSet } });
  const restore = { clusterRef: { name: "c" }, consent: "c", survivor: {}, bumpRevision: 1 };
  await sim.create("etcdlikerestores", "go-on", { spec: { ...restore, activeDeadlineSeconds: 60 } });
  // The time to read a volume does not count from the restore's creation, and a rejected Job is reported.
  sim.nowMs += 3_600_000;
  sim.onRequest = ({ method }) => {
    if (method === "POST")
      throw new ApiError({ status: 403, reason: "Forbidden", message: "exceeded quota: q" });
  };
  for (let round = 0; round < 3; round++) await sim.reconcile();
  assert.deepEqual(sim.events, ["go-on CompleteQuotaExceeded: exceeded quota: q (403 Forbidden)"]);
  sim.onRequest = () => {};
  for (let round = 0; round < 3; round++) await sim.reconcile();
  const jobs = sim.api.all("jobs").map((job) => JSON.stringify(job["spec"]));
  assert.equal(jobs.length, 1, "c-0 has no volume");
  assert.match(jobs[0] ?? "", /"args":\["inspect","\/survivor\/data"/);
  assert.match(jobs[0] ?? "", /"name":"survivor","mountPath":"\/survivor","readOnly":true/);
  assert.match(jobs[0] ?? "", /"claimName":"data-c-1"/);
});

test("ignores the snapshots of a cluster that another live operator manages", async () => {
  const at = (lastProbeTime: string) => ({
    ...cluster,
    status: { ...cluster.status, operator: "other/operator", lastProbeTime },
  });
  for (const [lastProbeTime, jobs] of [
    ["2026-03-10T02:59:00Z", []],
    ["2026-03-10T02:30:00Z", ["one-take"]],
  ] as const) {
    const sim = new SnapshotSimulation({ cluster: at(lastProbeTime) });
    await sim.create(snapshots, "one", { spec });
    for (let round = 0; round < 3; round++) await sim.reconcile();
    assert.deepEqual(sim.names("jobs"), jobs);
  }
});

test("deleting an EtcdLikeSnapshot in a terminating namespace leaves the snapshot file in storage and emits a warning", async () => {
  const sim = new SnapshotSimulation({ cluster });
  await sim.create(snapshots, "one", { spec });
  await sim.until(() => verified(sim, "one") === "True");
  sim.onRequest = ({ method, path }) => {
    if (method !== "POST" || !path.endsWith("/jobs")) return;
    const message = "jobs.batch is forbidden: unable to create new content because it is being terminated";
    throw new ApiError({ status: 403, reason: "Forbidden", message });
  };
  sim.api.edit(snapshots, "one", { metadata: { deletionTimestamp: "2026-03-10T03:00:00Z" } });
  await sim.until(() => sim.names(snapshots).length === 0);
  assert.equal(sim.artifacts.size, 1);
  assert.match(sim.events.at(-1) ?? "", /^default SnapshotLeftBehind: .* s3:\/\/backups\/c\/one-uid-/);
});

test("a snapshot object recreated from a backup reuses its file and is verified again", async () => {
  const sim = new SnapshotSimulation({ cluster });
  const { api } = sim;
  await sim.create(snapshots, "one", { spec });
  await sim.until(() => verified(sim, "one") === "True" && sim.names("jobs").length === 0);
  const { artifact, revision, startedAt } = sim.status(snapshots, "one");
  for (const isDamaged of [false, true]) {
    const { name, annotations: annotationSet } = api.get(snapshots, "one")?.metadata ?? {};
    api.drop(snapshots, "one");
    for (const file of sim.artifacts.values()) file.isDamaged = isDamaged;
    await sim.create(snapshots, "one", { metadata: { name, annotations: annotationSet }, spec });
    await sim.until(
      () => verified(sim, "one") === (isDamaged ? "False" : "True") && sim.names("jobs").length === 0,
    );
    const status = sim.status(snapshots, "one");
    assert.deepEqual(
      [status["artifact"], status["revision"], status["startedAt"]],
      [artifact, revision, startedAt],
    );
    assert.equal(sim.artifacts.size, 1);
  }
  api.edit(snapshots, "one", { metadata: { deletionTimestamp: "2026-03-10T04:00:00Z" } });
  await sim.until(() => sim.artifacts.size === 0);
});

test("the Job for a large database gets more time", async () => {
  const members = [
    { name: "c-0", health: "Healthy", since: "2026-01-01T00:00:00Z", dbSizeBytes: 20 * 2 ** 30 },
  ];
  const status = { ...cluster.status, members } as NonNullable<typeof cluster.status>;
  const sim = new SnapshotSimulation({ cluster: { ...cluster, status } });
  await sim.create(snapshots, "large", { spec });
  await sim.until(() => sim.api.all("jobs").length > 0);
  assert.match(JSON.stringify(sim.api.all("jobs")), /"activeDeadlineSeconds":9000\b/);
});
