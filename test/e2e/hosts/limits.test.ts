// Members under the limits that hosts set: address space, memory, and disk space. The last two need root.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import {
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmdirSync,
  rmSync,
  truncateSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { exitCodes } from "../../../node/lib/fatal.ts";
import { isFull } from "../../../node/lib/testing/mode.ts";
import { scratchDir } from "../../../node/lib/testing/scratch.ts";
import { Environment } from "../../../node/storage/lmdb/environment.ts";
import { sourceProgram } from "../../tools/bundle.ts";
import { cgroupPrefix } from "../../tools/cgroup.ts";
import { allocatedBytesOf } from "../../tools/disk-usage.ts";
import { type MemberOptions, start, startMember } from "../../tools/member.ts";
import { MemoryGroup } from "../../tools/memory-group.ts";
import { logLines, runCommand } from "../support/command.ts";
import { clientOf, keyValue, put, succeed } from "../support/kv.ts";

const mebibyte = 2 ** 20;
const withAddressSpace = (mebibytes: number) => ["prlimit", `--as=${mebibytes * mebibyte}`, "--core=0"];

async function serve(t: TestContext, options: Omit<MemberOptions, "kind">) {
  const member = await startMember(t, { kind: "etcdlike", ...options });
  return { member, client: clientOf(t, member) };
}

// The sources need more address space than the bundle, because Node strips their types with WebAssembly.
for (const [gibibytes, form] of (isFull ? [6, 16, 32] : [6]).flatMap((size) => [
  [size, "bundle"] as const,
  [size, "sources"] as const,
])) {
  test(`a member with ${gibibytes} GiB of address space takes snapshots and defragments (${form})`, async (t) => {
    const program = form === "sources" ? sourceProgram : undefined;
    const { member, client } = await serve(t, { program, prefix: withAddressSpace(gibibytes * 1024) });
    for (let round = 0; round < 2; round++) {
      await put(client, "a", "v".repeat(mebibyte));
      const file = join(scratchDir(t), "snapshot.db");
      const saving = runCommand(["snapshot", "upload", file, "--endpoints", member.clientUrl], {
        timeoutMs: 120_000,
      });
      await succeed(client, "Defragment", {});
      const { code, stderr } = await saving;
      assert.equal(code, 0, stderr);
    }
    assert.equal((await keyValue(client, "a"))?.length, mebibyte);
  });
}

test("a member with too little address space for a store exits with ADDRESS_SPACE_FULL", async () => {
  await assert.rejects(start({ kind: "etcdlike", prefix: withAddressSpace(2300) }), /"ADDRESS_SPACE_FULL"/);
});

test("a member whose store outgrows the address space exits with ADDRESS_SPACE_FULL, and loses nothing", async (t) => {
  const dataDir = join(scratchDir(t), "data");
  const { member, client } = await serve(t, { dataDir, prefix: withAddressSpace(3600) });
  const value = "v".repeat(mebibyte);
  let count = 0;
  while (count < 1500 && (await client.call("Put", { key: `key ${count}`, value })).ok) count++;
  assert.ok(count < 1500);
  assert.equal(await member.exited, exitCodes.ADDRESS_SPACE_FULL);
  const again = await serve(t, { dataDir });
  assert.equal(await keyValue(again.client, `key ${count - 1}`), value);
});

test("a member uses and logs the memory limit of a parent cgroup", async (t) => {
  const group = new MemoryGroup(600 * mebibyte);
  const inner = join(group.directory, "inner");
  mkdirSync(inner);
  const { member } = await serve(t, { prefix: cgroupPrefix(inner) });
  t.after(() => {
    rmdirSync(inner);
    group.remove();
  });
  const line = logLines(readFileSync(member.logFile, "utf8")).find(
    ({ msg }) => msg === "detected memory limit",
  );
  assert.deepEqual([line?.["limit-bytes"], line?.["source"]], [600 * mebibyte, group.limitFile]);
});

function smallDisk(t: TestContext, size: string): string {
  const disk = mkdtempSync(join(tmpdir(), "full-disk-"));
  execFileSync("mount", ["-t", "tmpfs", "-o", `size=${size}`, "tmpfs", disk]);
  t.after(() => {
    execFileSync("umount", ["--lazy", disk]);
    rmdirSync(disk);
  });
  return disk;
}

test("opening LMDB fails with ENOSPC on a disk that is too small for the lock file or the meta pages", (t) => {
  for (const size of ["4k", "16k", "24k"]) {
    assert.throws(() => new Environment(smallDisk(t, size)), { code: "ENOSPC" }, size);
  }
});

/** Writes 300 MB to a member on a small volume. Resolves to the peak count and allocated bytes of its WAL segments. */
async function walPeakOnSmallVolume(t: TestContext, flags: string[]) {
  const dataDir = join(smallDisk(t, "256m"), "data");
  const walDir = join(dataDir, "member", "wal");
  const { client } = await serve(t, { dataDir, flags });
  const isSegment = (name: string) => name.endsWith(".wal");
  const peak = { segments: 0, bytes: 0 };
  for (let i = 1; i <= 3_000; i++) {
    const revision = await put(client, "a", "v".repeat(100_000));
    if (i % 50 === 0) await succeed(client, "Compact", { revision });
    peak.segments = Math.max(peak.segments, readdirSync(walDir).filter(isSegment).length);
    peak.bytes = Math.max(peak.bytes, await allocatedBytesOf(walDir, isSegment));
  }
  return peak;
}

test("on a small volume, the WAL stays within two segments under large puts", async (t) => {
  const { segments } = await walPeakOnSmallVolume(t, ["--snapshot-count=500"]);
  assert.equal(segments, 2);
});

// By default, two snapshots can be slightly more than a segment apart, and a third, almost empty file exists briefly.
test("on a small volume with the default flags, the WAL uses little more than two segments of 64 MB", async (t) => {
  const { bytes } = await walPeakOnSmallVolume(t, []);
  assert.ok(bytes > 64e6 && bytes < 140e6, `the WAL used ${bytes} bytes`);
});

test("a member that starts on a full disk exits with DISK_FULL, and starts once there is space", async (t) => {
  const disk = smallDisk(t, "160m");
  const dataDir = join(disk, "data");
  const first = await serve(t, { dataDir });
  await put(first.client, "a", "b");
  await first.member.stop();
  rmSync(join(dataDir, "member", "store-1", "lock.mdb"));
  const filler = join(disk, "filler");
  assert.throws(() => writeFileSync(filler, new Uint8Array(160 * mebibyte)), { code: "ENOSPC" });
  await assert.rejects(start({ kind: "etcdlike", dataDir }), /"DISK_FULL"/);
  rmSync(filler);
  assert.equal(await keyValue((await serve(t, { dataDir })).client, "a"), "b");
});

test("a member exits with IO_ERROR on a fault in a mapped file", async (t) => {
  const { member, client } = await serve(t, {});
  await put(client, "a", "b");
  truncateSync(join(member.dataDir, "member", "store-1", "lock.mdb"), 0);
  await client.call("Put", { key: "a", value: "c" });
  assert.equal(await member.exited, exitCodes.IO_ERROR);
});
