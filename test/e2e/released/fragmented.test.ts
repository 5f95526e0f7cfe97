// This version and the last release take turns on stores with a long free list, and send each other their pages.

import assert from "node:assert/strict";
import { test } from "node:test";
import { SeededRandom } from "../../../node/lib/random.ts";
import { assertPagesAccounted } from "../../../node/storage/lmdb/testing/page-accounts.ts";
import { dataFileOf } from "../../tools/data-file.ts";
import { releasedProgram } from "../../tools/released.ts";
import { ClusterLoad } from "../support/cluster-load.ts";
import { expectAgreement, TestCluster } from "../support/clusters.ts";
import { hashKv, put, revisionOf, succeed } from "../support/kv.ts";

test("fragmented stores of the last release keep their hashes through an upgrade, a rollback and a second upgrade, with kills", {
  timeout: 900_000,
}, async (t) => {
  const released = await releasedProgram();
  const flags = ["--snapshot-count=50", "--snapshot-catchup-entries=10"];
  const cluster = await TestCluster.start(t, {
    kinds: ["etcdlike", "etcdlike", "etcdlike"],
    program: released,
    flags,
  });
  const random = new SeededRandom(1);
  const [first, last] = [cluster.member(0), cluster.member(2)];
  for (const [round, program] of [undefined, released, undefined].entries()) {
    // A member that sent a snapshot in the previous round retains its log for 30 s, and would send entries instead.
    await first.stop();
    await first.start();
    // The last member misses this, and gets the fragmented pages from the other version.
    await cluster.moveLeader(first);
    await last.kill();
    for (let i = 0; i < 400; i++) {
      const bytes = i % 101 === 0 ? 1_500_000 : random.below(40_000);
      await put(first.client, `${i % 2 === 0 ? "a" : "b"}/${round}/${i}`, new Uint8Array(bytes).fill(i));
    }
    const deleted = revisionOf(await succeed(first.client, "DeleteRange", { key: "a/", range_end: "a0" }));
    await succeed(first.client, "Compact", { revision: deleted, physical: true });
    const revision = await put(first.client, "after the compaction", "");
    const hash = await hashKv(first.client, revision);
    last.program = program;
    await last.start();
    await expectAgreement(cluster);
    assert.match(await last.log(), /received and saved database snapshot/);
    const load = new ClusterLoad(cluster);
    load.start();
    for (const member of cluster.members.slice(0, 2)) {
      await load.waitForWrites();
      await member.kill();
      assertPagesAccounted(dataFileOf(member));
      member.program = program;
      await member.start();
    }
    await load.waitForWrites();
    await load.stop();
    await load.expectNoLostWrites();
    await expectAgreement(cluster);
    for (const { client } of cluster.members) assert.equal(await hashKv(client, revision), hash);
    // The next round's writers use the same keys.
    await succeed(first.client, "DeleteRange", { key: "load/", range_end: "load0" });
  }
  for (const member of cluster.members) {
    await member.kill();
    assertPagesAccounted(dataFileOf(member));
  }
});
