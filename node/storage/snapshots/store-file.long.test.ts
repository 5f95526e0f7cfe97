import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { readdirSync } from "node:fs";
import { tmpdir } from "node:os";
import { type TestContext, test } from "node:test";
import type { EngineOperation } from "../../lib/backend.ts";
import { concatBytes, textOf, utf8 } from "../../lib/bytes.ts";
import { packArena } from "../../lib/collections/arena.ts";
import type { FatalError } from "../../lib/fatal.ts";
import { SeededRandom } from "../../lib/random.ts";
import { scratchDir } from "../../lib/testing/scratch.ts";
import { BoltReader } from "../bbolt/reader.ts";
import { nodeDisk } from "../disk.ts";
import type { LmdbEngine } from "../lmdb/engine.ts";
import { closed, newMemberPath, openEngine, walkAndRemove } from "../lmdb/testing/test-store.ts";
import { defragmented, flushed, put } from "../testing/engine-contract.ts";
import { StoreFiles } from "./store-file.ts";

const never = (): boolean => false;

function keyOf(n: number): string {
  return String(n).padStart(8, "0");
}

function record(n: number, bytes: number): EngineOperation {
  return put("key", keyOf(n), `${n}`.padEnd(bytes, "v"));
}

/** Returns the source for a snapshot of the first `count` records. */
function sourceOf(count: number): Parameters<StoreFiles["open"]>[0] {
  return {
    keyEnd: utf8(keyOf(count)),
    small: new Map([
      ["alarm", []],
      ["meta", [packArena([put("meta", "term", "7")])]],
      ["lease", [packArena([put("lease", "12345678", "a lease")])]],
    ]),
  };
}

async function startStore(t: TestContext, onFatal?: (error: FatalError) => void): Promise<LmdbEngine> {
  const path = newMemberPath();
  const engine = openEngine(path, onFatal);
  t.after(async () => {
    await closed(engine);
    if (onFatal === undefined) await walkAndRemove(path);
  });
  return engine;
}

test("the file holds the records flushed before it was opened, despite concurrent writes", async (t) => {
  const engine = await startStore(t);
  const random = new SeededRandom(5);
  const sizes = [0, 20, 300, 3_000, 9_000, 70_000];
  const count = 6_000;
  const records = Array.from({ length: count }, (_, n) =>
    record(n, sizes[random.below(n % 50 === 0 ? sizes.length : 4)] as number),
  );
  await flushed(engine, records);
  const file = await new StoreFiles(() => engine.pages, tmpdir()).open(sourceOf(count), never);
  assert.ok(file);
  const pieces: Uint8Array[] = [];
  let next = count;
  for (let piece = await file.next(); piece !== undefined; piece = await file.next()) {
    pieces.push(piece);
    // Overwrites pages that were already read, and then replaces the store's file by a defragmentation.
    await flushed(engine, [record(next++, 5_000), put("index", keyOf(next), "x")]);
    if (pieces.length === 2) assert.deepEqual(await defragmented(engine), { ok: true });
  }
  file.close();
  assert.ok(pieces.length > 3, `${pieces.length} pieces`);
  const bytes = concatBytes(pieces);
  assert.equal(bytes.length, file.bytes);
  assert.deepEqual(file.digest, new Uint8Array(createHash("sha256").update(bytes).digest()));
  const reader = new BoltReader({
    bytes: bytes.length,
    read: (target, position) => {
      target.set(bytes.subarray(position, position + target.length));
      return target.length;
    },
  });
  assert.equal(reader.bucketNames.length, 10);
  const found = [...reader.records("key")].map(({ key, value }) => [textOf(key), textOf(value)]);
  assert.deepEqual(
    found,
    records.map(({ key, value }) => [textOf(key), textOf(value ?? utf8("deleted"))]),
  );
  assert.deepEqual(
    [...reader.records("meta")].map(({ value }) => textOf(value)),
    ["7"],
  );
  assert.deepEqual(
    [...reader.records("lease")].map(({ value }) => textOf(value)),
    ["a lease"],
  );
});

