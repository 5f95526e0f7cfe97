// Offline operations on etcd's files: starting on its data directory, exporting it, and restoring a snapshot. The
// resulting store must have the hash that etcd reported.
import { join } from "node:path";
import { succeed } from "../../e2e/support/kv.ts";
import { toolPath } from "../../tools/toolchain.ts";
import { fill } from "../bulk.ts";
import { expect, type Row, type RowRun } from "../row-run.ts";
import { saveSnapshot } from "../snapshot.ts";

export const files: Row = {
  name: "files",
  unit: "keys of 1 kB in etcd's files",
  size: 1_000_000,
  async run(rowRun) {
    const dir = await rowRun.dir();
    const dataDir = join(dir, "etcd");
    const snapshot = join(dir, "snapshot");
    const source = await rowRun.start({ kind: "etcd", dataDir });
    const { client, member } = source;
    await fill(member, { prefix: "k", count: rowRun.size, valueBytes: 1_000 });
    const { hash } = await succeed(client, "HashKV", {});
    await saveSnapshot(member, snapshot);
    await source.stop();

    const isOurs = rowRun.kind === "etcdlike";
    const restored = join(dir, "restored");
    const restore = ["snapshot", "restore", snapshot, "--data-dir", restored];
    await rowRun.command("restore a snapshot", restore, isOurs ? undefined : await toolPath("etcdutl"));
    await expectHash(rowRun, "start on what was restored", restored, hash);
    await expectHash(rowRun, isOurs ? "take etcd's data over" : "start on its data", dataDir, hash);
    if (!isOurs) return;
    const exported = join(dir, "exported");
    await rowRun.command("export", ["export-datadir", "--data-dir", dataDir, "--out", exported]);
    await expectHash(rowRun, "start etcd on the export", exported, hash, "etcd");
  },
};

async function expectHash(
  rowRun: RowRun,
  what: string,
  dataDir: string,
  expected: unknown,
  kind = rowRun.kind,
): Promise<void> {
  const { client, stop } = await rowRun.measureProcess(what, (onSpawned) =>
    rowRun.start({ kind, dataDir, onSpawned }),
  );
  const { hash } = await succeed(client, "HashKV", {});
  expect(hash === expected, `the hash stays ${expected}, instead of ${hash}: ${what}`);
  await stop();
}
