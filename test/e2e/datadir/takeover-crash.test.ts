// A takeover of etcd's data directory may be interrupted at any time. The next start repeats it or finds it complete,
// and etcd's database file is unchanged.

import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { setTimeout as delay } from "node:timers/promises";
import { isFull } from "../../../node/lib/testing/mode.ts";
import { scratchDir } from "../../../node/lib/testing/scratch.ts";
import { tool } from "../../tools/etcdctl.ts";
import { startMember } from "../../tools/member.ts";
import { hashKv } from "../snapshot/support.ts";
import { freeListenFlags, startCommand } from "../support/command.ts";

const timeout = 300_000;

test("a member killed while taking over a large etcd database repeats the takeover, and never modifies the original", {
  timeout,
}, async (t) => {
  const dir = scratchDir(t);
  const dataDir = join(dir, "data");
  const etcd = await startMember(t, { kind: "etcd", dataDir });
  const load = [
    "put",
    "--total",
    "30000",
    "--val-size",
    "1500",
    "--key-space-size",
    "20000",
    "--clients",
    "50",
  ];
  await tool("benchmark", "--endpoints", etcd.endpoint, "--conns", "5", ...load);
  const hash = await hashKv(etcd);
  const { ports } = etcd;
  await etcd.stop();
  const db = await readFile(join(dataDir, "member/snap/db"));

  const flags = ["--data-dir", dataDir, ...(await freeListenFlags())];
  let interruptedCount = 0;
  for (const afterMs of isFull ? [0, 30, 100, 200, 400, 800] : [0, 200]) {
    const running = startCommand(flags, { timeoutMs: timeout });
    await running.printed("taking over the store of a real etcd");
    await delay(afterMs);
    running.child.kill("SIGKILL");
    const { stderr } = await running.finished;
    if (stderr.includes("took over the store of a real etcd")) break;
    interruptedCount++;
  }
  assert.ok(interruptedCount > 0, "the takeover was interrupted at least once");
  const ours = await startMember(t, { kind: "etcdlike", dataDir, ports });
  assert.equal(await hashKv(ours), hash);
  assert.ok(db.equals(await readFile(join(dataDir, "member/snap/db.before-etcdlike"))));
});
