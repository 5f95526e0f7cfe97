// The workload that etcd and etcdlike run before their metrics are compared. It exercises everything that etcd counts.

import { setTimeout as delay } from "node:timers/promises";
import { eventually } from "../../../node/lib/testing/eventually.ts";
import type { InputMessage } from "../../conformance/messages.ts";
import { etcdctl } from "../../tools/etcdctl.ts";
import type { TestCluster, TestMember } from "../support/clusters.ts";
import { put, revisionOf, succeed } from "../support/kv.ts";

export const workFlags = [
  "--metrics=extensive",
  "--snapshot-count=10",
  "--snapshot-catchup-entries=1",
  "--warning-apply-duration=1s",
];

const streamTimeoutMs = 30_000;

/** Sends every kind of request that a single member serves. Leaves one watch open. */
export async function runSingleMemberWorkload(member: TestMember): Promise<void> {
  const { client } = member;
  const call = (method: string, request: InputMessage) => succeed(client, method, request);
  for (let i = 0; i < 40; i++) await put(client, `key ${i % 20}`, "value");
  const watch = client.watch();
  watch.send({ create_request: { key: "key", range_end: "kez", start_revision: 2 } });
  await watch.until((received) => received.length > 1, streamTimeoutMs);
  await call("Range", { key: "key 1" });
  await call("Range", { key: "key", range_end: "kez", serializable: true });
  await client.call("Range", { key: "key 1", revision: 1_000_000 });
  const range = { request_range: { key: "key 1" } };
  await call("Txn", { success: [range] });
  await call("Txn", { success: [range, { request_put: { key: "key 1", value: "2" } }] });
  await call("DeleteRange", { key: "key 2" });
  await client.call("Put", { key: "key 3", ignore_value: true, value: "" });
  await client.call("Put", { key: "none", ignore_value: true });

  await call("LeaseGrant", { ID: 7, TTL: 100 });
  await call("Put", { key: "held", value: "1", lease: 7 });
  const renewal = client.keepAlive();
  renewal.send({ ID: 7 });
  await renewal.until((received) => received.length > 0, streamTimeoutMs);
  renewal.cancel();
  await call("LeaseTimeToLive", { ID: 7, keys: true });
  await call("LeaseLeases", {});
  await call("LeaseRevoke", { ID: 7 });
  await call("LeaseGrant", { ID: 8, TTL: 1 });
  await eventually("the lease expires", async () => {
    const { leases = [] } = await call("LeaseLeases", {});
    return (leases as readonly unknown[]).length === 0;
  });

  const revision = revisionOf(await call("Range", { key: "key 1" }));
  await call("Compact", { revision: revision - 2, physical: true });
  await client.call("Range", { key: "key 1", revision: 1 });
  await call("HashKV", {});
  await call("Hash", {});
  await call("Status", {});
  await call("UserAdd", { name: "somebody", options: { no_password: true } });
  await etcdctl(member, "snapshot", "save", `${member.dataDir}/../${member.name}-snapshot`);
  await call("Defragment", {});
  const url = `http://${member.endpoint}`;
  await fetch(`${url}/v3/kv/range`, { method: "POST", body: '{"key":"YQ=="}' });
  for (const path of ["health", "livez", "readyz"]) await fetch(`${url}/${path}`);
}

/** Adds a learner, which receives a snapshot and is promoted. Then pauses the leader briefly and raises an alarm. */
export async function runClusterWorkload(cluster: TestCluster, leader: TestMember): Promise<void> {
  const follower = await cluster.join(leader.kind, leader, { isLearner: true });
  await cluster.promote(follower, leader);
  await put(follower.client, "key 1", "of the follower");
  process.kill(leader.process.pid, "SIGSTOP");
  await delay(300);
  process.kill(leader.process.pid, "SIGCONT");
  await put(leader.client, "key 1", "held up");
  await succeed(leader.client, "Alarm", { action: 1, memberID: 1, alarm: 1 });
  await fetch(`http://${leader.endpoint}/health`);
}
