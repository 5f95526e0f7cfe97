// The operator's comparison of KV hashes during a migration, on real etcd members with an etcdlike learner.

import assert from "node:assert/strict";
import { test } from "node:test";
import { eventually } from "../../../node/lib/testing/eventually.ts";
import { isFull } from "../../../node/lib/testing/mode.ts";
import { GrpcMembers } from "../../../operator/member/grpc-members.ts";
import type { HashResult } from "../../../operator/model/observation.ts";
import { freePort } from "../../tools/ports.ts";
import { ClusterLoad } from "../support/cluster-load.ts";
import { TestCluster, type TestMember } from "../support/clusters.ts";
import { put, succeed } from "../support/kv.ts";

const timeout = 300_000;

async function hashesOf(testMembers: readonly TestMember[]): Promise<readonly HashResult[]> {
  const members = new GrpcMembers();
  const endpoints = new Map(testMembers.map(({ endpoint }) => [endpoint, { address: endpoint }]));
  let found: ReadonlyMap<string, HashResult> | undefined;
  try {
    await eventually("all members are hashed", async () => {
      found = await members.hashAll("comparison", endpoints);
      return found !== undefined;
    });
  } finally {
    members.close();
  }
  return [...(found?.values() ?? [])];
}

async function expectSame(testMembers: readonly TestMember[]): Promise<void> {
  const found = await hashesOf(testMembers);
  assert.match(found[0]?.hash ?? "", /^\d+\/\d+$/);
  assert.deepEqual(found, Array(testMembers.length).fill(found[0]));
}

for (const tool of isFull ? ["etcd-3.5", "etcd", "etcd-3.7"] : ["etcd-3.5"]) {
  test(`an etcdlike learner has the same KV hash as ${tool} members, both under load and after a compaction`, {
    timeout,
  }, async (t) => {
    const cluster = await TestCluster.start(t, { kinds: ["etcd", "etcd"], tool });
    const via = cluster.member(0);
    const load = new ClusterLoad(cluster);
    load.start();
    const learner = await cluster.join("etcdlike", via, { isLearner: true });
    await load.waitForWrites();
    await expectSame(cluster.running);
    await load.stop();
    await succeed(via.client, "Compact", { revision: await put(via.client, "last", "1"), physical: true });
    await expectSame(cluster.running);
    await assert.rejects(succeed(learner.client, "HashKV", {}), /not supported for learner/);
  });
}

test("the hash comparison detects different values and a missing last revision", { timeout }, async (t) => {
  const one = (await TestCluster.start(t, { kinds: ["etcd"] })).member(0);
  const other = (await TestCluster.start(t, { kinds: ["etcdlike"] })).member(0);
  await put(one.client, "key", "one");
  assert.deepEqual((await hashesOf([one, other]))[1], {
    error: "it lacks revisions that another member has",
  });
  await put(other.client, "key", "other");
  assert.equal(new Set((await hashesOf([one, other])).flatMap(({ hash }) => hash ?? [])).size, 2);
});

test("the operator can change the membership under --membership-manager, while other clients are rejected", {
  timeout,
}, async (t) => {
  const cluster = await TestCluster.start(t, {
    kinds: ["etcdlike"],
    flags: ["--membership-manager=the operator"],
  });
  const { client, endpoint } = cluster.member(0);
  const members = new GrpcMembers();
  t.after(() => members.close());
  const at = { address: endpoint };
  const learnerId = async () =>
    (await members.probeMember(at)).memberList?.members.find(({ isLearner }) => isLearner)?.id;
  await members.addLearner(at, `http://127.0.0.1:${await freePort()}`);
  const id = (await learnerId()) ?? "";
  await assert.rejects(
    succeed(client, "MemberRemove", { ID: BigInt(`0x${id}`).toString() }),
    /managed by the operator/,
  );
  await assert.rejects(members.promote(at, id), /in sync with leader/);
  await members.remove(at, id);
  assert.equal(await learnerId(), undefined);
});
