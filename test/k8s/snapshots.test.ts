// Snapshots and schedules on a real API server with the Job controller: validation rules, Jobs under the restricted Pod
// Security Standard, and the handling of termination messages. No kubelet runs, so the test writes the Pods' status.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { KubeConfig } from "@kubernetes/client-node";
import { createTransport } from "../../node/common/kube/transport.ts";
import { eventually } from "../../node/lib/testing/eventually.ts";
import { observationOf } from "../../operator/clusters/decide/testing/situation.ts";
import { realClock } from "../../operator/lib/real-clock.ts";
import { silentLogger } from "../../operator/lib/testing/silent-logger.ts";
import { SnapshotController } from "../../operator/snapshots/controller.ts";
import { type ControlPlane, startControlPlane } from "./support/control-plane.ts";
import { apply, type Cli, kubectlFor } from "./support/kubectl.ts";

const stop = new AbortController();

let plane: ControlPlane;
let kubectl: Cli;
let running: Promise<unknown> = Promise.resolve();

before(async () => {
  plane = await startControlPlane({ withCrds: true, withControllers: true });
  kubectl = await kubectlFor(plane.adminKubeconfig);
  await kubectl("label", "namespace", "default", "pod-security.kubernetes.io/enforce=restricted");
  const config = new KubeConfig();
  config.loadFromFile(plane.adminKubeconfig);
  const client = createTransport(config, { userAgent: "etcdlike-test" });
  const { cluster } = observationOf({});
  const controller = new SnapshotController({
    client,
    namespaces: ["default"],
    clock: realClock,
    random: Math.random,
    log: silentLogger,
    mayReconcile: () => true,
    clusters: () => [cluster as never],
  });
  const reflecting = controller.watched.map(({ reflector }) => reflector.run(stop.signal));
  await eventually("the caches are synced", async () =>
    controller.watched.every(({ reflector }) => reflector.hasSynced),
  );
  const settings = { memberImageRepository: "etcdlike", operator: "system/operator" };
  const reconciling = controller.run(
    {
      client,
      settings,
      fetchPage: async () => undefined,
      recordEvent: () => {},
      tooOldOf: async () => undefined,
    },
    stop.signal,
  );
  running = Promise.all([...reflecting, reconciling]);
});

after(async () => {
  stop.abort();
  await running;
  await plane.stop();
});

const destination = {
  s3: {
    bucket: "backups",
    prefix: "night/ly",
    endpoint: "https://s3.example:9000",
    credentialsSecretRef: { name: "keys" },
  },
};
const object = (kind: string, name: string, spec: object) => ({
  apiVersion: "etcdlike.io/v1alpha1",
  kind,
  metadata: { name, namespace: "default" },
  spec,
});
const snapshot = (name: string, spec: object = {}) =>
  object("EtcdLikeSnapshot", name, { clusterRef: { name: "c" }, destination, ...spec });
const schedule = (name: string, spec: object = {}) =>
  object("EtcdLikeSnapshotSchedule", name, {
    clusterRef: { name: "c" },
    schedule: "0 3 * * *",
    template: { destination },
    ...spec,
  });

const restore = (spec: object) =>
  object("EtcdLikeRestore", "no", {
    clusterRef: { name: "c" },
    consent: "c",
    snapshotRef: { name: "s" },
    ...spec,
  });
const cluster = (restoreFrom: object) => object("EtcdLikeCluster", "no", { bootstrap: { restoreFrom } });

