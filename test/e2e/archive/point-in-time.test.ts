// The basic archive workflow: a member is archived and restored to a point in time, and etcd starts on the result.

import assert from "node:assert/strict";
import { globSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { scratchDir } from "../../../node/lib/testing/scratch.ts";
import { etcdctl, tool } from "../../tools/etcdctl.ts";
import { startMember } from "../../tools/member.ts";
import { connect, mustRun, put, startArchiver, stopArchiver, untilArchived } from "./support.ts";

test("a point-in-time restore has exactly the writes up to that time, including writes while no archiver ran", async (t) => {
  const dir = scratchDir(t);
  const location = join(dir, "archive");
  const member = await startMember(t, { kind: "etcdlike" });
  const client = connect(t, member.clientUrl);
  const args = [location, "--endpoints", member.clientUrl];
  const first = startArchiver(t, args);
  await untilArchived([location], 1);
  const writes: { readonly revision: number; readonly sentMs: number; readonly acknowledgedMs: number }[] =
    [];
  const secondMs = Math.ceil(Date.now() / 1000) * 1000 + 1000;
  const writeUntil = async (endMs: number) => {
    while (Date.now() < endMs) {
      const sentMs = Date.now();
      writes.push({
        revision: await put(client, "n", String(writes.length)),
        sentMs,
        acknowledgedMs: Date.now(),
      });
    }
  };
  await writeUntil(secondMs + 500);
  first.child.kill("SIGKILL");
  await writeUntil(secondMs + 1500);
  const second = startArchiver(t, args);
  await untilArchived([location], await put(client, "n", "last"));

  for (const timeMs of [secondMs, secondMs + 1000]) {
    const out = join(dir, `${timeMs}.db`);
    await mustRun([
      "archive",
      "restore",
      location,
      "--to-time",
      new Date(timeMs).toISOString(),
      "--bump-revision=0",
      "--out",
      out,
    ]);
    const { revision } = JSON.parse(await tool("etcdutl", "snapshot", "status", out, "-w", "json"));
    assert.ok(revision >= (writes.findLast(({ acknowledgedMs }) => acknowledgedMs <= timeMs)?.revision ?? 1));
    assert.ok(revision <= (writes.findLast(({ sentMs }) => sentMs <= timeMs)?.revision ?? 1));
  }

  const files = () => globSync(`${location}/**/*.*`).length;
  const before = files();
  await sleep(2_000);
  assert.equal(files(), before, "an idle cluster adds no files");
  await stopArchiver(second);

  await mustRun(["archive", "restore", location, "--bump-revision=0", "--out", join(dir, "latest.db")]);
  await tool("etcdutl", "snapshot", "restore", join(dir, "latest.db"), "--data-dir", join(dir, "etcd"));
  const etcd = await startMember(t, { kind: "etcd", dataDir: join(dir, "etcd") });
  assert.equal(await etcdctl(etcd, "get", "n", "--print-value-only"), "last\n");
  assert.deepEqual(await connect(t, etcd.clientUrl).hashKv(0), await client.hashKv(0));
});
