// A cluster is created again over its own backups: empty by mistake, with wrong credentials, over a damaged snapshot, and from
// its continuous archive. One manifest recovers it after restores in place, and a drill leaves its backups alone.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import type { Restore, Snapshot } from "../../operator/model/snapshot-objects.ts";
import { type Minio, startMinio } from "../tools/minio.ts";
import { gatewayOf } from "./addresses.ts";
import { list } from "./api.ts";
import { ClusterUnderTest } from "./cluster-under-test.ts";
import { installOperator } from "./install.ts";
import { namespace } from "./namespaces.ts";

const shop = new ClusterUnderTest(namespace, "shop");
const till = new ClusterUnderTest(namespace, "till");
const drill = new ClusterUnderTest(`${namespace}-drill`, till.name);
const clusterRef = { name: shop.name };
const small = { replicas: 1, storage: { size: "1Gi", reclaimPolicy: "Delete" } };
let minio: Minio;
let s3: object;

before(async () => {
  minio = await startMinio(gatewayOf("ipv4"));
  await installOperator([drill.namespace]);
  s3 = await shop.useBucket(minio);
});
after(() => minio?.stop());

async function takeSnapshot(name: string): Promise<Snapshot> {
  await shop.apply("EtcdLikeSnapshot", name, { clusterRef, destination: { s3 } });
  await shop.waitFor(`els/${name}`, "Verified");
  return shop.read(`els/${name}`);
}

async function deleteCluster(target: ClusterUnderTest): Promise<void> {
  await target.kubectl("delete", "elc", target.name);
  await target.until("the Pods are gone", async () => (await target.pods()).length === 0);
  await target.kubectl("delete", "pvc", "-l", `etcdlike.io/cluster=${target.name}`);
}

/** Creates an EtcdLikeRestore, and returns its last condition when it has ended. */
async function restore(name: string, source: object, target = shop): Promise<string> {
  await target.apply("EtcdLikeRestore", name, {
    clusterRef: { name: target.name },
    consent: target.name,
    ...source,
  });
  const read = async () => (await target.read<Restore>(`elr/${name}`)).status;
  await target.until(`${name} has ended`, async () => (await read())?.completedAt !== undefined);
  const { reason, message } = (await read())?.conditions?.find(({ type }) => type === "Complete") ?? {};
  return `${reason}: ${message}`;
}

async function flipBitOf({ status }: Snapshot): Promise<void> {
  const key = status?.artifact?.uri.replace(`s3://${minio.bucket}/`, "") ?? "";
  const bytes = await minio.get(key);
  bytes[9_000] = (bytes[9_000] ?? 0) ^ 1;
  await minio.put(key, bytes);
}

test("an empty cluster with the same name neither expires nor hides the backups of its predecessor", async () => {
  await shop.apply("EtcdLikeCluster", shop.name, small);
  await shop.ready();
  await shop.put("order");
  const schedule = {
    clusterRef,
    schedule: "* * * * *",
    template: { destination: { s3 } },
    retention: { keepLast: 1 },
  };
  await shop.apply("EtcdLikeSnapshotSchedule", "often", schedule);
  await shop.until("a backup exists", async () => (await shop.cluster()).status?.lastBackup !== undefined);
  const timeline = (await shop.cluster()).status?.clusterId ?? "";
  await deleteCluster(shop);

  await shop.apply("EtcdLikeCluster", shop.name, small);
  await shop.ready();
  await shop.until(
    "the empty cluster has a backup",
    async () => (await shop.cluster()).status?.lastBackup?.revision === 1,
  );
  await shop.kubectl("patch", "elss/often", "--type=merge", "-p", '{"spec":{"suspend":true}}');
  assert.match(
    await shop.condition("SingleHistory"),
    new RegExp(`^False OtherHistory: .*timeline ${timeline} .*1 key\\)`),
  );
  assert.match(await shop.kubectl("get", "events", "--field-selector=type=Warning"), /OtherHistory/);

  assert.match(await restore("newest", { latest: { s3 } }), /^SeveralHistories: .*1 key\).*0 keys\)/);
  // Its Job would go on with further attempts, and check the snapshots of the next test.
  await shop.kubectl("delete", "elr/newest");
  assert.match(await restore("chosen", { latest: { s3, timeline } }), /^Restored/);
  await shop.ready();
  assert.deepEqual(await shop.keys(), ["order"]);
  assert.equal((await shop.cluster()).status?.lineage?.at(-1), timeline);
});

test("a snapshot that a restore has found damaged is no longer the last backup or the latest", async () => {
  await takeSnapshot("good");
  await shop.waitFor("elc/shop", "SingleHistory");
  await shop.put("lost");
  await flipBitOf(await takeSnapshot("bad"));
  assert.match(await restore("damaged", { latest: { s3 } }), /^SnapshotDamaged/);
  await shop.waitFor("els/bad", "Verified=False");
  await shop.until(
    "the status names the older one",
    async () => (await shop.cluster()).status?.lastBackup?.name === "good",
  );
  assert.match(await restore("older", { latest: { s3 } }), /^Restored/);
  await shop.ready();
  assert.deepEqual(await shop.keys(), ["order"]);
});