const pvc = { claimName: "backups" };
const s3 = destination.s3;
const rejected: readonly (readonly [string, object, RegExp])[] = [
  [
    "two destinations",
    snapshot("no", { destination: { s3, pvc } }),
    /exactly one of s3, azure, gcs and pvc must be set/,
  ],
  [
    "no destination",
    snapshot("no", { destination: {} }),
    /exactly one of s3, azure, gcs and pvc must be set/,
  ],
  [
    "a signed URL as Azure's endpoint",
    snapshot("no", {
      destination: {
        azure: {
          account: "abc",
          container: "abc",
          serviceAccountName: "a",
          endpoint: "https://a.example/?sig=1",
        },
      },
    }),
    /azure.endpoint/,
  ],
  [
    "a bucket of Google's without credentials",
    snapshot("no", { destination: { gcs: { bucket: "abc" } } }),
    /exactly one of credentialsSecretRef and serviceAccountName/,
  ],
  [
    "a path that escapes its directory",
    snapshot("no", { destination: { pvc: { ...pvc, subPath: "../a" } } }),
    /subPath/,
  ],
  ["a name that Jobs cannot have", snapshot("n".repeat(53)), /DNS label of at most 52 characters/],
  ["a cron expression of six fields", schedule("no", { schedule: "0 0 3 * * *" }), /spec.schedule/],
  ["a name that its snapshots cannot have", schedule("n".repeat(42)), /DNS label of at most 41 characters/],
  ["a restore without consent", restore({ consent: "other" }), /consent must equal clusterRef.name/],
  [
    "two restore sources",
    restore({ source: { pvc: { claimName: "b", path: "a.db" } } }),
    /exactly one of snapshotRef, source, latest and survivor must be set/,
  ],
  [
    "acceptBehind for a different member than the survivor",
    restore({ snapshotRef: undefined, survivor: { member: "c-0", acceptBehind: "c-1" } }),
    /acceptBehind must equal member/,
  ],
  [
    "object storage but no credentials",
    snapshot("no", { destination: { s3: { ...s3, credentialsSecretRef: undefined } } }),
    /exactly one of credentialsSecretRef and serviceAccountName must be set/,
  ],
  [
    "restoreFrom but no source",
    cluster({}),
    /exactly one of snapshotRef, source, latest and archive must be set/,
  ],
  [
    "a snapshot restored to a time",
    restore({ toTime: "2026-01-01T00:00:00Z" }),
    /or else archive, toTime or toRevision/,
  ],
  [
    "two targets",
    restore({ snapshotRef: undefined, toTime: "2026-01-01T00:00:00Z", toRevision: 5 }),
    /exclude each other/,
  ],
  ["a time without a zone", restore({ snapshotRef: undefined, toTime: "2026-01-01T00:00:00" }), /toTime/],
  ["a target without an archive", cluster({ snapshotRef: { name: "s" }, toRevision: 5 }), /need archive/],
  [
    "a KMS key without KMS",
    snapshot("no", {
      destination: { s3: { ...s3, serverSideEncryption: { algorithm: "AES256", kmsKeyId: "k" } } },
    }),
    /kmsKeyId needs the algorithm aws:kms/,
  ],
  [
    "encryption but no recipients",
    snapshot("no", { encryption: { recipients: [] } }),
    /at least one recipient/,
  ],
  [
    "a private key as a recipient",
    snapshot("no", { encryption: { recipients: ["AGE-SECRET-KEY-1"] } }),
    /recipients/,
  ],
  [
    "a restore path that escapes its volume",
    cluster({ source: { pvc: { claimName: "b", path: "a/../../b" } } }),
    /path/,
  ],
];

test("a restore from a survivor does not need a member name", async () => {
  const outcome = await apply(kubectl, restore({ snapshotRef: undefined, survivor: {} }));
  assert.equal(outcome.code, 0, outcome.stderr);
  await kubectl("delete", "elr", "no");
});

for (const [what, given, text] of rejected) {
  test(`a manifest with ${what} is rejected`, async () => {
    const outcome = await apply(kubectl, given);
    assert.notEqual(outcome.code, 0);
    assert.match(outcome.stderr, text);
  });
}

test("defaults are stored, and the spec of a snapshot cannot change", async () => {
  const later = schedule("defaults", { suspend: true });
  assert.equal((await apply(kubectl, later)).code, 0);
  const { spec } = JSON.parse(await kubectl("get", "elss", "defaults", "-o", "json"));
  assert.deepEqual(
    [spec.timeZone, spec.concurrencyPolicy, spec.template.deletionPolicy, spec.retention],
    ["Etc/UTC", "Forbid", "Delete", {}],
  );
  await apply(kubectl, snapshot("fixed", { clusterRef: { name: "none" } }));
  const changed = await apply(kubectl, snapshot("fixed"));
  assert.match(changed.stderr, /the spec of a snapshot cannot change/);
  await eventually(
    "the snapshot waits for its cluster",
    async () =>
      (await kubectl("get", "els", "fixed", "-o", "jsonpath={.status.conditions[0].reason}")) ===
      "ClusterNotFound",
  );
});

/** Marks the Job's Pod as terminated, as a kubelet would. */
async function endPod(job: string, message: object, exitCode = 0): Promise<void> {
  const selector = ["-l", `batch.kubernetes.io/job-name=${job}`];
  const name = await eventually(`${job} has a Pod`, async () =>
    (
      await kubectl("get", "pods", ...selector, "-o", "jsonpath={.items[0].metadata.name}").catch(() => "")
    ).trim(),
  );
  const now = new Date().toISOString();
  const terminated = { exitCode, message: JSON.stringify(message), startedAt: now, finishedAt: now };
  const status = {
    phase: exitCode === 0 ? "Succeeded" : "Failed",
    containerStatuses: [
      { name: "agent", image: "i", imageID: "i", ready: false, restartCount: 0, state: { terminated } },
    ],
  };
  const patch = JSON.stringify({ status });
  await kubectl("patch", "pod", name, "--subresource=status", "--type=merge", "-p", patch);
}

