// Tests with real members which timeline is archived, restored and deleted. The simulator (test/sim/archive) explores
// the combinations.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { globSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { eventually } from "../../../node/lib/testing/eventually.ts";
import { scratchDir } from "../../../node/lib/testing/scratch.ts";
import { debianTool } from "../../tools/debian.ts";
import { etcdctl } from "../../tools/etcdctl.ts";
import { startMember } from "../../tools/member.ts";
import { freePort } from "../../tools/ports.ts";
import { runCommand } from "../support/command.ts";
import {
  connect,
  mustRun,
  put,
  startArchiver,
  statusWhen,
  stopArchiver,
  untilArchived,
  valuesOf,
} from "./support.ts";

async function verdictOf(location: string, ...target: readonly string[]) {
  return JSON.parse(await mustRun(["archive", "rehearse", location, "--report-only", ...target]))
    .verification;
}

test("a cluster that restarts empty is archived only with --adopt-cluster, and its earlier data stays in the archive", async (t) => {
  const location = join(scratchDir(t), "archive");
  const member = await startMember(t, { kind: "etcdlike" });
  const client = connect(t, member.clientUrl);
  const { clusterId } = await client.status();
  const args = [location, "--endpoints", member.clientUrl, "--window=2s"];
  const first = startArchiver(t, args);
  for (const key of "abcd") await put(client, key, "old");
  await untilArchived([location], await put(client, "e", "old"));
  await member.kill();
  const empty = await startMember(t, { kind: "etcdlike", ports: member.ports });
  await first.printed(`--adopt-cluster ${clusterId}`);
  assert.equal((await verdictOf(location)).totalKeys, 5);
  await stopArchiver(first, /the remaining entries were not stored/);

  const second = startArchiver(t, [...args, "--adopt-cluster", clusterId]);
  await put(connect(t, empty.clientUrl), "a", "new");
  await second.printed("deleted files");
  const { stderr, code } = await runCommand(["archive", "restore", location, "--out", `${location}.db`]);
  assert.equal(code, 1);
  assert.match(
    stderr,
    new RegExp(
      `timeline 1 of cluster ${clusterId} at \\S+Z, revision 6, 5 keys; timeline 2 .* revision 2, 1 key`,
    ),
  );
  assert.equal((await verdictOf(location, "--timeline=1")).totalKeys, 5);
  const checked = await runCommand(["archive", "status", location]);
  assert.match(checked.stdout, /Timeline 1 does not expire with timeline 2/);
  assert.deepEqual([checked.code, /the latest state is ambiguous/.test(checked.stderr)], [1, true]);

  const deletion = ["archive", "delete", location, "--timeline=1"];
  assert.equal((await runCommand(deletion)).code, 1);
  assert.equal((await verdictOf(location, "--timeline=1")).totalKeys, 5);
  await mustRun([...deletion, "--yes"]);
  assert.deepEqual(globSync(`${location}/*/000001*`), []);
  assert.equal((await verdictOf(location)).totalKeys, 1);
});

