import assert from "node:assert/strict";
import { spawn, spawnSync } from "node:child_process";
import { readFileSync, renameSync, rmSync, statSync, writeFileSync } from "node:fs";
import { createInterface } from "node:readline";
import { test } from "node:test";
import { recordKey } from "../../core/mvcc/revision.ts";
import {
  type Bucket,
  buckets,
  type DefragmentOutcome,
  type EngineSize,
  type StoreGeneration,
} from "../../lib/backend.ts";
import { textOf, utf8 } from "../../lib/bytes.ts";
import type { FatalError } from "../../lib/fatal.ts";
import { flushed, put, recordsOf, testEngineContract } from "../testing/engine-contract.ts";
import { LmdbEngine } from "./engine.ts";
import { BucketTree } from "./pages/bucket-tree.ts";
import { withTreeFile } from "./pages/tree.ts";
import { emptyStorePages } from "./size.ts";
import { nodeStoreDisk } from "./store-dir.ts";
import { closed, newMemberPath, openEngine, walkAndRemove } from "./testing/test-store.ts";

testEngineContract("lmdb", async () => {
  const memberPath = newMemberPath();
  const open = (): LmdbEngine => openEngine(memberPath);
  let engine = open();
  return {
    engine,
    isDeferred: true,
    reopen: async () => {
      await closed(engine);
      engine = open();
      return engine;
    },
    build: async (records) => {
      const generation = await engine.beginGeneration();
      const building = new LmdbEngine({ memberPath, generation, onFatal: (error) => assert.fail(error) });
      await flushed(building, records);
      await closed(building);
      return engine.announceGeneration(generation, 7);
    },
    finish: async () => {
      await closed(engine);
      await walkAndRemove(memberPath);
    },
  };
});

test("creates store files with owner-only permissions", async () => {
  const memberPath = newMemberPath();
  await closed(openEngine(memberPath));
  for (const name of ["CURRENT", "store-1/FORMAT", "store-1/data.mdb", "store-1/lock.mdb"]) {
    assert.equal(statSync(`${memberPath}/${name}`).mode & 0o777, 0o600, name);
  }
  assert.equal(statSync(`${memberPath}/store-1`).mode & 0o777, 0o700);
  await walkAndRemove(memberPath);
});

test("lastKey finds a bucket's last key in a closed store", async () => {
  const memberPath = newMemberPath();
  const engine = openEngine(memberPath);
  await flushed(engine, [put("key", "a", "1"), put("key", "b", "2"), put("meta", "c", "3")]);
  await closed(engine);
  withTreeFile(nodeStoreDisk, `${memberPath}/store-1/data.mdb`, (file) => {
    assert.deepEqual(new BucketTree(file, "key").lastKey(), utf8("b"));
    assert.equal(new BucketTree(file, "lease").lastKey(), undefined);
  });
  await walkAndRemove(memberPath);
});

test("the FORMAT file says 2.0 only while the store has postponed index changes, even across a defragmentation", async () => {
  const memberPath = newMemberPath();
  const engine = openEngine(memberPath);
  const format = (): string => readFileSync(`${memberPath}/${liveStore(memberPath)}/FORMAT`, "utf8");
  const flush = (hasPostponed: boolean): Promise<void> => {
    const batch = {
      hasPostponed,
      *[Symbol.iterator]() {
        yield put("index", "a", "1");
      },
    };
    return new Promise((done) => engine.flush(batch, done));
  };
  assert.equal(format(), "etcdlike-store 1.0\n");
  await flush(true);
  assert.equal(format(), "etcdlike-store 2.0\n");
  await new Promise((done) => engine.defragment(done));
  assert.equal(format(), "etcdlike-store 2.0\n");
  await flush(false);
  assert.equal(format(), "etcdlike-store 1.0\n");
  await closed(engine);
  await walkAndRemove(memberPath);
});

function liveStore(memberPath: string): string {
  return readFileSync(`${memberPath}/CURRENT`, "utf8").trim();
}

