// The restore of several members in docs/operations/point-in-time-recovery.md, and what follows a restore that went wrong.

import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { eventually } from "../../../node/lib/testing/eventually.ts";
import { scratchDir } from "../../../node/lib/testing/scratch.ts";
import { Cluster } from "../../tools/cluster.ts";
import { etcdctl, etcdctlLines } from "../../tools/etcdctl.ts";
import { startMember } from "../../tools/member.ts";
import { etcdlike } from "../support/command.ts";
import { mustRun, startArchiver, untilArchived } from "./support.ts";

test("three members are restored as one cluster, and get back the good writes after the mistake", async (t) => {
  const dir = scratchDir(t);
  const location = join(dir, "archive");
  const cluster = await Cluster.start({ kinds: ["etcdlike", "etcdlike", "etcdlike"] });
  t.after(() => cluster.stop());
  const endpoints = cluster.members.map(({ process }) => process?.endpoint).join();
  startArchiver(t, [location, "--endpoints", endpoints]);
  await untilArchived([location], 1);
  await etcdctlLines(endpoints, ["put app/1 before", "del app/1", "put orders/1 good"]);
  await untilArchived([location], 4);
  for (const member of cluster.members) await cluster.kill(member);

  const restore = (name: string, ...flags: readonly string[]) =>
    etcdlike("archive", "restore", location, "--to-revision=2", `--data-dir=${join(dir, name)}`, ...flags);
  assert.match(
    (await restore("alone")).stderr,
    /Warning: the source had 3 members, but --initial-cluster has 1/,
  );
  const all = `--initial-cluster=${cluster.members.map(({ name, peerUrl }) => `${name}=${peerUrl}`)}`;
  let start = 0;
  for (const { name, peerUrl } of cluster.members) {
    const { code, stdout, stderr } = await restore(
      name,
      `--name=${name}`,
      `--initial-advertise-peer-urls=${peerUrl}`,
      all,
    );
    assert.equal(code, 0);
    assert.doesNotMatch(stderr, /Warning/);
    start ||= Number(/starts at revision (\d+)/.exec(stdout)?.[1]);
  }
  await Promise.all(
    cluster.members.map(({ name, ports }) =>
      startMember(t, {
        kind: "etcdlike",
        dataDir: join(dir, name),
        ports,
        flags: [`--name=${name}`, all],
        readyTimeoutMs: 90_000,
      }),
    ),
  );
  await untilArchived([location], start);
  await etcdctl(endpoints, "put", "app/2", "after");
  await untilArchived([location], start + 1);
  const log = (await mustRun(["archive", "log", location])).trim().split("\n");
  assert.deepEqual(
    log.map((line) => line.split(/ +/).slice(-2).join(" ")),
    ["TIMELINE KEY", "1 app/1", "1:abandoned app/1", "1:abandoned orders/1", "2 app/2"],
  );

  const undo = ["undo", `--archive=${location}`, "--timeline=1", "--yes", `--endpoints=${endpoints}`];
  await mustRun([...undo, "--prefix=orders/", "--to-revision=4"]);
  assert.equal(
    await etcdctl(endpoints, "get", "", "--prefix"),
    "app/1\nbefore\napp/2\nafter\norders/1\ngood\n",
  );
  const usage = await etcdlike("usage", `--endpoints=${endpoints}`);
  assert.match(usage.stdout, /^ *3 .*\(total\)/m);
  assert.equal(usage.stderr, "");
  const whole = await mustRun([
    ...undo.with(2, "--timeline=2"),
    "--prefix=",
    `--to-revision=${start + 1}`,
    "--dry-run",
  ]);
  assert.match(whole, /0 to create, 0 to change, 1 to delete/);
});

test("a survivor's snapshot is uploaded on request, and tools notice the separate clusters restored from it", async (t) => {
  const dir = scratchDir(t);
  const file = join(dir, "s.db");
  const cluster = await Cluster.start({ kinds: ["etcdlike", "etcdlike"] });
  t.after(() => cluster.stop());
  const endpoint = cluster.member(0).process?.endpoint ?? "";
  await etcdctl(endpoint, "put", "a", "1");
  await cluster.kill(cluster.member(1));
  const status = async () =>
    JSON.parse(await etcdctl(endpoint, "endpoint", "status", "-w", "json"))[0].Status;
  await eventually("the survivor has no leader", async () => !(await status()).leader);
  const upload = ["snapshot", "upload", file, `--endpoints=${endpoint}`, `--scratch-dir=${dir}`];
  assert.match((await etcdlike(...upload)).stdout, /no leader.*--without-quorum/);
  const { hasQuorum, verification } = JSON.parse(await mustRun([...upload, "--without-quorum"]));
  assert.deepEqual([hasQuorum, verification.isSound, verification.totalKeys], [false, true, 1]);

  const restored = async (name: string, ...flags: readonly string[]) => {
    const { stderr } = await etcdlike("snapshot", "restore", file, `--data-dir=${join(dir, name)}`, ...flags);
    assert.match(stderr, /Warning: the source had 2 members/);
    return (await startMember(t, { kind: "etcdlike", dataDir: join(dir, name) })).endpoint;
  };
  const [first, twin, other] = [
    await restored("a"),
    await restored("b"),
    await restored("c", "--initial-cluster-token=c"),
  ];
  for (const second of [twin, other]) {
    const both = [`--endpoints=${first},${second}`, "--dial-timeout=30s"];
    for (const words of [["get", "a"], ["usage"], ["top"]])
      assert.match(
        (await etcdlike(...words, ...both)).stderr,
        /^Warning: the endpoints belong to separate clusters/,
      );
    for (const words of [
      ["undo", "--key=a", "--to-revision=1", "--yes"],
      ["snapshot", "upload", `${file}2`],
    ]) {
      const { code, stdout, stderr } = await etcdlike(...words, ...both);
      assert.equal(code, 1);
      assert.match(stdout + stderr, /separate clusters/);
    }
  }
  assert.equal(existsSync(`${file}2`), false);
  assert.equal((await etcdlike("get", "a", `--endpoints=${first},${first}`)).stderr, "");
});
