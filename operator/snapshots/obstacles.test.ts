// Whatever blocks a Job appears in the conditions within seconds, with Kubernetes' message, and is cleared once it is resolved.
// Other owners' objects with a required name are left unchanged.
import assert from "node:assert/strict";
import { test } from "node:test";
import { observationOf } from "../clusters/decide/testing/situation.ts";
import { ApiError } from "../kube/client.ts";
import { SnapshotSimulation } from "./testing/simulation.ts";

const { cluster } = observationOf({});
const [snapshots, schedules, restores] = [
  ...["etcdlikesnapshots", "etcdlikesnapshotschedules", "etcdlikerestores"],
] as [string, string, string];
const s3 = { bucket: "backups", region: "us-east-1", forcePathStyle: true };
const destination = { s3: { ...s3, credentialsSecretRef: { name: "keys" } } };
const spec = {
  clusterRef: { name: "c" },
  destination,
  deletionPolicy: "Retain",
  activeDeadlineSeconds: 3_600,
};

function conditionOf(sim: SnapshotSimulation, plural: string, name: string, type = "Complete"): string {
  const { conditions = [] } = sim.status(plural, name) as { conditions?: Record<string, string>[] };
  const found = conditions.find((one) => one["type"] === type);
  return `${found?.["reason"]}: ${found?.["message"]}`;
}

async function reconcileRepeatedly(sim: SnapshotSimulation, count = 3): Promise<void> {
  for (let round = 0; round < count; round++) await sim.reconcile();
}

test("reports NameTaken when an unrelated Job has the snapshot Job's name, and leaves that Job unchanged", async () => {
  const sim = new SnapshotSimulation({ cluster });
  await sim.add("jobs", { metadata: { name: "one-take" }, spec: { theirs: true } });
  await sim.create(snapshots, "one", { spec });
  await reconcileRepeatedly(sim);
  assert.match(conditionOf(sim, snapshots, "one"), /^NameTaken: Job one-take already exists/);
  assert.deepEqual(sim.api.get("jobs", "one-take")?.["spec"], { theirs: true });
  assert.equal(sim.events.filter((event) => event.includes("CompleteNameTaken")).length, 1);
  sim.api.erase("jobs", "one-take");
  await sim.until(() => conditionOf(sim, snapshots, "one").startsWith("Stored"));
});

/** Rejects every Job until the returned function is called. */
function rejectJobs(sim: SnapshotSimulation): () => void {
  sim.onRequest = ({ method, path }) => {
    if (method !== "POST" || !path.endsWith("/jobs")) return;
    const message = 'jobs.batch "one-take" is forbidden: exceeded quota: q, requested: count/jobs.batch=1';
    throw new ApiError({ status: 403, reason: "Forbidden", message });
  };
  return () => {
    sim.onRequest = () => {};
  };
}

test("reports only once that a ResourceQuota rejects the Job, and takes the snapshot when the Job fits", async () => {
  const sim = new SnapshotSimulation({ cluster });
  const allowJobs = rejectJobs(sim);
  await sim.create(snapshots, "one", { spec });
  await sim.create(restores, "back", {
    spec: { ...spec, consent: "c", source: { pvc: { claimName: "backups", path: "a.db" } }, bumpRevision: 1 },
  });
  await reconcileRepeatedly(sim, 5);
  assert.match(conditionOf(sim, snapshots, "one"), /^QuotaExceeded: .* exceeded quota: q/);
  assert.match(conditionOf(sim, restores, "back"), /^QuotaExceeded: .* exceeded quota: q/);
  assert.equal(sim.events.filter((event) => event.includes("QuotaExceeded")).length, 2);
  allowJobs();
  await sim.until(() => conditionOf(sim, snapshots, "one").startsWith("Stored"));
  assert.match(conditionOf(sim, restores, "back", "Verified"), /^Restored/);
});

test("keeps the last good snapshot while a ResourceQuota prevents verifying it again", async () => {
  const sim = new SnapshotSimulation({ cluster });
  const metadata = { name: "nightly-1", labels: { "etcdlike.io/schedule": "nightly" } };
  await sim.create(snapshots, "nightly-1", { metadata, spec });
  await sim.until(() => conditionOf(sim, snapshots, "nightly-1", "Verified").startsWith("Restored"));
  rejectJobs(sim);
  sim.nowMs += 3_600_000;
  await sim.create(schedules, "nightly", { spec: { ...scheduleSpec, retention: { maxAgeSeconds: 60 } } });
  await reconcileRepeatedly(sim);
  sim.api.edit(snapshots, "nightly-1", { metadata: { annotations: { "etcdlike.io/verify": "1" } } });
  await reconcileRepeatedly(sim, 5);
  assert.match(conditionOf(sim, snapshots, "nightly-1", "Verified"), /^QuotaExceeded/);
  assert.ok(sim.names(snapshots).includes("nightly-1"));
});