test("the snapshot file reuses the buffer of a chunk that the caller has released", async (t) => {
  const engine = await startStore(t);
  const count = 2_000;
  await flushed(
    engine,
    Array.from({ length: count }, (_, n) => record(n, 3_000)),
  );
  const file = await new StoreFiles(() => engine.pages, tmpdir()).open(sourceOf(count), never);
  assert.ok(file);
  const hash = createHash("sha256");
  let last: Uint8Array | undefined;
  for (let piece = await file.next(); piece !== undefined; piece = await file.next(true)) {
    hash.update(piece);
    assert.ok(last === undefined || last.length === 0, "the previous buffer was transferred");
    last = piece;
  }
  file.close();
  assert.deepEqual(file.digest, new Uint8Array(hash.digest()));
});

test("an empty store produces a snapshot file", async (t) => {
  const engine = await startStore(t);
  const file = await new StoreFiles(() => engine.pages, tmpdir()).open(
    { keyEnd: utf8("z"), small: new Map() },
    never,
  );
  const piece = await file?.next();
  assert.equal(piece?.length, file?.bytes);
  assert.equal(await file?.next(), undefined);
  file?.close();
});

test("closing a file partway stops its thread and fails further reads", async (t) => {
  const engine = await startStore(t);
  await flushed(
    engine,
    Array.from({ length: 100 }, (_, n) => record(n, 100_000)),
  );
  const file = await new StoreFiles(() => engine.pages, tmpdir()).open(sourceOf(100), never);
  await file?.next();
  file?.close();
  await assert.rejects(async () => {
    while ((await file?.next()) !== undefined);
  }, /the snapshot was ended/);
});

test("opening a canceled snapshot returns no file", async (t) => {
  const engine = await startStore(t);
  assert.equal(await new StoreFiles(() => engine.pages, tmpdir()).open(sourceOf(1), () => true), undefined);
});

test("a damaged record is not sent, and causes a fatal STORE_DAMAGED error", async (t) => {
  const fatal: FatalError[] = [];
  const engine = await startStore(t, (error) => fatal.push(error));
  await flushed(
    engine,
    Array.from({ length: 500 }, (_, n) => record(n, 1_000)),
  );
  const { path } = engine.pages;
  const bytes = new Uint8Array(nodeDisk.stat(path)?.bytes ?? 0);
  const file = nodeDisk.open(path, "readWrite");
  nodeDisk.pread(file, bytes, 0);
  const at = Buffer.from(bytes.buffer).indexOf("250vvvv");
  assert.ok(at > 0);
  nodeDisk.pwrite(file, utf8("X"), at + 50);
  nodeDisk.close(file);
  const sent = await new StoreFiles(() => engine.pages, tmpdir()).open(sourceOf(500), never);
  await assert.rejects(async () => {
    while ((await sent?.next()) !== undefined);
  }, /damaged record of the bucket key: the checksum is/);
  sent?.close();
  assert.deepEqual(
    fatal.map(({ reason }) => reason),
    ["STORE_DAMAGED"],
  );
});

for (const way of ["before it is read on", "while it is read", "without disk space"] as const) {
  test(`a file that moves to a temporary file ${way} arrives whole, and leaves nothing behind`, async (t) => {
    const engine = await startStore(t);
    const dir = scratchDir(t);
    const records = Array.from({ length: 3_000 }, (_, n) => record(n, 3_000));
    await flushed(engine, records);
    const file =
      (await new StoreFiles(() => engine.pages, dir).open(sourceOf(3_000), never)) ?? assert.fail();
    let piece = await file.next();
    const moving = file.spool(way === "without disk space" ? 2 ** 60 : 0, assert.fail);
    if (way === "without disk space") await assert.rejects(moving, { code: "ENOSPC" });
    else if (way === "before it is read on") {
      await moving;
      await flushed(
        engine,
        records.map((one) => ({ ...one, value: undefined })),
      );
    }
    const pieces: Uint8Array[] = [];
    for (; piece !== undefined; piece = await file.next(true)) pieces.push(piece.slice());
    if (way === "while it is read") await moving;
    assert.equal(concatBytes(pieces).length, file.bytes);
    assert.deepEqual(file.digest, new Uint8Array(createHash("sha256").update(concatBytes(pieces)).digest()));
    assert.deepEqual(readdirSync(dir), []);
    file.close(new Error("the reason"));
    await assert.rejects(file.next(), /the reason/);
  });
}
