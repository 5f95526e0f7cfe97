// What `snapshot salvage` tells a person and a script, and the sources that it takes besides a data directory.

import assert from "node:assert/strict";
import { cpSync, existsSync, globSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { gzipSync } from "node:zlib";
import { scratchDir } from "../../../node/lib/testing/scratch.ts";
import { damage } from "../../../node/tools/salvage/testing/member-files.ts";
import { etcdctl, etcdctlLines } from "../../tools/etcdctl.ts";
import { startMember } from "../../tools/member.ts";
import { binPath, etcdlike, logLines, Running } from "../support/command.ts";
import { putEach } from "../support/kv.ts";
import { keysIn, rescue } from "./failed-etcd.ts";

const salvage = (from: string, to: string, ...flags: readonly string[]) =>
  etcdlike("snapshot", "salvage", from, `--snapshot-file=${to}`, ...flags);

/** Runs the command on a pseudo-terminal, which has both of its outputs. */
async function onTerminal(...words: readonly string[]) {
  const line = [process.execPath, binPath, ...words].map((word) => `'${word}'`).join(" ");
  const { code, stdout } = await new Running([
    "script",
    "--quiet",
    "--return",
    "--command",
    line,
    "/dev/null",
  ]).finished;
  return { code, output: stdout.replaceAll("\r\n", "\n") };
}

/** Returns a restored member of etcdlike that has lost the values of two Secrets. */
async function damagedMember(t: TestContext, dir: string): Promise<string> {
  const member = await startMember(t, { kind: "etcdlike" });
  await etcdctlLines(member, [
    "put /registry/secrets/shop/db damaged",
    "put /registry/secrets/shop/web intact",
    "put /registry/minions/node-1 intact",
    "put /registry/cert-manager.io/certificates/shop/web intact",
    "put /other intact",
  ]);
  await etcdctl(member, "put", "/registry/secrets/\x1b[2J", "damaged");
  await etcdctl(member, "snapshot", "save", join(dir, "s.db"));
  await etcdlike("snapshot", "restore", join(dir, "s.db"), `--data-dir=${dir}/old`);
  damage(globSync(`${dir}/old/member/store-*/data.mdb`)[0] as string, "flip", "damaged");
  return join(dir, "old");
}

test("a terminal gets a report with counts by resource type, and the list goes to a file", async (t) => {
  const dir = scratchDir(t);
  const [from, to] = [await damagedMember(t, dir), join(dir, "result.db")];
  const { code, output } = await onTerminal("snapshot", "salvage", from, `--snapshot-file=${to}`);
  assert.deepEqual([code, existsSync(to)], [1, false]);
  for (const line of [
    /^Found 4 keys at revision 7\.$/m,
    /^secrets +1 +0 +2$/m,
    /^nodes +1 +0 +0$/m,
    /^certificates\.cert-manager\.io +1 +0 +0$/m,
    /no loss for 4 keys\.$/m,
    /Missing: 2 keys/,
    /key \/registry\/secrets\/\\u001b\[2J: its value is lost/,
    /Next step:\n.*\n.*--accept-loss/,
  ])
    assert.match(output, line);
  assert.ok(!output.includes("\x1b") && !output.includes("{"), output);
  const list = readFileSync(/complete list is in (.*)/.exec(output)?.[1] as string, "utf8");
  assert.deepEqual(
    logLines(list).map(({ kind }) => kind),
    ["key", "key"],
  );

  const accepted = await onTerminal("snapshot", "salvage", from, `--snapshot-file=${to}`, "--accept-loss");
  assert.equal(accepted.code, 0);
  assert.match(accepted.output, /^Recovered 4 keys.*Next step:\n {2}Restore \S*result\.db with/s);
  const again = await onTerminal("snapshot", "salvage", from, `--snapshot-file=${to}`);
  assert.match(again.output, /^Error: nothing was salvaged, because .* exists\n$/);
});

test("--write-out and --report-file choose the format and the list's place anywhere", async (t) => {
  const dir = scratchDir(t);
  const [from, to, list] = [await damagedMember(t, dir), join(dir, "result.db"), join(dir, "list")];
  assert.match((await salvage(from, to, "--write-out=text")).stdout, /^Found 4 keys/);
  const json = await onTerminal("snapshot", "salvage", from, `--snapshot-file=${to}`, "--write-out=json");
  assert.match(json.output, /^\{"error":"data is lost/m);
  const { stdout, stderr } = await salvage(from, to, "--accept-loss", `--report-file=${list}`);
  assert.deepEqual([JSON.parse(stdout).reportFile, logLines(readFileSync(list, "utf8")).length], [list, 2]);
  assert.doesNotMatch(stderr, /"kind"/);
  assert.match((await salvage(from, `${to}2`, `--report-file=${list}`)).stdout, /--report-file .* exists/);
  assert.match((await salvage(from, `${to}2`, `--report-file=${from}/list`)).stdout, /overlaps/);
});

test("takes a copy of etcd's db and a damaged snapshot, and rejects other files", async (t) => {
  const dir = scratchDir(t);
  const etcd = await startMember(t, { kind: "etcd", dataDir: join(dir, "data") });
  await putEach(etcd, 100, (i) => ({ key: `key-${i}`, value: `value-${i}`.padEnd(5000, "x") }));
  const expected = await keysIn(etcd);
  const [snapshot, copy, db] = [join(dir, "snapshot"), join(dir, "copy"), join(dir, "data/member/snap/db")];
  await etcdctl(etcd, "snapshot", "save", snapshot);
  await etcd.stop();
  cpSync(db, copy);
  writeFileSync(snapshot, readFileSync(snapshot).fill(0, 0, 8192));
  for (const file of [snapshot, copy]) {
    const { error, lost } = JSON.parse((await salvage(file, `${file}.out`)).stdout);
    assert.match(
      error ?? lost,
      /^data is lost \(any changes after revision 101 .* a single file has no WAL\)/,
    );
    const rescued = await startMember(t, {
      kind: "etcd",
      dataDir: await rescue("3.6", file, ["--accept-loss"]),
    });
    assert.deepEqual(await keysIn(rescued), expected);
  }
  // In its directory, the file has a WAL. Nothing warns of the large values, which show no damage.
  const inPlace = await salvage(db, join(dir, "in-place"));
  assert.deepEqual(Object.keys(JSON.parse(inPlace.stdout)), ["snapshotFile", "sizeBytes", "sha256"]);

  writeFileSync(join(dir, "packed"), gzipSync(readFileSync(copy)));
  writeFileSync(join(dir, "notes"), "no store");
  assert.match(
    (await salvage(join(dir, "packed"), join(dir, "x"), "--accept-loss")).stdout,
    /decompress it first/,
  );
  assert.match(
    (await salvage(join(dir, "notes"), join(dir, "x"), "--accept-loss")).stdout,
    /has no readable store/,
  );
});

test("names the v2 keys in the .snap file and in the WAL, and keeps the revision", async (t) => {
  const dir = scratchDir(t);
  const dataDir = join(dir, "data");
  const etcd = await startMember(t, {
    kind: "etcd",
    tool: "etcd-3.5",
    dataDir,
    flags: ["--enable-v2", "--snapshot-count=30"],
  });
  const v2 = async (method: string, path: string) =>
    assert.ok((await fetch(`${etcd.clientUrl}/v2/keys${path}`, { method })).ok);
  for (const path of ["/service/db/config", "/service/db/leader", "/old/a", "/old/b"])
    await v2("PUT", `${path}?value=1`);
  await putEach(etcd, 30, (i) => ({ key: "v3", value: String(i) }));
  await v2("PUT", "/late?value=1");
  await v2("DELETE", "/old?recursive=true");
  await v2("DELETE", "/service/db/leader");
  await etcd.stop();
  assert.equal(globSync(`${dataDir}/member/snap/*.snap`).length, 1);
  const { code, stderr } = await salvage(dataDir, join(dir, "result.db"));
  const named = logLines(stderr).flatMap(({ kind, key }) => (kind === "v2" ? [key] : []));
  assert.deepEqual([code, named], [1, ["/late", "/service/db/config"]]);
  const rescued = await startMember(t, {
    kind: "etcd",
    dataDir: await rescue("3.6", dataDir, ["--accept-loss"]),
  });
  assert.equal(await etcdctl(rescued, "get", "v3", "--rev=2"), "v3\n0\n");
});
