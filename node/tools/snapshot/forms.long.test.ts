// Tests every snapshot command on compressed and archived snapshots, on other file types, and on a stale etcd store.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import {
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { dirname, join } from "node:path";
import { type TestContext, test } from "node:test";
import { deflateRawSync, gzipSync, zstdCompressSync } from "node:zlib";
import { readEtcdStore } from "../../datadir/etcd-store.ts";
import { scratchDir } from "../../lib/testing/scratch.ts";
import { put, withMember } from "../../member/testing/data-dirs.ts";
import type { CommandResult } from "../command.ts";
import { runInProcess } from "../testing/run.ts";
import { small, snapshotFile } from "./testing/snapshots.ts";

const db = Buffer.from(snapshotFile(small));
type Files = Readonly<Record<string, Uint8Array | string>>;

function tar(t: TestContext, files: Files, ...options: readonly string[]): Buffer {
  const dir = scratchDir(t);
  for (const [name, content] of Object.entries(files)) {
    mkdirSync(dirname(join(dir, name)), { recursive: true });
    writeFileSync(join(dir, name), content);
  }
  return execFileSync("tar", [...options, "-cf", "-", "."], { cwd: dir });
}

function zip(files: Files, { method = 8, flags = 0 } = {}): Buffer {
  const locals: Buffer[] = [];
  const centrals: Buffer[] = [];
  for (const [name, content] of Object.entries(files)) {
    const data = method === 8 ? deflateRawSync(content) : Buffer.from(content);
    const central = Buffer.alloc(46, "PK\x01\x02".padEnd(46, "\0"));
    central.writeUInt16LE(flags, 8);
    central.writeUInt16LE(method, 10);
    central.writeUInt32LE(data.length, 20);
    central.writeUInt16LE(name.length, 28);
    central.writeUInt32LE(Buffer.concat(locals).length, 42);
    centrals.push(central, Buffer.from(name));
    locals.push(Buffer.from("PK\x03\x04".padEnd(30, "\0")), data);
  }
  const end = Buffer.from("PK\x05\x06".padEnd(22, "\0"));
  end.writeUInt32LE(Buffer.concat(locals).length, 16);
  return Buffer.concat([...locals, ...centrals, end]);
}

function snapshot(...argv: readonly string[]): Promise<CommandResult> {
  return runInProcess(["snapshot", ...argv]);
}

function agent(...argv: readonly string[]): Promise<CommandResult> {
  return runInProcess(["snapshot", ...argv]);
}

test("a compressed or archived snapshot gives the same results as the plain file, regardless of its name", async (t) => {
  const dir = scratchDir(t);
  const path = join(dir, "backup.db");
  const described = async (bytes: Uint8Array): Promise<readonly CommandResult[]> => {
    writeFileSync(path, bytes);
    return [await snapshot("status", path), await runInProcess(["hashkv", path])];
  };
  const expected = await described(db);
  const skippable = Buffer.from("502a4d180400000001020304", "hex");
  const halves = [db.subarray(0, 9000), db.subarray(9000)];
  const beside = { "._s.db": "resource fork", "resources.tar.gz": gzipSync("other") };
  const forms = {
    gzip: gzipSync(db),
    "gzip in parts": Buffer.concat(halves.map((half) => gzipSync(half))),
    zstd: zstdCompressSync(db),
    "zstd in frames": Buffer.concat(halves.flatMap((half) => [skippable, zstdCompressSync(half)])),
    tar: tar(t, { "s.db": db }),
    "tar with long names": tar(t, { [`${"long".repeat(40)}/s.db`]: db, ...beside }),
    pax: tar(t, { [`${"long".repeat(40)}/s.db`]: db }, "--format=pax"),
    "tar.gz": gzipSync(tar(t, { "s.db": db, ...beside })),
    "gzip in tar": tar(t, { "s.db.gz": gzipSync(db), README: "text" }),
    zip: zip({ "backup/": "", "cluster.rkestate": "{}", "backup/s": db }),
    "stored zip": zip({ "s.db": db }, { method: 0 }),
  };
  for (const [name, bytes] of Object.entries(forms)) {
    assert.deepEqual(await described(bytes), expected, name);
    if (name !== "zip" && name !== "tar.gz") continue;
    const restored = await snapshot("restore", path, "--data-dir", join(dir, "data"));
    assert.equal(restored.exitCode, 0, `${name}: ${restored.stderr}`);
    rmSync(join(dir, "data"), { recursive: true });
    assert.deepEqual(readdirSync(dir), ["backup.db"], name);
  }
  writeFileSync(path, forms["tar.gz"]);
  const { stdout } = await agent("verify", path, "--scratch-dir", dir);
  assert.equal(JSON.parse(stdout).verification.totalKeys, 1, stdout);
});

