// Backup jobs copy member/snap/db, and start scripts test for it. It is the live store, however that was created.

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { copyFileSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { promisify } from "node:util";
import { eventually } from "../../../node/lib/testing/eventually.ts";
import { scratchDir } from "../../../node/lib/testing/scratch.ts";
import { isLinked } from "../../../node/member/testing/data-dirs.ts";
import { etcdctl, tool } from "../../tools/etcdctl.ts";
import { startMember } from "../../tools/member.ts";
import { releasedProgram } from "../../tools/released.ts";
import { etcdlikeSnapshot, hashKv, writeHistory } from "../snapshot/support.ts";
import { expectAgreement, TestCluster } from "../support/clusters.ts";
import { etcdlike } from "../support/command.ts";
import { put } from "../support/kv.ts";

const run = promisify(execFile);

/** Restores a copy of member/snap/db. Returns the error message, or undefined if the restore succeeds. */
async function errorOfCopy(t: TestContext, dataDir: string): Promise<string | undefined> {
  const dir = scratchDir(t);
  copyFileSync(join(dataDir, "member/snap/db"), join(dir, "db"));
  const flags = ["--skip-hash-check", "--data-dir", join(dir, "restored")];
  const { code, stderr } = await etcdlikeSnapshot("restore", join(dir, "db"), ...flags);
  return code === 0 ? undefined : stderr;
}

async function expectRejectedCopy(t: TestContext, dataDir: string): Promise<void> {
  assert.ok(!isLinked(dataDir), "0.6.0 has replaced the store");
  assert.match((await errorOfCopy(t, dataDir)) ?? "", /may be stale: .* 0\.6\.0.*etcdctl snapshot save/);
}

test("copies of member/snap/db restore the current data after a takeover and a defragmentation", async (t) => {
  const dir = scratchDir(t);
  const dataDir = join(dir, "data");
  const etcd = await startMember(t, { kind: "etcd", dataDir });
  await writeHistory(etcd);
  await etcd.stop();
  const member = await startMember(t, { kind: "etcdlike", dataDir, ports: etcd.ports });
  assert.ok(isLinked(dataDir));
  await etcdctl(member, "defrag");
  await etcdctl(member, "put", "after", "the takeover");
  const expected = await hashKv(member);
  const fileHash = async (path: string) => (await etcdlike("hashkv", path)).stdout.split(", ", 2).join(", ");
  await eventually("a flush", async () => (await fileHash(`${dataDir}/member/snap/db`)) === expected, 30_000);

  const copies = {
    plain: "cp data/member/snap/db plain",
    archived: "cp -a data/member/snap/db archived",
    "db.tgz": "tar -czf db.tgz data/member/snap/db",
    "snap.tar": "tar -cf snap.tar data/member/snap",
    whole: "cp -r data whole",
  };
  for (const [name, command] of Object.entries(copies)) {
    await run("sh", ["-c", command], { cwd: dir });
    assert.equal(await fileHash(join(dir, name)), expected, command);
  }
  const [copy, restored] = [join(dir, "plain"), join(dir, "restored")];
  const restore = ["restore", copy, "--data-dir", restored];
  assert.match((await etcdlikeSnapshot(...restore)).stderr, /snapshot missing hash/);
  assert.equal((await etcdlikeSnapshot(...restore, "--skip-hash-check")).code, 0);
  assert.ok(isLinked(restored));
  assert.equal(await hashKv(await startMember(t, { kind: "etcdlike", dataDir: restored })), expected);

  const [file, salvaged] = [join(dir, "salvaged.db"), join(dir, "salvaged")];
  await etcdlikeSnapshot("salvage", copy, "--accept-loss", "--snapshot-file", file);
  assert.equal((await etcdlikeSnapshot("restore", file, "--data-dir", salvaged)).code, 0);
  const rescued = await startMember(t, { kind: "etcdlike", dataDir: salvaged });
  assert.equal(await etcdctl(rescued, "get", "", "--prefix"), await etcdctl(member, "get", "", "--prefix"));

  await member.stop();
  const whole = await startMember(t, { kind: "etcdlike", dataDir: join(dir, "whole"), ports: etcd.ports });
  assert.equal(await hashKv(whole), expected);
  assert.ok(isLinked(whole.dataDir));
});

test("etcd and etcdutl reject the directory and its db, and leave the store unchanged", async (t) => {
  const dir = scratchDir(t);
  const dataDir = join(dir, "data");
  const db = join(dataDir, "member/snap/db");
  const member = await startMember(t, { kind: "etcdlike", dataDir });
  await etcdctl(member, "put", "a", "1");
  await member.stop();
  const before = readFileSync(db);
  for (const name of ["etcd-3.5", "etcd", "etcd-3.7"]) {
    const starting = startMember(t, { kind: "etcd", tool: name, dataDir, ports: member.ports });
    await assert.rejects(starting, /invalid database/, name);
  }
  for (const args of [
    ["snapshot", "restore", db, "--skip-hash-check", "--data-dir", join(dir, "new")],
    ["snapshot", "status", db],
    ["defrag", "--data-dir", dataDir],
  ])
    await assert.rejects(tool("etcdutl", ...args), /invalid database/, args.join(" "));
  assert.ok(isLinked(dataDir) && before.equals(readFileSync(db)));
});

test("member/snap/db is the live store after a join with a snapshot", async (t) => {
  const flags = ["--snapshot-count=5", "--snapshot-catchup-entries=1"];
  const cluster = await TestCluster.start(t, { kinds: ["etcdlike"], flags });
  const first = cluster.member(0);
  for (let i = 0; i < 20; i++) await put(first.client, "a", `${i}`);
  await eventually("a Raft snapshot", async () => (await first.log()).includes("saved snapshot to disk"));
  const joined = await cluster.join("etcdlike", first, { isLearner: true });
  await cluster.promote(joined, first);
  await expectAgreement(cluster);
  await joined.stop();
  assert.notEqual(readFileSync(`${joined.dataDir}/member/CURRENT`, "utf8"), "store-1\n");
  assert.ok(isLinked(joined.dataDir));
  assert.equal(await errorOfCopy(t, joined.dataDir), undefined);
});

test("a copy is rejected after 0.6.0 has received a snapshot, and restores after the next upgrade", async (t) => {
  const flags = ["--snapshot-count=5", "--snapshot-catchup-entries=1"];
  const cluster = await TestCluster.start(t, { kinds: ["etcdlike", "etcdlike", "etcdlike"], flags });
  const [first, rolledBack] = [cluster.member(0), cluster.member(2)];
  await rolledBack.stop();
  for (let i = 0; i < 20; i++) await put(first.client, "a", `${i}`);
  for (const member of cluster.running)
    await eventually("a Raft snapshot", async () => (await member.log()).includes("saved snapshot to disk"));
  rolledBack.program = await releasedProgram();
  await rolledBack.start();
  await expectAgreement(cluster);
  await rolledBack.stop();
  await expectRejectedCopy(t, rolledBack.dataDir);
  rolledBack.program = undefined;
  await rolledBack.start();
  assert.equal(await errorOfCopy(t, rolledBack.dataDir), undefined);
});

test("a copy is rejected after an offline defragmentation by 0.6.0, which commits no data", async (t) => {
  const dataDir = join(scratchDir(t), "data");
  const member = await startMember(t, { kind: "etcdlike", dataDir });
  await etcdctl(member, "put", "a", "1");
  await member.stop();
  assert.equal((await etcdlike("defrag", "--data-dir", dataDir)).code, 0);
  assert.equal(await errorOfCopy(t, dataDir), undefined);
  await run(process.execPath, [await releasedProgram(), "defrag", "--data-dir", dataDir]);
  await expectRejectedCopy(t, dataDir);
});

for (const end of ["stop", "kill"] as const) {
  test(`after a ${end} and a rollback to 0.6.0, a copy is rejected until the next upgrade renews the link`, async (t) => {
    const dataDir = join(scratchDir(t), "data");
    const first = await startMember(t, { kind: "etcdlike", dataDir });
    const options = { kind: "etcdlike", dataDir, ports: first.ports } as const;
    await etcdctl(first, "put", "a", "1");
    await etcdctl(first, "defrag");
    await first[end]();
    assert.equal(await errorOfCopy(t, dataDir), undefined);
    const released = await startMember(t, { ...options, program: await releasedProgram() });
    await etcdctl(released, "defrag");
    await etcdctl(released, "put", "b", "2");
    await released.stop();
    await expectRejectedCopy(t, dataDir);
    assert.equal((await etcdlikeSnapshot("status", dataDir)).code, 0);
    const again = await startMember(t, options);
    assert.equal(await etcdctl(again, "get", "--print-value-only", "a", "c"), "1\n2\n");
    assert.ok(isLinked(dataDir));
    assert.equal(await errorOfCopy(t, dataDir), undefined);
  });
}