test("the archiver follows a restored cluster with a new ID without --adopt-cluster, and expires the original timeline", async (t) => {
  const dir = scratchDir(t);
  const location = join(dir, "archive");
  let member = await startMember(t, { kind: "etcdlike" });
  const { ports, clientUrl } = member;
  const peerUrl = `http://127.0.0.1:${ports.peer}`;
  const archiver = startArchiver(t, [location, "--endpoints", clientUrl]);
  await untilArchived([location], 1);
  await untilArchived([location], await put(connect(t, clientUrl), "a", "first"));
  const restore = async (name: string, ...command: string[]) => {
    const dataDir = join(dir, name);
    const identity = [
      "--name=default",
      ...(command.includes("restore") ? [`--initial-cluster=default=${peerUrl}`] : []),
      `--initial-advertise-peer-urls=${peerUrl}`,
    ];
    await member.kill();
    const { code, stderr } = await runCommand([
      ...command,
      "--data-dir",
      dataDir,
      `--initial-cluster-token=${name}`,
      ...identity,
    ]);
    assert.equal(code, 0, stderr);
    member = await startMember(t, { kind: "etcdlike", dataDir, ports });
    const revision = await put(connect(t, clientUrl), name, "written");
    await statusWhen([location], ({ ranges }) => ranges.at(-1)?.last.revision === revision);
    return { revision, stderr };
  };
  const bump = ["--bump-revision=1000", "--mark-compacted"];
  await mustRun(["archive", "restore", location, "--out", join(dir, "s.db"), "--bump-revision=0"]);
  assert.equal((await restore("second", "snapshot", "restore", join(dir, "s.db"), ...bump)).revision, 1003);
  assert.equal((await verdictOf(location)).revision, 1003);
  const [change = ""] = (await mustRun(["archive", "log", location, "-w", "json"])).split("\n");
  const { timeline, fate } = JSON.parse(change);
  assert.deepEqual([timeline, fate], [1, "kept"]);

  const early = [location, "--timeline=1", "--to-revision=2"];
  const warned = await runCommand(["archive", "restore", ...early, "--data-dir", join(dir, "low"), ...bump]);
  assert.match(warned.stderr, /already been at revision 1003\..* without --bump-revision/);
  const third = await restore(
    "third",
    "archive",
    "bootstrap",
    ...early,
    "--bump-revision=1000",
    "--bump-from-highest",
    `--replaces=${(await connect(t, clientUrl).status()).clusterId}`,
  );
  assert.equal(third.revision, 2004);
  assert.equal((await verdictOf(location)).revision, 2004, "timeline 3 has replaced its sibling");
  assert.match(await mustRun(["archive", "status", location, "--check"]), /Timeline 2 was abandoned/);
  await stopArchiver(archiver);

  startArchiver(t, [location, "--endpoints", clientUrl, "--window=2s"]);
  const { ranges } = await statusWhen([location], (status) => status.ranges[0]?.timeline !== 1);
  assert.deepEqual(
    [...new Set(ranges.map(({ timeline }) => timeline))],
    [2, 3],
    "timeline 3 is only a sibling of timeline 2",
  );
  assert.equal((await verdictOf(location)).revision, 2004, "the record outlasts their parent");
  const fourth = await restore("fourth", "archive", "bootstrap", location, ...bump.slice(0, 1));
  await statusWhen([location], (status) => !status.ranges.some(({ timeline }) => timeline === 3));
  assert.equal((await verdictOf(location)).revision, fourth.revision, "and the timeline that wrote it");
});

test("a drill that archives into the location of an idle cluster does not become the latest state", async (t) => {
  const dir = scratchDir(t);
  const location = join(dir, "archive");
  const member = await startMember(t, { kind: "etcdlike" });
  const original = startArchiver(t, [location, "--endpoints", member.clientUrl]);
  await untilArchived([location], 1);
  const revision = await put(connect(t, member.clientUrl), "a", "real");
  await untilArchived([location], revision);
  const dataDir = join(dir, "drill");
  await mustRun(["archive", "restore", location, "--data-dir", dataDir, "--initial-cluster-token=drill"]);
  const drill = await startMember(t, { kind: "etcdlike", dataDir });
  await put(connect(t, drill.clientUrl), "a", "drill");
  // The original's archiver is silent for a minute. One that has stopped counts as gone after 10 s.
  await sleep(11_000);
  const archiver = startArchiver(t, [location, "--endpoints", drill.clientUrl]);
  await archiver.printed("waiting to see whether another archiver still writes timeline 1");
  await sleep(6_000);
  assert.equal((await verdictOf(location)).revision, revision);

  await put(connect(t, member.clientUrl), "b", "late");
  await archiver.printed("it is a copy of a cluster");
  await stopArchiver(original);
  archiver.child.kill("SIGKILL");
  await archiver.finished;
  const restarted = startArchiver(t, [location, "--endpoints", drill.clientUrl]);
  await restarted.printed("it is a copy of a cluster");
  assert.equal((await verdictOf(location)).revision, revision + 1);

  restarted.child.kill("SIGKILL");
  const { clusterId } = await connect(t, drill.clientUrl).status();
  startArchiver(t, [location, "--endpoints", drill.clientUrl, `--adopt-cluster=${clusterId}`]);
  await statusWhen([location], ({ ranges }) => ranges.at(-1)?.timeline === 2);
  const { code, stderr } = await runCommand(["archive", "restore", location, "--out", `${location}.db`]);
  assert.deepEqual([code, /the latest state is ambiguous/.test(stderr)], [1, true]);
});