test("the reported database size excludes the fixed overhead of an empty store", async () => {
  const memberPath = newMemberPath();
  const engine = openEngine(memberPath);
  const file = `${memberPath}/store-1/data.mdb`;
  assert.equal(statSync(file).size, emptyStorePages * 8192);
  assert.deepEqual(engine.size(), { sizeBytes: 8192, sizeInUseBytes: 8192 });
  await flushed(
    engine,
    buckets.map((bucket) => put(bucket, "k", "v")),
  );
  assert.deepEqual(engine.size(), { sizeBytes: 8192, sizeInUseBytes: 8192 });
  await closed(engine);
  await walkAndRemove(memberPath);
});

test("the reported size includes the padding of large values only with countsPadding, also after a restart", async () => {
  for (const countsPadding of [false, true]) {
    const memberPath = newMemberPath();
    const open = () => new LmdbEngine({ memberPath, countsPadding, onFatal: (error) => assert.fail(error) });
    const assertSize = ({ sizeBytes }: EngineSize) =>
      assert.equal(Math.round(sizeBytes / (200 * 4200)), countsPadding ? 2 : 1);
    let engine = open();
    const value = new Uint8Array(4200);
    await flushed(
      engine,
      Array.from({ length: 200 }, (_, i) => ({ bucket: "key", key: recordKey(i + 1, 0, false), value })),
    );
    assertSize(engine.size());
    await closed(engine);
    engine = open();
    assertSize(engine.size());
    await closed(engine);
    await walkAndRemove(memberPath);
  }
});

test("appends revision keys correctly when a flush also rewrites and deletes older keys", async () => {
  const memberPath = newMemberPath();
  let engine = openEngine(memberPath);
  const key = (n: number): string => `rev-${String(n).padStart(6, "0")}`;
  const expected = new Map<string, string>();
  let next = 0;
  for (let round = 0; round < 12; round++) {
    const batch = [];
    for (let i = 0; i < 50; i++) {
      expected.set(key(next), `${round}`);
      batch.push(put("key", key(next), `${round}`));
      next++;
    }
    // Compaction deletes old keys, and an old key may be written again. One round also deletes the previous newest key.
    for (const old of [next - 51 - round, next - 55, round === 5 ? next - 51 : -1]) {
      if (old < 0 || !expected.delete(key(old))) continue;
      batch.push({ bucket: "key" as Bucket, key: utf8(key(old)), value: undefined });
    }
    if (round === 7) {
      expected.set(key(1), "again");
      batch.push(put("key", key(1), "again"));
    }
    await flushed(engine, batch);
    if (round === 8) {
      await closed(engine);
      engine = openEngine(memberPath);
    }
  }
  const sorted = [...expected].sort(([a], [b]) => (a < b ? -1 : 1));
  assert.deepEqual(recordsOf(engine, "key", { start: new Uint8Array(0) }), sorted);
  await closed(engine);
  await walkAndRemove(memberPath);
});

test("after kill -9 the store holds only complete flushes, including the last acknowledged flush", async () => {
  const memberPath = newMemberPath();
  for (let round = 0; round < 3; round++) {
    const child = spawn(process.execPath, [
      new URL("./testing/test-flusher.ts", import.meta.url).pathname,
      memberPath,
    ]);
    const reportsMax = 3 + round * 7;
    let reported = 0;
    let reports = 0;
    for await (const line of createInterface({ input: child.stdout })) {
      reported = Number(line);
      if (++reports === reportsMax) child.kill("SIGKILL");
    }
    assert.ok(reports >= reportsMax, `${reports} reports`);
    const engine = openEngine(memberPath);
    const found = Number(textOf(engine.get("meta", utf8("n")) ?? utf8("0")));
    assert.ok(found >= reported, `found ${found}, reported ${reported}`);
    for (const bucket of ["key", "index"] as const) {
      const records = recordsOf(engine, bucket, { start: new Uint8Array(0) });
      assert.equal(records.length, found * 100);
      assert.ok(records.every(([, value]) => value.startsWith("v")));
    }
    await closed(engine);
  }
  await walkAndRemove(memberPath);
});

