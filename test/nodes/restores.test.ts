// In-place restores and a cluster deletion on three real nodes, under write load: the archive gets the last
// acknowledged write, the revision never decreases, and an authentication failure stops no member.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { mustRun } from "../e2e/archive/support.ts";
import { type Minio, startMinio } from "../tools/minio.ts";
import { gatewayOf } from "./addresses.ts";
import { ClusterUnderTest } from "./cluster-under-test.ts";
import {
  applyObjects,
  deleteCluster,
  endpoints,
  etcdctl,
  firstCluster,
  get,
  kubectl,
  resource,
  status,
} from "./first-cluster.ts";
import { installOperator } from "./install.ts";
import { ClientLoad } from "./load.ts";
import { namespace } from "./namespaces.ts";
import { poll } from "./poll.ts";

const first = new ClusterUnderTest(namespace, "first");
let minio: Minio;

before(async () => {
  await installOperator();
  minio = await startMinio(gatewayOf("ipv4"));
  const destination = { s3: await first.useBucket(minio) };
  await applyObjects(
    firstCluster({
      storage: { size: "1Gi", reclaimPolicy: "Delete" },
      backup: { continuous: { destination } },
    }),
    resource("EtcdLikeSnapshot", "monday", { clusterRef: { name: "first" }, destination }),
  );
  await first.waitFor("els/monday", "Verified");
  await first.ready();
});
after(() => minio?.stop());

async function restore(name: string): Promise<void> {
  const spec = { clusterRef: { name: "first" }, consent: "first", snapshotRef: { name: "monday" } };
  await first.apply("EtcdLikeRestore", name, spec);
  await first.waitFor(`elr/${name}`, "Complete");
  await first.until("three voters", async () => (await status("votingMembers")) === "3");
  await first.ready();
}

async function revision(): Promise<number> {
  return JSON.parse(await etcdctl(["get", "x", "-w", "json"])).header.revision;
}

/** Writes to the current members until `stop` has stopped them, and checks that the archive has every acknowledged write. */
async function assertArchivesAll(stop: () => Promise<void>): Promise<number> {
  const now = await revision();
  await first.until(
    "the archive is current",
    async () => Number(await status("archive.lastRecoverableRevision")) >= now,
  );
  const [timeline, members] = [await status("archive.timeline"), await endpoints()];
  const load = await ClientLoad.start(async () => members);
  try {
    await poll("the writer runs", async () => load.acknowledged.length >= 20);
    await stop();
  } finally {
    await load.stop();
  }
  const locationArgs = [
    `s3://${minio.bucket}/${namespace}.first.archive`,
    `--s3-endpoint=${minio.endpoint}`,
    "--s3-path-style",
  ];
  const env = { AWS_ACCESS_KEY_ID: minio.accessKey, AWS_SECRET_ACCESS_KEY: minio.secretKey };
  const log = await mustRun(["archive", "log", ...locationArgs, `--timeline=${timeline}`], env);
  const archived = new Set(log.match(/load\/\d+\/\d+/g));
  assert.deepEqual(
    load.acknowledged.filter(({ key }) => !archived.has(key)),
    [],
  );
  assert.doesNotMatch(await kubectl("get", "events", "-n", namespace), /LastWritesNotArchived/);
  return load.acknowledged.length;
}

test("the archive has the last write that was acknowledged before a restore", async (t) => {
  t.diagnostic(`${await assertArchivesAll(() => restore("once"))} writes`);
});

test("a second restore of the snapshot raises the revision, and a resumed watch gets a compaction error", async () => {
  for (let i = 0; i < 10; i++) await etcdctl(["put", `old/${i}`, "x"]);
  const before = await revision();
  await restore("twice");
  assert.ok((await revision()) > before);
  await assert.rejects(
    etcdctl(["watch", "--prefix", "", `--rev=${before + 1}`]),
    /required revision has been compacted/,
  );
});

test("the archive has the last write that was acknowledged before the cluster's deletion", async (t) => {
  // The PVCs from before the restores would outlive the cluster.
  await first.kubectl("delete", "pvc", "-l", "etcdlike.io/quarantined");
  t.diagnostic(`${await assertArchivesAll(deleteCluster)} writes`);
});

test("a rejected login stops no member, and a restore that resets root's password recovers the cluster", async () => {
  const locked = new ClusterUnderTest(namespace, "locked");
  const ctl = (words: string) => etcdctl(words.split(" "), { cluster: "locked" });
  const fromSurvivor = { clusterRef: { name: "locked" }, consent: "locked", survivor: {} };
  await locked.applySecret("login", { username: "root", password: "first" });
  const auth = { credentialsSecretRef: { name: "login" } };
  await locked.apply("EtcdLikeCluster", "locked", { replicas: 1, storage: { size: "1Gi" }, auth });
  await locked.ready();
  const snapshot = async (name: string) => {
    const destination = { s3: await locked.useBucket(minio) };
    await locked.apply("EtcdLikeSnapshot", name, { clusterRef: { name: "locked" }, destination });
    await locked.waitFor(`els/${name}`, "Verified");
  };
  for (const words of ["put kept x", "user add root:first", "user grant-role root root", "auth enable"])
    await ctl(words);
  await snapshot("tuesday");
  await locked.applySecret("login", { username: "root", password: "wrong" });
  await locked.until("the login is rejected", async () =>
    /LoginRefused/.test(await locked.condition("Available")),
  );
  assert.doesNotMatch(await get("elc/locked", ".status"), /unreachable/i);

  const uids = await locked.podUids();
  const { survivor: _, ...target } = fromSurvivor;
  for (const [name, spec, cause] of [
    ["survivor", fromSurvivor, /cannot authenticate.*Secret login/],
    ["snapshot", { ...target, snapshotRef: { name: "tuesday" } }, /root has another password/],
  ] as const) {
    await locked.apply("EtcdLikeRestore", name, spec);
    await locked.until(
      "the restore fails",
      async () => (await get(`elr/${name}`, ".status.phase")) === "Failed",
    );
    assert.match(await get(`elr/${name}`, ".status.conditions"), cause);
    assert.deepEqual(await locked.podUids(), uids);
  }

  await locked.patch({ auth: { enabled: true } });
  await locked.apply("EtcdLikeRestore", "rescue", fromSurvivor);
  await locked.waitFor("elr/rescue", "Complete");
  await locked.ready();
  assert.equal((await ctl("--user=root:wrong get kept --print-value-only")).trim(), "x");
});
