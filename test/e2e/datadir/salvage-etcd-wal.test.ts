// Follows docs/operations/etcd-does-not-start.md for the messages about whole WAL files, and for a full disk.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import {
  cpSync,
  globSync,
  readFileSync,
  renameSync,
  rmSync,
  statfsSync,
  statSync,
  truncateSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { eventually } from "../../../node/lib/testing/eventually.ts";
import { scratchDir } from "../../../node/lib/testing/scratch.ts";
import { etcdctl } from "../../tools/etcdctl.ts";
import { startMember } from "../../tools/member.ts";
import { clientOf, put, putEach } from "../support/kv.ts";
import {
  type AnyRelease,
  allReleases,
  assertFails,
  assertPrinted,
  etcdTools,
  keysIn,
  messages,
  rescue,
} from "./failed-etcd.ts";

const firstWalFile = "member/wal/0000000000000000-0000000000000000.wal";
const startEtcd = (t: TestContext, release: AnyRelease, dataDir: string) =>
  startMember(t, { kind: "etcd", tool: etcdTools[release], dataDir });

/** Returns where each record of a WAL file begins, and last where the next one would. */
function recordOffsetsOf(wal: Buffer): number[] {
  const offsets = [0];
  for (let at = 0; wal.readUInt32LE(at) > 0; offsets.push(at))
    at += 8 + Math.ceil(wal.readUInt32LE(at) / 8) * 8;
  return offsets;
}

for (const release of allReleases) {
  test(`etcd ${release} starts with all keys after the first of two WAL files is damaged`, async (t) => {
    const intact = join(scratchDir(t), "intact");
    const etcd = await startEtcd(t, release, intact);
    await putEach(etcd, 70, () => ({ key: "large", value: "x".repeat(1_000_000) }));
    await etcdctl(etcd, "compact", String(await put(clientOf(t, etcd), "large", "no more")), "--physical");
    await etcdctl(etcd, "defrag");
    await putEach(etcd, 20, (i) => ({ key: `k${i}`, value: `v${i}` }));
    const keys = await keysIn(etcd);
    await etcd.stop();
    assert.equal(globSync(`${intact}/member/wal/*.wal`).length, 2);

    const damages = {
      [messages.missingWalFile]: (path: string) => rmSync(path),
      [messages.unrepairable]: (path: string) => truncateSync(path, 30_500_000),
    };
    for (const [message, damage] of Object.entries(damages)) {
      await t.test(message, async (t) => {
        const dataDir = join(scratchDir(t), "data");
        cpSync(intact, dataDir, { recursive: true });
        damage(join(dataDir, firstWalFile));
        await assertFails({ release, dataDir }, message);
        assert.deepEqual(await keysIn(await startEtcd(t, release, await rescue(release, dataDir))), keys);
      });
    }
  });

  test(`etcd ${release} exits on a full disk, and starts with all keys when there is free space`, async (t) => {
    const dataDir = scratchDir(t);
    execFileSync("mount", ["-t", "tmpfs", "-o", "size=256m,mode=0700", "tmpfs", dataDir]);
    t.after(() => execFileSync("umount", ["--lazy", dataDir]));
    const etcd = await startEtcd(t, release, dataDir);
    const client = clientOf(t, etcd);
    // etcd preallocates its next WAL file of 64 MB in the background, which must not change the free space afterwards.
    await eventually("etcd has preallocated its next WAL file", async () =>
      globSync(`${dataDir}/member/wal/*.tmp`).some((path) => statSync(path).size >= 64_000_000),
    );
    const filler = join(dataDir, "filler");
    const { bavail, bsize } = statfsSync(dataDir);
    writeFileSync(filler, Buffer.alloc(bavail * bsize - 1_000_000));

    const value = "x".repeat(50_000);
    const acknowledged: string[] = [];
    for (let key = "k0"; (await client.call("Put", { key, value })).ok; key = `k${acknowledged.length}`)
      acknowledged.push(key);
    assert.ok(acknowledged.length > 0);
    assert.ok(await etcd.exited, "etcd exits with an error");
    // Like a growing log file, this takes any space that the exit has freed.
    assert.throws(() => writeFileSync(filler, Buffer.alloc(128 << 20), { flag: "a" }), /ENOSPC/);
    await assertFails({ release, dataDir }, messages.fullDisk);

    rmSync(filler);
    const restarted = await startEtcd(t, release, dataDir);
    const lines = (await etcdctl(restarted, "get", "k", "--prefix")).split("\n");
    const lost = acknowledged.filter((key) => lines[lines.indexOf(key) + 1] !== value);
    assert.deepEqual(lost, []);
  });
}

// etcd 3.5.5 and 3.5.6 exit in this case. No test runs them.
test("a current etcd 3.5 repairs a WAL whose last record ends after the end of the file", async (t) => {
  const dataDir = scratchDir(t);
  const etcd = await startEtcd(t, "3.5", dataDir);
  await putEach(etcd, 20, (i) => ({ key: `k${i}`, value: `v${i}` }));
  const keys = await keysIn(etcd);
  await etcd.stop();
  const wal = readFileSync(join(dataDir, firstWalFile));
  const end = recordOffsetsOf(wal).at(-1) as number;
  // Only 100 of the 1000 bytes of the next record have reached the disk.
  wal.writeUInt32LE(1000, end);
  writeFileSync(join(dataDir, firstWalFile), wal.subarray(0, end + 100));

  const restarted = await startEtcd(t, "3.5", dataDir);
  assert.deepEqual(await keysIn(restarted), keys);
  const log = readFileSync(restarted.logFile, "utf8");
  assertPrinted(log, "repaired WAL");
  assert.match(log, /max entry size limit exceeded/);
});

test("etcd 3.6 cuts its WAL at a damaged length, and a salvage of the .broken file loses nothing", async (t) => {
  const dataDir = join(scratchDir(t), "data");
  const etcd = await startEtcd(t, "3.6", dataDir);
  await putEach(etcd, 50, (i) => ({ key: `k${i}`, value: `v${i}` }));
  const keys = await keysIn(etcd);
  await etcd.stop();
  const path = join(dataDir, firstWalFile);
  const wal = readFileSync(path);
  // This adds 4 GiB to the length of a record in the middle.
  wal[(recordOffsetsOf(wal).at(-40) as number) + 4] = 1;
  writeFileSync(path, wal);
  await (await startMember(t, { kind: "etcd", dataDir, readyText: "repaired WAL" })).kill();

  renameSync(`${path}.broken`, path);
  assert.deepEqual(await keysIn(await startEtcd(t, "3.6", await rescue("3.6", dataDir))), keys);
});
