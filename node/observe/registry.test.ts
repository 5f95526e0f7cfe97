import assert from "node:assert/strict";
import { test } from "node:test";
import { nodeId } from "../lib/ids.ts";
import { methods } from "../wire/services.ts";
import { createMetrics } from "./registry.ts";
import type { StatusReading } from "./status.ts";

const reading: StatusReading = {
  memberId: nodeId(0x628170c800dbceen),
  memberIds: [nodeId(0x628170c800dbceen), nodeId(0xb2n)],
  removedIds: [nodeId(0xc3n)],
  alarms: [],
  serverVersion: "3.6.14",
  clusterVersion: "3.6",
  hasLeader: true,
  isLeader: false,
  isLearner: false,
  isInstalling: false,
  isDefragmenting: false,
  stalls: [],

  committedIndex: 12,
  appliedIndex: 11,
  lastLogEntry: { term: 3, index: 14 },
  pendingProposals: 1,
  quotaBackendBytes: 2_147_483_648,
  dbSizeBytes: 20_480,
  dbSizeInUseBytes: 16_384,
  openReadTransactions: 0,
  currentRevision: 7,
  compactRevision: -1,
  keyCount: 5,
  watchStreams: 0,
  watchers: 0,
  slowWatchers: 0,
  pendingEvents: 0,
  authRevision: 1,
  storeCheck: { endedUnixMs: 0, tookMs: 0 },
};

test("a histogram has etcd's buckets, with cumulative counts", async () => {
  const metrics = createMetrics({ isExtensive: false, features: [] });
  metrics.core.walFsyncSeconds.observe(0.003);
  metrics.core.walFsyncSeconds.observe(0.004);
  metrics.core.walFsyncSeconds.observe(100);
  const lines = (await metrics.scrape())
    .split("\n")
    .filter((line) => line.startsWith("etcd_disk_wal_fsync_duration_seconds"));
  const name = "etcd_disk_wal_fsync_duration_seconds";
  assert.equal(lines.length, 14 + 3);
  assert.deepEqual(lines.slice(0, 4), [
    `${name}_bucket{le="0.001"} 0`,
    `${name}_bucket{le="0.002"} 0`,
    `${name}_bucket{le="0.004"} 2`,
    `${name}_bucket{le="0.008"} 2`,
  ]);
  assert.deepEqual(lines.slice(-4), [
    `${name}_bucket{le="8.192"} 2`,
    `${name}_bucket{le="+Inf"} 3`,
    `${name}_sum 100.007`,
    `${name}_count 3`,
  ]);
});

test("formats bucket bounds as Go does", async () => {
  const text = await createMetrics({ isExtensive: false, features: [] }).scrape();
  assert.match(text, /^etcd_debugging_lease_ttl_total_bucket\{le="1\.048576e\+06"\} 0$/m);
  assert.match(text, /^etcd_server_range_duration_seconds_bucket\{success="true",le="52\.4288"\} 0$/m);
});

