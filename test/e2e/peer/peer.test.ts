// The peer transport against a real etcd 3.6. A stub member joins etcd in a static cluster.

import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { type TestContext, test } from "node:test";
import { utf8 } from "../../../node/lib/bytes.ts";
import { hexId, leaseId, nodeId } from "../../../node/lib/ids.ts";
import { eventually } from "../../../node/lib/testing/eventually.ts";
import { PeerCalls } from "../../../node/network/peer/peer-calls.ts";
import { codecs } from "../../../node/wire/codecs.ts";
import type { TestClient } from "../../conformance/client.ts";
import { etcdctl } from "../../tools/etcdctl.ts";
import { type Member, startMember } from "../../tools/member.ts";
import { freePort } from "../../tools/ports.ts";
import { clientOf, hashKv, keyValue, put, succeed } from "../support/kv.ts";
import { type ClusterMember, memberId, StubMember } from "./stub-member.ts";

interface Cluster {
  readonly etcd: Member;
  readonly client: TestClient;
  readonly ours: readonly StubMember[];
  /** The value of --initial-cluster. */
  readonly initialCluster: string;
  startLate(): Promise<readonly StubMember[]>;
}

interface ClusterOptions {
  readonly flags?: readonly string[];
  /** The number of additional stub members that are in the cluster but not started yet. */
  readonly lateCount?: number;
}

/** Starts one real etcd and `oursCount` stub members. */
async function startCluster(
  t: TestContext,
  oursCount: number,
  { flags = [], lateCount = 0 }: ClusterOptions = {},
): Promise<Cluster> {
  const ports = { client: await freePort(), peer: await freePort() };
  const etcdMember: ClusterMember = { name: "default", peerUrl: `http://127.0.0.1:${ports.peer}` };
  const stubs: { readonly member: ClusterMember; readonly port: number }[] = [];
  for (let i = 0; i < oursCount + lateCount; i++) {
    const port = await freePort();
    stubs.push({ member: { name: `ours${i}`, peerUrl: `http://127.0.0.1:${port}` }, port });
  }
  const cluster = [etcdMember, ...stubs.map(({ member }) => member)];
  const startOurs = async ({ member, port }: { readonly member: ClusterMember; readonly port: number }) => {
    const stub = new StubMember(member, cluster);
    t.after(() => stub.stop());
    await stub.start(
      port,
      cluster.filter((other) => other !== member),
    );
    return stub;
  };
  const ours: StubMember[] = [];
  for (const stub of stubs.slice(0, oursCount)) ours.push(await startOurs(stub));
  const initialCluster = cluster.map(({ name, peerUrl }) => `${name}=${peerUrl}`).join(",");
  const etcd = await startMember(t, {
    kind: "etcd",
    ports,
    env: { ETCD_VERIFY: "all" },
    flags: [
      "--initial-cluster",
      cluster.map(({ name, peerUrl }) => `${name}=${peerUrl}`).join(","),
      ...flags,
    ],
  });
  const client = clientOf(t, etcd);
  return {
    etcd,
    client,
    ours,
    initialCluster,
    startLate: () => Promise.all(stubs.slice(oursCount).map(startOurs)),
  };
}

function first(ours: readonly StubMember[]): StubMember {
  const [stub] = ours;
  assert.ok(stub !== undefined);
  return stub;
}

test("entries replicate in both directions between a real etcd and our transport, with either as leader", {
  timeout: 90_000,
}, async (t) => {
  const { etcd, client, ours } = await startCluster(t, 1);
  const stub = first(ours);
  const etcdId = memberId(etcd.peerUrl);
  await eventually("both streams are connected in both directions", async () =>
    stub.transport.isFullyConnected(etcdId),
  );

  stub.transferLeadershipTo(etcdId);
  await eventually("etcd leads", async () => stub.leader === etcdId);
  // The quorum of two members is two, so this put needs our acknowledgement.
  await put(client, "from-etcd", "1");
  await eventually("we applied it", async () => stub.valuesOf("from-etcd").length === 1);

  // A follower's proposal travels as MsgProp.
  stub.propose({ put: codecs.PutRequest.create({ key: utf8("from-follower"), value: utf8("2") }) });
  await eventually(
    "etcd applied our proposal",
    async () => (await keyValue(client, "from-follower")) === "2",
  );

  stub.takeLeadership();
  await eventually("we lead", async () => stub.isLeader);
  stub.propose({ put: codecs.PutRequest.create({ key: utf8("from-leader"), value: utf8("3") }) });
  // Linearizable: etcd asks us, its leader, for a read index.
  await eventually("etcd applied our entry", async () => (await keyValue(client, "from-leader")) === "3");
  await put(client, "through-leader", "4");
  assert.deepEqual(stub.valuesOf("through-leader"), ["4"]);
  const big = "x".repeat(1_400_000);
  await put(client, "big", big);
  assert.deepEqual(stub.valuesOf("big"), [big]);

  for (const type of [
    "MsgApp",
    "MsgAppResp",
    "MsgHeartbeat",
    "MsgHeartbeatResp",
    "MsgProp",
    "MsgReadIndex",
  ] as const)
    assert.ok(stub.receivedTypes.has(type), `etcd sent ${type}`);
  assert.ok(stub.receivedTypes.has("MsgPreVote") || stub.receivedTypes.has("MsgPreVoteResp"));
  assert.ok(stub.receivedTypes.has("MsgVote") || stub.receivedTypes.has("MsgVoteResp"));
  assert.ok(stub.receivedTypes.has("MsgTimeoutNow"));
});

