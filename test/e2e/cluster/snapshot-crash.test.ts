// A member that fell far behind gets the leader's store. Its process ends at three steps of the installation, and comes
// back with either store.
import assert from "node:assert/strict";
import { test } from "node:test";
import { must } from "../../../node/lib/assert.ts";
import { expectAgreement, TestCluster } from "../support/clusters.ts";
import { put } from "../support/kv.ts";

/** The first two leave the member as it was. With the third, its log is the new one already. */
const points = ["raftBeforeSaveSnap", "raftBeforeWALSaveSnaphot", "applyBeforeOpenSnapshot"] as const;
const timeout = 300_000;

test("a member that ends while it installs the leader's store comes back and catches up", {
  timeout,
}, async (t) => {
  const cluster = await TestCluster.start(t, {
    kinds: ["etcdlike", "etcdlike", "etcdlike"],
    flags: ["--snapshot-count", "10", "--snapshot-catchup-entries", "1"],
  });
  const follower = must((await cluster.followers())[0], "two members follow");
  await follower.kill();
  const { client } = await cluster.leader();
  for (let i = 0; i < 40; i++) await put(client, `key/${i % 7}`, String(i));
  for (const point of points) {
    process.env["GOFAIL_FAILPOINTS"] = `${point}=panic`;
    const log = await follower.logOfFailedStart();
    delete process.env["GOFAIL_FAILPOINTS"];
    assert.match(log, new RegExp(`panic: failpoint panic: ${point}`));
  }
  await follower.start();
  await expectAgreement(cluster);
});
