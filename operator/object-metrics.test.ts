import assert from "node:assert/strict";
import { test } from "node:test";
import { Registry } from "prom-client";
import { decide } from "./clusters/decide/decide.ts";
import { observationOf } from "./clusters/decide/testing/situation.ts";
import { statusWhileTooOld } from "./clusters/too-old.ts";
import type { Schedule, Snapshot } from "./model/snapshot-objects.ts";
import { registerClusterMetrics, registerSnapshotMetrics } from "./object-metrics.ts";

async function shown(registry: Registry): Promise<readonly string[]> {
  return (await registry.metrics()).split("\n").filter((line) => line !== "" && !line.startsWith("#"));
}

test("exports a cluster's conditions as metrics with a reason label", async () => {
  const observation = observationOf({ unreachable: ["c-1", "c-2"], hasQuorum: false });
  const { status } = decide(observation);
  const registry = new Registry();
  const cluster = { ...observation.cluster, status };
  let clusters = [cluster];
  registerClusterMetrics(registry, () => clusters);
  const lines = await shown(registry);
  const labels = 'namespace="default",cluster="c"';
  for (const line of [
    `etcdlike_cluster_desired_members{${labels}} 3`,
    `etcdlike_cluster_condition{${labels},condition="Available",reason="QuorumLost"} 0`,
    `etcdlike_cluster_condition{${labels},condition="StorageReady",reason="Sized"} 1`,
  ]) {
    assert.ok(lines.includes(line), line);
  }
  clusters = [];
  assert.deepEqual(await shown(registry), [], "one that is gone takes its series along");
});

test("a cluster that is left alone exports no number of healthy members", async () => {
  const observation = observationOf({});
  const cluster = { ...observation.cluster, status: decide(observation).status };
  const status = statusWhileTooOld(cluster, { reason: "MemberTooOld", message: "upgrade" }, 0);
  const registry = new Registry();
  registerClusterMetrics(registry, () => [{ ...cluster, status }]);
  const names = new Set((await shown(registry)).map((line) => line.split("{")[0]));
  assert.deepEqual([...names], ["etcdlike_cluster_desired_members", "etcdlike_cluster_condition"]);
});

test("a snapshot schedule that has never succeeded exports 0 as its last success timestamp", async () => {
  const registry = new Registry();
  const spec = { clusterRef: { name: "c" } };
  const schedule = {
    metadata: { namespace: "a", name: "daily" },
    spec,
    status: { lastScheduleTime: "1970-01-01T00:00:07Z" },
  } as Schedule;
  const snapshot = {
    metadata: { namespace: "a", name: "s" },
    spec,
    status: { conditions: [{ type: "Verified", status: "False" }] },
  } as unknown as Snapshot;
  registerSnapshotMetrics(
    registry,
    () => [schedule],
    () => [snapshot],
  );
  assert.deepEqual(await shown(registry), [
    'etcdlike_snapshot_schedule_last_run_timestamp_seconds{namespace="a",schedule="daily",cluster="c"} 7',
    'etcdlike_snapshot_schedule_last_success_timestamp_seconds{namespace="a",schedule="daily",cluster="c"} 0',
    'etcdlike_snapshot_refuted{namespace="a",snapshot="s",cluster="c"} 1',
  ]);
});