test("the status does not flap when a Secret is missing and the Job is also rejected", async () => {
  const sim = new SnapshotSimulation({ cluster });
  rejectJobs(sim);
  const late = { s3: { ...s3, credentialsSecretRef: { name: "late" } } };
  const { destination: _, ...rest } = spec;
  await sim.create(snapshots, "one", { spec: { ...rest, destination: late } });
  const source = { s3: { ...late.s3, key: "a.db" } };
  await sim.create(restores, "back", { spec: { ...rest, consent: "c", source, bumpRevision: 1 } });
  await reconcileRepeatedly(sim, 5);
  const versionOf = (plural: string, name: string) => sim.api.get(plural, name)?.metadata.resourceVersion;
  const before = [versionOf(snapshots, "one"), versionOf(restores, "back")];
  await reconcileRepeatedly(sim, 5);
  assert.deepEqual([versionOf(snapshots, "one"), versionOf(restores, "back")], before);
});

test("reports why a Job's Pod is rejected or does not run", async () => {
  const sim = new SnapshotSimulation({ cluster });
  await sim.create(snapshots, "one", { spec });
  await reconcileRepeatedly(sim);
  assert.match(conditionOf(sim, snapshots, "one"), /^Running/);
  const rejected = 'is forbidden: violates PodSecurity "restricted:latest": seccompProfile';
  const event = { reason: "FailedCreate", message: `Error creating: pods "one-take-x7k2p" ${rejected}` };
  await sim.add("events", { metadata: { name: "e" }, ...event });
  await reconcileRepeatedly(sim, 1);
  assert.equal(conditionOf(sim, snapshots, "one"), `SecurityPolicy: its Pod ${rejected}`);
  const { uid = "" } = sim.api.get("jobs", "one-take")?.metadata ?? {};
  const labels = { "etcdlike.io/snapshot": "one" };
  const owner = { apiVersion: "batch/v1", kind: "Job", name: "one-take", uid, controller: true };
  const waiting = { reason: "ErrImagePull", message: "not found" };
  await sim.add("pods", {
    metadata: { name: "one-take-pod", labels, ownerReferences: [owner] },
    status: { phase: "Pending", containerStatuses: [{ name: "agent", image: "x:1", state: { waiting } }] },
  });
  await reconcileRepeatedly(sim, 1);
  assert.equal(
    conditionOf(sim, snapshots, "one"),
    "ImagePullBackOff: its image x:1 cannot be pulled: not found",
  );
  sim.api.edit("pods", "one-take-pod", { status: { phase: "Running", containerStatuses: null } });
  await reconcileRepeatedly(sim, 1);
  assert.match(conditionOf(sim, snapshots, "one"), /^Running/);
});

test("a restore clears SecretMissing once the Secret exists", async () => {
  const sim = new SnapshotSimulation({ cluster });
  const source = { s3: { ...s3, key: "a.db", credentialsSecretRef: { name: "late" } } };
  const { destination: _, ...rest } = spec;
  await sim.create(restores, "back", { spec: { ...rest, consent: "c", source, bumpRevision: 1 } });
  await reconcileRepeatedly(sim);
  assert.equal(conditionOf(sim, restores, "back"), "SecretMissing: Secret late does not exist");
  const data = { AWS_ACCESS_KEY_ID: "YQ==", AWS_SECRET_ACCESS_KEY: "Yg==" };
  await sim.add("secrets", { metadata: { name: "late" }, data });
  await reconcileRepeatedly(sim, 1);
  assert.match(conditionOf(sim, restores, "back"), /^Verifying/);
});

const { clusterRef: _, ...template } = spec;
const scheduleSpec = {
  clusterRef: { name: "c" },
  schedule: "0 3 * * *",
  timeZone: "Etc/UTC",
  suspend: false,
  concurrencyPolicy: "Forbid",
  template,
  retention: { keepLast: 1 },
};

test("a schedule's retention ignores snapshots of another cluster, even if they have the schedule's label", async () => {
  const sim = new SnapshotSimulation({ cluster });
  const at = "2026-03-09T03:00:00Z";
  const verifiedCondition = {
    type: "Verified",
    status: "True",
    reason: "Restored",
    message: "",
    lastTransitionTime: at,
  };
  for (const name of ["nightly-1", "nightly-2"]) {
    const metadata = { name, namespace: "default", labels: { "etcdlike.io/schedule": "nightly" } };
    const status = { phase: "Succeeded", completedAt: at, conditions: [verifiedCondition] };
    await sim.create(snapshots, name, { metadata, spec: { ...spec, clusterRef: { name: "d" } }, status });
  }
  await sim.create(schedules, "nightly", { spec: scheduleSpec });
  await sim.until(() => sim.names(snapshots).length > 2);
  await reconcileRepeatedly(sim);
  assert.deepEqual(sim.names(snapshots).slice(0, 1), ["nightly-1"]);
  assert.equal(sim.names(snapshots).length, 3);
});

