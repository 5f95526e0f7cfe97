// Unit tests of the plugin. They share one file, because loading the operator's modules takes longer than the tests.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Arguments } from "../../node/common/cli/flags.ts";
import { findCommand, readArguments } from "../../node/common/cli/program.ts";
import { proxyOf } from "../../node/common/kube/proxy.ts";
import type { ArchiveStatus } from "../api/backup-spec.ts";
import { labels } from "../api/group.ts";
import { nowMs, type Situation } from "../clusters/decide/testing/situation.ts";
import { secondTime } from "../lib/time.ts";
import { storageOf } from "./commands/backup.ts";
import { fencedMembersAfter } from "./commands/members.ts";
import { restore } from "./commands/restore.ts";
import { globalFlags, timeLimitMsOf } from "./flags.ts";
import { program } from "./main.ts";
import { isAbout, logLineOf } from "./pods.ts";
import { redactedLine, redactedObject } from "./redact.ts";
import { type CurrentState, planOf, targetOf } from "./restore-plan.ts";
import type { StatusFacts } from "./status/facts.ts";
import { pageLines, pageOf } from "./status/page.ts";
import { clusterIn, scheduleNamed, snapshotNamed } from "./testing/objects.ts";

const flags = { ...globalFlags, ...restore.flags };
const read = (...argv: readonly string[]) => new Arguments(argv, flags);
const healthy = clusterIn({});

test("parses flags in kubectl's syntax, and leaves the arguments after -- unchanged", async () => {
  for (const form of [["-n", "a"], ["-na"], ["-n=a"], ["--namespace=a"], ["--namespace", "b", "-n", "a"]])
    assert.equal(read("status", ...form).text("namespace"), "a");
  const given = read("etcdctl", "--user", "a", "c", "--", "get", "--user", "b");
  assert.deepEqual(
    [given.positionals, given.text("user"), given.rest],
    [["etcdctl", "c"], "a", ["get", "--user", "b"]],
  );
  assert.equal((await findCommand(program, ["-n", "logs", "status", "--", "logs"]))?.name, "status");
  assert.equal(timeLimitMsOf(read("--request-timeout=1m30s"), "request-timeout"), 90_000);
  assert.equal(timeLimitMsOf(read("--request-timeout=90"), "request-timeout"), 90_000);
});

