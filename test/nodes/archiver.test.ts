// The archiver's Deployment on three real nodes with a real S3 server: replaced Pods, renewed Secrets, lost files, and
// locations that belong to another cluster.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { HeadObjectCommand } from "@aws-sdk/client-s3";
import { newIdentity } from "../../node/lib/age.ts";
import { startArchiver, untilArchived } from "../e2e/archive/support.ts";
import { start } from "../tools/member.ts";
import { type Minio, minioKmsKeyId, startMinio } from "../tools/minio.ts";
import { gatewayOf } from "./addresses.ts";
import { archiverPod, archiverPods, watchArchivers } from "./archiver.ts";
import { ClusterUnderTest } from "./cluster-under-test.ts";
import { deleteCluster } from "./first-cluster.ts";
import { exemptFrom, installOperator } from "./install.ts";
import { namespace } from "./namespaces.ts";
import { assertFails, installPlugin, plugin, statusText } from "./plugin-user.ts";

const [first, twin] = [new ClusterUnderTest(namespace, "first"), new ClusterUnderTest(namespace, "twin")];
const { identity, recipient } = await newIdentity();
const directory = `${namespace}.first.archive/`;

let minio: Minio;
let s3: object;

before(async () => {
  await Promise.all([installOperator(), installPlugin()]);
  await exemptFrom("anti-affinity");
  minio = await startMinio(gatewayOf("ipv4"));
  s3 = await first.useBucket(minio);
});
after(() => minio?.stop());

function applyCluster(target: ClusterUnderTest): Promise<void> {
  const serverSideEncryption = { algorithm: "aws:kms", kmsKeyId: minioKmsKeyId };
  const encryption = { recipients: [recipient], identitySecretRef: { name: "age" } };
  return target.apply("EtcdLikeCluster", target.name, {
    replicas: 1,
    storage: { size: "1Gi", reclaimPolicy: "Delete" },
    backup: { continuous: { destination: { s3: { ...s3, serverSideEncryption } }, encryption } },
  });
}

const archiveOf = async (target: ClusterUnderTest) => (await target.cluster()).status?.archive;
const untilHealth = (target: ClusterUnderTest, wanted: RegExp) =>
  target.until(`ArchiveReady is ${wanted}`, async () => wanted.test(await target.condition("ArchiveReady")));
const eventsOf = (reason: string) =>
  first.kubectl("get", "events", `--field-selector=reason=${reason}`, "-o", "jsonpath={.items[*].message}");

async function putAndArchive(key: string): Promise<void> {
  const { header } = JSON.parse(await first.etcdctl(["put", key, "x", "-w", "json"]));
  await first.until(`${key} is archived`, async () => {
    const { lastRecoverableRevision = 0, isRestorable } = (await archiveOf(first)) ?? {};
    return isRestorable === true && lastRecoverableRevision >= header.revision;
  });
}

test("a wrong key is reported until the Secret is corrected, and files get the SSE header", async () => {
  await first.applySecret("age", { identity: (await newIdentity()).identity });
  await applyCluster(first);
  await untilHealth(first, /^False KeyUnfit: .* matches none of encryption.recipients/);
  await first.applySecret("age", { identity });
  await untilHealth(first, /^True Restorable/);
  assert.match(await eventsOf("ArchiveKeyUnfit"), /Secret age/);
  const files = await minio.versions(`${directory}bases/`);
  assert.ok(files.length > 0);
  for (const { key } of files) {
    const head = await minio.client.send(new HeadObjectCommand({ Bucket: minio.bucket, Key: key }));
    assert.equal(head.ServerSideEncryption, "aws:kms", key);
  }
});

test("a deleted Pod is replaced only after it has exited, and a restart picks up a renewed Secret", async (t) => {
  const scheduledCount = await watchArchivers(t);
  const keys = (secretKey: string) =>
    first.applySecret("backup-keys", {
      AWS_ACCESS_KEY_ID: minio.accessKey,
      AWS_SECRET_ACCESS_KEY: secretKey,
    });
  await keys("outdated");
  // The old archiver cannot store this write, and so keeps running after its Pod is deleted.
  minio.pause();
  try {
    await first.put("a");
    await first.kubectl("delete", "pod", (await archiverPod()).metadata.name, "--wait=false");
    await first.until("the next Pod is created", async () => (await archiverPods()).length === 2);
    await first.until("the old Pod is gone", async () => (await archiverPods()).length === 1);
  } finally {
    minio.resume();
  }
  await untilHealth(first, /^Unknown NoReport: .*(signature|403)/i);
  const { uid } = (await archiverPod()).metadata;
  await keys(minio.secretKey);
  await putAndArchive("b");
  assert.deepEqual([scheduledCount(), (await archiverPod()).metadata.uid], [2, uid]);
  assert.equal((await archiveOf(first))?.lastGapAt, undefined);
});

test("a deleted base snapshot is reported and healed", async (t) => {
  const deleted = await minio.expire(Number.POSITIVE_INFINITY, `${directory}bases/`);
  assert.ok(deleted.length > 0);
  await untilHealth(first, /^True Healed/);
  t.diagnostic(await first.condition("ArchiveReady"));
  assert.match(await eventsOf("ArchiveDamaged"), /missing or damaged/);
  assert.match(await statusText(), /Notice: In the continuous archive, .* missing or damaged/);
  await putAndArchive("c");
});

test("a recreated cluster takes over its predecessor's archive location, but not that of a running cluster", async (t) => {
  const owner = await start({ kind: "etcdlike" });
  t.after(() => owner.stop());
  const locationArgs = [
    `s3://${minio.bucket}/${namespace}.twin.archive`,
    `--s3-endpoint=${minio.endpoint}`,
    "--s3-path-style",
  ];
  const keys = { AWS_ACCESS_KEY_ID: minio.accessKey, AWS_SECRET_ACCESS_KEY: minio.secretKey };
  startArchiver(t, [...locationArgs, `--endpoints=${owner.clientUrl}`], keys);
  await untilArchived(locationArgs, 1, keys);
  await deleteCluster();
  for (const target of [twin, first]) await applyCluster(target);
  await untilHealth(first, /^False LocationInUse: .* is taken over after/);
  await untilHealth(twin, /^False LocationInUse: another cluster writes/);
  await untilHealth(first, /^True/);
  assert.match(await eventsOf("ArchiveAdopted"), /archiver\.first\.archive/);
  assert.match(await twin.condition("ArchiveReady"), /^False LocationInUse: another cluster writes/);
  assert.doesNotMatch(await twin.kubectl("get", "deployment/twin-archiver", "-o", "json"), /ADOPT/);
  await twin.kubectl("delete", "elc/twin");
});

test("restores the deleted cluster's timeline by its number, and deletes the empty timeline", async (t) => {
  const list = await plugin("backups first");
  t.diagnostic(list);
  assert.match(list, /^TIMELINE .*^1 +- .*^2 +- /ms);
  await assertFails(
    "restore first --latest --yes",
    /2 timelines, .* so choose one .* timeline 1 of the archive/,
  );
  assert.match(await plugin("restore first --latest --timeline 1 --yes"), /was restored/);
  assert.deepEqual(await first.keys(), ["a", "b", "c"]);
  await putAndArchive("d");
  await assertFails("archive delete --timeline 2 --yes", /needs the cluster's name/, 2);
  await plugin("archive delete first --timeline 2 --yes");
  await first.until("the timeline is gone from the status", async () => {
    const timelines = new Set((await archiveOf(first))?.ranges?.map(({ timeline }) => timeline));
    return [...timelines].join() === "1,3";
  });
});
