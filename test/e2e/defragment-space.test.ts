// The free disk space that a defragmentation needs. It mounts a small file system, which needs root.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdtempSync, rmdirSync, statfsSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { TestClient } from "../conformance/client.ts";
import { start } from "../tools/member.ts";
import { fill } from "./support/bulk.ts";
import { revisionOf, succeed } from "./support/kv.ts";

const reserveBytes = 64 * 1024 * 1024;

test("a defragmentation needs free disk space of twice dbSizeInUse when each value fills half a page", async (t) => {
  const disk = mkdtempSync(join(tmpdir(), "etcdlike-disk-"));
  execFileSync("mount", ["-t", "tmpfs", "-o", "size=512m,mode=0700", "tmpfs", disk]);
  const member = await start({ kind: "etcdlike", dataDir: disk });
  const client = new TestClient(member.endpoint, 120_000);
  t.after(async () => {
    client.close();
    await member.stop();
    execFileSync("umount", [disk]);
    rmdirSync(disk);
  });
  await fill(client, 5000, 4200);
  // A physical compaction ends with a flush.
  await succeed(client, "Compact", {
    revision: revisionOf(await succeed(client, "Status", {})),
    physical: true,
  });
  const inUseBytes = Number((await succeed(client, "Status", {}))["dbSizeInUse"]);
  const defragmentWith = (freeBytes: number) => {
    const { blocks, bfree, bsize } = statfsSync(disk);
    execFileSync("mount", ["-o", `remount,size=${Math.ceil((blocks - bfree) * bsize + freeBytes)}`, disk]);
    return client.call("Defragment", {});
  };
  const rejected = await defragmentWith(1.5 * inUseBytes + reserveBytes);
  assert.match(rejected.ok ? "" : rejected.text, /^defragmentation needs \d+ bytes of free disk/);
  const outcome = await defragmentWith(2 * inUseBytes + reserveBytes);
  assert.ok(outcome.ok, outcome.ok ? "" : outcome.text);
});
