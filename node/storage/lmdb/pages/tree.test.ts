import assert from "node:assert/strict";
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { crc32 } from "node:zlib";
import {
  type BackendReader,
  type Bucket,
  buckets,
  type EngineOperation,
  type KeyRange,
} from "../../../lib/backend.ts";
import { emptyBytes, utf8 } from "../../../lib/bytes.ts";
import { FatalError } from "../../../lib/fatal.ts";
import { type Random, SeededRandom } from "../../../lib/random.ts";
import { isFull } from "../../../lib/testing/mode.ts";
import { nodeDisk } from "../../disk.ts";
import { defragmented, flushed, put, recordsOf, remove } from "../../testing/engine-contract.ts";
import { dataFileName, Environment } from "../environment.ts";
import { StoreReader } from "../reader.ts";
import { shortCrc32 } from "../short-crc.ts";
import { PackageReader } from "../testing/package-reader.ts";
import { closed, newMemberPath, openEngine, walkAndRemove } from "../testing/test-store.ts";
import { BucketTree } from "./bucket-tree.ts";
import { readDataFile } from "./data-file.ts";
import { Page, PageError } from "./page.ts";
import { pageBytes } from "./page-size.ts";
import { TreeFile } from "./tree.ts";

/** Two readers of the same transaction: one reads pages directly, and the other uses the `lmdb` package. */
class Pair {
  readonly pages: StoreReader;
  readonly package: PackageReader;
  readonly #environment: Environment;

