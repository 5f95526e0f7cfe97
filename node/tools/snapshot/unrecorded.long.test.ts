// Tests what --latest makes of files that have no manifest and are older than the snapshot that it would take.

import assert from "node:assert/strict";
import { mkdirSync, readdirSync, readFileSync, utimesSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { buffer } from "node:stream/consumers";
import { type TestContext, test } from "node:test";
import { newIdentity } from "../../lib/age.ts";
import { utf8 } from "../../lib/bytes.ts";
import { scratchDir } from "../../lib/testing/scratch.ts";
import { runInProcess } from "../testing/run.ts";
import { pack } from "./packing.ts";
import { kv, snapshotFile } from "./testing/snapshots.ts";

/** Returns a snapshot of a cluster with one member, which has written `count` keys. */
function snapshotOf(memberId: string, count: number): Uint8Array {
  const index = Buffer.alloc(8);
  index.writeBigUInt64BE(BigInt(count + 4));
  return snapshotFile({
    key: Array.from({ length: count }, (_, i) => kv(`key-${i}`, "value", i + 2)),
    members: [[utf8(memberId), utf8("{}")]],
    meta: [
      [utf8("consistent_index"), index],
      [utf8("storageVersion"), utf8("3.6.0")],
    ],
  });
}

function folderOf(t: TestContext) {
  const dir = join(scratchDir(t), "backups");
  mkdirSync(dir);
  let day = 0;
  /** Each file is a day newer than the one before. It gets a manifest if `fields` is given. */
  const store = async (name: string, bytes: Uint8Array, fields?: object) => {
    const [path, time] = [join(dir, name), new Date(Date.UTC(2026, 2, ++day))];
    writeFileSync(path, bytes);
    utimesSync(path, time, time);
    if (fields === undefined) return;
    await runInProcess(["snapshot", "verify", path, "--record", `--scratch-dir=${scratchDir(t)}`]);
    const manifest = JSON.parse(readFileSync(`${path}.manifest.json`, "utf8"));
    writeFileSync(`${path}.manifest.json`, JSON.stringify({ ...manifest, ...fields }));
  };
  const run = async (command: string, ...flags: readonly string[]) =>
    JSON.parse((await runInProcess(["snapshot", command, dir, "--latest", ...flags])).stdout);
  const latest = async (...flags: readonly string[]) => {
    const { error, artifact } = await run("verify", `--scratch-dir=${scratchDir(t)}`, ...flags);
    return String(error ?? artifact.name);
  };
  return { dir, store, run, latest };
}

test("--latest does not take a recreated cluster's snapshot because the real backups have lost their manifests", async (t) => {
  const recreated = [snapshotOf("a1", 0), snapshotOf("a1", 1), snapshotOf("b1", 1), snapshotOf("b1", 100)];
  for (const bytes of recreated) {
    const { dir, store, run, latest } = folderOf(t);
    await store("README", utf8("backups of the shop"));
    await store("first-day.db", snapshotOf("a1", 0));
    await store("real.db", snapshotOf("a1", 30));
    await store("first-of-recreated.db", bytes);
    await store("recreated.db", bytes, {});
    const before = readdirSync(dir);
    const scratch = scratchDir(t);
    for (const [command = "", ...flags] of [
      ["fetch", `--out=${join(scratch, "out")}`, `--scratch-dir=${scratch}`],
      ["verify", `--scratch-dir=${scratch}`],
      [
        "bootstrap",
        `--data-dir=${scratch}`,
        "--name=a",
        "--initial-advertise-peer-urls=http://localhost:2380",
      ],
    ]) {
      const { error, histories } = await run(command, ...flags);
      assert.match(
        error,
        /history of real\.db is unknown .* from 2026-03-03\S+ at revision 31, with 30 keys/,
      );
      assert.deepEqual([readdirSync(dir), readdirSync(scratch)], [before, []], command);
      assert.equal(await latest(`--history=${histories[0].id}`), "recreated.db");
    }
  }
});

test("--latest works beside earlier snapshots of the same cluster, and beside files that are no snapshots", async (t) => {
  const { store, latest } = folderOf(t);
  await store("README", utf8("backups of the shop"));
  await store("cut.db", snapshotOf("a1", 50).subarray(0, 9_000));
  await store("etcdctl.db", snapshotOf("a1", 5));
  await store("uploaded.db", snapshotOf("a1", 30), { clusterId: "c1", members: ["a1:d1"] });
  assert.equal(await latest(), "uploaded.db");
});

test("--latest finds the real backups among many files, and does not take an empty snapshot even if they are damaged", async (t) => {
  const { store, latest } = folderOf(t);
  for (let count = 0; count < 20; count++) {
    await store(`real-${count}.db`, snapshotOf("a1", count));
    await store(`real-${count}.db.sha256`, utf8("0".repeat(64)));
  }
  await store("recreated.db", snapshotOf("a1", 2), {});
  assert.match(await latest(), /history of real-19\.db is unknown .* with 19 keys/);

  const other = folderOf(t);
  await other.store("cut.db", snapshotOf("a1", 50).subarray(0, 9_000));
  await other.store("empty.db", snapshotOf("a1", 0), {});
  assert.match(await other.latest(), /history of cut\.db is unknown .*empty\.db has no keys/);
});

test("--latest ignores an older file of another cluster in the folder, but not the files behind it", async (t) => {
  const { store, latest } = folderOf(t);
  await store("theirs-old.db", snapshotOf("f1", 70));
  await store("theirs.db", snapshotOf("f1", 80), { cluster: "theirs" });
  await store("ours.db", snapshotOf("a1", 3), { cluster: "ours" });
  assert.equal(await latest("--cluster=ours"), "ours.db");
  await store("lost.db", snapshotOf("b1", 9));
  await store("mine.db", snapshotOf("c1", 1), { cluster: "mine" });
  assert.match(await latest("--cluster=mine"), /history of lost\.db is unknown/);
});

test("--latest takes the snapshot of a restored cluster, or of an earlier release, without reading older files", async (t) => {
  const restoredFrom = { members: ["a1"], index: 34, revision: 31 };
  for (const fields of [
    { restoredFrom },
    { clusterId: "c2", lineage: ["c2", "c1"] },
    { members: undefined },
  ]) {
    const { store, latest } = folderOf(t);
    await store("seed.db", snapshotOf("e1", 90));
    await store("new.db", snapshotOf("b1", 3), fields);
    assert.equal(await latest(), "new.db");
  }
});

test("--latest needs the key of an older encrypted file to know its history", async (t) => {
  const { store, run, latest } = folderOf(t);
  const { identity, recipient } = await newIdentity([]);
  const packed = pack([snapshotOf("a1", 5)], { compression: "zstd", recipients: [recipient] });
  await store("old.db", await buffer(packed));
  await store("new.db", snapshotOf("a1", 30), {});
  assert.match(await latest(), /history of old\.db is unknown .*cannot be checked/);
  const keyFile = join(scratchDir(t), "key.txt");
  writeFileSync(keyFile, identity);
  assert.equal(await latest(`--age-identity=${keyFile}`), "new.db");
  const fetched = await run("fetch", `--out=${join(scratchDir(t), "out")}`, `--age-identity=${keyFile}`);
  assert.equal(fetched.artifact.name, "new.db");
});
