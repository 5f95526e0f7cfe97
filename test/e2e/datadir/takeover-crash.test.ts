// A takeover that is cut short, at any time: the next start does it again or finds it done, and the original stays.

import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { setTimeout as delay } from "node:timers/promises";
import { isFull } from "../../../node/lib/testing/mode.ts";
import { scratchFolder } from "../../../node/lib/testing/scratch.ts";
import { tool } from "../../tools/etcdctl.ts";
import { startMember } from "../../tools/member.ts";
import { hashKv } from "../snapshot/support.ts";
import { freeListenFlags, startCommand } from "../support/command.ts";

const timeout = 300_000;

test("a member killed while it takes over a large store does it again, and the original is never changed", {
  timeout,
}, async (t) => {
  const folder = scratchFolder(t);
  const dataDir = join(folder, "data");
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
  let wasCut = 0;
  for (const afterMs of isFull ? [0, 30, 100, 200, 400, 800] : [0, 200]) {
    const running = startCommand(flags, { timeoutMs: timeout });
    await running.printed("taking over the store of a real etcd");
    await delay(afterMs);
    running.child.kill("SIGKILL");
    const { stderr } = await running.finished;
    if (stderr.includes("took over the store of a real etcd")) break;
    wasCut++;
  }
  assert.ok(wasCut > 0, "it was cut short once at least");
  const ours = await startMember(t, { kind: "etcdlike", dataDir, ports });
  assert.equal(await hashKv(ours), hash);
  assert.ok(db.equals(await readFile(join(dataDir, "member/snap/db"))));
});
