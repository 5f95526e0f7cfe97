// What a restored cluster starts with: its revision, no alarms, and the etcd releases that the command names.

import assert from "node:assert/strict";
import { cpSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { etcdctl, tool as runTool } from "../../tools/etcdctl.ts";
import { startMember } from "../../tools/member.ts";
import { runCommand } from "../support/command.ts";
import {
  archiveBeside,
  archiveMistake,
  etcdTools,
  hashOf,
  restoreFlagsOf,
  splitOff,
  startEtcd,
  urlOf,
  write,
} from "./etcd/support.ts";
import { mustRun, stopArchiver, untilArchived } from "./support.ts";

async function raiseAlarm(url: string, alarm: "NOSPACE" | "CORRUPT", memberID: string): Promise<void> {
  const body = JSON.stringify({ action: "ACTIVATE", memberID, alarm });
  assert.equal((await fetch(`${url}/v3/maintenance/alarm`, { method: "POST", body })).status, 200);
}

test("members of etcd and etcdlike get the same revision while the archive grows, and a second restore gets a higher one", async (t) => {
  const setup = await startEtcd(t, { count: 3 });
  const { cluster, dir, location } = setup;
  const archiver = await archiveMistake(t, setup);
  const membersIn = (round: string) =>
    cluster.members.map((member, i) => {
      const kind = i === 1 ? ("etcdlike" as const) : member.kind;
      return { ...member, process: undefined, kind, dataDir: join(dir, `${round}-${member.name}`) };
    });
  const restore = (member: (typeof cluster.members)[number], ...flags: string[]) =>
    runCommand([
      "archive",
      "restore",
      location,
      `--layout=${member.kind}`,
      ...restoreFlagsOf(cluster, member),
      ...flags,
    ]);
  const [a, b, late] = membersIn("first");
  assert.ok(a && b && late);
  const startOf = ({ stdout }: { stdout: string }) =>
    Number(/^Restored revision 3 .*\nThe cluster starts at revision (\d+),/.exec(stdout)?.[1]);
  const start = startOf(await restore(a));
  await untilArchived([location], await write(urlOf(a), "later", "1"));
  const [, position] =
    /latest state has changed .* pass (--to-position \d+:\d+)/.exec((await restore(b)).stderr) ?? [];
  const target = position?.split(" ") ?? [];
  assert.equal((await restore(b, ...target)).code, 0);
  await stopArchiver(archiver);
  for (const member of cluster.members) await cluster.kill(member);
  t.after(() => Promise.all([a, b, late].map((member) => cluster.kill(member))));
  await Promise.all([a, b].map((member) => cluster.run(member, "new")));
  const next = archiveBeside(t, a, location);
  assert.equal(await write(urlOf(a), "new", "1"), start + 1);
  await untilArchived([location], start + 1);
  await stopArchiver(next);

  assert.equal((await restore(late, ...target)).code, 0);
  await cluster.run(late, "new");
  for (const member of [b, late]) {
    assert.equal(
      await etcdctl(urlOf(member), "get", "", "--prefix", "--keys-only"),
      "kept\n\nmistake\n\nnew\n\n",
    );
    assert.equal(await hashOf(urlOf(member)), await hashOf(urlOf(a)));
    await assert.rejects(etcdctl(urlOf(member), "get", "kept", "--rev=4"), /has been compacted/);
  }
  const again = await Promise.all(membersIn("second").map((member) => restore(member, ...target)));
  const [second = 0, ...others] = again.map(startOf);
  assert.ok(second > start + 1);
  assert.deepEqual(others, [second, second]);
});

for (const [index, tool] of etcdTools.entries()) {
  test(`each etcd release that a restore of ${tool} names starts on the result, and has no alarm`, async (t) => {
    const setup = await startEtcd(t, { tool });
    const { first, dir, location } = setup;
    const revision = await write(urlOf(first), "a", "1");
    await raiseAlarm(urlOf(first), "NOSPACE", "7");
    const archiver = archiveBeside(t, first, location);
    await untilArchived([location], revision);
    await stopArchiver(archiver);
    await raiseAlarm(urlOf(first), "CORRUPT", "7");
    await etcdctl(urlOf(first), "snapshot", "save", join(dir, "saved.db"));
    const source = join(dir, "source");
    await setup.cluster.end(first);
    cpSync(first.dataDir, source, { recursive: true });

    const [direct, file, salvaged] = [join(dir, "direct"), join(dir, "out.db"), join(dir, "salvaged.db")];
    const releases = ["3.5", "3.6", "3.7"].slice(index).join(", ");
    for (const command of [
      ["archive", "restore", location, "--data-dir", direct],
      ["archive", "restore", location, "--out", file],
      ["snapshot", "salvage", source, "--snapshot-file", salvaged],
    ]) {
      const { stdout, stderr } = await runCommand(command);
      assert.match(stdout + stderr, new RegExp(`etcdlike and etcd ${releases} can start on the result`));
      assert.match(stderr, /dropped a NOSPACE alarm/);
    }
    const expectWrites = async (dataDir: string, tool?: string) => {
      const member = await startMember(t, { kind: tool ? "etcd" : "etcdlike", tool, dataDir });
      assert.equal(await etcdctl(member, "alarm", "list"), "");
      await etcdctl(member, "put", "next", "1");
      await member.stop();
    };
    for (const one of etcdTools.slice(index)) {
      cpSync(direct, join(dir, one), { recursive: true });
      await expectWrites(join(dir, one), one);
    }
    for (const path of [file, salvaged]) {
      await runTool("etcdutl", "snapshot", "restore", path, "--data-dir", `${path}.etcd`);
      await expectWrites(`${path}.etcd`, tool);
    }
    const own = await runCommand([
      "snapshot",
      "restore",
      join(dir, "saved.db"),
      "--data-dir",
      join(dir, "own"),
    ]);
    assert.match(own.stderr, /dropped a CORRUPT alarm.*etcdlike can start on the result, but etcd cannot/s);
    await expectWrites(join(dir, "own"));
  });
}

test("--force-new-cluster disarms the alarms of the members that it removes, also for etcd after an export", async (t) => {
  const { cluster, first, dir } = await startEtcd(t, { count: 2, kind: "etcdlike" });
  const other = cluster.member(1);
  const status = await fetch(`${urlOf(other)}/v3/maintenance/status`, { method: "POST", body: "{}" });
  await raiseAlarm(urlOf(first), "CORRUPT", Object(await status.json()).header.member_id);
  await cluster.kill(other);
  await splitOff(cluster, first);
  await write(urlOf(first), "a", "1");
  await cluster.end(first);
  await mustRun(["export-datadir", "--data-dir", first.dataDir, "--out", join(dir, "exported")]);
  const etcd = await startMember(t, { kind: "etcd", dataDir: join(dir, "exported") });
  assert.equal(await etcdctl(etcd, "alarm", "list"), "");
});
