// Mixed clusters of etcdlike and etcd members. The etcd members run with all internal checks (ETCD_VERIFY=all).
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import type { MemberKind } from "../../tools/member.ts";
import { ClusterLoad } from "../support/cluster-load.ts";
import { expectAgreement, expectNoPanic, TestCluster } from "../support/clusters.ts";
import { keyValue, put } from "../support/kv.ts";

const timeout = 300_000;

/** Makes every member leader once under load, then checks that no acknowledged write is lost and all members agree. */
async function leadInTurn(t: TestContext, cluster: TestCluster): Promise<void> {
  const load = new ClusterLoad(cluster);
  load.start();
  for (const member of [...cluster.running, cluster.running[0]]) {
    assert.ok(member !== undefined);
    await cluster.moveLeader(member);
    assert.equal(await cluster.leader(), member, `${member.kind} ${member.name} leads`);
    await put(member.client, `led by ${member.name}`, "1");
    await load.waitForWrites();
  }
  await load.stop();
  await load.expectNoLostWrites();
  t.diagnostic(load.summary());
  await expectAgreement(cluster);
  await expectNoPanic(cluster);
}

for (const kinds of [
  ["etcd", "etcd", "etcdlike"],
  ["etcdlike", "etcdlike", "etcd"],
] as const satisfies readonly MemberKind[][])
  test(`${kinds.join(", ")} form a static cluster, and each becomes leader in turn under load`, {
    timeout,
  }, async (t) => {
    const cluster = await TestCluster.start(t, { kinds });
    await leadInTurn(t, cluster);
  });

test("an etcdlike learner joins two etcd members, is promoted, and becomes leader", {
  timeout,
}, async (t) => {
  const cluster = await TestCluster.start(t, { kinds: ["etcd", "etcd"] });
  const via = cluster.member(0);
  for (let i = 0; i < 200; i++) await put(via.client, `before ${i}`, "value");
  const ours = await cluster.join("etcdlike", via, { isLearner: true });
  await cluster.promote(ours, via);
  assert.equal(await keyValue(ours.client, "before 199"), "value");
  await leadInTurn(t, cluster);
});

test("one etcd member joins two etcdlike members as a voter, and another joins as a learner", {
  timeout,
}, async (t) => {
  const cluster = await TestCluster.start(t, { kinds: ["etcdlike", "etcdlike"] });
  const via = cluster.member(0);
  for (let i = 0; i < 200; i++) await put(via.client, `before ${i}`, "value");
  const voter = await cluster.join("etcd", via);
  assert.equal(await keyValue(voter.client, "before 199"), "value");
  const learner = await cluster.join("etcd", voter, { isLearner: true });
  await cluster.promote(learner, via);
  await leadInTurn(t, cluster);
  // Remove the promoted member again, through an etcd member.
  await learner.stop();
  await cluster.remove(learner, voter);
  await put(via.client, "after", "value");
  await expectAgreement(cluster);
});