  constructor(memberPath: string) {
    const dir = `${memberPath}/${readFileSync(`${memberPath}/CURRENT`, "utf8").trim()}`;
    const file = `${dir}/${dataFileName}`;
    const onFatal = (error: FatalError): void => assert.fail(error);
    this.#environment = new Environment(dir);
    this.pages = new StoreReader({ environment: this.#environment, file, onFatal, disk: nodeDisk });
    this.package = new PackageReader(this.#environment);
  }

  renew(): void {
    this.pages.renew();
    this.package.renew();
  }

  close(): Promise<void> {
    this.pages.close();
    this.package.close();
    return new Promise((done) => this.#environment.close(done));
  }
}

interface Shape {
  readonly count: number;
  readonly keyBytes: number;
}

function keyOf(n: number, { keyBytes }: Shape): string {
  return `${String(n).padStart(6, "0")}-`.padEnd(keyBytes, "k");
}

function randomValue(random: Random): string {
  const lengths = [0, 10, 300, 3_000, 4_100, 8_200, 50_000];
  return String(random.below(1_000_000)).padEnd(lengths[random.below(lengths.length)] as number, "v");
}

/** Returns random puts and a run of deletes in one bucket. Each key appears once. */
function randomBatch(random: Random, shape: Shape, model: Map<string, string>): EngineOperation[] {
  const batch = new Map<string, EngineOperation>();
  const start = random.below(shape.count);
  const end = Math.min(start + random.below(shape.count / 2), shape.count);
  for (let n = start; n < end; n++) {
    const key = keyOf(n, shape);
    if (model.delete(key)) batch.set(key, remove("key", key));
  }
  for (let i = 0; i < shape.count / 3; i++) {
    const key = keyOf(random.below(shape.count), shape);
    const value = random.below(20) === 0 ? randomValue(random) : `short ${i}`;
    model.set(key, value);
    batch.set(key, put("key", key, value));
  }
  return [...batch.values()];
}

function text(bytes: Uint8Array | undefined): string | undefined {
  return bytes === undefined ? undefined : Buffer.from(bytes).toString();
}

function assertReadsAs(reader: BackendReader, model: ReadonlyMap<string, string>, shape: Shape): void {
  const sorted = [...model].sort(([a], [b]) => (a < b ? -1 : 1));
  assert.deepEqual(recordsOf(reader, "key", { start: emptyBytes }), sorted);
  for (let n = 0; n < shape.count; n++) {
    const key = keyOf(n, shape);
    assert.equal(text(reader.get("key", utf8(key))), model.get(key), key);
    assert.equal(reader.get("key", utf8(`${key}+`)), undefined);
  }
}

/** Reads other leaves between moving the cursor and using its record. */
function transientRecordsOf(reader: BackendReader, range: KeyRange): unknown[] {
  const records: unknown[] = [];
  const cursor = reader.cursor("key", { ...range, isTransient: true });
  while (cursor.next()) {
    reader.cursor("key", { start: emptyBytes, isTransient: records.length % 2 === 0 }).next();
    records.push([text(cursor.key), text(cursor.value)]);
  }
  return records;
}

function assertSameRanges(random: Random, shape: Shape, one: BackendReader, other: BackendReader): void {
  for (let i = 0; i < 30; i++) {
    const bound = (): Uint8Array => utf8(keyOf(random.below(shape.count + 1), shape));
    const range = { start: bound(), end: bound() };
    assert.deepEqual(recordsOf(one, "key", range), recordsOf(other, "key", range));
    const reversed = { ...range, reverse: true };
    assert.deepEqual(recordsOf(one, "key", reversed), recordsOf(other, "key", reversed));
    assert.deepEqual(transientRecordsOf(one, range), recordsOf(other, "key", range));
    const key = utf8(keyOf(random.below(shape.count), shape));
    assert.deepEqual(text(one.get("key", key)), text(other.get("key", key)));
  }
}

for (const [levels, shape] of [
  [1, { count: 3, keyBytes: 8 }],
  [2, { count: 600, keyBytes: 8 }],
  [5, { count: 600, keyBytes: 1_500 }],
] as [number, Shape][])
  test(`direct page reads match the lmdb package on random trees of up to ${levels} levels, also after a defragmentation [long]`, async () => {
    const random = new SeededRandom(23);
    const memberPath = newMemberPath();
    const engine = openEngine(memberPath);
    const model = new Map<string, string>();
    let deepest = 0;
    assertReadsAs(engine, model, shape);
    for (let round = 0; round < 12 && (isFull || round < 4 || deepest < levels); round++) {
      await flushed(engine, randomBatch(random, shape, model));
      const pair = new Pair(memberPath);
      assertReadsAs(engine, model, shape);
      assertReadsAs(pair.package, model, shape);
      assertSameRanges(random, shape, pair.pages, pair.package);
      await pair.close();
      deepest = Math.max(deepest, depthOf(memberPath));
    }
    assert.equal(deepest, levels);
    assert.deepEqual(await defragmented(engine), { ok: true });
    assertReadsAs(engine, model, shape);
    await flushed(engine, randomBatch(random, shape, model));
    assertReadsAs(engine, model, shape);
    await flushed(
      engine,
      [...model.keys()].map((key) => remove("key", key)),
    );
    assertReadsAs(engine, new Map(), shape);
    await closed(engine);
    await walkAndRemove(memberPath);
  });

function depthOf(memberPath: string): number {
  const live = readFileSync(`${memberPath}/CURRENT`, "utf8").trim();
  const file = TreeFile.open(nodeDisk, `${memberPath}/${live}/${dataFileName}`);
  const depth = file.root("key")?.depth ?? 0;
  file.close();
  return depth;
}

test("a read view is unaffected by concurrent flushes [long]", async () => {
  const random = new SeededRandom(29);
  const shape: Shape = { count: 1_500, keyBytes: 40 };
  const memberPath = newMemberPath();
  const engine = openEngine(memberPath);
  const model = new Map<string, string>();
  await flushed(engine, randomBatch(random, shape, model));
  const pair = new Pair(memberPath);
  let flushes = 0;
  let comparisons = 0;
  for (let view = 0; view < (isFull ? 4 : 1); view++) {
    // The engine also renews its view only while no flush is in progress.
    pair.renew();
    const expected = recordsOf(pair.package, "key", { start: emptyBytes });
    let isFlushing = true;
    const flushing = (async () => {
      for (let i = 0; i < 15; i++, flushes++) await flushed(engine, randomBatch(random, shape, model));
      isFlushing = false;
    })();
    while (isFlushing) {
      assert.deepEqual(recordsOf(pair.pages, "key", { start: emptyBytes }), expected);
      assertSameRanges(random, shape, pair.pages, pair.package);
      comparisons++;
      await new Promise((resolve) => setImmediate(resolve));
    }
    await flushing;
  }
  assert.ok(comparisons > flushes / 10, `${comparisons} comparisons in ${flushes} flushes`);
  pair.renew();
  assertReadsAs(pair.pages, model, shape);
  await pair.close();
  await closed(engine);
  await walkAndRemove(memberPath);
});

/** Reads the pages of every record in every bucket, without verifying checksums. */
function readAll(path: string): number {
  const file = TreeFile.open(nodeDisk, path);
  let bytes = 0;
  try {
    for (const bucket of buckets) {
      const walk = new BucketTree(file, bucket).walk(emptyBytes, undefined);
      while (walk.next()) {
        const { page, node } = walk;
        const first = page.overflowPageOf(node);
        if (first === undefined) bytes += page.valueEnd(node) - page.keyEnd(node);
        else bytes += file.readOverflow(first, page.valueBytes(node)).length;
      }
    }
  } finally {
    file.close();
  }
  return bytes;
}

test("a flipped bit in a page's structure is reported as corruption, or at least causes no read outside the page [long]", async () => {
  const random = new SeededRandom(31);
  const shape: Shape = { count: 120, keyBytes: 1_500 };
  const memberPath = newMemberPath();
  const engine = openEngine(memberPath);
  const records = Array.from({ length: shape.count }, (_, n) =>
    put("key", keyOf(n, shape), "v".repeat(n % 7 === 0 ? 20_000 : 100)),
  );
  await flushed(engine, [...records, put("meta", "m", "v")]);
  await closed(engine);
  const pristine = readFileSync(`${memberPath}/store-1/${dataFileName}`);
  const path = join(tmpdir(), `etcdlike-damaged-${process.pid}`);
  writeFileSync(path, pristine);
  const intact = readAll(path);
  const { newest } = readDataFile(nodeDisk, path);
  let problems = 0;
  const rounds = isFull ? 500 : 125;
  for (let i = 0; i < rounds; i++) {
    const damaged = Buffer.from(pristine);
    const page = 2 + random.below(newest.lastPage - 1);
    // Flips a bit in the page header, the node offsets or a node header.
    const count = Math.min(40, damaged.readUInt16LE(page * pageBytes + 20) >>> 1);
    const node = count === 0 ? 0 : damaged.readUInt16LE(page * pageBytes + 24 + 2 * random.below(count));
    const at =
      random.below(2) === 0 ? random.below(24 + 2 * count) : Math.min(24 + node, 8_184) + random.below(8);
    const offset = page * pageBytes + at;
    damaged[offset] = (damaged[offset] as number) ^ (1 << random.below(8));
    writeFileSync(path, damaged);
    try {
      readAll(path);
    } catch (error) {
      assert.ok(error instanceof PageError, `offset ${offset}: ${String(error)}`);
      problems++;
    }
  }
  assert.ok(problems > rounds / 5, `${problems} faults`);
  writeFileSync(path, pristine);
  assert.equal(readAll(path), intact);
  rmSync(path);
  await walkAndRemove(memberPath);
});

test("rejects a page whose transaction ID is newer than the store's, or whose page number is wrong", async () => {
  const memberPath = newMemberPath();
  await closed(await filled(memberPath));
  const path = `${memberPath}/store-1/${dataFileName}`;
  const pristine = readFileSync(path);
  const file = TreeFile.open(nodeDisk, path);
  const root = file.root("key");
  const id = file.transactionId;
  file.close();
  const number = root?.page ?? 0;
  assert.equal(new Page(number, pristine, number * pageBytes).kind, "branch");
  const damage: [RegExp, number, number][] = [
    [new RegExp(`page ${number} is of transaction`), 8, id + 1],
    [new RegExp(`page ${number} has the number`), 0, number + 1],
  ];
  for (const [message, at, byte] of damage) {
    const damaged = Buffer.from(pristine);
    damaged[number * pageBytes + at] = byte;
    writeFileSync(path, damaged);
    assert.throws(() => openEngine(memberPath), { reason: "STORE_DAMAGED", message });
    writeFileSync(path, pristine);
    const reports: FatalError[] = [];
    const engine = openEngine(memberPath, (error) => reports.push(error));
    writeFileSync(path, damaged, { flag: "r+" });
    for (const read of [
      () => engine.get("key", utf8("k-5")),
      () => recordsOf(engine, "key", { start: emptyBytes }),
    ])
      assert.throws(read, (error) => {
        assert.ok(error instanceof FatalError);
        assert.equal(error.reason, "STORE_DAMAGED");
        assert.match(error.message, message);
        assert.deepEqual(error.details, { file: path, offset: number * pageBytes });
        return true;
      });
    assert.equal(reports.length, 1);
    await closed(engine);
  }
  writeFileSync(path, pristine);
  await walkAndRemove(memberPath);
});

async function filled(memberPath: string): Promise<ReturnType<typeof openEngine>> {
  const engine = openEngine(memberPath);
  const key: Bucket = "key";
  await flushed(
    engine,
    Array.from({ length: 200 }, (_, n) => put(key, `k-${n}`, "v".repeat(300))),
  );
  return engine;
}

test("the checksum of short records is the one that zlib computes", () => {
  const random = new SeededRandom(37);
  const bytes = Uint8Array.from({ length: 400 }, () => random.below(256));
  for (let start = 0; start < 8; start++)
    for (let length = 0; length < 140; length++) {
      const seed = crc32(bytes.subarray(length, length + 9));
      const expected = crc32(bytes.subarray(start, start + length), seed);
      assert.equal(shortCrc32(bytes, start, start + length, seed), expected);
    }
});
