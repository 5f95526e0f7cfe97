// Every etcd release that the documentation names works as a peer: in a swap and back, as leader and follower, with
// snapshots in both directions, and with authentication.

import assert from "node:assert/strict";
import { test } from "node:test";
import { eventually } from "../../../node/lib/testing/eventually.ts";
import { isFull } from "../../../node/lib/testing/mode.ts";
import type { InputMessage, Message } from "../../conformance/messages.ts";
import { etcdctl } from "../../tools/etcdctl.ts";
import { clusterVersionIs, exportInPlace } from "../datadir/support.ts";
import { ClusterLoad } from "../support/cluster-load.ts";
import { expectAgreement, expectNoPanic, TestCluster, type TestMember } from "../support/clusters.ts";
import { keyValue, put, succeed } from "../support/kv.ts";

const timeout = 600_000;

const releases = [
  { version: "3.5", tool: "etcd-3.5" },
  { version: "3.6", tool: "etcd" },
  { version: "3.7", tool: "etcd-3.7" },
] as const;

/** Without --full, each test runs with one release. */
function releasesToTest(chosen: string) {
  return releases.filter(({ version }) => isFull || version === chosen);
}

/** Checks that etcdlike accepted every message from etcd, and that etcd found nothing wrong in etcdlike's messages. */
async function expectHealthyPeers(cluster: TestCluster): Promise<void> {
  await expectAgreement(cluster);
  await expectNoPanic(cluster);
  for (const member of cluster.running)
    assert.doesNotMatch(await member.log(), /"fault":"(malformed|outOfBounds)"/);
}

async function versionIs(cluster: TestCluster, version: string): Promise<void> {
  for (const member of cluster.running) await clusterVersionIs(member.process, `${version}.0`);
}

async function downgrade(cluster: TestCluster, from: string, to: string): Promise<void> {
  await versionIs(cluster, from);
  await etcdctl(await cluster.leader(), "downgrade", "enable", to);
  await versionIs(cluster, to);
  await eventually(
    `every store is at ${to}`,
    async () => {
      const all = await Promise.all(cluster.running.map(({ client }) => succeed(client, "Status", {})));
      return all.every(({ storageVersion }) => storageVersion === `${to}.0`);
    },
    60_000,
  );
}

/** The leader ends a downgrade a few seconds after the last member has reached its version. */
async function noDowngradeIsLeft(cluster: TestCluster): Promise<void> {
  const isOver = async () => {
    const { downgradeInfo } = await succeed(cluster.member(0).client, "Status", {});
    return (downgradeInfo as Message | undefined)?.["enabled"] !== true;
  };
  await eventually("the downgrade is over", isOver, 60_000);
}

for (const { version, tool } of releasesToTest("3.5")) {
  test(`three members switch from etcd ${version} to etcdlike under load, and switch back with export-datadir`, {
    timeout,
  }, async (t) => {
    const flags = ["--snapshot-count=200"];
    const cluster = await TestCluster.start(t, { kinds: ["etcd", "etcd", "etcd"], tool, flags });
    await succeed(cluster.member(0).client, "LeaseGrant", { ID: 77n, TTL: 3000n });
    await succeed(cluster.member(0).client, "Put", { key: "leased", value: "1", lease: 77n });
    await versionIs(cluster, version);
    const load = new ClusterLoad(cluster);
    load.start();
    for (const kind of ["etcdlike", "etcd"] as const) {
      if (kind === "etcd") await noDowngradeIsLeft(cluster);
      if (kind === "etcd" && version === "3.5") await downgrade(cluster, "3.6", "3.5");
      for (const member of cluster.members) {
        await member.stop();
        if (kind === "etcd") await exportInPlace(member);
        await member.start("new", { kind });
        await load.waitForWrites();
        await cluster.moveLeader(member);
        await load.waitForWrites();
      }
      await versionIs(cluster, kind === "etcdlike" && version === "3.5" ? "3.6" : version);
    }
    await load.stop();
    await load.expectNoLostWrites();
    await expectHealthyPeers(cluster);
    assert.equal(await keyValue(cluster.member(0).client, "leased"), "1");
  });
}

