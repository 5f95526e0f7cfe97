// The procedure of docs/operations/salvage.md, from a real member's exit message to a cluster that serves again.

import assert from "node:assert/strict";
import { existsSync, globSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { scratchDir } from "../../../node/lib/testing/scratch.ts";
import { fingerprintOf } from "../../../node/member/testing/data-dirs.ts";
import { damage } from "../../../node/tools/salvage/testing/member-files.ts";
import { Cluster } from "../../tools/cluster.ts";
import { etcdctl, etcdctlLines } from "../../tools/etcdctl.ts";
import { startMember } from "../../tools/member.ts";
import { etcdlike, freeListenFlags, logLines } from "../support/command.ts";

const member = ["--name=default", "--initial-advertise-peer-urls=http://localhost:2380"];
const salvage = (from: string, to: string, ...flags: readonly string[]) =>
  etcdlike("snapshot", "salvage", from, `--data-dir=${to}`, ...member, ...flags);
const storeOf = (dataDir: string) => globSync(`${dataDir}/member/store-*/data.mdb`)[0] as string;

async function exitOf(dataDir: string, ...flags: readonly string[]) {
  const { code, stderr } = await etcdlike(`--data-dir=${dataDir}`, ...(await freeListenFlags()), ...flags);
  return { code, message: String(logLines(stderr).find(({ level }) => level === "fatal")?.["msg"]) };
}

test("a loss needs consent, is reported by key, keeps authentication, and cancels resumed watches", async (t) => {
  const dir = scratchDir(t);
  const [from, to, password] = [join(dir, "first-member"), join(dir, "new"), join(dir, "password")];
  const original = await startMember(t, { kind: "etcdlike" });
  await etcdctlLines(original, ["put a old", "put b intact", "put a current-value", "user add root:secret"]);
  await etcdctl(original, "put", "\x1b[2J", "current-value");
  await etcdctlLines(original, ["user grant-role root root", "auth enable"]);
  await etcdctl(original, "--user=root:secret", "snapshot", "save", join(dir, "s.db"));
  // The WAL of a restored member does not have these writes.
  await etcdlike(
    "snapshot",
    "restore",
    join(dir, "s.db"),
    `--data-dir=${from}`,
    "--bump-revision=100",
    "--mark-compacted",
  );
  damage(storeOf(from), "flip", "current-value");
  const before = fingerprintOf(from);

  const rejected = await salvage(from, to);
  assert.equal(rejected.code, 1);
  assert.match(JSON.parse(rejected.stdout).error, /key a: its value is lost.*--accept-loss/);
  assert.deepEqual(globSync(`${to}/*`), []);
  const accepted = await salvage(from, to, "--accept-loss");
  assert.equal(JSON.parse(accepted.stdout).lost.count, 2, accepted.stderr);
  assert.deepEqual(
    logLines(accepted.stderr).flatMap(({ key }) => key ?? []),
    ["\\u001b[2J", "a"],
  );
  assert.deepEqual(fingerprintOf(from), before);

  const saved = await startMember(t, { kind: "etcdlike", dataDir: to });
  const asRoot = (...args: readonly string[]) => etcdctl(saved, "--user=root:secret", ...args);
  assert.equal(await asRoot("get", "", "--prefix"), "b\nintact\n");
  await assert.rejects(etcdctl(saved, "get", "b"), /user name is empty/);
  await assert.rejects(asRoot("watch", "a", "--rev=106"), /compacted/);
  const backup = [`--snapshot=${join(dir, "s.db")}`, "--allow-other-cluster", "--yes"];
  const access = [`--endpoints=${saved.endpoint}`, "--user=root:secret"];
  // The cluster's own history is compacted, so the value comes from the snapshot.
  const undone = await etcdlike("undo", "--key=a", ...backup, ...access);
  assert.equal(await asRoot("get", "a"), "a\ncurrent-value\n", undone.stderr);
  await saved.stop();
  assert.equal((await etcdlike("inspect", to)).code, 0);

  damage(storeOf(from), "flip", "\\$2a\\$");
  const other = join(dir, "other");
  assert.match((await salvage(from, other, "--accept-loss")).stdout, /root is lost.*--root-password-file/);
  writeFileSync(password, "new\n");
  assert.equal((await salvage(from, other, "--accept-loss", `--root-password-file=${password}`)).code, 0);
  const reset = await startMember(t, { kind: "etcdlike", dataDir: other });
  assert.equal(await etcdctl(reset, "--user=root:new", "get", "b"), "b\nintact\n");
});

test("the only member's exit message has a command that recovers everything, also with --wal-dir", async (t) => {
  const dir = scratchDir(t);
  const [from, walDir, to] = [join(dir, "old"), join(dir, "wal"), join(dir, "new")];
  const only = await startMember(t, { kind: "etcdlike", dataDir: from, flags: [`--wal-dir=${walDir}`] });
  await etcdctlLines(only, ["put a 1", "put b 2", "del a"]);
  const hash = async (target: typeof only) =>
    (await etcdctl(target, "endpoint", "hashkv")).replace(target.endpoint, "");
  const expected = await hash(only);
  assert.match((await salvage(from, to, `--wal-dir=${walDir}`)).stdout, /a member is running/);
  await only.kill();
  damage(storeOf(from), "zero", "\xde\xc0\xef\xbe");
  const { code, message } = await exitOf(from, `--wal-dir=${walDir}`);
  assert.equal(code, 61);
  assert.doesNotMatch(message, /replace the member/);
  const words =
    /only voting member.*"etcdlike (.*)"/.exec(message)?.[1]?.replace("NEW-DIR", to).split(" ") ?? [];
  assert.match((await salvage(from, to)).stdout, /data is lost.*--wal-dir/);
  assert.match((await salvage(from, join(from, "inside"))).stdout, /overlaps/);
  assert.equal(existsSync(join(from, "inside")), false);
  const { stdout } = await etcdlike(...words);
  assert.deepEqual(Object.keys(JSON.parse(stdout)), ["restored", "sizeBytes", "sha256"]);
  assert.equal(await hash(await startMember(t, { kind: "etcdlike", dataDir: to })), expected);
});

test("a member with peers is told to be replaced, whichever of its files is damaged", async (t) => {
  const cluster = await Cluster.start({ kinds: ["etcdlike", "etcdlike"] });
  t.after(() => cluster.stop());
  const [one, other] = [cluster.member(0), cluster.member(1)];
  for (const each of [one, other]) await each.process?.stop();
  damage(storeOf(one.dataDir), "zero", "\xde\xc0\xef\xbe");
  rmSync(join(other.dataDir, "member", "wal"), { recursive: true });
  for (const [{ dataDir, name }, expected] of [
    [one, 61],
    [other, 62],
  ] as const) {
    const { code, message } = await exitOf(dataDir, `--name=${name}`);
    assert.equal(code, expected);
    assert.match(message, /Next step: replace the member: [^"]*$/);
  }
});

test("salvage reads the data directory of a killed etcd", async (t) => {
  const dir = scratchDir(t);
  const etcd = await startMember(t, { kind: "etcd", dataDir: join(dir, "old") });
  await etcdctlLines(etcd, ["put a 1", "put b 2", "del a"]);
  await etcd.kill();
  assert.equal((await salvage(join(dir, "old"), join(dir, "new"))).code, 0);
  const saved = await startMember(t, { kind: "etcdlike", dataDir: join(dir, "new") });
  assert.equal(await etcdctl(saved, "get", "", "--prefix", "--rev=3"), "a\n1\nb\n2\n");
  assert.equal(await etcdctl(saved, "get", "", "--prefix"), "b\n2\n");
});

test("the exit code is 0 only if the new directory exists, or for an init container that has nothing to do", async (t) => {
  const dir = scratchDir(t);
  const [from, disk, used] = [join(dir, "old"), join(dir, "disk"), join(dir, "used")];
  const only = await startMember(t, { kind: "etcdlike", dataDir: from });
  await etcdctl(only, "put", "a", "1");
  await only.kill();
  for (const path of [join(disk, "lost+found"), join(used, "other")]) mkdirSync(path, { recursive: true });
  const first = await salvage(from, disk);
  assert.deepEqual([first.code, logLines(first.stderr).filter(({ level }) => level !== "info")], [0, []]);
  const saved = await startMember(t, { kind: "etcdlike", dataDir: disk });
  assert.equal(await etcdctl(saved, "get", "a"), "a\n1\n");
  await saved.stop();
  for (const [to, state, expected] of [
    [disk, undefined, 1],
    [used, undefined, 1],
    [used, "new", 1],
    [disk, "new", 0],
    [join(dir, "wiped"), "existing", 0],
  ] as const) {
    const { code, stdout, stderr } = await salvage(
      from,
      to,
      ...(state ? [`--initial-cluster-state=${state}`] : []),
    );
    assert.deepEqual([code, JSON.parse(stdout).restored], [expected, false], `${to} ${state}`);
    assert.match(stdout + stderr, /nothing was salvaged/);
  }
  const file = join(dir, "file");
  writeFileSync(file, "kept");
  assert.equal((await etcdlike("snapshot", "salvage", from, `--snapshot-file=${file}`)).code, 1);
  assert.equal(readFileSync(file, "utf8"), "kept");
});

test("the salvage of a follower that has missed writes says so, and cancels resumed watches", async (t) => {
  const cluster = await Cluster.start({ kinds: ["etcdlike", "etcdlike", "etcdlike"] });
  t.after(() => cluster.stop());
  const [behind, ahead] = cluster.processes;
  assert.ok(behind && ahead);
  await etcdctl(behind, "put", "a", "seen");
  await cluster.kill(cluster.member(0));
  // A read waits for the election, if there is one.
  await etcdctl(ahead, "get", "a");
  await etcdctl(ahead, "put", "a", "missed");
  const to = join(scratchDir(t), "new");
  const { stdout } = await salvage(cluster.member(0).dataDir, to);
  const { restored, warnings, position } = JSON.parse(stdout);
  assert.deepEqual([restored, position.revision], [true, 2]);
  assert.match(warnings.join(), /acknowledged writes that this member lacks/);
  const saved = await startMember(t, { kind: "etcdlike", dataDir: to });
  await assert.rejects(etcdctl(saved, "watch", "a", "--rev=4"), /compacted/);
});
