// A member that is started with --force-new-cluster has a history of its own, and its former peers may still be running.

import assert from "node:assert/strict";
import { cpSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { eventually } from "../../../../node/lib/testing/eventually.ts";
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
  // An archiver that is stopped before it has ever joined the archive exits with 1.
  await Promise.all(archivers.map((one) => one.printed('"msg":"archiving"')));
  await Promise.all(cluster.members.map((member) => cluster.kill(member)));
  await cluster.run(first, "new", force);
  assert.deepEqual(await parentsWith(location, 2), [undefined, 1]);
  await Promise.all(archivers.slice(1).map((one) => stopArchiver(one)));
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
    // A member that is killed and then forced can lose its last write.
    await write(urlOf(first), "not-archived", "2");
    await Promise.all(cluster.members.map((member) => cluster.kill(member)));
    await cluster.run(first, "new", force);
    const forced = await write(urlOf(first), "forced", "1");
    archive();
    assert.deepEqual(await parentsWith(location, 2), [undefined, 1]);
    await expectRevision(t, setup, urlOf(first), revision, "--layout=etcd");
    await mustRun(["archive", "rehearse", location, "--endpoints", urlOf(first), "--check"]);
    await mustRun(["archive", "verify", location]);
    const { stderr } = await runCommand(["archive", "log", location]);
    assert.match(
      stderr,
      new RegExp(`may lack the changes of revisions \\d to ${forced}, which are only in a base snapshot`),
    );
  });
}

test("after one force, a second forced member of the old cluster needs consent", async (t) => {
  const setup = await startEtcd(t, { tool: "etcd-3.5", count: 3 });
  const { cluster, location } = setup;
  // The two lowest IDs remove the same member last, and etcd 3.5 then publishes without a request ID.
  const idOf = async (member: ClusterMember) =>
    BigInt(`0x${(await connect(t, urlOf(member)).status()).memberId}`);
  const ids = await Promise.all(cluster.members.map(async (member) => ({ member, id: await idOf(member) })));
  const [one, other] = ids.sort((a, b) => (a.id < b.id ? -1 : 1)).map(({ member }) => member) as [
    ClusterMember,
    ClusterMember,
  ];
  await archiveMistake(t, { ...setup, first: one });
  // The leader ends last. Otherwise it hands over, and only some members may commit the new leader's first entry.
  const statuses = await Promise.all(cluster.members.map((member) => connect(t, urlOf(member)).status()));
  const leader = cluster.member(statuses.findIndex(({ isLeader }) => isLeader));
  await Promise.all(
    cluster.members.filter((member) => member !== leader).map((member) => cluster.end(member)),
  );
  await cluster.end(leader);
  await splitOff(cluster, one);
  assert.deepEqual(await parentsWith(location, 2), [undefined, 1]);
  await splitOff(cluster, other);
  const second = archiveBeside(t, other, location);
  await eventually("the archiver decides", () =>
    /"archiving"|new timeline|--adopt-cluster/.test(second.stderr),
  );
  assert.match(second.stderr, /does not continue the archived timeline/);
  await mustRun(["archive", "status", location, "--check"]);
});

test("a member that has joined a forced cluster can be forced in its turn, although it was never archived", async (t) => {
  const flags = ["--snapshot-count=10", "--snapshot-catchup-entries=5"];
  const setup = await startEtcd(t, { count: 2, flags });
  const { cluster, first, location } = setup;
  const archiver = await archiveMistake(t, setup);
  await Promise.all(cluster.members.map((member) => cluster.kill(member)));
  cluster.forget(cluster.member(1));
  await cluster.run(first, "new", force);
  assert.deepEqual(await parentsWith(location, 2), [undefined, 1]);
  for (let i = 0; i < 30; i++) await write(urlOf(first), "second", "1");
  const joined = await cluster.reserve("etcd");
  await etcdctl(urlOf(first), "member", "add", joined.name, "--peer-urls", joined.peerUrl);
  await cluster.run(joined, "existing");
  await untilArchived([location], await write(urlOf(joined), "joined", "1"));
  await stopArchiver(archiver);
  await Promise.all(cluster.members.map((member) => cluster.kill(member)));
  await cluster.run(joined, "existing", force);
  archiveBeside(t, joined, location);
  assert.deepEqual(await parentsWith(location, 3), [undefined, 1, 2]);
  await mustRun(["archive", "status", location, "--check"]);
});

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
  const rehearsal = await runCommand([
    "archive",
    "rehearse",
    location,
    "--endpoints",
    urlOf(behind),
    "--check",
  ]);
  assert.equal(rehearsal.code, 1, rehearsal.stdout);
  assert.match(
    rehearsal.stdout,
    new RegExp(`is at revision 3, but the archive already has revision ${dropped}`),
  );
  for (const key of ["other", "writes"]) await write(urlOf(behind), key, "1");
  const rejecting = archiveBeside(t, behind, location);
  await rejecting.printed("consent with --adopt-cluster");
  await stopArchiver(rejecting, /not stored: .*--adopt-cluster/);
  assert.equal((await statusWhen([location], () => true)).ranges.at(-1)?.last.revision, dropped);

  const { clusterId } = await connect(t, urlOf(behind)).status();
  archiveBeside(t, behind, location, [`--adopt-cluster=${clusterId}`]);
  assert.deepEqual(await parentsWith(location, 2), [undefined, undefined]);
  const old = await restoredEtcd(t, setup, { flags: ["--timeline=1"] });
  assert.equal(await etcdctl(old.clientUrl, "get", "dropped"), "dropped\n1\n");
});
