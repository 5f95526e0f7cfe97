// Replaying etcd's entries with our code gives what etcd has stored, from base snapshots that were taken under load.

import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { isFull } from "../../../../node/lib/testing/mode.ts";
import { etcdctl } from "../../../tools/etcdctl.ts";
import { runCommand } from "../../support/command.ts";
import { bucketsOf, connect, mustRun, put, stopArchiver, untilArchived } from "../support.ts";
import { workload } from "../workload.ts";
import { archiveBeside, etcdTools, restoredEtcd, startEtcd, urlOf } from "./support.ts";

for (const [seed, tool] of etcdTools.entries()) {
  test(`restores have the buckets of ${tool}'s own snapshots, after concurrent random changes`, async (t) => {
    const { cluster, first, dir, location } = await startEtcd(t, {
      tool,
      count: 3,
      flags: ["--bcrypt-cost=4"],
    });
    for (const member of cluster.members.slice(1)) archiveBeside(t, member, location, ["--base-interval=2s"]);
    await untilArchived([location], 1);
    const client = connect(t, urlOf(first), { timeoutMs: 60_000 });
    const changes = [0, 1, 2, 3].map((i) => workload(10 * seed + i));
    const samples = [];
    for (let i = 0; i < (isFull ? 20 : 4); i++) {
      await Promise.all(
        changes.map(async (change) => {
          for (let count = 0; count < 100; count++) await change(client);
        }),
      );
      const revision = await put(client, "sample", String(i));
      await etcdctl(urlOf(first), "snapshot", "save", join(dir, "live.db"));
      samples.push({ revision, buckets: await bucketsOf(join(dir, "live.db")) });
    }
    const { ranges } = await untilArchived([location], samples.at(-1)?.revision ?? 0);
    assert.ok(ranges.flatMap(({ bases }) => bases).length > 1, "a base snapshot was taken meanwhile");
    await mustRun(["archive", "rehearse", location, "--endpoints", urlOf(first), "--check"]);
    const out = join(dir, "restored.db");
    for (const { revision, buckets } of samples) {
      await mustRun([
        "archive",
        "restore",
        location,
        `--to-revision=${revision}`,
        "--bump-revision=0",
        "--out",
        out,
      ]);
      assert.deepEqual(await bucketsOf(out), buckets, `revision ${revision}`);
      rmSync(out);
    }
  });
}

test("under constant writes, a restore by time has no write that was sent after that time", async (t) => {
  const setup = await startEtcd(t);
  const { first, location } = setup;
  archiveBeside(t, first, location);
  await untilArchived([location], 1);
  const client = connect(t, urlOf(first), { timeoutMs: 60_000 });
  const sentMs: number[] = [];
  let revision = 0;
  for (const endMs = Date.now() + 6_000; Date.now() < endMs || sentMs.length < 100;) {
    sentMs.push(Date.now());
    revision = await put(client, "count", String(sentMs.length));
  }
  await untilArchived([location], revision);
  let countBefore = 0;
  for (const share of [0.3, 0.6, 0.9]) {
    const timeMs = sentMs[Math.floor(share * sentMs.length)] ?? 0;
    const restored = await restoredEtcd(t, setup, { flags: [`--to-time=${new Date(timeMs).toISOString()}`] });
    const count = Number(await etcdctl(restored.clientUrl, "get", "count", "--print-value-only"));
    const sentCount = sentMs.filter((one) => one <= timeMs).length;
    assert.ok(countBefore < count && count <= sentCount, `${count} of ${sentCount} writes`);
    countBefore = count;
    await restored.stop();
  }
});

test("when etcd dies under constant writes, the last revision in the log can be restored, and no later one", async (t) => {
  const { cluster, first, dir, location } = await startEtcd(t);
  const archiver = archiveBeside(t, first, location);
  await untilArchived([location], 1);
  const client = connect(t, urlOf(first));
  const writing = (async () => {
    for (;;) await put(client, "key", "value");
  })().catch(() => {});
  await untilArchived([location], 300);
  await cluster.kill(first);
  await writing;
  await stopArchiver(archiver);
  const lines = (await mustRun(["archive", "log", location, "-w", "json"])).trim().split("\n");
  const { revision } = JSON.parse(lines.at(-1) ?? "");
  const restore = (target: number) =>
    runCommand([
      "archive",
      "restore",
      location,
      `--to-revision=${target}`,
      "--out",
      join(dir, `${target}.db`),
    ]);
  assert.match((await restore(revision)).stdout, new RegExp(`^Restored revision ${revision} `));
  assert.match((await restore(revision + 1)).stderr, /the archive does not hold revision/);
});