for (const [what, backUp, restore, parentTimeline] of [
  ["the archive", undefined, "archive", 1],
  ["a snapshot with a manifest", "upload", "snapshot", 1],
  ["a snapshot without a manifest", "save", "snapshot", undefined],
] as const) {
  test(`a drill from ${what} does not become the latest state, even if production is lost before its archiver starts`, async (t) => {
    const dir = scratchDir(t);
    const [location, file, dataDir] = [join(dir, "archive"), join(dir, "s.db"), join(dir, "drill")];
    const member = await startMember(t, { kind: "etcdlike" });
    const original = startArchiver(t, [location, "--endpoints", member.clientUrl]);
    await untilArchived([location], 1);
    await untilArchived([location], await put(connect(t, member.clientUrl), "a", "early"));
    if (backUp === "save") await etcdctl(member, "snapshot", "save", file);
    if (backUp === "upload") await mustRun(["snapshot", "upload", file, "--endpoints", member.clientUrl]);
    await mustRun([restore, "restore", backUp === undefined ? location : file, "--data-dir", dataDir]);
    await put(connect(t, member.clientUrl), "b", "late");
    await stopArchiver(original);
    await member.kill();

    const drill = await startMember(t, { kind: "etcdlike", dataDir });
    startArchiver(t, [location, "--endpoints", drill.clientUrl]);
    const { ranges } = await statusWhen([location], (status) => status.ranges.at(-1)?.timeline === 2);
    assert.equal(ranges.at(-1)?.parentTimeline, parentTimeline);
    assert.match(
      (await verdictOf(location)).message,
      /any of the timelines 1, 2 may hold the newest data.*: timeline 1 .* revision 3, 2 keys; timeline 2 .* 1 key/,
    );
  });
}

test("a restore or undo by time gives the correct state or is rejected, even if a member's clock was wrong for a while", async (t) => {
  const dir = scratchDir(t);
  const [location, offset] = [join(dir, "archive"), join(dir, "offset")];
  writeFileSync(offset, "+0");
  const env = {
    ...{ LD_PRELOAD: await debianTool("libfaketime"), FAKETIME_TIMESTAMP_FILE: offset },
    ...{ FAKETIME_CACHE_DURATION: "1", FAKETIME_DONT_FAKE_MONOTONIC: "1", NO_FAKE_STAT: "1" },
  };
  const member = await startMember(t, { kind: "etcdlike", env });
  const client = connect(t, member.clientUrl);
  const endpoints = ["--endpoints", member.clientUrl];
  startArchiver(t, [location, ...endpoints]);
  await untilArchived([location], 1);
  const timeAfterPut = async (value: string) => {
    await put(client, "a", value);
    await sleep(300);
    const time = new Date();
    await sleep(300);
    await untilArchived([location], await put(client, "b", value));
    return `--to-time=${time.toISOString()}`;
  };
  const before = await timeAfterPut("before");
  writeFileSync(offset, "-1d");
  await statusWhen([location], ({ ranges }) => ranges.length === 2);
  const during = await timeAfterPut("during");
  assert.equal((await runCommand(["archive", "status", location, "--check"])).code, 1);
  writeFileSync(offset, "+0");
  await statusWhen([location], ({ ranges }) => ranges.length === 3);
  const after = await timeAfterPut("after");

  const revisions = [];
  for (const target of [before, during, "--to-revision=4", after])
    revisions.push((await verdictOf(location, target)).revision);
  assert.deepEqual(revisions, [2, undefined, 4, 6]);
  const undo = ["undo", "--key=a", before, "--yes", ...endpoints];
  assert.match((await runCommand(undo)).stderr, /no member knows its revision/);
  assert.match(
    await mustRun([...undo, "--archive", location]),
    /^Revision 2 was written at or before \S+Z\.$/m,
  );
  assert.deepEqual(await valuesOf(client), { a: "before", b: "after" });
});

