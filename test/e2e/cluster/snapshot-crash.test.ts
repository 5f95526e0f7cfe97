// A lagging member receives a snapshot from the leader. It crashes at three steps of the installation, and must restart
// with either the old or the new store.
import assert from "node:assert/strict";
import { test } from "node:test";
import { must } from "../../../node/lib/assert.ts";
import { expectAgreement, TestCluster } from "../support/clusters.ts";
import { put } from "../support/kv.ts";

/** The first two failpoints leave the member unchanged. At the third, the WAL already records the new snapshot. */
const points = ["raftBeforeSaveSnap", "raftBeforeWALSaveSnaphot", "applyBeforeOpenSnapshot"] as const;
const timeout = 300_000;

test("a member that crashes while installing the leader's snapshot restarts and catches up", {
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
