// Evaluates every alert on synthetic series with Prometheus' own rule engine. No alert fires for a healthy cluster.
// Each fault fires only its own alert, and only after the alert's pending period.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import {
  always,
  appears,
  becomes,
  before,
  ends,
  evaluate,
  grows,
  onsetSeconds,
  type Series,
  stepSeconds,
} from "./support/alerts.ts";

const rules = readFileSync(
  join(import.meta.dirname, "..", "..", "charts", "etcdlike", "files", "rules.yaml"),
  "utf8",
);

const firing = (series: Series, atSeconds: number) => evaluate(rules, series, atSeconds);

const day = 86_400;
const pods = ["c-0", "c-1", "c-2"];
const ofPod = (pod: string, more = "") => `{namespace="default",cluster="c",pod="${pod}"${more}}`;
const cluster = `namespace="default",cluster="c"`;
const operator = `namespace="etcdlike",pod="operator"`;
const condition = (type: string, reason: string) =>
  `etcdlike_cluster_condition{${cluster},condition="${type}",reason="${reason}"}`;
const schedule = `{${cluster},schedule="nightly"}`;
const put = 'grpc_type="unary",grpc_service="etcdserverpb.KV",grpc_method="Put"';
const syncs = (pod: string, le: string) =>
  `etcd_disk_wal_fsync_duration_seconds_bucket${ofPod(pod, `,le="${le}"`)}`;
const handled = (pod: string, code: string) =>
  `grpc_server_handled_total${ofPod(pod, `,${put},grpc_code="${code}"`)}`;
const puts = (pod: string, le: string) =>
  `grpc_server_handling_seconds_bucket${ofPod(pod, `,${put},le="${le}"`)}`;
const ranges = (pod: string, le: string) =>
  `etcd_server_range_duration_seconds_bucket${ofPod(pod, `,le="${le}"`)}`;
const prefixQuota = (kind: string) =>
  `etcdlike_prefix_quota_${kind}${ofPod("c-0", ',prefix="/a/",resource="keys"')}`;
const runs = (result: string) =>
  `controller_runtime_reconcile_total{${operator},controller="etcdlikecluster",result="${result}"}`;

const healthy: Series = {
  ...Object.fromEntries(
    pods.flatMap((pod) => [
      [`etcdlike_build_info${ofPod(pod)}`, always(1)],
      [`etcd_server_has_leader${ofPod(pod)}`, always(1)],
      [`etcd_mvcc_db_total_size_in_bytes${ofPod(pod)}`, always(1e6)],
      [`etcd_server_quota_backend_bytes${ofPod(pod)}`, always(2e9)],
      [`etcd_server_leader_changes_seen_total${ofPod(pod)}`, always(1)],
      [`etcd_server_proposals_failed_total${ofPod(pod)}`, always(0)],
      [syncs(pod, "0.128"), grows(100)],
      [syncs(pod, "1.024"), grows(100)],
      [syncs(pod, "+Inf"), grows(100)],
      [`etcdlike_settings_files_valid${ofPod(pod)}`, always(1)],
      [`etcdlike_audit_log_dropped_lines_total${ofPod(pod)}`, always(7)],
      [`etcdlike_write_stall_seconds${ofPod(pod, ',stage="wal"')}`, always(0)],
      [handled(pod, "OK"), grows(100)],
      [handled(pod, "Unavailable"), grows(1)],
      // A request that the client got wrong is no failure of the member.
      [handled(pod, "InvalidArgument"), grows(100)],
      ...["0.25", "1", "+Inf"].flatMap((le) => [
        [puts(pod, le), grows(100)],
        [ranges(pod, le), grows(100)],
      ]),
    ]),
  ),
  // This member keeps its history below the quota by itself, so its large file is no problem.
  [`etcd_mvcc_db_total_size_in_bytes${ofPod("c-1")}`]: always(1.9e9),
  [`etcd_mvcc_db_total_size_in_use_in_bytes${ofPod("c-1")}`]: always(1.5e9),
  [`etcdlike_near_quota_steps_total${ofPod("c-1")}`]: always(1),
  [prefixQuota("used")]: always(10),
  [prefixQuota("limit")]: always(100),
  [condition("Available", "QuorumHealthy")]: always(1),
  [condition("Degraded", "AllHealthy")]: always(0),
  [condition("Progressing", "Idle")]: always(0),
  [condition("StorageReady", "Sized")]: always(1),
  [`etcdlike_cluster_desired_members{${cluster}}`]: always(3),
  [`etcdlike_cluster_healthy_members{${cluster}}`]: always(3),
  [`etcdlike_operator_certificate_expiry_timestamp_seconds{${cluster},plane="peer"}`]: always(90 * day),
  [`leader_election_master_status{${operator}}`]: always(1),
  [`etcdlike_operator_watch_silence_seconds{${operator},kind="Pod"}`]: always(20),
  [runs("success")]: grows(10),
  [runs("error")]: always(1),
  [`etcdlike_snapshot_schedule_last_run_timestamp_seconds${schedule}`]: always(100),
  [`etcdlike_snapshot_schedule_last_success_timestamp_seconds${schedule}`]: always(100),
  [`etcdlike_snapshot_refuted{${cluster},snapshot="s"}`]: always(0),
  [`etcdlike_cluster_archive_lag_seconds{${cluster}}`]: always(30),
  [`etcdlike_cluster_archive_last_gap_timestamp_seconds{${cluster}}`]: always(-day),
  [`etcdlike_cluster_archive_last_damage_timestamp_seconds{${cluster}}`]: always(-day),
  [`etcdlike_cluster_archive_restorable{${cluster}}`]: always(1),
  [`etcdlike_cluster_archive_rehearsal_failed{${cluster}}`]: always(0),
  // The metrics of Kubernetes' own etcd must never fire these alerts.
  [`etcd_server_has_leader{namespace="kube-system",pod="etcd-host"}`]: always(0),
  [`etcd_mvcc_db_total_size_in_bytes{namespace="kube-system",pod="etcd-host"}`]: always(99),
  [`etcd_server_quota_backend_bytes{namespace="kube-system",pod="etcd-host"}`]: always(100),
  [`etcd_server_proposals_failed_total{namespace="kube-system",pod="etcd-host"}`]: grows(100),
  [`grpc_server_handled_total{namespace="kube-system",pod="etcd-host",${put},grpc_code="Unavailable"}`]:
    grows(100),
};