test("the archiver reports and repairs lost files, survives `auth enable`, and stores the last write on shutdown", async (t) => {
  const location = join(scratchDir(t), "archive");
  const member = await startMember(t, { kind: "etcdlike", flags: ["--bcrypt-cost=4"] });
  await etcdctl(member, "user", "add", "root:secret");
  await etcdctl(member, "user", "grant-role", "root", "root");
  const address = `127.0.0.1:${await freePort()}`;
  const archiver = startArchiver(t, [
    location,
    "--endpoints",
    member.clientUrl,
    "--user=root:secret",
    "--listen",
    address,
  ]);
  await untilArchived([location], 1);
  await etcdctl(member, "auth", "enable");
  const client = connect(t, member.clientUrl, { login: { name: "root", password: "secret" } });
  const gauge = async (name: string) => {
    const page = await (await fetch(`http://${address}/metrics`)).text();
    return Number(new RegExp(`^etcdlike_archive_${name} (.+)$`, "m").exec(page)?.[1]);
  };
  assert.equal(await gauge("last_damage_timestamp_seconds"), 0);
  for (const pattern of ["bases/*.db", "bases/*.json", "ranges/000001.json", "segments", "*"]) {
    const damagedAt = await gauge("last_damage_timestamp_seconds");
    for (const path of globSync(`${location}/${pattern}`)) rmSync(path, { recursive: true });
    await eventually(
      `the loss of ${pattern} is reported`,
      async () => (await gauge("last_damage_timestamp_seconds")) > damagedAt,
    );
    const revision = await put(client, "a", pattern);
    await untilArchived([location], revision);
    await eventually("the archiver is healthy", async () => (await gauge("restorable")) === 1);
    assert.equal((await verdictOf(location)).revision, revision, pattern);
  }
  const last = await put(client, "a", "last");
  await stopArchiver(archiver);
  assert.equal((await verdictOf(location)).revision, last);
  const loginProblemOf = async (user: string) =>
    (await verdictOf(location, "--check-login", "--user", user)).loginProblem;
  assert.equal(await loginProblemOf("root:secret"), undefined);
  assert.match(await loginProblemOf("root:wrong"), /another password/);
});

test("the archiver continues an archive of version 0.2.0 without a gap, even after a restore and a lost metadata file", async (t) => {
  const dir = scratchDir(t);
  const location = join(dir, "archive");
  // 0.2.0 archived revisions 1 to 8, and then a member that was restored to revision 7, whose data is in the sample too.
  execFileSync("tar", ["-xJf", join(import.meta.dirname, "../released/1b8264f-restored.tar.xz"), "-C", dir]);
  const member = await startMember(t, { kind: "etcdlike", dataDir: join(dir, "data") });
  const args = [location, "--endpoints", member.clientUrl, "--window=36500d"];
  assert.equal((await verdictOf(location)).timeline, 2);

  rmSync(join(location, "ranges/000002.json"));
  const client = connect(t, member.clientUrl);
  await put(client, "between", "the archivers");
  const archiver = startArchiver(t, args);
  await archiver.printed("stored a base snapshot");
  const revision = await put(client, "h", "new");
  const { ranges, gaps } = await untilArchived([location], revision);
  assert.deepEqual([ranges.map(({ timeline }) => timeline), gaps], [[1, 2], []]);
  await stopArchiver(archiver);
  assert.equal((await verdictOf(location)).revision, revision);
});
