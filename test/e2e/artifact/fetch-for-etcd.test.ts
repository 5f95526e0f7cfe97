// A snapshot that `snapshot fetch` gives back is restored by the real etcdutl, and the real etcd starts on the result.

import assert from "node:assert/strict";
import { readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { newIdentity } from "../../../node/lib/age.ts";
import { scratchDir } from "../../../node/lib/testing/scratch.ts";
import { etcdctl, tool } from "../../tools/etcdctl.ts";
import { type Member, startMember } from "../../tools/member.ts";
import { allKeys, etcdlikeSnapshot, hashKv, writeHistory } from "../snapshot/support.ts";

async function expectSuccess(...args: readonly string[]): Promise<void> {
  const { code, stdout, stderr } = await etcdlikeSnapshot(...args);
  assert.equal(code, 0, stdout + stderr);
}

/** Leaves out the revision of the hash, which etcd 3.5 does not report. */
async function contentOf(member: Member) {
  return { hash: (await hashKv(member)).split(",")[0], keys: await allKeys(member) };
}

for (const [source, targets] of [
  ["etcd-3.5", ["etcd-3.5"]],
  ["etcd", ["etcd"]],
  ["etcd-3.7", ["etcd-3.7"]],
  ["etcdlike", ["etcd-3.5", "etcd", "etcd-3.7"]],
] as const) {
  test(`a compressed and encrypted snapshot of ${source} is unpacked, and starts ${targets.join(", ")}`, async (t) => {
    const dir = scratchDir(t);
    const member = await startMember(
      t,
      source === "etcdlike" ? { kind: source } : { kind: "etcd", tool: source },
    );
    await writeHistory(member);
    const expected = await contentOf(member);
    const [stored, keyFile, out] = [join(dir, "stored"), join(dir, "key"), join(dir, "out.db")];
    const { identity, recipient } = await newIdentity([]);
    writeFileSync(keyFile, identity);
    const packing = ["--compression=zstd", `--age-recipient=${recipient}`];
    await expectSuccess("upload", stored, "--endpoints", member.clientUrl, ...packing);
    await member.kill();

    const withoutKey = await etcdlikeSnapshot("fetch", stored, "--unpack", "--out", out);
    assert.match(withoutKey.stdout, /stored is encrypted with age.*--age-identity/);
    await expectSuccess("fetch", stored, "--unpack", "--age-identity", keyFile, "--out", out);
    assert.deepEqual(readdirSync(dir).sort(), ["key", "out.db", "stored", "stored.manifest.json"]);
    assert.equal(statSync(out).mode & 0o777, 0o600);
    assert.ok(JSON.parse(await tool("etcdutl", "snapshot", "status", out, "-w", "json")).totalKey > 0);
    for (const target of targets) {
      const dataDir = join(dir, target);
      await tool("etcdutl", "snapshot", "restore", out, "--data-dir", dataDir);
      const etcd = await startMember(t, { kind: "etcd", tool: target, dataDir });
      assert.deepEqual(await contentOf(etcd), expected, target);
      await etcdctl(etcd, "put", "after", "the restore");
      await etcd.kill();
    }

    await expectSuccess("fetch", stored, "--age-identity", keyFile, "--out", join(dir, "packed"));
    assert.deepEqual(readFileSync(join(dir, "packed")), readFileSync(stored));
  });
}