test("a snapshot's Job is admitted and reports its result, and the stored file is deleted with the snapshot", async () => {
  assert.equal((await apply(kubectl, snapshot("one", { deletionPolicy: "Delete" }))).code, 0);
  await eventually("the snapshot's Job is created", async () => {
    const names = await kubectl("get", "jobs", "-o", "name");
    return names.includes("job.batch/one-take");
  });
  const job = JSON.parse(await kubectl("get", "job", "one-take", "-o", "json"));
  const [agent] = job.spec.template.spec.containers;
  const uid = await kubectl("get", "els", "one", "-o", "jsonpath={.metadata.uid}");
  assert.deepEqual(agent.args.slice(0, 5), [
    ...["snapshot", "upload", `s3://backups/night/ly/c/one-${uid}.db`],
    ...["--s3-region=us-east-1", "--s3-endpoint=https://s3.example:9000"],
  ]);
  await endPod("one-take", {
    artifact: { sizeBytes: 5, sha256: "a".repeat(64) },
    verification: { isSound: true, revision: 7, hash: 9, totalKeys: 3, storageVersion: "3.6.0" },
  });
  await kubectl("wait", "--for=condition=Verified", "els/one", "--timeout=60s");
  const columns = await kubectl("get", "els", "one", "--no-headers");
  assert.match(columns, /^one\s+c\s+Succeeded\s+True\s+7\s+5\s/);

  await kubectl("annotate", "els", "one", "etcdlike.io/verify=again");
  const verifying = await eventually("a Job verifies the snapshot", async () => {
    const names = await kubectl("get", "jobs", "-o", "jsonpath={.items[*].metadata.name}");
    return names.split(" ").find((name) => name.startsWith("one-v"));
  });
  await endPod(verifying, {
    verification: { isSound: false, reason: "DigestDiffers", message: "other bytes" },
  });
  await kubectl("wait", "--for=condition=Verified=False", "els/one", "--timeout=60s");

  await kubectl("delete", "els", "one", "--wait=false");
  await endPod("one-delete", {});
  await eventually(
    "the snapshot is deleted",
    async () => !(await kubectl("get", "els", "-o", "name")).includes("/one"),
  );
});

test("a failed Job's error appears in the snapshot's status", async () => {
  const spec = { activeDeadlineSeconds: 30 };
  assert.equal((await apply(kubectl, snapshot("failing", spec))).code, 0);
  await endPod("failing-take", { error: "no member can give a snapshot" }, 1);
  await eventually("the snapshot has failed", async () => {
    const message = await kubectl("get", "els", "failing", "-o", "jsonpath={.status.conditions[0].message}");
    return message.includes("no member can give a snapshot");
  });
  assert.equal(await kubectl("get", "els", "failing", "-o", "jsonpath={.status.phase}"), "Failed");
});

test("a Pod whose agent has failed next to a running sidecar gets an expired deadline, and the Job is retried", async () => {
  assert.equal((await apply(kubectl, snapshot("meshed"))).code, 0);
  const pods = async (field: string) => {
    const output = `jsonpath={.items[*].${field}}`;
    return (await kubectl("get", "pods", "-l", "etcdlike.io/snapshot=meshed", "-o", output)).trim();
  };
  const name = await eventually("the Job has a Pod", () => pods("metadata.name"));
  const report = (status: object) =>
    kubectl("patch", "pod", name, "--subresource=status", "--type=merge", "-p", JSON.stringify({ status }));
  const container = { image: "i", imageID: "i", ready: false, restartCount: 0 };
  const containerStatuses = [
    { ...container, name: "agent", state: { terminated: { exitCode: 1 } } },
    { ...container, name: "proxy", state: { running: {} } },
  ];
  await report({ phase: "Running", containerStatuses });
  await eventually("the Pod has a deadline", async () => (await pods("spec.activeDeadlineSeconds")) === "1");
  await report({ phase: "Failed", reason: "DeadlineExceeded" });
  await eventually(
    "a second Pod joins the first",
    async () => (await pods("metadata.name")).split(" ").length === 2,
  );
  assert.equal(await kubectl("get", "els", "meshed", "-o", "jsonpath={.status.phase}"), "Running");
});

test("a new schedule creates a snapshot at once, and records the time that it is named after", async () => {
  assert.equal((await apply(kubectl, schedule("often", { schedule: "0 0 1 1 *" }))).code, 0);
  const name = await eventually("a snapshot is created", async () => {
    const names = await kubectl("get", "els", "-l", "etcdlike.io/schedule=often", "-o", "name");
    return names
      .trim()
      .split("\n")
      .find((one) => one.includes("often-"));
  });
  await eventually("its time is recorded", async () => {
    const last = await kubectl("get", "elss", "often", "-o", "jsonpath={.status.lastScheduleTime}");
    return last !== "" && name.endsWith(String(Date.parse(last) / 1000));
  });
});
