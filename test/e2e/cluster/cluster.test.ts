// Three etcdlike members bootstrapped with static flags, as seen by clients and etcdctl while members join and leave.
// The order of elections, snapshots and membership changes is tested in test/sim/cluster/scenarios.

import assert from "node:assert/strict";
import { once } from "node:events";
import { rm } from "node:fs/promises";
import { connect } from "node:net";
import { test } from "node:test";
import { eventually } from "../../../node/lib/testing/eventually.ts";
import { etcdctl } from "../../tools/etcdctl.ts";
import { expectAgreement, membersOf, TestCluster } from "../support/clusters.ts";
import { keyValue, put, succeed } from "../support/kv.ts";

const timeout = 240_000;
const three = ["etcdlike", "etcdlike", "etcdlike"] as const;

test("three members form a cluster, and each member serves the writes of the others", {
  timeout,
}, async (t) => {
  const cluster = await TestCluster.start(t, { kinds: three });
  for (const member of cluster.members) {
    await put(member.client, `from ${member.name}`, member.name);
    for (const other of cluster.members)
      assert.equal(
        await keyValue(other.client, `from ${member.name}`),
        member.name,
        "reads are linearizable",
      );
  }
  const members = await membersOf(cluster.member(0).client);
  assert.deepEqual(
    members.map(({ name }) => name).sort(),
    cluster.members.map(({ name }) => name),
  );
  for (const member of cluster.members) {
    const listed = members.find(({ name }) => name === member.name);
    assert.deepEqual(listed?.peerUrls, [member.peerUrl]);
    assert.deepEqual(listed?.clientUrls, [`http://${member.endpoint}`]);
    const health = await etcdctl(member, "endpoint", "health", "--cluster");
    assert.equal(health.match(/is healthy/g)?.length ?? 0, 3, health);
    await eventually("the cluster has settled on its version", async () => {
      const version = await (await fetch(`http://${member.endpoint}/version`)).json();
      return (version as { readonly etcdcluster: string }).etcdcluster === "3.6.0";
    });
  }
  await expectAgreement(cluster);
});

test("no write is lost when all members are killed at the same time", { timeout }, async (t) => {
  const cluster = await TestCluster.start(t, { kinds: three });
  const member = cluster.member(0);
  for (let i = 0; i < 50; i++) await put(member.client, `key ${i}`, String(i));
  await Promise.all(cluster.members.map((one) => one.kill()));
  await Promise.all(cluster.members.map((one) => one.start()));
  for (let i = 0; i < 50; i++) assert.equal(await keyValue(member.client, `key ${i}`), String(i));
  await expectAgreement(cluster);
});

test("a leader transfers leadership on SIGTERM before it exits", { timeout }, async (t) => {
  const cluster = await TestCluster.start(t, { kinds: three });
  const leader = await cluster.leader();
  await put(leader.client, "key", "value");
  process.kill(leader.process.pid, "SIGTERM");
  const { code, log } = await leader.ended();
  assert.equal(code, 0);
  assert.match(log, /leadership transfer finished/);
  const next = await cluster.leader();
  assert.notEqual(next, leader);
  await put(next.client, "key", "next");
});

test("a member that becomes the leader while it stops transfers leadership again", { timeout }, async (t) => {
  const cluster = await TestCluster.start(t, { kinds: three });
  const leader = await cluster.leader();
  const stopping = (await cluster.followers())[0] ?? assert.fail();
  const targetID = BigInt(`0x${await cluster.hexIdOf(stopping, leader)}`);
  // A request without its body keeps the member draining.
  const { hostname, port } = new URL(`http://${stopping.endpoint}`);
  const socket = connect(Number(port), hostname);
  socket.write("POST /v3/kv/range HTTP/1.1\r\nHost: a\r\nContent-Length: 2\r\nExpect: 100-continue\r\n\r\n");
  await once(socket, "data");
  process.kill(stopping.process.pid, "SIGTERM");
  await eventually(async () => (await stopping.log()).includes("skipped leadership transfer"));
  await succeed(leader.client, "MoveLeader", { targetID });
  socket.destroy();
  assert.match((await stopping.ended()).log, /leadership transfer finished/);
});

test("a learner is added and promoted, and exits after its removal", {
  timeout,
}, async (t) => {
  const cluster = await TestCluster.start(t, { kinds: three });
  const first = cluster.member(0);
  for (let i = 0; i < 100; i++) await put(first.client, `key ${i}`, "value");
  const learner = await cluster.join("etcdlike", first, { isLearner: true });
  const rejected = await learner.client.call("Range", { key: "key 1" });
  assert.deepEqual(rejected, {
    ok: false,
    code: 9,
    text: "etcdserver: rpc not supported for learner",
  });
  await cluster.promote(learner, first);
  assert.equal(await keyValue(learner.client, "key 99"), "value");
  await expectAgreement(cluster);
  await cluster.remove(learner, learner);
  const { code, log } = await learner.ended();
  assert.notEqual(code, 0);
  assert.match(log, /"reason":"REMOVED"/);
  await cluster.leader();
  await put(first.client, "without it", "value");
  assert.equal((await membersOf(first.client)).length, 3);
  await expectAgreement(cluster);
});

test("a voter with a wiped disk cannot rejoin under its old ID, and is replaced through the API", {
  timeout,
}, async (t) => {
  const cluster = await TestCluster.start(t, { kinds: three });
  const [wiped, via] = await cluster.followers();
  assert.ok(wiped !== undefined && via !== undefined);
  const keys = Array.from({ length: 40 }, (_, i) => `key ${i}`);
  for (const key of keys) await put(via.client, key, key);
  await wiped.kill();
  await rm(wiped.dataDir, { recursive: true });

  for (const state of ["new", "existing"] as const) {
    await assert.rejects(
      wiped.start(state),
      /has already been bootstrapped: .*"reason":"DATA_LOST"/,
      `with --initial-cluster-state ${state}`,
    );
  }
  await cluster.remove(wiped, via);
  const replacement = await cluster.join("etcdlike", via);
  for (const key of keys) assert.equal(await keyValue(replacement.client, key), key);
  await expectAgreement(cluster);
});
