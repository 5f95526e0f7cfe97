// What keeps a Job from its work is told in the conditions within seconds, in Kubernetes' words, and taken back once it is
// over. Objects of others that have a name which is needed stay as they are.
import assert from "node:assert/strict";
import { test } from "node:test";
import { observationOf } from "../clusters/decide/testing/situation.ts";
import { ApiError } from "../kube/client.ts";
import { SnapshotWorld } from "./testing/world.ts";

const { cluster } = observationOf({});
const [snapshots, schedules, restores] = [
  ...["etcdlikesnapshots", "etcdlikesnapshotschedules", "etcdlikerestores"],
] as [string, string, string];
const s3 = { bucket: "backups", region: "us-east-1", forcePathStyle: true };
const destination = { s3: { ...s3, credentialsSecretRef: { name: "keys" } } };
const spec = {
  ...{ clusterRef: { name: "c" }, destination, deletionPolicy: "Retain", activeDeadlineSeconds: 3_600 },
};

function told(world: SnapshotWorld, plural: string, name: string, type = "Complete"): string {
  const { conditions = [] } = world.status(plural, name) as { conditions?: Record<string, string>[] };
  const found = conditions.find((one) => one["type"] === type);
  return `${found?.["reason"]}: ${found?.["message"]}`;
}

async function passes(world: SnapshotWorld, count = 3): Promise<void> {
  for (let round = 0; round < count; round++) await world.pass();
}

test("a Job of somebody else that has the name is named, and stays as it is", async () => {
  const world = new SnapshotWorld({ cluster });
  await world.add("jobs", { metadata: { name: "one-take" }, spec: { theirs: true } });
  await world.create(snapshots, "one", { spec });
  await passes(world);
  assert.match(told(world, snapshots, "one"), /^NameTaken: Job one-take already exists/);
  assert.deepEqual(world.api.get("jobs", "one-take")?.["spec"], { theirs: true });
  assert.equal(world.told.filter((event) => event.includes("CompleteNameTaken")).length, 1);
  world.api.erase("jobs", "one-take");
  await world.until(() => told(world, snapshots, "one").startsWith("Stored"));
});

/** Refuses every Job until the function that it returns is called. */
function refuseJobs(world: SnapshotWorld): () => void {
  world.onRequest = ({ method, path }) => {
    if (method !== "POST" || !path.endsWith("/jobs")) return;
    const message = 'jobs.batch "one-take" is forbidden: exceeded quota: q, requested: count/jobs.batch=1';
    throw new ApiError({ status: 403, reason: "Forbidden", message });
  };
  return () => {
    world.onRequest = () => {};
  };
}

test("a quota that refuses the Job is told once, and the snapshot taken when there is room", async () => {
  const world = new SnapshotWorld({ cluster });
  const takeJobs = refuseJobs(world);
  await world.create(snapshots, "one", { spec });
  await world.create(restores, "back", {
    spec: { ...spec, consent: "c", source: { pvc: { claimName: "backups", path: "a.db" } }, bumpRevision: 1 },
  });
  await passes(world, 5);
  assert.match(told(world, snapshots, "one"), /^QuotaExceeded: .* exceeded quota: q/);
  assert.match(told(world, restores, "back"), /^QuotaExceeded: .* exceeded quota: q/);
  assert.equal(world.told.filter((event) => event.includes("QuotaExceeded")).length, 2);
  takeJobs();
  await world.until(() => told(world, snapshots, "one").startsWith("Stored"));
  assert.match(told(world, restores, "back", "Verified"), /^Restored/);
});

test("the last good backup stays while a quota keeps it from being verified again", async () => {
  const world = new SnapshotWorld({ cluster });
  const metadata = { name: "nightly-1", labels: { "etcdlike.io/schedule": "nightly" } };
  await world.create(snapshots, "nightly-1", { metadata, spec });
  await world.until(() => told(world, snapshots, "nightly-1", "Verified").startsWith("Restored"));
  refuseJobs(world);
  world.nowMs += 3_600_000;
  await world.create(schedules, "nightly", { spec: { ...scheduleSpec, retention: { maxAgeSeconds: 60 } } });
  await passes(world);
  world.api.edit(snapshots, "nightly-1", { metadata: { annotations: { "etcdlike.io/verify": "1" } } });
  await passes(world, 5);
  assert.match(told(world, snapshots, "nightly-1", "Verified"), /^QuotaExceeded/);
  assert.ok(world.names(snapshots).includes("nightly-1"));
});

test("a missing Secret beside a refused Job changes no status at every attempt", async () => {
  const world = new SnapshotWorld({ cluster });
  refuseJobs(world);
  const late = { s3: { ...s3, credentialsSecretRef: { name: "late" } } };
  const { destination: _, ...rest } = spec;
  await world.create(snapshots, "one", { spec: { ...rest, destination: late } });
  const source = { s3: { ...late.s3, key: "a.db" } };
  await world.create(restores, "back", { spec: { ...rest, consent: "c", source, bumpRevision: 1 } });
  await passes(world, 5);
  const versionOf = (plural: string, name: string) => world.api.get(plural, name)?.metadata.resourceVersion;
  const before = [versionOf(snapshots, "one"), versionOf(restores, "back")];
  await passes(world, 5);
  assert.deepEqual([versionOf(snapshots, "one"), versionOf(restores, "back")], before);
});

