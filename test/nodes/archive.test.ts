// Point-in-time recovery on three real nodes, with a real S3 server, mutual TLS and an encrypted archive. While a
// client writes numbered keys, leaders are killed, and then all volumes are lost.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { newIdentity } from "../../node/lib/age.ts";
import { isFull } from "../../node/lib/testing/mode.ts";
import { type Minio, startMinio } from "../tools/minio.ts";
import { gatewayOf } from "./addresses.ts";
import { archiverPod } from "./archiver.ts";
import {
  applyObjects,
  condition,
  endpoints,
  etcdctl,
  firstCluster,
  get,
  hasRestarted,
  killProcess,
  kubectl,
  memberNames,
  patchSpec,
  pods,
  readTlsCredentials,
  resource,
  status,
  untilReady,
  wipeDisks,
} from "./first-cluster.ts";
import { installOperator } from "./install.ts";
import { ClientLoad } from "./load.ts";
import { namespace } from "./namespaces.ts";
import { poll } from "./poll.ts";

/** The member that feeds the archive may be a follower, which applies a write a moment after its acknowledgement. */
const replicationMsMax = 500;

let minio: Minio;
let load: ClientLoad;
let chosenMs = 0;
const { identity, recipient } = await newIdentity();

before(async () => {
  await installOperator();
  minio = await startMinio(gatewayOf("ipv4"));
});
after(() => Promise.all([load?.stop(), minio?.stop()]));

const destination = () => ({
  s3: {
    bucket: minio.bucket,
    endpoint: minio.endpoint,
    forcePathStyle: true,
    credentialsSecretRef: { name: "keys" },
  },
});
const fileFormat = {
  compression: "Zstd",
  encryption: { recipients: [recipient], identitySecretRef: { name: "age" } },
};
const secret = (name: string, stringData: object) => ({
  apiVersion: "v1",
  kind: "Secret",
  metadata: { name, namespace: namespace },
  stringData,
});
const restore = (name: string, source: object) =>
  applyObjects(
    resource("EtcdLikeRestore", name, { clusterRef: { name: "first" }, consent: "first", ...source }),
  );
const waitFor = (what: string, type: string) =>
  kubectl("wait", `--for=condition=${type}`, what, "-n", namespace, "--timeout=8m");

async function untilArchive(
  cluster: string,
  path: string,
  isReached: (value: string) => boolean,
): Promise<void> {
  try {
    await poll(`${path} of ${cluster}`, async () =>
      isReached(await get(`elc/${cluster}`, `.status.archive.${path}`)),
    );
  } catch (cause) {
    throw new Error(await get(`elc/${cluster}`, ".status.archive"), { cause });
  }
}

/** Returns how many acknowledged writes the cluster has, after checking that they are a prefix of all writes. */
async function restoredCount(...flags: readonly string[]): Promise<number> {
  const cluster = flags.length === 0 ? "first" : "second";
  const keys = new Set(
    (await etcdctl([...flags, "get", "load/", "--prefix", "--keys-only"], { cluster })).split("\n"),
  );
  const present = load.acknowledged.filter(({ key }) => keys.has(key));
  assert.deepEqual(present, load.acknowledged.slice(0, present.length));
  return present.length;
}

test("turning the archive on restarts no member, and the status says what can be restored", async (t) => {
  await applyObjects(secret("age", { identity }), firstCluster({ tls: { client: { mode: "Mutual" } } }));
  await untilReady(t, "three members", performance.now());
  const before = (await pods()).map(({ metadata }) => metadata.uid);
  await patchSpec({
    backup: {
      continuous: { destination: destination(), ...fileFormat, rehearsal: { schedule: "* * * * *" } },
    },
  });
  await untilArchive("first", "message", (message) => message.includes("keys"));
  await applyObjects(
    secret("keys", { AWS_ACCESS_KEY_ID: minio.accessKey, AWS_SECRET_ACCESS_KEY: minio.secretKey }),
  );
  await untilArchive("first", "firstRecoverableTime", Boolean);
  assert.deepEqual(
    (await pods()).map(({ metadata }) => metadata.uid),
    before,
  );
  assert.doesNotMatch(JSON.stringify((await archiverPod()).spec), /AGE_IDENTITY/);
});

test("a rehearsal under write load restores data that matches the cluster's KV hash", async (t) => {
  load = await ClientLoad.start(endpoints, readTlsCredentials);
  await untilArchive("first", "rehearsal.message", (message) => /revision \d\d+ was restored/.test(message));
  t.diagnostic(await status("archive.rehearsal.message"));
  await patchSpec({ backup: { continuous: { rehearsal: null } } });
});

