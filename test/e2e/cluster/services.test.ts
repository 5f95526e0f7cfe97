// Cluster features other than keys: leases that outlive a paused leader, automatic promotion of learners, and users.

import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout as delay } from "node:timers/promises";
import { eventually } from "../../../node/lib/testing/eventually.ts";
import type { TestClient } from "../../conformance/client.ts";
import { etcdctl } from "../../tools/etcdctl.ts";
import { membersOf, TestCluster } from "../support/clusters.ts";
import { keyValue, put, succeed } from "../support/kv.ts";

const timeout = 240_000;
const three = ["etcdlike", "etcdlike", "etcdlike"] as const;
const streamTimeoutMs = 30_000;

/** Sends one keepalive and returns the TTL of the response. */
async function keepAlive(client: TestClient, id: number): Promise<number> {
  const stream = client.keepAlive();
  stream.send({ ID: id });
  await stream.until((received) => received.length > 0, streamTimeoutMs);
  stream.cancel();
  assert.equal(stream.ended, undefined, stream.ended?.text);
  return Number(stream.received[0]?.["TTL"] ?? 0);
}

test("a leader that was paused for longer than a lease's TTL revokes nothing when it resumes", {
  timeout,
}, async (t) => {
  const cluster = await TestCluster.start(t, { kinds: three });
  const leader = await cluster.leader();
  const [follower, other] = await cluster.followers();
  assert.ok(follower !== undefined && other !== undefined);
  const ttlSeconds = 5;
  await succeed(leader.client, "LeaseGrant", { ID: 7, TTL: ttlSeconds });
  await succeed(leader.client, "Put", { key: "session", value: "mine", lease: 7 });
  const { leader: deposed } = await succeed(leader.client, "Status", {});
  const { pid } = leader.process;
  process.kill(pid, "SIGSTOP");
  try {
    // Wait for the election: a request forwarded to the paused leader could be lost, and time out after the lease
    // expires.
    await eventually("another leader", async () => {
      const { leader: seen } = await succeed(follower.client, "Status", {});
      return seen !== undefined && seen !== deposed;
    });
    const untilMs = performance.now() + 3 * ttlSeconds * 1000;
    while (performance.now() < untilMs) {
      assert.equal(await keepAlive(follower.client, 7), ttlSeconds);
      await delay(500);
    }
  } finally {
    process.kill(pid, "SIGCONT");
  }
  // The resumed member still has expired deadlines in memory, and does not know yet that it is no longer the leader.
  for (let i = 0; i < 2 * ttlSeconds; i++) {
    assert.equal(await keepAlive(other.client, 7), ttlSeconds);
    assert.equal(await keyValue(other.client, "session"), "mine");
    await delay(500);
  }
  assert.equal(await keyValue(leader.client, "session"), "mine");
  assert.equal(await keepAlive(leader.client, 7), ttlSeconds);
});

test("with --auto-promote a learner becomes a voter once it has caught up", {
  timeout,
}, async (t) => {
  const cluster = await TestCluster.start(t, { kinds: three, flags: ["--auto-promote"] });
  const leader = await cluster.leader();
  for (let i = 0; i < 100; i++) await put(leader.client, `key ${i}`, "1");
  const joined = await cluster.join("etcdlike", leader, { isLearner: true });
  await eventually("the learner is a voter", async () =>
    (await membersOf(leader.client)).every(({ isLearner }) => !isLearner),
  );
  assert.equal(await keyValue(joined.client, "key 99"), "1");
});

test("users replicate in both directions between etcdlike and etcd members", {
  timeout,
}, async (t) => {
  const cluster = await TestCluster.start(t, { kinds: ["etcd", "etcd"] });
  const real = await cluster.leader();
  const ours = await cluster.join("etcdlike", real);
  await etcdctl(real, "user", "add", "theirs", "--no-password");
  await succeed(ours.client, "UserAdd", { name: "ours", options: { no_password: true } });
  for (const member of [real, ours]) {
    const names = async () => (await succeed(member.client, "UserList", {}))["users"];
    await eventually("both users", async () => String(await names()) === "ours,theirs");
  }
});