test("a started engine spawns no more threads, even after it installs a store", async () => {
  const memberPath = newMemberPath();
  const engine = openEngine(memberPath);
  await engine.start();
  const generation = await engine.beginGeneration();
  await closed(new LmdbEngine({ memberPath, generation, onFatal: (error) => assert.fail(error) }));
  const onWorker = (): void => assert.fail("a thread was started late");
  process.on("worker", onWorker);
  await flushed(engine, [put("key", "a", "1")]);
  engine.install(await engine.announceGeneration(generation, 7));
  await flushed(engine, [put("key", "b", "1")]);
  process.off("worker", onWorker);
  await closed(engine);
  await walkAndRemove(memberPath);
});

test("once the store is open, the calling thread neither writes nor syncs", async () => {
  const memberPath = newMemberPath();
  const disk = { ...nodeStoreDisk };
  const engine = new LmdbEngine({ memberPath, disk, onFatal: (error) => assert.fail(error) });
  const writes = [
    "create",
    "pwrite",
    "fdatasync",
    "truncate",
    "rename",
    "unlink",
    "mkdir",
    "rmdir",
    "fsyncDir",
  ] as const;
  for (const name of writes) disk[name] = () => assert.fail(`${name} on the calling thread`);
  const received = async (): Promise<StoreGeneration> => {
    const generation = await engine.beginGeneration();
    await closed(new LmdbEngine({ memberPath, generation, onFatal: (error) => assert.fail(error) }));
    return engine.announceGeneration(generation, 7);
  };
  (await received()).discard();
  engine.install(await received());
  await flushed(engine, [put("key", "a", "1")]);
  assert.deepEqual(await new Promise((done) => engine.defragment(done)), { ok: true });
  await closed(engine);
  await walkAndRemove(memberPath);
});

test("a failure to create a new store directory fails the defragmentation or snapshot transfer, but the engine keeps working", async () => {
  const memberPath = newMemberPath();
  const engine = openEngine(memberPath);
  engine.discardGeneration(await engine.beginGeneration());
  for (const name of ["store-3", "store-4"]) writeFileSync(`${memberPath}/${name}`, "");
  await assert.rejects(engine.beginGeneration(), /EEXIST/);
  const outcome = await new Promise<DefragmentOutcome>((done) => engine.defragment(done));
  assert.equal(outcome.ok || outcome.reason, "failed");
  for (const name of ["store-3", "store-4"]) rmSync(`${memberPath}/${name}`);
  await flushed(engine, [put("key", "a", "1")]);
  await closed(engine);
  await walkAndRemove(memberPath);
});

test("a flush fails with IO_ERROR when the store's directory is gone", async () => {
  const memberPath = newMemberPath();
  const fatal = await new Promise<FatalError>((resolve) => {
    const engine = new LmdbEngine({ memberPath, onFatal: resolve });
    void flushed(engine, [put("key", "a", "1")]).then(() => {
      renameSync(memberPath, `${memberPath}-gone`);
      engine.flush([put("key", "b", "1")], () => assert.fail("the flush must not complete"));
    });
  });
  assert.equal(fatal.reason, "IO_ERROR");
  rmSync(`${memberPath}-gone`, { recursive: true });
});

test("a failed flush makes the process exit with its reason, and earlier flushes survive", async () => {
  const memberPath = newMemberPath();
  await closed(openEngine(memberPath));
  // ulimit counts blocks of 512 or 1024 bytes, depending on the shell. Some flushes fit in either case.
  const script = new URL("./testing/test-flusher.ts", import.meta.url).pathname;
  const command = `ulimit -f 1500; exec "${process.execPath}" "${script}" "${memberPath}"`;
  const { stdout, stderr, status } = spawnSync("sh", ["-c", command], { encoding: "utf8" });
  assert.equal(status, 65, stderr);
  assert.match(stderr, /^IO_ERROR [^\n]*\(.*store-1\/data\.mdb\)\n$/);
  const reported = Number(stdout.trim().split("\n").at(-1));
  assert.ok(reported > 0, stdout);
  const engine = openEngine(memberPath);
  assert.equal(textOf(engine.get("meta", utf8("n")) as Uint8Array), String(reported));
  assert.equal(recordsOf(engine, "key", { start: new Uint8Array(0) }).length, reported * 100);
  await closed(engine);
  await walkAndRemove(memberPath);
});