test("skips and reports a scheduled run if another snapshot already has its name", async () => {
  const sim = new SnapshotSimulation({ cluster });
  const name = `nightly-${Date.parse("2026-03-10T03:00:00Z") / 1_000}`;
  await sim.create(snapshots, name, { spec: { ...spec, clusterRef: { name: "d" } } });
  await sim.create(schedules, "nightly", { spec: scheduleSpec });
  await sim.until(() => sim.status(schedules, "nightly")["lastScheduleTime"] === "2026-03-10T03:00:00Z");
  assert.match(
    conditionOf(sim, schedules, "nightly", "Scheduled"),
    /^NameInUse: .* another EtcdLikeSnapshot/,
  );
  assert.deepEqual(
    sim.events.filter((event) => event.includes(`SnapshotStarted: ${name}`)),
    [],
  );
});

test("does not create a snapshot Job when the credentials Secret belongs to another cluster", async () => {
  const auth = { credentialsSecretRef: { name: "d-root-login" } };
  const sim = new SnapshotSimulation({ cluster: observationOf({ spec: { auth } }).cluster });
  const data = { username: "cm9vdA==", password: "YQ==" };
  await sim.add("secrets", {
    metadata: { name: "d-root-login", labels: { "etcdlike.io/cluster": "d" } },
    data,
  });
  await sim.create(snapshots, "one", { spec });
  await reconcileRepeatedly(sim);
  assert.match(conditionOf(sim, snapshots, "one"), /^SecretUnfit: Secret d-root-login belongs to d/);
  assert.deepEqual(sim.names("jobs"), []);
});

const gated = {
  phase: "Pending",
  conditions: [{ type: "PodScheduled", status: "False", reason: "SchedulingGated", message: "blocked" }],
};
const since = "2026-03-10T02:50:00Z";
const lost = {
  ...cluster,
  status: { ...cluster.status, members: [{ name: "c-0", health: "Unreachable" as const, since }] },
};
const restoreSpec = { clusterRef: { name: "c" }, consent: "c", bumpRevision: 1, activeDeadlineSeconds: 60 };

for (const [what, plural, ofCluster, ownSpec] of [
  ["a snapshot", snapshots, cluster, spec],
  ["a restore", restores, cluster, { ...restoreSpec, source: { pvc: { claimName: "backups", path: "a" } } }],
  ["a restore from a survivor", restores, lost, { ...restoreSpec, survivor: {} }],
] as const) {
  test(`${what} reports that its Job is suspended, and then that the Job's Pod has scheduling gates`, async () => {
    const sim = new SnapshotSimulation({ cluster: ofCluster });
    const labels = { "etcdlike.io/cluster": "c" };
    const owner = { apiVersion: "etcdlike.io/v1alpha1", kind: "EtcdLikeCluster", name: "c" };
    await sim.create("etcdlikemembers", "c-0", {
      metadata: { name: "c-0", labels, ownerReferences: [{ ...owner, uid: cluster.metadata.uid }] },
      spec: { volumeName: "data-c-0" },
    });
    await sim.add("persistentvolumeclaims", { metadata: { name: "data-c-0", labels } });
    await sim.create(plural, "one", { spec: ownSpec });
    await reconcileRepeatedly(sim);
    const [job = ""] = sim.names("jobs");
    sim.api.edit("jobs", job, { spec: { suspend: true } });
    await reconcileRepeatedly(sim);
    assert.match(conditionOf(sim, plural, "one"), new RegExp(`^Suspended: .*Job ${job} is suspended.*Kueue`));

    sim.api.edit("jobs", job, { spec: { suspend: false } });
    await sim.until(() => sim.names("pods").length === 1);
    assert.doesNotMatch(conditionOf(sim, plural, "one"), /^Suspended/);
    sim.api.edit("pods", `${job}-pod`, { spec: { schedulingGates: [{ name: "a/quota" }] }, status: gated });
    await reconcileRepeatedly(sim);
    assert.match(conditionOf(sim, plural, "one"), /^SchedulingGated: /);
  });
}

test("reports an Azure Secret that has none of the kinds of credentials, with the keys that it needs", async () => {
  const sim = new SnapshotSimulation({
    cluster: { ...cluster, spec: { ...cluster.spec, version: "0.6.0" } },
  });
  const secrets = { half: { AZURE_CLIENT_ID: "YQ==" }, whole: { AZURE_STORAGE_SAS_TOKEN: "YQ==" } };
  for (const [name, data] of Object.entries(secrets)) {
    await sim.add("secrets", { metadata: { name }, data });
    const azure = { account: "abc", container: "abc", credentialsSecretRef: { name } };
    await sim.create(snapshots, name, { spec: { ...spec, destination: { azure } } });
  }
  await sim.until(() => conditionOf(sim, snapshots, "whole").startsWith("Stored"));
  assert.match(
    conditionOf(sim, snapshots, "half"),
    /^SecretUnfit: Secret half needs AZURE_STORAGE_KEY, or AZURE_STORAGE_SAS/,
  );
});