test("a cluster that may start empty waits while it cannot list its backups", async () => {
  await deleteCluster(shop);
  const restoreFrom = (more: object) => ({ ifNoBackup: "StartEmpty", latest: { s3: { ...s3, ...more } } });
  await shop.applySecret("wrong-keys", { AWS_ACCESS_KEY_ID: "nobody", AWS_SECRET_ACCESS_KEY: "wrong" });
  for (const [more, message] of [
    [{ credentialsSecretRef: { name: "wrong-keys" } }, /Blocked: .*Access Key/i],
    [{ bucket: "missing" }, /Blocked: .*bucket does not exist/],
  ] as const) {
    await shop.apply("EtcdLikeCluster", shop.name, {
      ...small,
      bootstrap: { restoreFrom: restoreFrom(more) },
    });
    await shop.until(`it reports ${message}`, async () => message.test(await shop.condition("Progressing")));
  }
  await shop.apply("EtcdLikeCluster", shop.name, { ...small, bootstrap: { restoreFrom: restoreFrom({}) } });
  await shop.ready();
  assert.deepEqual(await shop.keys(), ["order"]);
  await deleteCluster(shop);
});

test("one manifest with a continuous archive starts empty, and restores every write after each deletion", async () => {
  const ledger = new ClusterUnderTest(namespace, "ledger");
  const spec = {
    ...small,
    backup: { continuous: { destination: { s3 } } },
    bootstrap: { restoreFrom: { ifNoBackup: "StartEmpty", archive: { s3 } } },
  };
  const keys: string[] = [];
  const ids: string[] = [];
  for (const key of ["first", "second", "third"]) {
    await ledger.apply("EtcdLikeCluster", ledger.name, spec);
    await ledger.ready();
    assert.deepEqual(await ledger.keys(), keys);
    await ledger.waitFor("elc/ledger", "ArchiveReady");
    await ledger.waitFor("elc/ledger", "SingleHistory");
    const { clusterId = "", lineage } = (await ledger.cluster()).status ?? {};
    ids.unshift(clusterId);
    assert.deepEqual(lineage, ids);
    await ledger.put(key);
    keys.push(key);
    await deleteCluster(ledger);
  }
});

/** Applies the manifests of a cluster and its schedule, which is not due during the test. */
async function applyTill(more: object = {}): Promise<void> {
  const restoreFrom = { ifNoBackup: "StartEmpty", latest: { s3 }, ...more };
  await till.apply("EtcdLikeCluster", till.name, { ...small, bootstrap: { restoreFrom } });
  await till.apply("EtcdLikeSnapshotSchedule", "yearly", {
    clusterRef: { name: till.name },
    schedule: "30 3 1 1 *",
    template: { destination: { s3 }, deletionPolicy: "Retain" },
  });
}

/** Waits for the snapshot that the schedule takes of the running cluster, and returns its name. */
async function scheduledSnapshot(): Promise<string> {
  await till.ready();
  const { clusterId } = (await till.cluster()).status ?? {};
  const find = async () =>
    (await list<Snapshot>(namespace, "els", "etcdlike.io/schedule=yearly")).find(
      ({ status }) => status?.phase === "Succeeded" && status.timeline === clusterId,
    );
  await till.until("the new timeline has a snapshot", async () => (await find()) !== undefined);
  return (await find())?.metadata.name ?? "";
}

async function snapshotOfTill(name: string): Promise<void> {
  await till.apply("EtcdLikeSnapshot", name, { clusterRef: { name: till.name }, destination: { s3 } });
  await till.waitFor(`els/${name}`, "Verified");
}

test("one manifest recovers twice without a person, after two restores in place that have each undone a mistake", async () => {
  await applyTill();
  await scheduledSnapshot();
  await till.put("order");
  await snapshotOfTill("sound");
  for (const name of ["first", "second"]) {
    await till.etcdctl(["del", "order"]);
    await snapshotOfTill(`${name}-mistake`);
    const complete = await restore(`${name}-undo`, { snapshotRef: { name: "sound" } }, till);
    assert.match(complete, /^Restored: the cluster was restored to the data of 2\S+, revision 2, 1 key$/);
    await scheduledSnapshot();
  }
  // The first recovery finds the old objects, and the second only the bucket.
  for (const isLost of [false, true]) {
    await deleteCluster(till);
    if (isLost)
      await till.kubectl("delete", "elss/yearly", "els/sound", "els/first-mistake", "els/second-mistake");
    if (isLost) await till.kubectl("delete", "els", "--selector=etcdlike.io/schedule=yearly");
    await applyTill();
    await scheduledSnapshot();
    assert.deepEqual(await till.keys(), ["order"]);
    assert.equal((await till.cluster()).status?.restoredData?.totalKeys, 1);
    await till.waitFor("elc/till", "SingleHistory");
  }
  const events = await till.kubectl("get", "events", "--field-selector=involvedObject.name=till");
  assert.match(events, /DataRestored .* 1 key/);
  assert.doesNotMatch(events, /OtherHistory|RecordMissing/);
});

test("a namesake in another namespace must name the cluster, and its drill writes nothing", async () => {
  await drill.useBucket(minio);
  const before = await minio.versions();
  const applyDrill = (latest: object) =>
    drill.apply("EtcdLikeCluster", drill.name, { ...small, bootstrap: { restoreFrom: { latest } } });
  await applyDrill({ s3 });
  const namesOther = new RegExp(`Blocked: .*latest.cluster.*${namespace}/till`);
  await drill.until("it names the other", async () => namesOther.test(await drill.condition("Progressing")));
  await applyDrill({ s3, cluster: `${namespace}/till` });
  await drill.ready();
  assert.deepEqual(await drill.keys(), ["order"]);
  assert.deepEqual(await minio.versions(), before);
  await deleteCluster(drill);
});

test("a cluster waits with a backup that is too old, until the limit is raised", async () => {
  await deleteCluster(till);
  await applyTill({ maxAgeSeconds: 1 });
  const advice = /Blocked: .* 1 key.*raise or remove/;
  await till.until("it waits", async () => advice.test(await till.condition("Progressing")));
  await applyTill({ maxAgeSeconds: 3_600 });
  await till.ready();
  assert.deepEqual(await till.keys(), ["order"]);
  await deleteCluster(till);
});