for (const { version, tool } of releasesToTest("3.7")) {
  test(`etcdlike joins etcd ${version} from a snapshot, becomes leader, and sends a snapshot to a new etcd member`, {
    timeout,
  }, async (t) => {
    const flags = ["--snapshot-count=200"];
    const cluster = await TestCluster.start(t, { kinds: ["etcd", "etcd"], tool, flags });
    const first = cluster.member(0);
    await versionIs(cluster, version);
    for (const kind of ["etcdlike", "etcd"] as const) {
      // A leader keeps 5,000 entries before its last snapshot, and 3.5 has no flag for that.
      for (let round = 0; round < 56; round++) {
        await Promise.all(
          Array.from({ length: 100 }, () => put(first.client, `before ${kind}`, String(round))),
        );
      }
      const joined = await cluster.join(kind, first, { isLearner: true });
      const [follower = first] = await cluster.followers();
      await cluster.promote(joined, follower);
      assert.match(await joined.log(), /received and saved database snapshot/);
      assert.equal(await keyValue(joined.client, `before ${kind}`), "55");
      await cluster.moveLeader(joined);
      await put(first.client, `led by ${kind}`, "1");
      await expectHealthyPeers(cluster);
    }
  });
}

for (const { version, tool } of releasesToTest("3.6")) {
  test(`users, tokens and leases work across etcd ${version} and etcdlike, with either as leader`, {
    timeout,
  }, async (t) => {
    const flags = ["--bcrypt-cost=4"];
    const cluster = await TestCluster.start(t, { kinds: ["etcd", "etcdlike", "etcdlike"], tool, flags });
    const [real, ours] = [cluster.member(0), cluster.member(1)];
    const asRoot = ["--user", "root:secret"];
    await cluster.moveLeader(real);
    await etcdctl(real, "user", "add", "root:secret");
    await etcdctl(ours, "auth", "enable");
    for (const [leader, follower] of [
      [real, ours],
      [ours, real],
    ] as const) {
      const name = `user of ${follower.kind}`;
      for (const args of [
        ["user", "add", `${name}:password`],
        ["role", "add", name],
        ["role", "grant-permission", name, "readwrite", "mine"],
        ["user", "grant-role", name, name],
      ]) {
        await etcdctl(follower, ...asRoot, ...args);
      }
      const token = String(
        (await succeed(leader.client, "Authenticate", { name, password: "password" }))["token"],
      );
      const call = async (member: TestMember, method: string, request: InputMessage) => {
        const outcome = await member.client.call(method, request, { token });
        return outcome.ok ? outcome.response : { error: outcome.text };
      };
      assert.match(String((await call(follower, "Put", { key: "other" }))["error"]), /permission denied/);
      const { ID } = await call(follower, "LeaseGrant", { TTL: 600 });
      assert.equal((await call(follower, "Put", { key: "mine", lease: ID }))["error"], undefined);
      const renewals = follower.client.keepAlive({ token });
      renewals.send({ ID });
      await renewals.until((received) => received.length > 0, 60_000);
      renewals.cancel();
      assert.equal(renewals.received[0]?.["TTL"], 600n);
      assert.equal((await call(follower, "LeaseTimeToLive", { ID }))["grantedTTL"], 600n);

      // The leader revokes an expired lease, and the follower must apply that with root's permissions.
      const short = await call(follower, "LeaseGrant", { TTL: 2 });
      await call(follower, "Put", { key: "mine", lease: short["ID"] });
      await eventually(
        "the lease expires",
        async () =>
          (await call(follower, "LeaseTimeToLive", { ID: short["ID"] }))["grantedTTL"] === undefined,
        60_000,
      );
      const id = /"member_id":(\d+)/.exec(await etcdctl(follower, ...asRoot, "get", "a", "-w", "json"));
      await etcdctl(leader, ...asRoot, "move-leader", BigInt(id?.[1] ?? 0).toString(16));
    }
    await etcdctl(ours, ...asRoot, "auth", "disable");
    await expectHealthyPeers(cluster);
  });
}

test("v2 requests to an etcd 3.5 member do not crash etcdlike members, which log a warning for the writes", {
  timeout,
}, async (t) => {
  const cluster = await TestCluster.start(t, { kinds: ["etcd", "etcdlike", "etcdlike"], tool: "etcd-3.5" });
  const [real, ours] = [cluster.member(0), cluster.member(1)];
  await real.stop();
  await real.start("new", { flags: ["--enable-v2"] });
  await cluster.leader();
  for (const [method, path] of [
    ["GET", "/health"],
    ["PUT", "/v2/keys/a?value=1&ttl=1"],
    ["POST", "/v2/keys/queue?value=1"],
    ["GET", "/v2/keys/queue?quorum=true"],
    ["DELETE", "/v2/keys/queue?recursive=true"],
  ] as const) {
    assert.ok((await fetch(`http://${real.endpoint}${path}`, { method })).ok, `${method} ${path}`);
  }
  await put(ours.client, "after", "1");
  await expectHealthyPeers(cluster);
  assert.match(await ours.log(), /"level":"warn".*ignored a write to the v2 store.*"path":"\/1\/a"/);
});
