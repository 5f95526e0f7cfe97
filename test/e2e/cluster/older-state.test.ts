// A voter whose volume was rolled back (from a copy or a disk snapshot) has lost entries that it acknowledged. It must
// not count toward the quorum for those entries again.
import assert from "node:assert/strict";
import { cp, rm } from "node:fs/promises";
import { test } from "node:test";
import { scratchDir } from "../../../node/lib/testing/scratch.ts";
import type { MemberKind } from "../../tools/member.ts";
import { TestCluster } from "../support/clusters.ts";
import { keyValue, put } from "../support/kv.ts";

const timeout = 180_000;

for (const leaderKind of ["etcdlike", "etcd"] as const satisfies readonly MemberKind[]) {
  test(`a voter restored to an older state exits with DATA_LOST under an ${leaderKind} leader`, {
    timeout,
  }, async (t) => {
    const cluster = await TestCluster.start(t, { kinds: [leaderKind, leaderKind, "etcdlike"] });
    const voter = cluster.member(2);
    if ((await cluster.leader()) === voter) await cluster.moveLeader(cluster.member(0));
    const leader = await cluster.leader();
    await put(leader.client, "before", "1");
    await voter.stop();
    const copy = `${scratchDir(t)}/copy`;
    await cp(voter.dataDir, copy, { recursive: true });
    await voter.start();
    for (let i = 0; i < 20; i++) await put(voter.client, `after/${i}`, "1");

    await voter.stop();
    await rm(voter.dataDir, { recursive: true });
    await cp(copy, voter.dataDir, { recursive: true });
    // The voter may become ready first: it trusts only the leader's messages on a Raft stream, not pipeline POSTs.
    assert.match(await voter.logOfFailedStart(), /"reason":"DATA_LOST"/);
    assert.equal(await keyValue(leader.client, "after/19"), "1");
  });
}