test("a Pod that a quota or a policy keeps out is told, and what keeps one from running", async () => {
  const world = new SnapshotWorld({ cluster });
  await world.create(snapshots, "one", { spec });
  await passes(world);
  assert.match(told(world, snapshots, "one"), /^Running/);
  const refused = 'is forbidden: violates PodSecurity "restricted:latest": seccompProfile';
  const event = { reason: "FailedCreate", message: `Error creating: pods "one-take-x7k2p" ${refused}` };
  await world.add("events", { metadata: { name: "e" }, ...event });
  await passes(world, 1);
  assert.equal(told(world, snapshots, "one"), `SecurityPolicy: its Pod ${refused}`);
  const { uid = "" } = world.api.get("jobs", "one-take")?.metadata ?? {};
  const labels = { "etcdlike.io/snapshot": "one" };
  const owner = { apiVersion: "batch/v1", kind: "Job", name: "one-take", uid, controller: true };
  const waiting = { reason: "ErrImagePull", message: "not found" };
  await world.add("pods", {
    metadata: { name: "one-take-pod", labels, ownerReferences: [owner] },
    status: { phase: "Pending", containerStatuses: [{ name: "agent", image: "x:1", state: { waiting } }] },
  });
  await passes(world, 1);
  assert.equal(told(world, snapshots, "one"), "ImagePullBackOff: its image x:1 cannot be pulled: not found");
  world.api.edit("pods", "one-take-pod", { status: { phase: "Running", containerStatuses: null } });
  await passes(world, 1);
  assert.match(told(world, snapshots, "one"), /^Running/);
});

test("a restore takes back that a Secret is missing, once it is there", async () => {
  const world = new SnapshotWorld({ cluster });
  const source = { s3: { ...s3, key: "a.db", credentialsSecretRef: { name: "late" } } };
  const { destination: _, ...rest } = spec;
  await world.create(restores, "back", { spec: { ...rest, consent: "c", source, bumpRevision: 1 } });
  await passes(world);
  assert.equal(told(world, restores, "back"), "SecretMissing: Secret late does not exist");
  const data = { AWS_ACCESS_KEY_ID: "YQ==", AWS_SECRET_ACCESS_KEY: "Yg==" };
  await world.add("secrets", { metadata: { name: "late" }, data });
  await passes(world, 1);
  assert.match(told(world, restores, "back"), /^Verifying/);
});

const { clusterRef: _, ...template } = spec;
const scheduleSpec = {
  ...{ clusterRef: { name: "c" }, schedule: "0 3 * * *", timeZone: "Etc/UTC", suspend: false },
  ...{
    concurrencyPolicy: "Forbid",
    template,
    retention: { keepLast: 1 },
  },
};

test("snapshots of another cluster outlive a schedule that takes over the name of theirs", async () => {
  const world = new SnapshotWorld({ cluster });
  const at = "2026-03-09T03:00:00Z";
  const proven = {
    type: "Verified",
    status: "True",
    reason: "Restored",
    message: "",
    lastTransitionTime: at,
  };
  for (const name of ["nightly-1", "nightly-2"]) {
    const metadata = { name, namespace: "default", labels: { "etcdlike.io/schedule": "nightly" } };
    const status = { phase: "Succeeded", completedAt: at, conditions: [proven] };
    await world.create(snapshots, name, { metadata, spec: { ...spec, clusterRef: { name: "d" } }, status });
  }
  await world.create(schedules, "nightly", { spec: scheduleSpec });
  await world.until(() => world.names(snapshots).length > 2);
  await passes(world);
  assert.deepEqual(world.names(snapshots).slice(0, 1), ["nightly-1"]);
  assert.equal(world.names(snapshots).length, 3);
});

test("a run whose name another snapshot has is left out, and told once", async () => {
  const world = new SnapshotWorld({ cluster });
  const name = `nightly-${Date.parse("2026-03-10T03:00:00Z") / 1_000}`;
  await world.create(snapshots, name, { spec: { ...spec, clusterRef: { name: "d" } } });
  await world.create(schedules, "nightly", { spec: scheduleSpec });
  await world.until(() => world.status(schedules, "nightly")["lastScheduleTime"] === "2026-03-10T03:00:00Z");
  assert.match(told(world, schedules, "nightly", "Scheduled"), /^NameInUse: .* another EtcdLikeSnapshot/);
  assert.deepEqual(
    world.told.filter((event) => event.includes("SnapshotStarted")),
    [],
  );
});

test("a Job of one cluster does not get the kept password of another", async () => {
  const auth = { credentialsSecretRef: { name: "d-root-login" } };
  const world = new SnapshotWorld({ cluster: observationOf({ spec: { auth } }).cluster });
  const data = { username: "cm9vdA==", password: "YQ==" };
  await world.add("secrets", {
    metadata: { name: "d-root-login", labels: { "etcdlike.io/cluster": "d" } },
    data,
  });
  await world.create(snapshots, "one", { spec });
  await passes(world);
  assert.match(told(world, snapshots, "one"), /^SecretUnfit: Secret d-root-login belongs to d/);
  assert.deepEqual(world.names("jobs"), []);
});

test("an agent that would ignore server-side encryption takes no snapshot", async () => {
  const world = new SnapshotWorld({ cluster: { ...cluster, spec: { ...cluster.spec, version: "0.2.0" } } });
  const encrypted = { s3: { ...destination.s3, serverSideEncryption: { algorithm: "AES256" } } };
  await world.create(snapshots, "one", { spec: { ...spec, destination: encrypted } });
  await passes(world);
  assert.match(told(world, snapshots, "one"), /^VersionTooOld: .* spec.version is 0.2.0/);
  assert.deepEqual(world.names("jobs"), []);
});
