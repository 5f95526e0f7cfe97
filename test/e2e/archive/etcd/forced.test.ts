// A member that is started with --force-new-cluster has a history of its own, and its former peers may still be running.

import assert from "node:assert/strict";
import { cpSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import type { ClusterMember } from "../../../tools/cluster.ts";
import { etcdctl } from "../../../tools/etcdctl.ts";
import { runCommand } from "../../support/command.ts";
import { connect, mustRun, startArchiver, statusWhen, stopArchiver, untilArchived } from "../support.ts";
import {
  archiveBeside,
  archiveMistake,
  etcdTools,
  expectRevision,
  keysOf,
  parentsWith,
  restoredEtcd,
  type Setup,
  splitOff,
  startEtcd,
  urlOf,
  write,
} from "./support.ts";

/** An idle archiver writes four times per window, and a forced cluster waits for that. */
const shortWindow = "--window=60s";
const force = ["--force-new-cluster"];

async function archiveFirstWrite({ first, location }: Setup): Promise<void> {
  await untilArchived([location], 1);
  await untilArchived([location], await write(urlOf(first), "common", "1"));
}

for (const tool of etcdTools) {
  test(`a forced member of ${tool} does not take over the archive of a quiet cluster`, async (t) => {
    const setup = await startEtcd(t, { tool, count: 3 });
    const { cluster, first, location } = setup;
    const [forced, other] = [first, cluster.member(1)];
    const archivers = cluster.members.map((member) => archiveBeside(t, member, location, [shortWindow]));
    await archiveFirstWrite(setup);
    await splitOff(cluster, forced);
    await write(urlOf(forced), "forced", "1");
    await archivers[0]?.printed(
      "it was started with --force-new-cluster, but its former cluster is still being archived",
    );

    const { ranges } = await untilArchived([location], await write(urlOf(other), "original", "1"));
    assert.deepEqual(new Set(ranges.map(({ timeline }) => timeline)), new Set([1]));
    const restored = await restoredEtcd(t, setup, { tool });
    assert.deepEqual(await keysOf(restored.clientUrl), await keysOf(urlOf(other)));
    await mustRun(["archive", "status", location, "--check"]);
  });
}

test("if a forced member is archived first, the original cluster keeps its timeline, and the user chooses", async (t) => {
  const setup = await startEtcd(t, { count: 3 });
  const { cluster, first, dir, location } = setup;
  const other = cluster.member(1);
  await archiveMistake(t, setup);
  await splitOff(cluster, first);
  await write(urlOf(first), "forced", "1");
  assert.deepEqual(await parentsWith(location, 2), [undefined, 1]);

  archiveBeside(t, other, location);
  const revision = await write(urlOf(other), "original", "1");
  await statusWhen([location], ({ ranges }) =>
    ranges.some(({ timeline, last }) => timeline === 1 && last.revision === revision),
  );
  const latest = await runCommand(["archive", "restore", location, "--out", join(dir, "latest.db")]);
  assert.match(latest.stderr, /the latest state is ambiguous.*timeline 1 of.*timeline 2 of/);
  assert.equal((await runCommand(["archive", "status", location, "--check"])).code, 1);
  for (const [timeline, member] of [other, first].entries()) {
    const restored = await restoredEtcd(t, setup, { flags: [`--timeline=${timeline + 1}`] });
    assert.deepEqual(await keysOf(restored.clientUrl), await keysOf(urlOf(member)));
  }
});

test("a survivor becomes the latest state, although the archivers of the lost members go on running", async (t) => {
  const setup = await startEtcd(t, { count: 3 });
  const { cluster, first, location } = setup;
  const archivers = cluster.members.map((member) => archiveBeside(t, member, location, [shortWindow]));
  await archiveFirstWrite(setup);
  await Promise.all(cluster.members.map((member) => cluster.kill(member)));
  await cluster.run(first, "new", force);
  assert.deepEqual(await parentsWith(location, 2), [undefined, 1]);
  await Promise.all(archivers.slice(1).map(stopArchiver));
  const revision = await write(urlOf(first), "forced", "1");
  await untilArchived([location], revision);
  await mustRun(["archive", "status", location, "--check"]);
  await expectRevision(t, setup, urlOf(first), revision);
  assert.match(await mustRun(["archive", "log", location]), / put +1 +common\n.* put +2 +forced\n$/);
});

for (const kind of ["etcd", "etcdlike"] as const) {
  test(`the writes that ${kind} took before it was forced stay on the first timeline, even if no archiver ran`, async (t) => {
    const setup = await startEtcd(t, { kind, count: 3 });
    const { cluster, first, location } = setup;
    const archive = () =>
      kind === "etcd"
        ? archiveBeside(t, first, location)
        : startArchiver(t, [location, "--endpoints", urlOf(first)]);
    const archiver = archive();
    await untilArchived([location], 1);
    await stopArchiver(archiver);
    const revision = await write(urlOf(first), "not-archived", "1");
    await write(urlOf(first), "not-archived", "2");
    await Promise.all(cluster.members.map((member) => cluster.kill(member)));
    await cluster.run(first, "new", force);
    await write(urlOf(first), "forced", "1");
    archive();
    assert.deepEqual(await parentsWith(location, 2), [undefined, 1]);
    await expectRevision(t, setup, urlOf(first), revision, "--layout=etcd");
    await mustRun(["archive", "rehearse", location, "--endpoints", urlOf(first), "--check"]);
    await mustRun(["archive", "verify", location]);
  });
}

test("a forced member needs consent if it lacks an archived write", async (t) => {
  const setup = await startEtcd(t, { count: 3 });
  const { cluster, first, dir, location } = setup;
  const archiver = await archiveMistake(t, setup);
  await cluster.end(first);
  const behind: ClusterMember = { ...first, dataDir: join(dir, "behind") };
  cpSync(first.dataDir, behind.dataDir, { recursive: true });
  await cluster.run(first, "new");
  const dropped = await write(urlOf(first), "dropped", "1");
  await untilArchived([location], dropped);
  await stopArchiver(archiver);
  await Promise.all(cluster.members.map((member) => cluster.kill(member)));
  await cluster.run(behind, "new", force);
  for (const key of ["other", "writes"]) await write(urlOf(behind), key, "1");
  const rejecting = archiveBeside(t, behind, location);
  await rejecting.printed("consent with --adopt-cluster");
  await stopArchiver(rejecting);
  assert.equal((await statusWhen([location], () => true)).ranges.at(-1)?.last.revision, dropped);

  const { clusterId } = await connect(t, urlOf(behind)).status();
  archiveBeside(t, behind, location, [`--adopt-cluster=${clusterId}`]);
  assert.deepEqual(await parentsWith(location, 2), [undefined, undefined]);
  const old = await restoredEtcd(t, setup, { flags: ["--timeline=1"] });
  assert.equal(await etcdctl(old.clientUrl, "get", "dropped"), "dropped\n1\n");
});