test("writes labels in the same order as etcd, since users match on whole lines", async () => {
  const metrics = createMetrics({
    isExtensive: true,
    features: [{ name: "LeaseCheckpoint", stage: "ALPHA", isOn: true }],
  });
  metrics.attachStatus(() => reading);
  metrics.attachPeers(reading.memberId);
  metrics.grpc.clientRequest("unary", "3.6");
  metrics.health.check("readyz", "data_corruption", true);
  const lines = (await metrics.scrape())
    .split("\n")
    // Node's own metrics have no counterpart in etcd.
    .filter((line) => line.includes('",') && !line.startsWith("nodejs_"));
  assert.ok(lines.length > 500);
  for (const line of lines) {
    const names = [...line.matchAll(/[{,](\w+)="/g)].map(([, name]) => name);
    const own = names.filter((name) => name !== "le" && name !== "quantile");
    assert.deepEqual(names.slice(0, own.length), own.toSorted(), line);
  }
});

test("reads the member's status once per scrape", async () => {
  const metrics = createMetrics({
    isExtensive: false,
    features: [{ name: "LeaseCheckpoint", stage: "ALPHA", isOn: true }],
  });
  let readings = 0;
  metrics.attachStatus(() => {
    readings += 1;
    return { ...reading, appliedIndex: 10 + readings };
  });
  const first = await metrics.scrape();
  const second = await metrics.scrape();
  assert.equal(readings, 2);
  assert.match(first, /^# TYPE etcd_server_proposals_applied_total gauge$/m);
  assert.match(first, /^etcd_server_proposals_applied_total 11$/m);
  assert.match(second, /^etcd_server_proposals_applied_total 12$/m);
  assert.match(first, /^etcdlike_raft_last_log_term 3$/m);
  assert.match(first, /^etcdlike_raft_last_log_index 14$/m);
  assert.match(first, /^etcd_server_id\{server_id="628170c800dbcee"\} 1$/m);
  assert.match(first, /^etcd_cluster_version\{cluster_version="3\.6"\} 1$/m);
  assert.match(first, /^etcd_server_feature_enabled\{name="LeaseCheckpoint",stage="ALPHA"\} 1$/m);
  assert.match(first, /^process_resident_memory_bytes [1-9]\d*$/m);
});

test("every instrumented gRPC method has a series for each status code, and has a duration histogram only with --metrics=extensive", async () => {
  const count = (text: string, start: string): number =>
    text.split("\n").filter((line) => line.startsWith(start)).length;
  const measured = methods.filter(({ service }) => !/Lock|Election|Archive|Usage/.test(service)).length;
  const basic = await createMetrics({ isExtensive: false, features: [] }).scrape();
  assert.equal(count(basic, "grpc_server_handled_total{"), measured * 17);
  assert.equal(count(basic, "grpc_server_handling_seconds"), 0);
  const extensive = await createMetrics({ isExtensive: true, features: [] }).scrape();
  assert.equal(count(extensive, "grpc_server_handling_seconds_count"), measured);
});

test("limits the number of series for client versions", async () => {
  const metrics = createMetrics({ isExtensive: false, features: [] });
  for (let i = 0; i < 1000; i++) metrics.grpc.clientRequest("unary", `made up ${i}`);
  const lines = (await metrics.scrape())
    .split("\n")
    .filter((line) => line.startsWith("etcd_server_client_requests_total{"));
  assert.equal(lines.length, 101);
  assert.ok(
    lines.includes('etcd_server_client_requests_total{client_api_version="unknown",type="unary"} 900'),
  );
});

test("a removed member and a disarmed alarm keep their series, with the value 0", async () => {
  const metrics = createMetrics({ isExtensive: false, features: [] });
  let { alarms } = reading;
  metrics.attachStatus(() => ({ ...reading, alarms }));
  const samplesOf = async (name: string) =>
    (await metrics.scrape()).split("\n").filter((line) => line.startsWith(`${name}{`));
  const local = 'Local="628170c800dbcee"';
  assert.deepEqual(await samplesOf("etcd_network_known_peers"), [
    `etcd_network_known_peers{${local},Remote="628170c800dbcee"} 1`,
    `etcd_network_known_peers{${local},Remote="b2"} 1`,
    `etcd_network_known_peers{${local},Remote="c3"} 0`,
  ]);
  const name = "etcd_debugging_server_alarms";
  assert.deepEqual(await samplesOf(name), []);
  alarms = [{ memberId: nodeId(0xb2n), alarm: "NOSPACE" }];
  assert.deepEqual(await samplesOf(name), [`${name}{server_id="b2",alarm_type="NOSPACE"} 1`]);
  alarms = [];
  assert.deepEqual(await samplesOf(name), [`${name}{server_id="b2",alarm_type="NOSPACE"} 0`]);
});

test("the event loop's lag is that of a 10 ms timer since the last scrape", async () => {
  const metrics = createMetrics({ isExtensive: false, features: [] });
  const lagsMs = async (...names: readonly string[]) => {
    const text = await metrics.scrape();
    return names.map((name) =>
      Math.round(
        1000 * Number(new RegExp(`^nodejs_eventloop_lag_${name}_seconds (.*)`, "m").exec(text)?.[1]),
      ),
    );
  };
  for (const ms of [0, 0, 0, 500]) metrics.observeLag(ms);
  assert.deepEqual(await lagsMs("min", "p50", "mean", "p99", "max"), [10, 10, 135, 510, 510]);
  assert.deepEqual(await lagsMs("min", "mean", "max"), [0, 0, 0]);
});
