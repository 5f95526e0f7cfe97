// Snapshots and restores on three real nodes, with a real S3 server and mutual TLS: taking and verifying a snapshot,
// bootstrapping a cluster from it, rejecting a corrupt one, and restoring in place after a loss of quorum.
import assert from "node:assert/strict";
import { access as checkAccess, mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, type TestContext, test } from "node:test";
import type { Snapshot } from "../../operator/model/snapshot-objects.ts";
import { etcdctl as etcdctlAt, tool } from "../tools/etcdctl.ts";
import { type Minio, startMinio } from "../tools/minio.ts";
import { gatewayOf } from "./addresses.ts";
import { list } from "./api.ts";
import {
  applyObjects,
  condition,
  etcdctl,
  firstCluster,
  get,
  hostPathOf,
  isGone,
  kubectl,
  memberNames,
  resource,
  status,
  untilReady,
  wipeDisks,
} from "./first-cluster.ts";
import { controlPlaneEtcdUrl } from "./harness.ts";
import { installOperator } from "./install.ts";
import { namespace } from "./namespaces.ts";
import { poll } from "./poll.ts";

let minio: Minio;
let directory: string;

before(async () => {
  await installOperator();
  directory = await mkdtemp(join(tmpdir(), "etcdlike-snapshots-"));
  minio = await startMinio(gatewayOf("ipv4"));
});
after(async () => {
  await minio?.stop();
  if (directory !== undefined) await rm(directory, { recursive: true, force: true });
});

async function until(t: TestContext, what: string, isTrue: string): Promise<void> {
  const sinceMs = performance.now();
  await kubectl("wait", `--for=condition=${isTrue}`, what, "-n", namespace, "--timeout=8m");
  t.diagnostic(`${what} ${isTrue} after ${((performance.now() - sinceMs) / 1000).toFixed(1)} s`);
}

async function valueAt(key: string): Promise<string> {
  return (await etcdctl(["get", key, "--print-value-only"])).trim();
}

const s3 = () => ({
  bucket: minio.bucket,
  endpoint: minio.endpoint,
  forcePathStyle: true,
  credentialsSecretRef: { name: "keys" },
});

test("a cluster that requires client certificates becomes Ready", async (t) => {
  const stringData = { AWS_ACCESS_KEY_ID: minio.accessKey, AWS_SECRET_ACCESS_KEY: minio.secretKey };
  const storage = { accessModes: ["ReadWriteOnce"], resources: { requests: { storage: "1Gi" } } };
  const metadata = (name: string) => ({ name, namespace: namespace });
  await applyObjects(
    { apiVersion: "v1", kind: "Secret", metadata: metadata("keys"), stringData },
    { apiVersion: "v1", kind: "PersistentVolumeClaim", metadata: metadata("backups"), spec: storage },
    firstCluster({ tls: { client: { mode: "Mutual" } } }),
  );
  await until(t, "elc/first", "Ready");
  for (let i = 0; i < 20; i++) await etcdctl(["put", `key${i}`, `value${i}`]);
});

test("a snapshot in S3 is taken from a follower, is verified, and can be read by etcdutl", async (t) => {
  await applyObjects(
    resource("EtcdLikeSnapshot", "one", { clusterRef: { name: "first" }, destination: { s3: s3() } }),
  );
  await until(t, "els/one", "Verified");
  assert.notEqual(await get("els/one", ".status.member"), await status("leader"));
  const uri = await get("els/one", ".status.artifact.uri");
  const file = join(directory, "one.db");
  await writeFile(file, await minio.get(uri.replace(`s3://${minio.bucket}/`, "")));
  const { revision, totalKey } = JSON.parse(await tool("etcdutl", "snapshot", "status", file, "-w", "json"));
  assert.equal(String(revision), await get("els/one", ".status.revision"));
  assert.equal(totalKey, 20);
});

test("a schedule stores snapshots on a volume, and retention deletes the old files", async (t) => {
  const destination = { pvc: { claimName: "backups", subPath: "etcd" } };
  const template = { destination, deletionPolicy: "Delete" };
  const schedule = (cron: string, suspend = false) =>
    resource("EtcdLikeSnapshotSchedule", "often", {
      ...{
        clusterRef: { name: "first" },
        schedule: cron,
        suspend,
        template,
        retention: { keepLast: 1 },
      },
    });
  // The first snapshot does not wait for New Year.
  await applyObjects(schedule("0 0 1 1 *"));
  const names = async () =>
    (await list<Snapshot>(namespace, "els", "etcdlike.io/schedule=often")).map(
      ({ metadata }) => `els/${metadata.name}`,
    );
  const first = await poll("the first snapshot exists", async () => (await names())[0]);
  await kubectl("wait", "--for=condition=Verified", first, "-n", namespace, "--timeout=5m");
  const uri = await get(first, ".status.artifact.uri");
  const path = join(await hostPathOf("backups"), uri.replace("pvc://backups/", ""));
  await checkAccess(path);
  await applyObjects(schedule("* * * * *"));
  await poll("the second snapshot replaces the first", async () => {
    const now = await names();
    return now.length === 1 && now[0] !== first;
  });
  await assert.rejects(checkAccess(path), /ENOENT/);
  await applyObjects(schedule("* * * * *", true));
  t.diagnostic(`kept: ${(await names()).join()}`);
});

test("a new cluster bootstraps from the snapshot", async (t) => {
  await applyObjects(restoredCluster("second", { snapshotRef: { name: "one" } }));
  await until(t, "elc/second", "Ready");
  const second = { cluster: "second" };
  const values = await etcdctl(["get", "--prefix", "key", "--print-value-only"], second);
  assert.equal(values.trim().split("\n").length, 20);
  const { header } = JSON.parse(await etcdctl(["get", "key7", "-w", "json"], second));
  assert.ok(header.revision > 1_000_000_000, "the revision is bumped past the old history");
  await kubectl("delete", "elc", "second", "-n", namespace);
});

