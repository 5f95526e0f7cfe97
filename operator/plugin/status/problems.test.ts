import assert from "node:assert/strict";
import { test } from "node:test";
import { labels } from "../../api/group.ts";
import { nowMs, type Situation } from "../../clusters/decide/testing/situation.ts";
import { secondTime } from "../../lib/time.ts";
import { clusterIn, scheduleNamed, snapshotNamed } from "../testing/objects.ts";
import type { Facts } from "./facts.ts";
import { pageLines, pageOf } from "./page.ts";

function statusIn(situation: Situation, more: Partial<Facts> = {}) {
  const cluster = clusterIn(situation);
  const lists = { snapshots: [], schedules: [scheduleNamed("nightly")], restores: [] };
  const page = pageOf({ nowMs, cluster, ...lists, nodeProblems: new Map(), unread: new Map(), ...more });
  return {
    state: page.state,
    codes: page.problems.map(({ code }) => code),
    text: pageLines(page, nowMs).join("\n"),
  };
}

const mebibyte = 2 ** 20;
const quota = { options: { quotaBackendBytes: 100 * mebibyte } };
const all = ["c-0", "c-1", "c-2"];

const rows: readonly (readonly [string, Situation, string, readonly string[], RegExp])[] = [
  ["a healthy cluster", {}, "Healthy", [], /Operator: +Idle\n.*No problems found/s],
  [
    "a silent member",
    { silent: ["c-2"], awaySeconds: 180 },
    "Degraded",
    ["MemberDown"],
    /c-2 has been down for 3m: connection refused\. One more failure would break quorum.*replaces it after \S+ \(in /s,
  ],
  [
    "a full disk",
    { exits: { "c-2": { reason: "DISK_FULL", restarts: 1 } } },
    "Degraded",
    ["MemberDown"],
    /Raise spec.storage.size\. The operator does not replace/,
  ],
  [
    "a damaged store",
    { exits: { "c-2": { reason: "STORE_DAMAGED", restarts: 1 } } },
    "Degraded",
    ["MemberDown"],
    /STORE_DAMAGED.*The operator is replacing it with c-2-/s,
  ],
  [
    "lost quorum",
    { silent: ["c-1", "c-2"], hasQuorum: false },
    "Unavailable",
    ["QuorumLost"],
    /2 of 3 voters are needed, and these are down: c-1 \(connection refused\), c-2.*Do not delete any PVC.*--survivor/s,
  ],
  ["a rolling update", { outdated: all }, "Progressing", [], /Operator: +Updating: Update c-/],
  [
    "an update behind a silent member",
    { outdated: ["c-0", "c-1"], silent: ["c-2"] },
    "Degraded",
    ["MemberDown", "UpdateWaiting"],
    /1 of 3 members up to date: not updating c-1 while c-2 is not healthy.*Bring c-2 back/s,
  ],
  [
    "an update with OnDelete",
    { outdated: all, spec: { updateStrategy: { type: "OnDelete" } } },
    "Degraded",
    ["UpdateWaiting"],
    /updateStrategy.type is OnDelete/,
  ],
  [
    "a paused update",
    { outdated: all, spec: { paused: true } },
    "Degraded",
    ["UpdateWaiting", "Paused"],
    /up to date: spec.paused/,
  ],
  [
    "a fenced member, with no update due",
    { withoutPod: ["c-2"], spec: { fencedMembers: ["c-2"] } },
    "Degraded",
    ["MemberFenced"],
    /kubectl etcdlike unfence c -n \S+ c-2/,
  ],
  [
    "a fence for no member",
    { spec: { fencedMembers: ["x"] } },
    "Degraded",
    ["Blocked"],
    /names x, which is not a member/,
  ],
  ["a store at 74% of its quota", { spec: quota, sizes: [74 * mebibyte, 1, 0] }, "Healthy", [], /74%/],
  [
    "a fragmented store near its quota",
    { spec: quota, sizes: [80 * mebibyte, 30 * mebibyte, 0] },
    "Degraded",
    ["NearQuota"],
    /80 MiB, 80% of its quota of 100 MiB.*EtcdLikeDefrag, which frees about 50 MiB/s,
  ],
  [
    "a full store",
    {
      spec: quota,
      sizes: [100 * mebibyte, 100 * mebibyte, 0],
      alarms: [{ memberId: "a0", alarm: "NOSPACE" }],
    },
    "Unavailable",
    ["AlarmNoSpace"],
    /NOSPACE alarm\. The database takes 100 MiB(?!.*EtcdLikeDefrag).*alarm disarm/s,
  ],
  [
    "a hibernated cluster",
    { withoutPod: all, hasQuorum: false, spec: { replicas: 0 } },
    "Hibernated",
    ["Hibernated"],
    /Raise spec.replicas/,
  ],
];

for (const [name, situation, state, codes, pattern] of rows) {
  test(`status explains ${name}`, () => {
    const { text, ...found } = statusIn(situation);
    assert.deepEqual(found, { state, codes }, text);
    assert.match(text, pattern);
  });
}

test("a status that no operator refreshes is not called healthy", () => {
  const { state, codes } = statusIn({}, { nowMs: nowMs + 4 * 60_000 });
  assert.deepEqual([state, codes], ["Unknown", ["OperatorSilent"]]);
});

test("a schedule counts as failing until one of its own snapshots succeeds", () => {
  const scheduled = { labels: { [labels.schedule]: "nightly" } };
  const failed = snapshotNamed("failed", { ageMinutes: 30, failure: "Access Denied", ...scheduled });
  const codesWith = (newer: Parameters<typeof snapshotNamed>[1]) =>
    statusIn({}, { snapshots: [failed, snapshotNamed("newer", newer)] }).codes;
  assert.match(
    statusIn({}, { snapshots: [failed] }).text,
    /Snapshot failed of schedule nightly from 30m ago failed: Access Denied/,
  );
  assert.deepEqual(codesWith({ ageMinutes: 1 }), ["BackupFailing"]);
  assert.deepEqual(codesWith({ ageMinutes: 1, isRunning: true, ...scheduled }), ["BackupFailing"]);
  assert.deepEqual(codesWith({ ageMinutes: 1, ...scheduled }), []);
  assert.deepEqual(codesWith({ ageMinutes: 1, failure: "Access Denied", ...scheduled }), ["BackupFailing"]);
});

test("backups are called missing only if the schedules could be read", () => {
  assert.deepEqual(statusIn({}, { schedules: [] }).codes, ["NoBackup"]);
  const { codes, text } = statusIn(
    {},
    { schedules: [], unread: new Map([["etcdlikesnapshotschedules", "forbidden"]]) },
  );
  assert.deepEqual(codes, []);
  assert.match(text, /Not checked: etcdlikesnapshotschedules: forbidden/);
});

test("a lagging archive and an expiring certificate are reported", () => {
  const base = clusterIn({ spec: { backup: { continuous: {} } } });
  const archive = { uri: "s3://b/a", enabledAt: secondTime(0), archivedUntil: secondTime(nowMs - 3_600_000) };
  const certificates = [
    { plane: "Client", source: "Secret", expiresAt: secondTime(nowMs + 3 * 86_400_000) },
  ] as const;
  const { codes } = statusIn({}, { cluster: { ...base, status: { ...base.status, archive, certificates } } });
  assert.deepEqual(codes, ["ArchiveLagging", "CertificateExpiring"]);
});
