// `--compact-near-quota` on followers of an etcd with a larger quota, which gives out no permits to defragment.

import assert from "node:assert/strict";
import { test } from "node:test";
import { eventually } from "../../../node/lib/testing/eventually.ts";
import { etcdctl } from "../../tools/etcdctl.ts";
import { TestCluster } from "../support/clusters.ts";

const flags = [`--quota-backend-bytes=${4 * 1024 * 1024}`, "--compact-near-quota"];
const value = new Uint8Array(900);

test("a follower of etcd that only a defragmentation would help raises NOSPACE, and recovers when it leads", {
  timeout: 240_000,
}, async (t) => {
  // A long election timeout keeps etcd the leader on a busy machine.
  const cluster = await TestCluster.start(t, {
    kinds: ["etcd", "etcdlike"],
    flags: ["--election-timeout=2000"],
  });
  const [leader, follower] = [cluster.member(0), cluster.member(1)];
  await follower.stop();
  await follower.start("new", { flags });
  await cluster.moveLeader(leader);

  // Compactions leave every page partly empty, because one put in four creates a key.
  const write = (i: number) => {
    const keys = Array.from({ length: 96 }, (_, j) => (j % 4 === 0 ? `cold/${i}/${j}` : `hot/${j}`));
    return follower.client.call("Txn", { success: keys.map((key) => ({ request_put: { key, value } })) });
  };
  let error: string | undefined;
  for (let i = 0; i < 100 && error === undefined; i++) {
    const outcome = await write(i);
    if (!outcome.ok) error = outcome.text;
  }
  assert.equal(error, "etcdserver: mvcc: database space exceeded");
  await eventually("the alarm", async () => (await etcdctl(leader, "alarm", "list")).includes("NOSPACE"));
  const health = async () => (await fetch(`http://${follower.endpoint}/health`)).json();
  await eventually("/health reports the alarm", async () =>
    /ALARM NOSPACE/.test(JSON.stringify(await health())),
  );
  assert.doesNotMatch(await follower.log(), /"defragmenting/);

  await cluster.moveLeader(follower);
  await eventually("a write succeeds", async () => (await write(0)).ok, 60_000);
});
