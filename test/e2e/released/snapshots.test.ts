// A member of the last release exchanges snapshots with this version in both directions.

import assert from "node:assert/strict";
import { test } from "node:test";
import { releasedProgram } from "../../tools/released.ts";
import { expectAgreement, TestCluster } from "../support/clusters.ts";
import { put } from "../support/kv.ts";

test("a member of the last release and a member of this version each catch up from the other's snapshot", {
  timeout: 600_000,
}, async (t) => {
  const cluster = await TestCluster.start(t, {
    kinds: ["etcdlike", "etcdlike", "etcdlike"],
    program: await releasedProgram(),
    flags: ["--snapshot-count=50", "--snapshot-catchup-entries=10"],
  });
  const [released, current] = [cluster.member(0), cluster.member(1)];
  current.program = undefined;
  for (const [leader, follower] of [
    [released, current],
    [current, released],
  ] as const) {
    await cluster.moveLeader(leader);
    await follower.stop();
    for (let i = 0; i < 200; i++) await put(leader.client, `missed ${i % 50}`, String(i));
    await follower.start();
    await expectAgreement(cluster);
    assert.match(await follower.log(), /received and saved database snapshot/);
  }
});