interface Fault {
  readonly alert: string;
  /** The seconds after the onset at which the alert does not fire yet, and at which it fires. */
  readonly silent: number;
  readonly fires: number;
  readonly series: Series;
  /** Text that the alert's annotations must contain. */
  readonly text: string;
}

const faults: readonly Fault[] = [
  {
    alert: "EtcdlikeQuorumLost",
    silent: 15,
    fires: 60,
    series: {
      [condition("Available", "QuorumHealthy")]: ends(1),
      [condition("Available", "QuorumLost")]: appears(0),
    },
    text: "default/c",
  },
  {
    alert: "EtcdlikeMemberWithoutLeader",
    silent: 45,
    fires: 75,
    series: { [`etcd_server_has_leader${ofPod("c-1")}`]: becomes(1, 0) },
    text: "default/c-1",
  },
  {
    alert: "EtcdlikeMembersMissing",
    silent: 885,
    fires: 930,
    series: { [`etcdlike_cluster_healthy_members{${cluster}}`]: becomes(3, 2) },
    text: "default/c",
  },
  {
    alert: "EtcdlikeAlarm",
    silent: 45,
    fires: 75,
    series: {
      [condition("Degraded", "AllHealthy")]: ends(0),
      [condition("Degraded", "AlarmNoSpace")]: appears(1),
    },
    text: "AlarmNoSpace",
  },
  {
    alert: "EtcdlikeDatabaseNearQuota",
    silent: 585,
    fires: 630,
    series: {
      [`etcd_mvcc_db_total_size_in_bytes${ofPod("c-2")}`]: becomes(1e6, 1.8e9),
    },
    text: "90%",
  },
  {
    alert: "EtcdlikePrefixNearQuota",
    silent: 285,
    fires: 330,
    series: {
      [prefixQuota("used")]: becomes(10, 95),
    },
    text: "95% of its keys",
  },
  {
    alert: "EtcdlikeSlowDisk",
    silent: 585,
    fires: 960,
    series: {
      [syncs("c-0", "0.128")]: grows(100, 90),
      [syncs("c-0", "1.024")]: grows(100, 100),
    },
    text: "default/c-0",
  },
  {
    alert: "EtcdlikeWritesStalled",
    silent: 45,
    fires: 90,
    series: { [`etcdlike_write_stall_seconds${ofPod("c-1", ',stage="wal"')}`]: becomes(0, 30) },
    text: "default/c-1",
  },
  {
    alert: "EtcdlikeLeaderChanges",
    silent: 285,
    fires: 600,
    series: { [`etcd_server_leader_changes_seen_total${ofPod("c-0")}`]: `1x${before} 2+1x10 12x2000` },
    text: "default/c-0",
  },
  {
    alert: "EtcdlikeProposalsFail",
    silent: 285,
    fires: 480,
    series: { [`etcd_server_proposals_failed_total${ofPod("c-0")}`]: grows(0, 15) },
    text: "default/c-0",
  },
  {
    alert: "EtcdlikeRequestsFail",
    silent: 585,
    fires: 780,
    series: { [handled("c-0", "Unavailable")]: grows(1, 50) },
    text: "default/c-0",
  },
  {
    alert: "EtcdlikeRequestsSlow",
    silent: 585,
    fires: 780,
    series: { [puts("c-0", "0.25")]: grows(100, 90) },
    text: "default/c-0",
  },
  {
    alert: "EtcdlikeSettingsInvalid",
    silent: 285,
    fires: 330,
    series: { [`etcdlike_settings_files_valid${ofPod("c-2")}`]: becomes(1, 0) },
    text: "default/c-2",
  },
  {
    alert: "EtcdlikeAuditLinesDropped",
    silent: -30,
    fires: 60,
    series: { [`etcdlike_audit_log_dropped_lines_total${ofPod("c-2")}`]: becomes(7, 8) },
    text: "default/c-2",
  },
  {
    alert: "EtcdlikeOperationStuck",
    silent: 585,
    fires: 630,
    series: {
      [condition("Progressing", "Idle")]: ends(0),
      [condition("Progressing", "Blocked")]: appears(0),
    },
    text: "Blocked",
  },
  {
    alert: "EtcdlikeStorageNotReady",
    silent: 1_785,
    fires: 1_830,
    series: {
      [condition("StorageReady", "Sized")]: ends(1),
      [condition("StorageReady", "Resizing")]: appears(0),
    },
    text: "Resizing",
  },
  {
    alert: "EtcdlikeCertificateExpires",
    silent: 585,
    fires: 630,
    series: {
      [`etcdlike_operator_certificate_expiry_timestamp_seconds{${cluster},plane="peer"}`]: becomes(
        90 * day,
        4 * day,
      ),
    },
    text: "default/c (peer)",
  },
  {
    alert: "EtcdlikeOperatorDown",
    silent: 285,
    fires: 330,
    series: { [`leader_election_master_status{${operator}}`]: becomes(1, 0) },
    text: "No etcdlike operator",
  },
  {
    alert: "EtcdlikeOperatorErrors",
    silent: 885,
    fires: 1_200,
    series: { [runs("error")]: grows(0, 1) },
    text: "reconciles failed",
  },
  {
    alert: "EtcdlikeOperatorBlind",
    silent: 285,
    fires: 330,
    series: { [`etcdlike_operator_watch_silence_seconds{${operator},kind="Pod"}`]: becomes(20, 400) },
    text: "no watch events for Pod",
  },
  {
    alert: "EtcdlikeSnapshotsMissing",
    silent: 7_185,
    fires: 7_230,
    series: { [`etcdlike_snapshot_schedule_last_run_timestamp_seconds${schedule}`]: becomes(100, 1_200) },
    text: "default/nightly",
  },
  {
    alert: "EtcdlikeSnapshotDamaged",
    silent: 45,
    fires: 75,
    series: { [`etcdlike_snapshot_refuted{${cluster},snapshot="s"}`]: becomes(0, 1) },
    text: "default/s",
  },
  {
    alert: "EtcdlikeArchiveLagging",
    silent: 285,
    fires: 315,
    series: { [`etcdlike_cluster_archive_lag_seconds{${cluster}}`]: becomes(30, 600) },
    text: "10m",
  },
  {
    alert: "EtcdlikeArchiveGap",
    silent: 45,
    fires: 75,
    series: {
      [`etcdlike_cluster_archive_last_gap_timestamp_seconds{${cluster}}`]: becomes(-day, onsetSeconds),
    },
    text: "has a gap",
  },
  {
    alert: "EtcdlikeArchiveNotRestorable",
    silent: 285,
    fires: 315,
    series: { [`etcdlike_cluster_archive_restorable{${cluster}}`]: becomes(1, 0) },
    text: "default/c cannot be restored",
  },
  {
    alert: "EtcdlikeArchiveDamaged",
    silent: 45,
    fires: 75,
    series: {
      [`etcdlike_cluster_archive_last_damage_timestamp_seconds{${cluster}}`]: becomes(-day, onsetSeconds),
    },
    text: "has lost files",
  },
  {
    alert: "EtcdlikeRehearsalFailed",
    silent: 45,
    fires: 75,
    series: { [`etcdlike_cluster_archive_rehearsal_failed{${cluster}}`]: becomes(0, 1) },
    text: "failed its rehearsal",
  },
];