test("a real etcd forwards lease requests to our leader and accepts the responses", {
  timeout: 90_000,
}, async (t) => {
  const { etcd, client, ours } = await startCluster(t, 1);
  const stub = first(ours);
  stub.takeLeadership();
  await eventually("we lead", async () => stub.isLeader);
  await succeed(client, "LeaseGrant", { ID: 7, TTL: 60 });
  stub.member.lease = { ttlSeconds: 42 };

  const keepAlive = client.keepAlive();
  keepAlive.send({ ID: 7 });
  assert.ok(await keepAlive.until((received) => received.length === 1, 10_000));
  assert.equal(Number(keepAlive.received[0]?.["TTL"]), 42);
  keepAlive.cancel();

  const found = await succeed(client, "LeaseTimeToLive", { ID: 7, keys: true });
  assert.equal(Number(found["grantedTTL"]), 42);
  assert.deepEqual(
    (found["keys"] as Uint8Array[]).map((key) => Buffer.from(key).toString()),
    ["attached"],
  );
  stub.member.lease = "notFound";
  const lost = await client.call("LeaseTimeToLive", { ID: 7 });
  assert.equal(lost.ok && Number(lost.response["TTL"]), -1);
  assert.ok(stub.member.requests.includes(`renew ${leaseId(7)}`));

  await eventually("we probed", async () => stub.roundTrips.length > 0);
  const log = await readFile(etcd.logFile, "utf8");
  assert.doesNotMatch(log, /"level":"(panic|fatal|dpanic)"/);
  assert.match(log, /established TCP streaming connection with remote peer/);
});

test("a real etcd responds to our non-Raft peer requests", { timeout: 90_000 }, async (t) => {
  const { etcd, client, ours } = await startCluster(t, 1);
  const stub = first(ours);
  const etcdId = memberId(etcd.peerUrl);
  stub.transferLeadershipTo(etcdId);
  await eventually("etcd leads", async () => stub.leader === etcdId);
  const calls = new PeerCalls(stub.transport.settings);
  const url = new URL(etcd.peerUrl);

  const revision = await put(client, "key", "value");
  const hash = await calls.hashKv(url, revision);
  assert.ok(hash.ok && hash.currentRevision === revision && hash.hashRevision === revision);
  assert.equal(`${hash.hash} compacted ${hash.compactRevision}`, await hashKv(client, revision));
  assert.deepEqual(await calls.hashKv(url, 99), { ok: false, reason: "futureRevision" });

  const { clusterId, membersJson } = await calls.members(url);
  assert.equal(clusterId, stub.transport.settings.local.clusterId);
  assert.match(membersJson, new RegExp(`"id":${stub.id},"peerURLs":`));
  assert.equal((await calls.versions(url)).server, "3.6.18");
  assert.equal(await calls.isDowngradeEnabled(url), false);
  assert.deepEqual(await calls.promote(url, stub.id, undefined), { ok: false, reason: "notLearner" });
  assert.deepEqual(await calls.promote(url, nodeId(1), undefined), { ok: false, reason: "notFound" });

  await succeed(client, "LeaseGrant", { ID: 7, TTL: 60 });
  await succeed(client, "Put", { key: "leased", value: "v", lease: 7 });
  assert.deepEqual(await calls.renewLease(url, leaseId(7)), { ok: true, ttlSeconds: 60 });
  const found = await calls.leaseTimeToLive(url, leaseId(7), true);
  assert.ok(found.ok && found.grantedTtlSeconds === 60 && found.ttlSeconds >= 58);
  assert.deepEqual(found.keys, [utf8("leased")]);
  assert.deepEqual(await calls.renewLease(url, leaseId(8)), { ok: false, reason: "notFound" });
  // etcd has no route for a batch.
  const stream = {};
  assert.deepEqual(await Promise.all([7, 8].map((id) => calls.renewLease(url, leaseId(id), stream))), [
    { ok: true, ttlSeconds: 60 },
    { ok: false, reason: "notFound" },
  ]);
  assert.deepEqual(await calls.leaseTimeToLive(url, leaseId(8), false), { ok: false, reason: "notFound" });
});