test("restores the latest state after leaders are killed and all volumes are lost", async (t) => {
  for (let i = 0; i < (isFull ? 3 : 2); i++) {
    const name = await status("leader");
    const leader = (await pods()).find(({ metadata }) => metadata.name === name);
    assert.ok(leader);
    await killProcess(leader);
    await untilReady(t, "a killed leader", performance.now(), () => hasRestarted(leader));
    if (i === 1) chosenMs = Math.ceil(Date.now() / 1000) * 1000 + 2000;
  }
  await untilArchive("first", "lastRecoverableTime", (time) => Date.parse(time) > chosenMs);
  assert.equal(await status("archive.lastGapAt"), "");
  const [archiver, members, names] = [await archiverPod(), await pods(), await memberNames()];
  const archivedUntilMs = Date.parse(await status("archive.archivedUntil"));
  // The archiver is killed at the same time, so the entries in its memory are lost too.
  await Promise.all([archiver, ...members].map(killProcess).concat(wipeDisks(names)));
  await load.stop();
  await poll("the quorum is lost", async () => (await condition("Available", "reason")) === "QuorumLost");

  const sinceMs = performance.now();
  await restore("latest", { archive: destination() });
  await waitFor("elr/latest", "Complete");
  await untilReady(t, "three members again", sinceMs, async () => (await status("votingMembers")) === "3");
  const count = await restoredCount();
  const lost = load.acknowledged.slice(count);
  assert.ok(count > 0 && lost.every(({ acknowledgedMs }) => acknowledgedMs >= archivedUntilMs));
  const lostMs = (lost.at(-1)?.acknowledgedMs ?? 0) - (lost[0]?.sentMs ?? 0);
  t.diagnostic(
    `${count} writes restored, and ${lost.length} lost: those of the last ${(lostMs / 1000).toFixed(1)} s`,
  );
  await untilArchive("first", "timeline", (timeline) => timeline === "2");
});

test("a restore to a time outside the archive stops no member, and one to a valid time has the writes up to that time", async (t) => {
  const members = (await pods()).map(({ metadata }) => metadata.uid);
  await restore("too-early", { toTime: "2020-01-01T00:00:00Z" });
  await poll("the restore fails", async () => (await get("elr/too-early", ".status.phase")) === "Failed");
  assert.match(await get("elr/too-early", ".status.conditions"), /does not hold the time 2020/);
  assert.deepEqual(
    (await pods()).map(({ metadata }) => metadata.uid),
    members,
  );

  await restore("second", { toTime: new Date(chosenMs).toISOString() });
  await waitFor("elr/second", "Complete");
  await untilReady(
    t,
    "three members again",
    performance.now(),
    async () => (await status("votingMembers")) === "3",
  );
  const count = await restoredCount();
  const upTo = (isEarly: (write: ClientLoad["acknowledged"][number]) => boolean) =>
    load.acknowledged.filter(isEarly).length;
  assert.ok(count <= upTo(({ sentMs }) => sentMs <= chosenMs));
  assert.ok(count >= upTo(({ acknowledgedMs }) => acknowledgedMs <= chosenMs - replicationMsMax));
  t.diagnostic(
    `${count} writes restored; ${upTo(({ acknowledgedMs }) => acknowledgedMs <= chosenMs)} were acknowledged by that second`,
  );
});

test("an encrypted snapshot is verified without the private key", async () => {
  const spec = {
    clusterRef: { name: "first" },
    destination: destination(),
    ...fileFormat,
    encryption: { recipients: [recipient] },
  };
  await applyObjects(resource("EtcdLikeSnapshot", "sealed", spec));
  await waitFor("els/sealed", "Verified");
  const bytes = await minio.get(
    (await get("els/sealed", ".status.artifact.uri")).replace(`s3://${minio.bucket}/`, ""),
  );
  assert.equal(Buffer.from(bytes).toString("latin1", 0, 21), "age-encryption.org/v1");
});

test("a new cluster with authentication bootstraps from the bucket alone, and gets an archive too", async () => {
  const revision = Number(await get("elr/second", ".status.revision"));
  const wanted = await restoredCount();
  await kubectl("delete", "elc", "first", "-n", namespace);
  const restoreFrom = {
    archive: { ...destination(), cluster: "first" },
    toRevision: revision,
    identitySecretRef: { name: "age" },
  };
  const backup = { continuous: { destination: destination() } };
  await applyObjects(
    resource("EtcdLikeCluster", "second", {
      replicas: 1,
      storage: { size: "1Gi" },
      auth: { enabled: true },
      bootstrap: { restoreFrom },
      backup,
    }),
  );
  await waitFor("elc/second", "Ready");
  assert.match(await get("elc/second", ".status.restoredFrom"), /archive\.first\.archive/);
  const user = `--user=root:${Buffer.from(await get("secret/second-root-login", ".data.password"), "base64")}`;
  assert.equal(await restoredCount(user), wanted);
  const { header } = JSON.parse(await etcdctl([user, "put", "a", "b", "-w", "json"], { cluster: "second" }));
  await untilArchive("second", "lastRecoverableRevision", (last) => Number(last) >= header.revision);
  await kubectl("patch", "elc", "second", "-n", namespace, "--type=merge", "-p", '{"spec":{"backup":null}}');
  const workloads = () =>
    kubectl(
      "get",
      "deployments,jobs",
      "-n",
      namespace,
      "-l",
      "etcdlike.io/snapshot in (first.archive,second.archive)",
      "-o",
      "name",
    );
  await poll(
    "no archiver is left",
    async () => (await workloads()) === "" && (await get("elc/second", ".status.archive")) === "",
  );
});