test("no alert fires for a healthy cluster, even after hours", async () => {
  for (const atSeconds of [stepSeconds, onsetSeconds, 6 * 3_600]) {
    assert.deepEqual(await firing(healthy, atSeconds), []);
  }
});

test("no alert fires while a migration is paused for the user, even before the cluster has members", async () => {
  const paused = {
    [condition("Progressing", "MigrationPaused")]: always(0),
    [condition("StorageReady", "Incomplete")]: always(0),
    [`etcdlike_cluster_healthy_members{${cluster}}`]: always(0),
  };
  assert.deepEqual(await firing({ ...healthy, ...paused }, 6 * 3_600), []);
});

test("no alert fires for a hibernated cluster, although a snapshot and a resize have to wait", async () => {
  const hibernated = {
    [`etcdlike_cluster_desired_members{${cluster}}`]: always(0),
    [`etcdlike_cluster_healthy_members{${cluster}}`]: always(0),
    [condition("Available", "Hibernated")]: always(0),
    [condition("StorageReady", "Resizing")]: always(0),
    [`etcdlike_snapshot_schedule_last_run_timestamp_seconds${schedule}`]: becomes(100, 1_200),
  };
  assert.deepEqual(await firing({ ...healthy, ...hibernated }, 3 * 3_600), []);
});

