// Snapshot files are compatible in both directions: etcd and its tools accept etcdlike's, and etcdlike accepts etcd's.

import assert from "node:assert/strict";
import { copyFile, readdir, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { scratchDir } from "../../../node/lib/testing/scratch.ts";
import { etcdctl, tool } from "../../tools/etcdctl.ts";
import { startMember } from "../../tools/member.ts";
import { etcdlike } from "../support/command.ts";
import { putEach } from "../support/kv.ts";
import { allKeys, etcdlikeSnapshot, hashKv, leaseText, writeHistory } from "./support.ts";

const formats = ["simple", "table", "json", "fields"];

test("etcd's tools read our snapshot, and a real etcd restored from it has the same data", async (t) => {
  const dir = scratchDir(t);
  const ours = await startMember(t, { kind: "etcdlike", dataDir: join(dir, "ours") });
  const { lease } = await writeHistory(ours);
  const expected = [await hashKv(ours), await allKeys(ours), await leaseText(ours, lease)];
  const file = join(dir, "snapshot.db");
  await etcdctl(ours, "snapshot", "save", file);
  // Later writes must not be in the file.
  await etcdctl(ours, "put", "later", "x");
  assert.deepEqual(await readdir(join(dir, "ours", "member", "snap")), ["db"]);

  for (const format of formats) {
    const theirs = await tool("etcdutl", "snapshot", "status", file, "-w", format);
    assert.equal((await etcdlikeSnapshot("status", file, "-w", format)).stdout, theirs);
  }
  // The tool opens the file for writing.
  const copy = join(dir, "copy.db");
  await copyFile(file, copy);
  const buckets = await tool("etcd-dump-db", "list-bucket", copy);
  assert.equal(
    buckets.trim(),
    "alarm\nauth\nauthRoles\nauthUsers\ncluster\nkey\nlease\nmembers\nmembers_removed\nmeta",
  );
  // etcdutl panics when a file has leases, so the member's response is the reference.
  assert.equal((await etcdlike("hashkv", file)).stdout, `${expected[0]}, 20\n`);
  const at25 = await hashKv(ours, 25);
  assert.equal((await etcdlike("hashkv", file, "--rev", "25")).stdout, `${at25}, 20\n`);
  const meta = await tool("etcd-dump-db", "iterate-bucket", copy, "meta", "--decode");
  assert.match(meta, /key="storageVersion", value="3\.6\.0"/);
  assert.match(meta, /key="scheduledCompactRev", value=\{20 0\}/);
  assert.match(meta, /key="consistent_index", value=\d+/);
  assert.match(meta, /key="confState", value="\{\\"voters\\":\[\d+\],\\"auto_leave\\":false\}"/);

  const restored = join(dir, "restored");
  await tool("etcdutl", "snapshot", "restore", file, "--data-dir", restored);
  const etcd = await startMember(t, { kind: "etcd", dataDir: restored, env: { ETCD_VERIFY: "all" } });
  assert.deepEqual([await hashKv(etcd), await allKeys(etcd), await leaseText(etcd, lease)], expected);
  const revision = Number(expected[0]?.split(", ")[1]);
  assert.equal(await hashKv(etcd, revision), await hashKv(ours, revision));
});

test("etcdlike restores a snapshot of a real etcd and serves the same data", async (t) => {
  const dir = scratchDir(t);
  const etcd = await startMember(t, { kind: "etcd" });
  const { lease } = await writeHistory(etcd);
  const expected = [await hashKv(etcd), await allKeys(etcd), await leaseText(etcd, lease)];
  const file = join(dir, "snapshot.db");
  await etcdctl(etcd, "snapshot", "save", file);
  for (const format of formats) {
    const theirs = await tool("etcdutl", "snapshot", "status", file, "-w", format);
    assert.equal((await etcdlikeSnapshot("status", file, "-w", format)).stdout, theirs);
  }

  const dataDir = join(dir, "restored");
  const flags = ["--name", "default", "--initial-cluster", `default=http://127.0.0.1:2380`];
  const urls = ["--initial-advertise-peer-urls", "http://127.0.0.1:2380"];
  const cluster = [...flags, ...urls, "--initial-cluster-token", "another"];
  const restored = await etcdlikeSnapshot("restore", file, "--data-dir", dataDir, ...cluster);
  assert.equal(restored.code, 0, restored.stderr);
  const ours = await startMember(t, { kind: "etcdlike", dataDir });
  assert.deepEqual([await hashKv(ours), await allKeys(ours), await leaseText(ours, lease)], expected);

  // The members are the new cluster's, with the ids that etcdutl derives.
  const theirDir = join(dir, "theirs");
  await tool("etcdutl", "snapshot", "restore", file, "--data-dir", theirDir, ...cluster);
  const theirs = await tool("etcd-dump-logs", theirDir);
  const oursDump = await tool("etcd-dump-logs", dataDir);
  const head = (dump: string): unknown => /nodeID=\S+ clusterID=\S+/.exec(dump)?.[0];
  assert.equal(head(oursDump), head(theirs));
  const members = await etcdctl(ours, "member", "list");
  assert.match(members, /^[0-9a-f]+, started, default, http:\/\/127\.0\.0\.1:2380, \S+, false\n$/);

  // The restored member accepts writes, revokes a lease from the snapshot, and restarts.
  await etcdctl(ours, "put", "key1", "after the restore");
  await etcdctl(ours, "lease", "revoke", lease);
  const hash = await hashKv(ours);
  await ours.stop();
  const again = await startMember(t, { kind: "etcdlike", dataDir });
  assert.equal(await hashKv(again), hash);
  assert.equal(await etcdctl(again, "get", "--print-value-only", "key1"), "after the restore\n");
  assert.equal(await etcdctl(again, "get", "leased1"), "");
});

test("a restore with --bump-revision gives the same result as etcdutl's", async (t) => {
  const dir = scratchDir(t);
  const etcd = await startMember(t, { kind: "etcd" });
  await writeHistory(etcd);
  const file = join(dir, "snapshot.db");
  await etcdctl(etcd, "snapshot", "save", file);
  const bump = ["--bump-revision", "1000", "--mark-compacted"];
  const seen: unknown[] = [];
  for (const kind of ["etcd", "etcdlike"] as const) {
    const dataDir = join(dir, kind);
    const args = ["restore", file, "--data-dir", dataDir, ...bump];
    if (kind === "etcd") await tool("etcdutl", "snapshot", ...args);
    else assert.equal((await etcdlikeSnapshot(...args)).code, 0);
    const member = await startMember(t, { kind, dataDir });
    await etcdctl(member, "put", "key1", "after");
    const old = await etcdctl(member, "get", "key1", "--rev", "30").catch((error: Error) => error.message);
    assert.match(old, /required revision has been compacted/);
    seen.push([await hashKv(member), await allKeys(member)]);
  }
  assert.deepEqual(seen[1], seen[0]);
});

test("a snapshot taken during concurrent writes is consistent at one revision", async (t) => {
  const dir = scratchDir(t);
  const ours = await startMember(t, { kind: "etcdlike" });
  await putEach(ours, 10, (i) => ({ key: `large${i}`, value: "x".repeat(100_000) }));
  const benchmark = tool(
    "benchmark",
    ...["--endpoints", ours.endpoint, "--conns", "2", "--clients", "20"],
    ...["put", "--total", "6000", "--key-space-size", "500", "--sequential-keys", "--val-size", "2000"],
  );
  const files: string[] = [];
  for (let i = 0; i < 3; i++) {
    const file = join(dir, `snapshot${i}.db`);
    await etcdctl(ours, "snapshot", "save", file);
    files.push(file);
  }
  await benchmark;
  const last = Number((await hashKv(ours)).split(", ")[1]);
  for (const [i, file] of files.entries()) {
    const dataDir = join(dir, `restored${i}`);
    await tool("etcdutl", "snapshot", "restore", file, "--data-dir", dataDir);
    const etcd = await startMember(t, { kind: "etcd", dataDir });
    const hash = await hashKv(etcd);
    const revision = Number(hash.split(", ")[1]);
    assert.ok(revision > 2 && revision < last, `revision ${revision}`);
    assert.equal(hash, await hashKv(ours, revision));
    await etcd.stop();
  }
});

test("etcdlike and etcdutl both reject a snapshot with one flipped byte, and no data directory is left", async (t) => {
  const dir = scratchDir(t);
  const ours = await startMember(t, { kind: "etcdlike" });
  await etcdctl(ours, "put", "key", "value");
  const file = join(dir, "snapshot.db");
  await etcdctl(ours, "snapshot", "save", file);
  const bytes = await readFile(file);
  const at = bytes.indexOf("value");
  assert.ok(at > 0);
  bytes[at] = (bytes[at] as number) ^ 1;
  await writeFile(file, bytes);
  const dataDir = join(dir, "restored");
  const { code, stderr } = await etcdlikeSnapshot("restore", file, "--data-dir", dataDir);
  assert.equal(code, 1);
  assert.match(stderr, /Error: expected sha256 \[[\d ]+\], got \[[\d ]+\]\n$/);
  await assert.rejects(readdir(dataDir), { code: "ENOENT" });
  await assert.rejects(
    tool("etcdutl", "snapshot", "restore", file, "--data-dir", dataDir),
    /expected sha256/,
  );
});

test("a snapshot without a hash is accepted with --skip-hash-check, and a restore keeps the users", async (t) => {
  const dir = scratchDir(t);
  const etcd = await startMember(t, { kind: "etcd" });
  await etcdctl(etcd, "put", "key", "value");
  const file = join(dir, "snapshot.db");
  await etcdctl(etcd, "snapshot", "save", file);
  const bare = join(dir, "bare.db");
  await writeFile(bare, (await readFile(file)).subarray(0, -32));
  const missing = await etcdlikeSnapshot("restore", bare, "--data-dir", join(dir, "a"));
  assert.match(missing.stderr, /Error: snapshot missing hash but --skip-hash-check=false\n$/);
  const taken = await etcdlikeSnapshot("restore", bare, "--skip-hash-check", "--data-dir", join(dir, "b"));
  assert.equal(taken.code, 0, taken.stderr);

  await etcdctl(etcd, "user", "add", "root:secret");
  await etcdctl(etcd, "user", "grant-role", "root", "root");
  await etcdctl(etcd, "auth", "enable");
  const guarded = join(dir, "guarded.db");
  await etcdctl(etcd, "--user", "root:secret", "snapshot", "save", guarded);
  const dataDir = join(dir, "c");
  const kept = await etcdlikeSnapshot("restore", guarded, "--data-dir", dataDir);
  assert.equal(kept.code, 0, kept.stderr);
  const ours = await startMember(t, { kind: "etcdlike", dataDir });
  await assert.rejects(etcdctl(ours, "get", "key"), /user name is empty/);
  assert.match(await etcdctl(ours, "--user", "root:secret", "get", "key"), /^key\nvalue\n/);
});
