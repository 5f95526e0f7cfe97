// An archive of etcd goes on after restores, upgrades and a move to etcdlike, and never mixes two histories.

import assert from "node:assert/strict";
import { cpSync, readdirSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { eventually } from "../../../../node/lib/testing/eventually.ts";
import type { ClusterMember } from "../../../tools/cluster.ts";
import { etcdctl, tool } from "../../../tools/etcdctl.ts";
import { start } from "../../../tools/member.ts";
import { freePort } from "../../../tools/ports.ts";
import { clusterVersionIs } from "../../datadir/support.ts";
import { runCommand } from "../../support/command.ts";
import { connect, mustRun, put, startArchiver, stopArchiver, untilArchived } from "../support.ts";
import {
  archiveBeside,
  archiveMistake,
  bumpFlags,
  expectRevision,
  gaugeOf,
  keysOf,
  parentsWith,
  restoredEtcd,
  restoreFlagsOf,
  type Setup,
  startEtcd,
  urlOf,
  write,
} from "./support.ts";

/** Kills the member, and starts it on a restore of revision 2 in another directory. The old directory stays. */
async function restoreElsewhere({ cluster, first, dir, location }: Setup): Promise<void> {
  await cluster.kill(first);
  const restored: ClusterMember = { ...first, dataDir: join(dir, "restored") };
  await mustRun([
    "archive",
    "restore",
    location,
    "--to-revision=2",
    ...bumpFlags,
    ...restoreFlagsOf(cluster, restored),
  ]);
  await cluster.run(restored, "new");
}

test("three members start on a restore in place, and the archive continues as a descendant", async (t) => {
  const setup = await startEtcd(t, { count: 3 });
  const { cluster, first, location } = setup;
  const archiver = await archiveMistake(t, setup);
  for (const member of cluster.members) {
    await cluster.kill(member);
    renameSync(join(member.dataDir, "member"), `${member.dataDir}.old`);
  }
  const { code, stderr } = await archiver.finished;
  assert.equal(code, 1);
  assert.match(stderr, /has been moved or deleted/);
  // A supervisor restarts the archivers before there is a directory again.
  for (const member of cluster.members) archiveBeside(t, member, location);
  for (const member of cluster.members)
    await mustRun([
      "archive",
      "restore",
      location,
      "--to-revision=2",
      ...bumpFlags,
      ...restoreFlagsOf(cluster, member),
    ]);
  await Promise.all(cluster.members.map((member) => cluster.run(member, "new")));
  assert.equal(await etcdctl(urlOf(first), "get", "", "--prefix"), "kept\n1\n");
  assert.deepEqual(await parentsWith(location, 2), [undefined, 1]);
  const revision = await write(urlOf(first), "next", "1");
  await untilArchived([location], revision);
  await expectRevision(t, setup, urlOf(first), revision);
  await mustRun(["archive", "status", location, "--check"]);
  await mustRun(["archive", "rehearse", location, "--endpoints", urlOf(first), "--check"]);
  const undo = ["undo", "--archive", location, "--timeline=1", "--to-revision=3", "--key=mistake", "--yes"];
  await mustRun([...undo, "--endpoints", urlOf(first)]);
  assert.equal(await etcdctl(urlOf(first), "get", "mistake"), "mistake\n1\n");
});

test("a restore that is prepared beside the running cluster replaces it once the directories are exchanged, twice in a row", async (t) => {
  const setup = await startEtcd(t);
  const { cluster, first, dir, location } = setup;
  let archiver = await archiveMistake(t, setup);
  for (const timeline of [2, 3]) {
    const restored = join(dir, `restored-${timeline}`);
    const target = ["--timeline=1", "--to-revision=2"];
    await mustRun(["archive", "restore", location, ...target, ...restoreFlagsOf(cluster, first, restored)]);
    await untilArchived([location], await write(urlOf(first), "after-the-restore", "1"));
    await stopArchiver(archiver);
    await cluster.end(first);
    renameSync(join(first.dataDir, "member"), join(dir, `before-${timeline}`));
    renameSync(join(restored, "member"), join(first.dataDir, "member"));
    await cluster.run(first, "new");
    archiver = archiveBeside(t, first, location);
    await parentsWith(location, timeline);
    await mustRun(["archive", "status", location, "--check"]);
  }
  assert.equal(JSON.parse(await mustRun(["archive", "rehearse", location])).verification.timeline, 3);
});

test("the archiver of a member that has joined a restored cluster finds the parent too", async (t) => {
  const setup = await startEtcd(t);
  const { cluster, first, location } = setup;
  await stopArchiver(await archiveMistake(t, setup));
  await cluster.end(first);
  rmSync(first.dataDir, { recursive: true });
  await mustRun([
    "archive",
    "restore",
    location,
    "--to-revision=2",
    ...bumpFlags,
    ...restoreFlagsOf(cluster, first),
  ]);
  await cluster.run(first, "new");
  const joined = await cluster.reserve("etcd");
  await etcdctl(urlOf(first), "member", "add", joined.name, "--peer-urls", joined.peerUrl);
  await cluster.run(joined, "existing");
  archiveBeside(t, joined, location);
  assert.deepEqual(await parentsWith(location, 2), [undefined, 1]);
});

test("a snapshot from --out keeps its origin through etcdutl, but only for the first timeline", async (t) => {
  const setup = await startEtcd(t);
  const { cluster, first, dir, location } = setup;
  const restoreByEtcdutl = async (file: string, ...flags: string[]) => {
    await cluster.end(first);
    rmSync(first.dataDir, { recursive: true });
    await tool("etcdutl", "snapshot", "restore", file, ...restoreFlagsOf(cluster, first), ...flags);
    await cluster.run(first, "new");
    await etcdctl(urlOf(first), "defrag");
  };
  await stopArchiver(await archiveMistake(t, setup));
  await mustRun([
    "archive",
    "restore",
    location,
    "--to-revision=2",
    "--out",
    join(dir, "1.db"),
    ...bumpFlags,
  ]);
  await restoreByEtcdutl(join(dir, "1.db"));
  assert.equal(await write(urlOf(first), "second", "1"), 1_000_000_003);
  const archiver = archiveBeside(t, first, location);
  assert.deepEqual(await parentsWith(location, 2), [undefined, 1]);
  await stopArchiver(archiver);

  await etcdctl(urlOf(first), "snapshot", "save", join(dir, "2.db"));
  await restoreByEtcdutl(join(dir, "2.db"), ...bumpFlags);
  archiveBeside(t, first, location);
  assert.deepEqual(await parentsWith(location, 3), [undefined, 1, undefined]);
});

test("an archiver that sleeps through a restore into its WAL directory finds the parent in the new store", async (t) => {
  const setup = await startEtcd(t, { isVerified: false });
  const { cluster, first, dir, location } = setup;
  const archiver = await archiveMistake(t, setup);
  // The archiver starts over only if its WAL segment is gone. In the first segment, it would exit.
  const client = connect(t, urlOf(first));
  for (let i = 0; i < 70; i++) await put(client, "large", "x".repeat(1_000_000));
  await untilArchived([location], await write(urlOf(first), "last", "1"));
  archiver.child.kill("SIGSTOP");
  await cluster.kill(first);
  const [file, restored] = [join(dir, "restored.db"), join(dir, "restored")];
  await mustRun(["archive", "restore", location, "--to-revision=2", "--out", file]);
  const flags = [...restoreFlagsOf(cluster, first, restored), "--initial-cluster-token=restored"];
  await tool("etcdutl", "snapshot", "restore", file, ...flags);
  // The directories keep their inodes.
  for (const name of ["wal", "snap"]) {
    const path = join(first.dataDir, "member", name);
    for (const old of readdirSync(path)) rmSync(join(path, old));
    cpSync(join(restored, "member", name), path, { recursive: true });
  }
  await cluster.run(first, "new");
  archiver.child.kill("SIGCONT");
  assert.deepEqual(await parentsWith(location, 2), [undefined, 1]);
});

for (const moreWrites of [0, 2, 10]) {
  test(`the old WAL is not archived beside a restored member that has taken ${moreWrites} writes`, async (t) => {
    const setup = await startEtcd(t);
    const { first, location } = setup;
    await stopArchiver(await archiveMistake(t, setup));
    await write(urlOf(first), "not-archived", "1");
    await restoreElsewhere(setup);
    for (let i = 0; i < moreWrites; i++) await write(urlOf(first), `new-${i}`, "1");
    const before = await mustRun(["archive", "status", location]);

    const archiver = archiveBeside(t, first, location);
    // Each write brings the member's index closer to that of the old WAL, and then past it.
    const writing = setInterval(() => write(urlOf(first), "more", "1").catch(() => {}), 2_000);
    const { code, stderr } = await archiver.finished.finally(() => clearInterval(writing));
    assert.equal(code, 1);
    assert.match(stderr, /is not the WAL of the member at/);
    assert.equal(await mustRun(["archive", "status", location]), before);
  });
}

test("a running archiver exits when a restored member reaches the very index of the old WAL", async (t) => {
  const setup = await startEtcd(t);
  const { first } = setup;
  const archiver = await archiveMistake(t, setup);
  const indexOf = async () => (await connect(t, urlOf(first)).status()).raftIndex;
  const oldIndex = await indexOf();
  archiver.child.kill("SIGSTOP");
  await restoreElsewhere(setup);
  while ((await indexOf()) < oldIndex) await write(urlOf(first), "new", "1");
  assert.equal(await indexOf(), oldIndex);
  archiver.child.kill("SIGCONT");
  await archiver.printed("is not the WAL of the member at");
  assert.equal((await archiver.finished).code, 1);
});

test("the archiver of a stopped cluster does not bring back its deleted timeline", async (t) => {
  const setup = await startEtcd(t);
  const { dir, location } = setup;
  await stopArchiver(await archiveMistake(t, setup));
  const drill = await restoredEtcd(t, setup);
  const port = await freePort();
  // With this interval, the archiver looks for lost records every two seconds.
  const archiver = startArchiver(t, [
    ...[location, "--etcd-data-dir", drill.dataDir, "--endpoints", drill.clientUrl],
    ...["--segment-interval=100ms", `--listen=127.0.0.1:${port}`],
  ]);
  assert.deepEqual(await parentsWith(location, 2), [undefined, 1]);
  await drill.kill();
  await eventually("the archiver misses its member", async () => (await gaugeOf(port, "failures")) > 0);
  await mustRun(["archive", "delete", location, "--timeline=2", "--yes"]);
  await eventually("the archiver sees the deletion", async () => (await gaugeOf(port, "restorable")) === 0);
  await stopArchiver(archiver, /their timeline is missing/);
  const numbers = readdirSync(join(location, "ranges")).map((name) => name.slice(0, 6));
  assert.deepEqual(new Set(numbers), new Set(["000001"]));
  await mustRun(["archive", "restore", location, "--out", join(dir, "latest.db")]);
});

test("deleting the newest timeline is no damage for the archiver of another one", async (t) => {
  const setup = await startEtcd(t);
  const { first, location } = setup;
  await stopArchiver(await archiveMistake(t, setup));
  const drill = await restoredEtcd(t, setup);
  const drillArchiver = startArchiver(t, [
    location,
    "--etcd-data-dir",
    drill.dataDir,
    "--endpoints",
    drill.clientUrl,
  ]);
  assert.deepEqual(await parentsWith(location, 2), [undefined, 1]);
  await stopArchiver(drillArchiver);
  const port = await freePort();
  const archiver = archiveBeside(t, first, location, [
    "--segment-interval=100ms",
    `--listen=127.0.0.1:${port}`,
  ]);
  await archiver.printed('"archiving"');
  const listsDrill = async () =>
    (await (await fetch(`http://127.0.0.1:${port}/status`)).text()).includes('"timeline":2');
  assert.ok(await listsDrill());

  // A timeline that is half deleted does look damaged.
  archiver.child.kill("SIGSTOP");
  await mustRun(["archive", "delete", location, "--timeline=2", "--yes"]).finally(() =>
    archiver.child.kill("SIGCONT"),
  );
  await eventually("the archiver sees the deletion", async () => !(await listsDrill()));
  assert.equal(await gaugeOf(port, "last_damage_timestamp_seconds"), 0);
  rmSync(join(location, "bases"), { recursive: true });
  await eventually(
    "the archiver misses its own base snapshot",
    async () => (await gaugeOf(port, "last_damage_timestamp_seconds")) > 0,
  );
});

test("the WAL of another member, or a directory without one, ends the archiver", async (t) => {
  const { cluster, first, dir, location } = await startEtcd(t, { count: 2 });
  const run = (dataDir: string) =>
    runCommand(["archive", "run", location, "--etcd-data-dir", dataDir, "--endpoints", urlOf(first)]);
  const [other, none] = await Promise.all([run(cluster.member(1).dataDir), run(dir)]);
  assert.deepEqual([other.code, none.code], [1, 1]);
  assert.match(other.stderr, /it belongs to member \w+ of cluster/);
  assert.match(none.stderr, /it has no WAL segments/);
});

test("one range goes on through upgrades from 3.5 to 3.7, and each release starts on its own part", async (t) => {
  const setup = await startEtcd(t, { tool: "etcd-3.5" });
  const { cluster, first, location } = setup;
  const archiver = await archiveMistake(t, setup);
  const states = [{ tool: "etcd-3.5", revision: 3, keys: await keysOf(urlOf(first)) }];
  await cluster.end(first);
  for (const [tool, version] of [
    ["etcd", "3.6.0"],
    ["etcd-3.7", "3.7.0"],
  ] as const) {
    const member = await start({
      kind: "etcd",
      tool,
      dataDir: first.dataDir,
      ports: first.ports,
      flags: ["--name=default"],
    });
    t.after(() => member.stop());
    await clusterVersionIs(member, version);
    const revision = await write(member.clientUrl, tool, "1");
    await untilArchived([location], revision);
    states.push({ tool, revision, keys: await keysOf(member.clientUrl) });
    await mustRun(["archive", "rehearse", location, "--endpoints", member.clientUrl, "--check"]);
    await member.stop();
  }
  assert.doesNotMatch(archiver.stderr, /has a gap/);
  for (const { tool, revision, keys } of states) {
    const { clientUrl, stop } = await restoredEtcd(t, setup, { tool, flags: [`--to-revision=${revision}`] });
    assert.deepEqual(await keysOf(clientUrl), keys);
    await stop();
  }
});

test("the same range goes on when etcdlike takes over the directory, with either source", async (t) => {
  const setup = await startEtcd(t);
  const { cluster, first, location } = setup;
  const fromWal = await archiveMistake(t, setup);
  await cluster.end(first);
  first.kind = "etcdlike";
  await cluster.run(first, "new");
  await untilArchived([location], await write(urlOf(first), "from-wal", "1"));
  await stopArchiver(fromWal);
  const fromService = startArchiver(t, [location, "--endpoints", urlOf(first)]);
  const revision = await write(urlOf(first), "from-service", "1");
  const { ranges } = await untilArchived([location], revision);
  assert.doesNotMatch(fromWal.stderr + fromService.stderr, /has a gap/);
  assert.deepEqual(new Set(ranges.map(({ timeline }) => timeline)), new Set([1]));
  await expectRevision(t, setup, urlOf(first), revision);
  await mustRun(["archive", "rehearse", location, "--endpoints", urlOf(first), "--check"]);
  await mustRun(["archive", "verify", location]);
});