test("the restore command rejects invalid arguments with a specific message", () => {
  const wrong: readonly (readonly [readonly string[], RegExp])[] = [
    [[], /choose what to restore/],
    [["--constructor"], /unknown flag: --constructor/],
    [["--snapshot", "--dry-run"], /flag needs an argument: --snapshot NAME/],
    [["--latest", "--dry-run=yes"], /true or false, not "yes"/],
    [["--latest", "--snapshot=a"], /exclude each other/],
    [["--to-revision=1e3"], /whole number .* not "1e3"/],
    [["--to-time=2025-02-30T00:00:00Z"], /not "2025-02-30/],
    [["--to-time=2025-02-03T00:00:00"], /a time with a zone/],
    [["--to-time=2030-01-01T00:00:00Z"], /in the future/],
    [["--to-time="], /--to-time is empty/],
    [["--latest", "--timeline="], /--timeline is empty/],
    [["--survivor", "--member="], /--member is empty/],
    [["--snapshot=a", "--timeline=2"], /--timeline needs/],
    [["--survivor", "--accept-behind"], /needs --survivor and --member/],
  ];
  for (const [argv, message] of wrong)
    assert.throws(() => targetOf(read(...argv), nowMs), { name: "UsageError", message });
});

test("the restore command accepts the same time formats as the undo command", () => {
  const target = { kind: "time", timeMs: nowMs - 600_000, timeline: undefined };
  for (const time of ["10 minutes ago", "10m ago", "2026-01-01 12:50:00 +01:00"])
    assert.deepEqual(targetOf(read("--to-time", time), nowMs), target);
});

test("NO_PROXY follows Go's rules for domains, ports and IPv6", () => {
  const isDirect = (host: string, NO_PROXY: string) =>
    proxyOf(new URL(`https://${host}`), undefined, { HTTPS_PROXY: "proxy.invalid", NO_PROXY }) === undefined;
  for (const entry of ["a.b.test", "B.test", ".b.test", "*.b.test", "x, b.test:443"])
    assert.ok(isDirect("a.b.test", entry), entry);
  for (const entry of ["", ",", ".a.b.test", "est", "b.test:6443", "10.0.0.0/8"])
    assert.ok(!isDirect("a.b.test", entry), entry);
  for (const entry of ["fd00::1", "fd00:0::1", "[fd00::1]:443", "fd00::/8"])
    assert.ok(isDirect("[fd00::1]", entry), entry);
  for (const entry of ["fd00::2", "[fd00::1]:1", "0.0.0.0/0", "fd00::/x"])
    assert.ok(!isDirect("[fd00::1]", entry), entry);
});

test("a restore preview counts lost revisions only for a snapshot with the same cluster ID, and rejects unusable sources", () => {
  const snapshots = [
    snapshotNamed("own", { ageMinutes: 30, clusterId: healthy.status?.clusterId ?? "" }),
    snapshotNamed("older-history", { ageMinutes: 40 }),
    snapshotNamed("foreign", { ageMinutes: 1, cluster: "other" }),
    snapshotNamed("bad", { ageMinutes: 2, failure: "no space" }),
  ];
  const plan = (flag: string, more: Partial<CurrentState> = {}) =>
    planOf(targetOf(read(flag), nowMs), { nowMs, cluster: healthy, snapshots, revision: 25, ...more });
  assert.match(plan("--snapshot=own").loses, /\(30m ago\): 15 revisions so far/);
  assert.match(plan("--snapshot=own", { revision: undefined }).loses, /\(30m ago\)$/);
  assert.match(plan("--snapshot=older-history").loses, /\(40m ago\)$/);
  assert.match(plan("--snapshot=foreign").loses, /all current data/);
  assert.throws(() => plan("--snapshot=bad"), /bad failed: no space/);
  assert.throws(() => plan("--snapshot=none"), /no EtcdLikeSnapshot "none"; it has: foreign, bad/);
  assert.throws(() => plan("--to-time=5m ago"), /no spec.backup.continuous/);
  assert.deepEqual(plan("--latest").source, { snapshotRef: { name: "own" } });

  const destination = { pvc: { claimName: "archive" } };
  const archivedUntil = (ageMinutes: number) => {
    const window = {
      firstRecoverableTime: secondTime(nowMs - 7_200_000),
      lastRecoverableTime: secondTime(nowMs - ageMinutes * 60_000),
    };
    const { spec, ...cluster } = clusterIn({ spec: { backup: { continuous: { destination } } } });
    return {
      cluster: { ...cluster, spec, status: { archive: { uri: "", enabledAt: "", timeline: 1, ...window } } },
    };
  };
  assert.deepEqual(plan("--latest", archivedUntil(1)).source, { archive: destination });
  assert.deepEqual(plan("--latest", archivedUntil(60)).source, { snapshotRef: { name: "own" } });
  assert.deepEqual(plan("--to-time=5m ago", archivedUntil(1)).source, { toTime: "2026-01-01T11:55:00Z" });
  assert.throws(() => plan("--to-time=3h ago", archivedUntil(1)), /the recovery window begins at/);
  assert.throws(() => plan("--to-revision=26", archivedUntil(1)), /only at revision 25/);
});

test("the backup command uses the cluster's existing destination, and requires --schedule if there are several schedules", () => {
  const [a, b] = [scheduleNamed("a"), scheduleNamed("b")];
  const snapshots = [
    snapshotNamed("good", { ageMinutes: 9 }),
    snapshotNamed("bad", { ageMinutes: 1, failure: "x" }),
  ];
  const pvcOf = (schedules: (typeof a)[], wanted?: string) =>
    storageOf(healthy, { wanted, schedules, snapshots }).destination.pvc?.claimName;
  assert.deepEqual([pvcOf([a]), pvcOf([a, b], "b"), pvcOf([])], ["a", "b", "good"]);
  assert.throws(() => pvcOf([a, b]), /--schedule: a, b/);
  assert.throws(() => pvcOf([a], "c"), /no schedule "c"; it has: a/);
  assert.throws(
    () => storageOf(healthy, { wanted: undefined, schedules: [], snapshots: [] }),
    /no backup destination/,
  );
});

test("the fence command rejects a request that would break quorum", () => {
  const unhealthy = clusterIn({ unreachable: ["c-2"] });
  assert.deepEqual(fencedMembersAfter(unhealthy, "c-2", true), ["c-2"]);
  assert.throws(
    () => fencedMembersAfter(unhealthy, "c-1", true),
    /would leave 1 healthy voter, and quorum needs 2/,
  );
  // The operator has not stopped the listed member yet.
  const listed = { ...healthy, spec: { ...healthy.spec, fencedMembers: ["c-0", "gone"] } };
  assert.throws(() => fencedMembersAfter(listed, "c-1", true), /quorum needs 2/);
  assert.deepEqual(fencedMembersAfter(listed, "gone", false), ["c-0"]);
  assert.throws(() => fencedMembersAfter(healthy, "c-9", false), /no member "c-9"; it has: c-0, c-1, c-2/);
});

test("the report command redacts all text that could contain a secret or a key", () => {
  const sidecar = {
    name: "side",
    args: ["SECRET"],
    env: [{ name: "A", value: "SECRET" }],
    lifecycle: { preStop: { exec: { command: ["SECRET"] } } },
  };
  const object = {
    metadata: { annotations: { last: "SECRET", "etcdlike.io/verify": "kept" }, managedFields: ["SECRET"] },
    spec: {
      endpoint: "https://user:SECRET@s3.example",
      permissions: [{ prefix: "SECRET" }],
      options: { logLevel: "kept" },
      template: {
        agentAnnotations: { token: "SECRET" },
        pod: {
          containers: [sidecar, { name: "etcdlike", args: ["kept"] }],
          volumes: [{ flexVolume: { options: { a: "SECRET" } } }],
        },
      },
    },
  };
  const text = JSON.stringify(redactedObject(object));
  assert.deepEqual(text.match(/SECRET|kept/g), ["kept", "kept", "kept"]);
  const line = JSON.stringify({ msg: "kept", request: 'key:"SECRET"', "request content": "SECRET" });
  for (const one of [line, line.slice(0, -5)])
    assert.deepEqual(redactedLine(one).match(/SECRET|kept/g), ["kept"]);
});

test("log timestamps are normalized to UTC, and the operator's log is filtered by cluster", () => {
  assert.deepEqual(logLineOf("p", "2026-01-01T01:00:00.5+02:00 a b"), {
    pod: "p",
    time: "2025-12-31T23:00:00.500000000Z",
    text: "a b",
  });
  const { namespace } = healthy.metadata;
  const lines = [
    {},
    { namespace, cluster: "c" },
    { namespace, cluster: "d" },
    { namespace: "other", cluster: "c" },
  ];
  assert.deepEqual(
    lines.map((fields) => isAbout(healthy, JSON.stringify(fields))),
    [true, true, false, false],
  );
});

function statusIn(situation: Situation, more: Partial<StatusFacts> = {}) {
  const cluster = clusterIn(situation);
  const lists = { snapshots: [], schedules: [scheduleNamed("nightly")], restores: [] };
  const page = pageOf({ nowMs, cluster, ...lists, nodeProblems: new Map(), listErrors: new Map(), ...more });
  return {
    state: page.state,
    codes: page.problems.map(({ code }) => code),
    text: pageLines(page, nowMs).join("\n"),
  };
}

const mebibyte = 2 ** 20;
const quota = { options: { quotaBackendBytes: 100 * mebibyte } };
const compacting = { options: { ...quota.options, compactNearQuota: true } };
const all = ["c-0", "c-1", "c-2"];

const rows: readonly (readonly [string, Situation, string, readonly string[], RegExp])[] = [
  ["a healthy cluster", {}, "Healthy", [], /Operator: +Idle\n.*No problems found/s],
  [
    "an unreachable member",
    { unreachable: ["c-2"], unhealthySeconds: 180 },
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
    { unreachable: ["c-1", "c-2"], hasQuorum: false },
    "Unavailable",
    ["QuorumLost"],
    /2 of 3 voters are needed, and these are down: c-1 \(connection refused\), c-2.*Do not delete any PVC.*--survivor/s,
  ],
  ["a rolling update", { outdated: all }, "Progressing", [], /Operator: +Updating: Update c-/],
  [
    "a rolling update blocked by an unreachable member",
    { outdated: ["c-0", "c-1"], unreachable: ["c-2"] },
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
    "a fencedMembers entry that names no member",
    { spec: { fencedMembers: ["x"] } },
    "Degraded",
    ["Blocked"],
    /names x, which is not a member/,
  ],
  ["a store at 74% of its quota", { spec: quota, sizes: [74 * mebibyte, 1, 0] }, "Healthy", [], /74%/],
  [
    "a store that may have passed the alert's threshold",
    { spec: quota, sizes: [84 * mebibyte, 1, 0] },
    "Healthy",
    ["NearQuota"],
    /84%/,
  ],
  [
    "a fragmented store near its quota",
    { spec: quota, sizes: [86 * mebibyte, 36 * mebibyte, 0] },
    "Degraded",
    ["NearQuota"],
    /86 MiB, 86% of its quota of 100 MiB.*EtcdLikeDefrag, which frees about 50 MiB/s,
  ],
  [
    "a store that reuses its free space near the quota",
    { spec: compacting, sizes: [96 * mebibyte, 75 * mebibyte, 0] },
    "Healthy",
    ["NearQuota"],
    /96%/,
  ],
  [
    "a store that compaction near the quota cannot shrink",
    { spec: compacting, sizes: [96 * mebibyte, 90 * mebibyte, 0] },
    "Degraded",
    ["NearQuota"],
    /96%/,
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
    "a corrupt store",
    { alarms: [{ memberId: "a0", alarm: "CORRUPT" }] },
    "Unavailable",
    ["AlarmCorrupt", "MemberDown"],
    /still serves reads/,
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
  test(`the status command explains ${name}`, () => {
    const { text, ...found } = statusIn(situation);
    assert.deepEqual(found, { state, codes }, text);
    assert.match(text, pattern);
  });
}

test("the status command reports Unknown when the operator has stopped probing the cluster", () => {
  const { state, codes } = statusIn({}, { nowMs: nowMs + 4 * 60_000 });
  assert.deepEqual([state, codes], ["Unknown", ["OperatorSilent"]]);
});

test("the status command reports BackupFailing until a later snapshot of the same schedule succeeds", () => {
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

test("the status command reports NoBackup only if it could list the schedules", () => {
  assert.deepEqual(statusIn({}, { schedules: [] }).codes, ["NoBackup"]);
  const { codes, text } = statusIn(
    {},
    { schedules: [], listErrors: new Map([["etcdlikesnapshotschedules", "forbidden"]]) },
  );
  assert.deepEqual(codes, []);
  assert.match(text, /Not checked: etcdlikesnapshotschedules: forbidden/);
});

test("the status command reports a lagging archive and an expiring certificate", () => {
  const base = clusterIn({
    spec: { backup: { continuous: { destination: { s3: { bucket: "b" } } } } },
  });
  const archive = { uri: "s3://b/a", enabledAt: secondTime(0), archivedUntil: secondTime(nowMs - 130_000) };
  const certificates = [
    { plane: "Client", source: "Secret", expiresAt: secondTime(nowMs + 3 * 86_400_000) },
  ] as const;
  const { codes } = statusIn({}, { cluster: { ...base, status: { ...base.status, archive, certificates } } });
  assert.deepEqual(codes, ["ArchiveLagging", "CertificateExpiring"]);
});

const moment = (minutesAgo: number, revision: number) => ({
  time: secondTime(nowMs - minutesAgo * 60_000),
  revision,
});
const branched: ArchiveStatus = {
  uri: "s3://b/a",
  enabledAt: secondTime(0),
  archivedUntil: secondTime(nowMs),
  isRestorable: true,
  ranges: [
    { timeline: 1, clusterId: "a1", first: moment(50, 1), last: moment(40, 5) },
    { timeline: 1, clusterId: "a1", first: moment(30, 8), last: moment(20, 9) },
    { timeline: 2, parentTimeline: 1, clusterId: "b2", first: moment(10, 105), last: moment(0, 107) },
  ],
};
const archived = (archive: ArchiveStatus): Situation => ({
  spec: { backup: { continuous: { destination: { s3: { bucket: "b" } } } } },
  status: { quotaBackendBytes: 2 ** 28, archive },
});

test("the status command lists the archive's timelines, including the periods that cannot be restored", () => {
  const { text, codes } = statusIn(archived(branched));
  assert.deepEqual(codes, []);
  assert.deepEqual(
    /^TIMELINE.*?\n\n/ms.exec(text)?.[0].replaceAll("2026-01-01T", "").replace(/ +/g, " ").trim().split("\n"),
    [
      "TIMELINE PARENT CLUSTER ID FROM TO REVISIONS",
      "1 - a1 11:10:00Z 11:20:00Z 1 to 5",
      "1 - a1 11:20:00Z 11:30:00Z gap: cannot be restored",
      "1 - a1 11:30:00Z 11:40:00Z 8 to 9",
      "2 1 b2 11:50:00Z 12:00:00Z 105 to 107",
    ],
  );
});

test("the status command reports missing archive files, a wrong decryption key and a location that another cluster uses", () => {
  const otherCluster = { isLive: true, unchangedSince: secondTime(nowMs) };
  for (const [change, code, cause] of [
    [{ isRestorable: false, damage: ["a is missing"] }, "NotRestorable", /cannot be restored; a is missing/],
    [{ damage: ["a is missing"] }, "ArchiveDamaged", /can be restored, but .*a is missing/],
    [{ keyProblem: "the identity is missing" }, "KeyUnfit", /the identity is missing/],
    [{ isRestorable: false, otherCluster, message: "rejected" }, "LocationInUse", /another cluster writes/],
  ] as const) {
    const { text, codes } = statusIn(archived({ ...branched, ...change }));
    assert.deepEqual(codes, [code]);
    assert.match(text, cause);
  }
});

test("--latest with --timeline restores the end of that timeline, even if a snapshot is newer", () => {
  const target = targetOf(read("--latest", "--timeline=1"), nowMs);
  const current = { nowMs, snapshots: [snapshotNamed("new", { ageMinutes: 1 })], revision: 107 };
  const { source, restores } = planOf(target, { ...current, cluster: clusterIn(archived(branched)) });
  assert.deepEqual(source, { timeline: 1 });
  assert.match(restores, /timeline 1 .* revision 9 at \S+ \(20m ago\)/);
  assert.throws(() => planOf(target, { ...current, cluster: healthy }), /no spec.backup.continuous/);
});

test("a command receives the arguments after --, even those that look like flags", async () => {
  const argv = ["etcdctl", "first", "--member=a", "--", "get", "--prefix", "--help", "--", "-k"];
  const found = await findCommand(program, argv);
  assert.ok(found !== undefined && !found.wantsHelp);
  const { given, words } = readArguments(found, argv, {});
  assert.deepEqual([words, given.text("member"), given.rest], [["first"], "a", argv.slice(4)]);
});
