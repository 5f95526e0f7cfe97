// --force-new-cluster recovers a cluster from one member's data directory after the other members are permanently lost.

import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { eventually } from "../../../node/lib/testing/eventually.ts";
import { etcdctl } from "../../tools/etcdctl.ts";
import type { MemberKind } from "../../tools/member.ts";
import { freePort } from "../../tools/ports.ts";
import { membersOf, TestCluster } from "../support/clusters.ts";
import { hashKv, keyValue, put, revisionOf, succeed } from "../support/kv.ts";

const timeout = 300_000;

for (const kind of ["etcdlike", "etcd"] as const satisfies readonly MemberKind[])
  test(`--force-new-cluster recovers one of three ${kind} voters despite a learner and an uncommitted membership change`, {
    timeout,
  }, async (t) => {
    const flags = ["--snapshot-count", "10"];
    const cluster = await TestCluster.start(t, { kinds: [kind, kind, kind], flags });
    const survivor = cluster.member(0);
    const learner = await cluster.join(kind, survivor, { isLearner: true });
    const before = await membersOf(survivor.client);
    assert.equal(before.length, 4);
    await cluster.moveLeader(survivor);
    // More writes than --snapshot-count, so that there is a snapshot just before the end of the log.
    for (let i = 0; i < 25; i++) await put(survivor.client, `key${i}`, "value");
    const revision = await put(survivor.client, "last", "acknowledged");
    const hash = await hashKv(survivor.client, revision);

    for (const member of [cluster.member(1), cluster.member(2), learner]) await member.kill();
    // The survivor remains leader until it notices the loss, so it appends a change that no other member will receive.
    const add = ["member", "add", "never", "--peer-urls", `http://127.0.0.1:${await freePort()}`];
    await assert.rejects(etcdctl(survivor, ...add, "--command-timeout=3s"));
    const write = await survivor.client.call("Put", { key: "never", value: "committed" });
    assert.equal(write.ok, false);
    await survivor.kill();

    await survivor.start("new", { kind: "etcdlike", flags: ["--force-new-cluster"] });
    const members = await membersOf(survivor.client);
    assert.deepEqual(
      members.map(({ name, isLearner }) => ({ name, isLearner })),
      [{ name: "m0", isLearner: false }],
    );
    assert.ok(before.some(({ hexId }) => hexId === members[0]?.hexId));
    assert.equal(await keyValue(survivor.client, "last"), "acknowledged");
    assert.equal(await keyValue(survivor.client, "never"), undefined);
    assert.equal(await hashKv(survivor.client, revision), hash);
    await put(survivor.client, "after", "1");
    await survivor.kill();

    // Restarts with and without the flag keep the single-member cluster, which can then grow again.
    for (const again of [[], ["--force-new-cluster"]]) {
      await survivor.start("new", { kind: "etcdlike", flags: again });
      assert.equal((await membersOf(survivor.client)).length, 1);
      assert.equal(await keyValue(survivor.client, "after"), "1");
      if (again.length === 0) await survivor.kill();
    }
    for (const member of cluster.members.slice(1)) member.forget();
    cluster.members.length = 1;
    const joined = await cluster.join("etcdlike", survivor);
    await eventually(
      "the new member has caught up",
      async () => (await keyValue(joined.client, "after")) === "1",
    );
  });

test("--force-new-cluster turns a surviving learner into the voter of the new cluster", {
  timeout,
}, async (t) => {
  const cluster = await TestCluster.start(t, { kinds: ["etcdlike"] });
  const voter = cluster.member(0);
  const learner = await cluster.join("etcdlike", voter, { isLearner: true });
  await put(voter.client, "key", "value");
  await eventually("the learner has the key", async () => {
    const { client } = learner;
    const outcome = await client.call("Range", { key: "key", serializable: true });
    return outcome.ok && outcome.response["count"] !== undefined;
  });
  await voter.kill();
  // The manual's procedure. After a kill, the put's commit index might not be in the WAL yet.
  await learner.stop();
  await learner.start("existing", { flags: ["--force-new-cluster"] });
  const members = await membersOf(learner.client);
  assert.deepEqual(
    members.map(({ isLearner }) => isLearner),
    [false],
  );
  assert.equal(await keyValue(learner.client, "key"), "value");
  await put(learner.client, "key", "goes on");
});

test("--force-new-cluster keeps a burst of acknowledged writes whose commit index was not in the WAL at the kill", {
  timeout,
}, async (t) => {
  // Without backend commits, only a further entry would bring the commit index into the WAL.
  const flags = ["--backend-batch-interval", "1h"];
  const cluster = await TestCluster.start(t, { kinds: ["etcdlike", "etcdlike", "etcdlike"], flags });
  const { client } = await cluster.leader();
  const revisions = await Promise.all(Array.from({ length: 100 }, (_, i) => put(client, `key${i}`, "value")));
  const { raftIndex } = await succeed(client, "Status", {});
  for (const { dataDir } of cluster.members)
    await eventually("member/commit has the last entry", async () => {
      const hint = await readFile(join(dataDir, "member", "commit"), "utf8").catch(() => "");
      return hint.endsWith(`0${raftIndex}\n`);
    });
  await Promise.all(cluster.members.map((member) => member.kill()));

  for (const survivor of cluster.members) {
    await survivor.start("new", { flags: ["--force-new-cluster"] });
    const found = await succeed(survivor.client, "Range", { key: "key", range_end: "kez", count_only: true });
    assert.deepEqual([found["count"], revisionOf(found)], [100n, Math.max(...revisions)]);
    await survivor.kill();
  }
});