test("the error for an unusable file names its actual format or defect", async (t) => {
  const dir = scratchDir(t);
  const path = join(dir, "backup.db");
  const starting = (hex: string): Buffer => Buffer.concat([Buffer.from(hex, "hex"), Buffer.alloc(600, 0xaa)]);
  let nested: Uint8Array = db;
  for (let i = 0; i < 5; i++) nested = gzipSync(nested);
  const cases: [Uint8Array | string, RegExp][] = [
    [starting("fd377a585a00"), /is compressed with xz, not an etcd snapshot: decompress it first \(unxz\)/],
    [starting("425a6839"), /compressed with bzip2/],
    [starting("04224d18"), /compressed with lz4/],
    [starting("377abcaf271c"), /a 7-Zip archive/],
    [starting("8c0d0409"), /encrypted with OpenPGP/],
    ["age-encryption.org/v1\n", /encrypted with age/],
    ["SQLite format 3\0", /an SQLite database/],
    ['<?xml version="1.0"?><Error>', /HTML or XML document/],
    ['{"header":{}}', /a JSON document/],
    ["Snapshot saved at backup.db\n", /is text, not an etcd snapshot/],
    [db.toString("base64"), /base64 text/],
    [Buffer.from(`\ufeff${db.toString("latin1")}`, "utf16le"), /UTF-16 text/],
    [Buffer.concat([Buffer.from("Defaulted container\n"), db]), /with 20 bytes of other output before it/],
    [Buffer.from(db.toString("latin1").replaceAll("\n", "\r\n"), "latin1"), /converted to CRLF/],
    [db.subarray(0, 9000), /it is truncated/],
    ["", /is empty/],
    [Buffer.alloc(8192), /filled with zeros/],
    [starting("01"), /its format is unknown/],
    [gzipSync(db).subarray(0, 100), /compressed with gzip, but cannot be unpacked: unexpected end of file/],
    [zstdCompressSync(db).subarray(0, 100), /compressed with zstd, but cannot be unpacked: it is truncated/],
    [tar(t, { "s.db": db }).subarray(0, 9000), /a tar archive, but cannot be unpacked: it is truncated/],
    [zip({ "s.db": db }).subarray(0, 100), /a zip archive, but cannot be unpacked: it is truncated/],
    [zip({ "s.db": db }, { flags: 1 }), /protected by a password/],
    [zip({ "a.db": db, "b.db": db }), /several possible snapshots \(a\.db, b\.db\)/],
    [zip({ a: "1", b: "2" }), /without an etcd snapshot \(it has a, b\)/],
    [zip({ "s.xz": starting("fd377a585a00") }), /s\.xz in \S+ is compressed with xz/],
    [zip({ "m/CURRENT": "", "m/store-1/data.mdb": "", "m/snap/db": db }), /data directory of etcdlike/],
    [zip({ "snap/db": db, "snap/db.STALE.txt": "" }), /the stale member\/snap\/db/],
    [zip({ "snap/db": "no link", "snap/db.before-etcdlike": db }), /without an etcd snapshot/],
    [nested, /compressed with gzip, not an etcd snapshot/],
  ];
  for (const [bytes, text] of cases) {
    writeFileSync(path, bytes);
    for (const { exitCode, stderr } of [
      await snapshot("status", path),
      await snapshot("restore", path, "--data-dir", join(dir, "data")),
      await runInProcess(["hashkv", path]),
    ]) {
      assert.match(stderr, text);
      assert.doesNotMatch(stderr, /damaged/);
      assert.equal(exitCode, 1);
    }
  }
  assert.deepEqual(readdirSync(dir), ["backup.db"]);
});

test("the member/snap/db that an earlier release has left after a takeover is rejected as stale", async (t) => {
  const dir = scratchDir(t);
  const dataDir = join(dir, "data");
  const path = join(dataDir, "member/snap/db");
  const target = join(dir, "new");
  await withMember(join(dir, "first"), {}, (call) => put(call, "stock", "before"));
  await runInProcess(["export-datadir", "--data-dir", join(dir, "first"), "--out", dataDir]);
  assert.equal((await snapshot("status", path)).stderr, "");
  await withMember(dataDir, {}, (call) => put(call, "stock", "after"));
  renameSync(`${path}.before-etcdlike`, path);

  const expectStale = async (file: string): Promise<void> => {
    const member = ["--data-dir", target, "--name=a", "--initial-advertise-peer-urls=http://a:2380"];
    for (const { exitCode, stdout, stderr } of [
      await snapshot("status", file),
      await runInProcess(["hashkv", file]),
      await snapshot("restore", file, "--skip-hash-check", "--data-dir", target),
      await agent("fetch", file, "--out", join(scratchDir(t), "out")),
      await agent("verify", file, "--scratch-dir", dir),
      await agent("bootstrap", file, ...member),
    ]) {
      assert.match(stdout + stderr, /is stale: its data directory has a newer store/);
      assert.equal(exitCode, 1);
    }
    assert.ok(!existsSync(join(target, "member")));
  };
  await expectStale(path);
  symlinkSync(path, join(dir, "link"));
  await expectStale(join(dir, "link"));
  cpSync(dirname(path), join(dir, "copied"), { recursive: true });
  writeFileSync(join(dir, "copied/db.STALE.txt"), `at consistent index ${readEtcdStore(path).index}`);
  await expectStale(join(dir, "copied/db"));

  cpSync(path, join(dir, "alone"));
  assert.equal(
    (await snapshot("restore", join(dir, "alone"), "--skip-hash-check", "--data-dir", target)).exitCode,
    0,
  );
});

test("a member/snap/db that no longer links to the live store is rejected as stale", async (t) => {
  const dir = scratchDir(t);
  const path = join(dir, "data/member/snap/db");
  await withMember(join(dir, "data"), {}, (call) => put(call, "stock", "before"));
  cpSync(path, join(dir, "old"));
  await withMember(join(dir, "data"), {}, (call) => put(call, "stock", "after"));
  assert.equal((await snapshot("status", path)).exitCode, 0);
  renameSync(join(dir, "old"), path);
  assert.match((await snapshot("status", path)).stderr, /is stale/);
});
