// A cluster of the last release is upgraded member by member under load, and rolled back the same way.

import { test } from "node:test";
import { releasedProgram } from "../../tools/released.ts";
import { ClusterLoad } from "../support/cluster-load.ts";
import { expectAgreement, TestCluster } from "../support/clusters.ts";

test("three members of the last release are upgraded and rolled back, and keep every write", {
  timeout: 600_000,
}, async (t) => {
  const released = await releasedProgram();
  const cluster = await TestCluster.start(t, {
    kinds: ["etcdlike", "etcdlike", "etcdlike"],
    program: released,
    flags: ["--snapshot-count=200"],
  });
  const load = new ClusterLoad(cluster);
  load.start();
  await load.waitForWrites();
  for (const program of [undefined, released]) {
    for (const member of cluster.members) {
      // An upgrade must work after a crash. A rollback requires a clean shutdown.
      await (program === undefined ? member.kill() : member.stop());
      member.program = program;
      await member.start();
      await cluster.moveLeader(member);
      await load.waitForWrites();
    }
  }
  await load.stop();
  await load.expectNoLostWrites();
  await expectAgreement(cluster);
});