test("snapshots transfer in both directions: a real etcd sends its database, and later installs it again", {
  timeout: 90_000,
}, async (t) => {
  const flags = ["--snapshot-count=20", "--snapshot-catchup-entries=5"];
  const { etcd, client, ours, startLate, initialCluster } = await startCluster(t, 1, { flags, lateCount: 1 });
  const stub = first(ours);
  const etcdId = memberId(etcd.peerUrl);
  stub.transferLeadershipTo(etcdId);
  await eventually("etcd leads", async () => stub.leader === etcdId);
  for (let i = 0; i < 60; i++) await put(client, `key-${i}`, "value");

  const late = first(await startLate());
  await eventually("the snapshot is installed", async () => late.snapshots.length > 0, 20_000);
  const [store] = late.stores;
  assert.ok(store !== undefined && store.length >= 16 * 1024 && store.length % 4096 === 0);
  // A bbolt file has its magic number after the header of the first page.
  assert.equal(new DataView(store.buffer).getUint32(16, true), 0xed0cdaed);
  const [snapshot] = late.snapshots;
  assert.ok(snapshot !== undefined && snapshot.metadata.index > 20);
  assert.deepEqual([...snapshot.metadata.confState.voters].length, 3);
  assert.notEqual(snapshot.data.length, 0);
  await put(client, "after", "value");
  await eventually("the late member applies later entries", async () => late.valuesOf("after").length === 1);
  assert.equal(late.valuesOf("key-0").length, 0);

  // etcd loses its disk and has to get everything from us. A voter must not rejoin like this in production. It is safe
  // here because our members are the majority and keep their state.
  await etcd.kill();
  await eventually("we two have a leader", async () => [stub, late].some((our) => our.isLeader), 20_000);
  for (const our of [stub, late]) our.offerStore(snapshot, store);
  const again = await startMember(t, {
    kind: "etcd",
    ports: etcd.ports,
    env: { ETCD_VERIFY: "all" },
    flags: ["--initial-cluster", initialCluster, "--initial-cluster-state=existing"],
  });
  await eventually(
    "etcd has the keys of the snapshot",
    async () => (await keyValue(client, "key-0")) === "value",
  );
  assert.equal(await keyValue(client, "after"), "value");
  await put(client, "at-last", "value");
  assert.match(await readFile(again.logFile, "utf8"), /received and saved database snapshot/);
});

test("streams reconnect after etcd was killed, and a removed member is notified", {
  timeout: 90_000,
}, async (t) => {
  const { etcd, client, ours } = await startCluster(t, 2);
  const stub = first(ours);
  const etcdId = memberId(etcd.peerUrl);
  const allConnected = async (): Promise<boolean> =>
    ours.every((our) => our.transport.isFullyConnected(etcdId));
  await eventually("all are connected", allConnected);
  await put(client, "before", "1");
  await etcd.kill();
  await eventually("the loss is seen", async () => stub.transport.activeSinceMs(etcdId) === undefined);
  await eventually("we two have a leader", async () => ours.some((our) => our.isLeader), 20_000);
  const leader = ours.find((our) => our.isLeader) as StubMember;
  leader.propose({ put: codecs.PutRequest.create({ key: utf8("meanwhile"), value: utf8("2") }) });
  await eventually("we two agree without it", async () =>
    ours.every((our) => our.valuesOf("meanwhile").length === 1),
  );

  const again = await startMember(t, {
    kind: "etcd",
    ports: etcd.ports,
    dataDir: etcd.dataDir,
    env: { ETCD_VERIFY: "all" },
    flags: ["--feature-gates=InitialCorruptCheck=true", "--strict-reconfig-check=false"],
  });
  await eventually("all are connected again", allConnected);
  assert.match(stub.member.requests.join(), /hashkv \d/);
  await eventually("etcd caught up", async () => (await keyValue(client, "meanwhile")) === "2");

  const removed = ours.find((our) => !our.isLeader) as StubMember;
  await etcdctl(again, "member", "remove", hexId(removed.id));
  await eventually("the removed member is notified", async () => removed.wasRemoved);
  assert.equal(first(ours.filter((our) => our !== removed)).wasRemoved, false);
});
