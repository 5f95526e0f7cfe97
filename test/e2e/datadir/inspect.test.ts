// `etcdlike inspect` on directories that are damaged, in use, or not data directories.

import assert from "node:assert/strict";
import { open, readdir, readFile, rm, truncate } from "node:fs/promises";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { scratchDir } from "../../../node/lib/testing/scratch.ts";
import type { Inspection } from "../../../node/tools/datadir/inspect.ts";
import { etcdctl, tool } from "../../tools/etcdctl.ts";
import { startMember } from "../../tools/member.ts";
import { etcdlike } from "../support/command.ts";
import { putEach } from "../support/kv.ts";
import { checksums } from "./support.ts";

async function inspect(
  dataDir: string,
): Promise<{ readonly code: number | null; readonly seen: Inspection }> {
  const { code, stdout, stderr } = await etcdlike("inspect", dataDir);
  assert.equal(stderr, "");
  return { code, seen: JSON.parse(stdout) as Inspection };
}

/** Creates the data directory of a stopped member with a snapshot and a compacted Raft log. */
async function filled(t: TestContext): Promise<string> {
  const dataDir = join(scratchDir(t), "data");
  const flags = ["--snapshot-count", "20", "--snapshot-catchup-entries", "5"];
  const member = await startMember(t, { kind: "etcdlike", dataDir, flags });
  await putEach(member, 40, (i) => ({ key: `key${i}`, value: "value of a key" }));
  await etcdctl(member, "compact", "10");
  await member.stop();
  return dataDir;
}

async function flipByte(file: string, text: string): Promise<number> {
  const at = (await readFile(file)).indexOf(text);
  assert.ok(at > 0, `${file} holds ${text}`);
  const handle = await open(file, "r+");
  await handle.write("#", at);
  await handle.close();
  return at;
}

test("inspect describes the WAL and the store without modifying them, and also works while the member runs", async (t) => {
  const dataDir = await filled(t);
  const before = await checksums(dataDir);
  const { code, seen } = await inspect(dataDir);
  assert.equal(code, 0);
  assert.deepEqual(seen.problems, []);
  assert.equal(seen.kind, "etcdlike");
  const dump = await tool("etcd-dump-logs", dataDir);
  const { log, store, snapshot } = seen;
  assert.ok(log !== null && store !== null && snapshot !== null);
  assert.ok(
    dump.includes(`nodeID=${log.memberId} clusterID=${log.clusterId} term=${log.term}`),
    dump.slice(0, 300),
  );
  assert.ok(dump.includes(`commitIndex=${log.commit} vote=${log.vote}`));
  assert.ok(dump.includes(`index=${snapshot.index}`));
  assert.equal(store.revision, 41);
  assert.equal(store.compactRevision, 10);
  assert.equal(store.appliedIndex, log.commit);
  assert.deepEqual(store.confState, { voters: [log.memberId], learners: [] });
  assert.deepEqual(
    store.members.map(({ id, name }) => ({ id, name })),
    [{ id: log.memberId, name: "default" }],
  );
  assert.deepEqual(await checksums(dataDir), before);

  const member = await startMember(t, { kind: "etcdlike", dataDir });
  await etcdctl(member, "put", "while", "it runs");
  assert.equal((await inspect(dataDir)).code, 0);
  await etcdctl(member, "put", "and", "it goes on");
});

test("inspect reports a damaged WAL with file and offset, and still reports the earlier entries and the store", async (t) => {
  const dataDir = await filled(t);
  const whole = await inspect(dataDir);
  const [name = ""] = (await readdir(join(dataDir, "member/wal"))).filter((one) => one.endsWith(".wal"));
  const file = join(dataDir, "member/wal", name);
  const at = await flipByte(file, "key30");
  const { code, seen } = await inspect(dataDir);
  assert.equal(code, 1);
  const [problem] = seen.problems;
  assert.equal(problem?.part, "log");
  assert.equal(problem?.file, file);
  assert.ok((problem?.offset ?? at + 1) <= at);
  assert.equal(seen.log?.memberId, whole.seen.log?.memberId);
  assert.ok((seen.log?.lastIndex ?? 0) > 10);
  assert.ok((seen.log?.lastIndex ?? 0) < (whole.seen.log?.lastIndex ?? 0));
  assert.deepEqual(seen.store, whole.seen.store);
});

test("inspect reports a truncated or corrupted store, and still reports the WAL", async (t) => {
  const dataDir = await filled(t);
  const whole = await inspect(dataDir);
  const file = join(dataDir, "member/store-1/data.mdb");
  const original = await readFile(file);
  await flipByte(file, "scheduledCompactRev");
  const flipped = await inspect(dataDir);
  assert.equal(flipped.code, 1);
  assert.deepEqual(
    flipped.seen.problems.map(({ part }) => part),
    ["store"],
  );
  assert.deepEqual(flipped.seen.log, whole.seen.log);
  assert.equal(flipped.seen.store, null);

  await truncate(file, Math.floor(original.length / 2 / 8192) * 8192);
  const cut = await inspect(dataDir);
  assert.equal(cut.code, 1);
  assert.equal(cut.seen.problems[0]?.part, "store");
  assert.equal(cut.seen.problems[0]?.file, file);
  await rm(file);
  const gone = await inspect(dataDir);
  assert.match(gone.seen.problems[0]?.message ?? "", /the file is missing/);
});

test("inspect rejects a path that is not a data directory, and checks its arguments", async (t) => {
  const dir = scratchDir(t);
  const none = await etcdlike("inspect", dir);
  assert.equal(none.code, 1);
  assert.match(none.stderr, /^Error: \S+ is not a data directory: it has no folder \S+\/member\n$/);
  const bare = await etcdlike("inspect");
  assert.match(bare.stderr, /inspect requires exactly one argument, got none\n/);
  assert.match((await etcdlike("inspect", "--help")).stdout, /^Usage:\n {2}etcdlike inspect DIR/);
});

test("export-datadir rejects a running member, a non-empty target and an etcd data directory", async (t) => {
  const dir = scratchDir(t);
  const dataDir = join(dir, "data");
  const out = join(dir, "out");
  const exportTo = (from: string, to: string) => etcdlike("export-datadir", "--data-dir", from, "--out", to);
  const member = await startMember(t, { kind: "etcdlike", dataDir });
  assert.match((await exportTo(dataDir, out)).stderr, /Error: \S+\/member\/lock is held by another process/);
  await member.stop();
  assert.match((await exportTo(dataDir, dir)).stderr, /Error: "\S+" is not an empty directory/);
  const etcd = await startMember(t, { kind: "etcd", dataDir: join(dir, "etcd") });
  await etcd.stop();
  assert.match((await exportTo(join(dir, "etcd"), out)).stderr, /holds no store of etcdlike/);
  assert.match((await etcdlike("export-datadir", "--out", out)).stderr, /Error: --data-dir is required\n$/);
  assert.ok(!(await readdir(dir)).includes("out"));
});