/** Builds the manifest of a one-member cluster that bootstraps from `restoreFrom`. */
function restoredCluster(name: string, restoreFrom: object): object {
  return resource("EtcdLikeCluster", name, {
    ...{ replicas: 1, storage: { size: "1Gi" }, bootstrap: { restoreFrom } },
  });
}

async function untilRejected(cluster: string, why: string): Promise<void> {
  await poll(`the bootstrap is rejected: ${why}`, async () => {
    const conditions = JSON.parse((await get(`elc/${cluster}`, ".status.conditions")) || "[]") as Condition[];
    const hasFalseCondition = (type: string) =>
      conditions.some((one) => one.type === type && one.status === "False" && one.message.includes(why));
    return hasFalseCondition("Ready") && hasFalseCondition("Progressing");
  });
}

interface Condition {
  readonly type: string;
  readonly status: string;
  readonly message: string;
}

test("no cluster bootstraps from a snapshot with a corrupt byte, and a failed attempt does not block the next one", async (t) => {
  const uri = await get("els/one", ".status.artifact.uri");
  const key = uri.replace(`s3://${minio.bucket}/`, "");
  const bytes = await minio.get(key);
  const offset = Buffer.from(bytes).indexOf("value7");
  bytes[offset] = (bytes[offset] as number) ^ 1;
  await minio.put(key, bytes);
  // The EtcdLikeSnapshot is still marked Verified, because it has not been checked again.
  await applyObjects(restoredCluster("third", { snapshotRef: { name: "one" } }));
  await untilRejected("third", "the artifact is rejected");
  await until(t, "els/one", "Verified=False");
  await kubectl("delete", "elc", "third", "-n", namespace);
  await poll("the cluster's objects are gone", () => isGone("third", "elm", "pods", "pvc"));
  const sha256 = await get("els/one", ".status.artifact.sha256");
  await applyObjects(restoredCluster("third", { source: { s3: { ...s3(), key }, sha256 } }));
  await untilRejected("third", "the artifact is rejected");

  const file = join(directory, "etcd.db");
  await etcdctlAt(await controlPlaneEtcdUrl(), "snapshot", "save", file);
  await minio.put("etcd.db", await readFile(file));
  const sinceMs = performance.now();
  await applyObjects(restoredCluster("third", { source: { s3: { ...s3(), key: "etcd.db" } } }));
  await until(t, "elc/third", "Ready");
  t.diagnostic(
    `with an etcd snapshot instead: Ready after ${((performance.now() - sinceMs) / 1000).toFixed(1)} s`,
  );
  const counted = ["get", "/registry/", "--prefix", "--count-only", "-w", "fields"];
  assert.match(await etcdctl(counted, { cluster: "third" }), /"Count" : [1-9]/);
  await kubectl("delete", "elc", "third", "-n", namespace);

  await applyObjects(restoredCluster("fourth", { snapshotRef: { name: "one" } }));
  await untilRejected("fourth", "EtcdLikeSnapshot one is damaged");
  await kubectl("delete", "elc", "fourth", "-n", namespace);
});

/** Wipes the members' disks, and waits until the status reports QuorumLost. */
async function loseDisks(members: readonly string[]): Promise<void> {
  await wipeDisks(members);
  await poll("the quorum is lost", async () => (await condition("Available", "reason")) === "QuorumLost");
}

/** Waits until the restore is complete and the cluster has three voters again. */
async function untilRestored(t: TestContext, restore: string, sinceMs: number): Promise<void> {
  await until(t, restore, "Complete");
  await untilReady(t, "three members again", sinceMs, async () => (await status("votingMembers")) === "3");
}

test("restores a cluster in place after it lost two of its three disks, and keeps the old PVCs", async (t) => {
  const pvc = { claimName: "backups" };
  await applyObjects(
    resource("EtcdLikeSnapshot", "last", { clusterRef: { name: "first" }, destination: { pvc } }),
  );
  await until(t, "els/last", "Verified");
  await etcdctl(["put", "later", "lost"]);
  const old = await memberNames();
  await loseDisks(old.slice(0, 2));
  const sinceMs = performance.now();
  const spec = { clusterRef: { name: "first" }, consent: "first", snapshotRef: { name: "last" } };
  await applyObjects(resource("EtcdLikeRestore", "back", spec));
  await untilRestored(t, "elr/back", sinceMs);
  assert.equal(await valueAt("key7"), "value7");
  assert.equal(await valueAt("later"), "");
  const kept = await kubectl(
    "get",
    "pvc",
    "-n",
    namespace,
    "-l",
    "etcdlike.io/quarantined=true",
    "-o",
    "name",
  );
  for (const name of old) assert.ok(kept.includes(`data-${name}`), kept);
});

test("restores the cluster from the surviving member after two disks are lost again", async (t) => {
  await etcdctl(["put", "after", "the restore"]);
  const names = await memberNames();
  const [one = "", two = "", left = ""] = names;
  await loseDisks([one, two]);
  const sinceMs = performance.now();
  const spec = { clusterRef: { name: "first" }, consent: "first", survivor: { member: left } };
  await applyObjects(resource("EtcdLikeRestore", "rescue", spec));
  await untilRestored(t, "elr/rescue", sinceMs);
  assert.equal(await valueAt("after"), "the restore");
  assert.equal(await valueAt("key7"), "value7");
  const kept = await kubectl(
    "get",
    "pvc",
    `data-${left}`,
    "-n",
    namespace,
    "-o",
    "jsonpath={.metadata.labels}",
  );
  assert.match(kept, /"etcdlike.io\/quarantined":"true"/);
});