test("EtcdlikeRequestsSlow reports slow ranges of a member without --metrics extensive", async () => {
  const basic = Object.entries(healthy).filter(([name]) => !name.startsWith("grpc_server_handling"));
  const series = { ...Object.fromEntries(basic), [ranges("c-0", "0.25")]: grows(100, 90) };
  const fired = await firing(series, onsetSeconds + 780);
  assert.deepEqual(
    fired.map(({ alert }) => alert),
    ["EtcdlikeRequestsSlow"],
  );
});

test("EtcdlikeOperatorDown names an installation without a leader, while another has one", async () => {
  const other = 'namespace="other",pod="operator"';
  for (const [leader, silence] of [
    [becomes(1, 0), always(20)],
    [ends(1), ends(20)],
  ] as const) {
    const series = {
      [`leader_election_master_status{${other}}`]: leader,
      [`etcdlike_operator_watch_silence_seconds{${other},kind="Pod"}`]: silence,
      // Any other controller may have a leader.
      'leader_election_master_status{namespace="other",pod="cert-manager"}': always(1),
    };
    const fired = await firing({ ...healthy, ...series }, onsetSeconds + 360);
    assert.deepEqual(
      fired.map(({ alert, labels }) => [alert, labels["namespace"]]),
      [["EtcdlikeOperatorDown", "other"]],
    );
  }
});

test("EtcdlikeOperatorDown fires if no operator was ever scraped", async () => {
  const fired = await firing({ up: always(1) }, 360);
  assert.deepEqual(
    fired.map(({ alert }) => alert),
    ["EtcdlikeOperatorDown"],
  );
});

for (const { alert, silent, fires, series, text } of faults) {
  test(`${alert} fires after its pending period, and no other alert fires`, async () => {
    const known = Object.keys(series).every((name) => name in healthy || series[name]?.startsWith("_"));
    assert.ok(known, "each faulty series has a healthy baseline");
    assert.deepEqual(await firing({ ...healthy, ...series }, onsetSeconds + silent), []);
    const fired = await firing({ ...healthy, ...series }, onsetSeconds + fires);
    assert.deepEqual([...new Set(fired.map((one) => one.alert))], [alert]);
    const texts = JSON.stringify(fired[0]?.annotations);
    assert.ok(texts.includes(text), texts);
    assert.doesNotMatch(texts, /error|<no value>/);
    // Alertmanager routes and groups by these labels.
    const { namespace, cluster: name } = fired[0]?.labels ?? {};
    const isOfOperator = alert.startsWith("EtcdlikeOperator");
    assert.deepEqual([namespace, name], isOfOperator ? ["etcdlike", undefined] : ["default", "c"]);
  });
}

test("every alert has a test case", () => {
  const declared = [...rules.matchAll(/- alert: (\S+)/g)].map(([, name = ""]) => name);
  assert.deepEqual(faults.map(({ alert }) => alert).toSorted(), declared.toSorted());
});
