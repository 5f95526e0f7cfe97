import assert from "node:assert/strict";
import { cpSync, readFileSync, rmSync, statSync, truncateSync, writeFileSync } from "node:fs";
import { after, before, test } from "node:test";
import type { Bucket } from "../../lib/backend.ts";
import { utf8 } from "../../lib/bytes.ts";
import { packArena } from "../../lib/collections/arena.ts";
import { FatalError } from "../../lib/fatal.ts";
import { nodeDisk } from "../disk.ts";
import { flushed, put, recordsOf, remove } from "../testing/engine-contract.ts";
import type { LmdbEngine } from "./engine.ts";
import { Environment } from "./environment.ts";
import { fatalOfFailedWrite, fatalOfStoreError } from "./errors.ts";
import { BucketTree } from "./pages/bucket-tree.ts";
import { readDataFile } from "./pages/data-file.ts";
import { Page } from "./pages/page.ts";
import { pageBytes } from "./pages/page-size.ts";
import { withTreeFile } from "./pages/tree.ts";
import { closed, newMemberPath, openEngine } from "./testing/test-store.ts";
import { StoreWriter } from "./writer.ts";

const recordCount = 400;
const value = (n: number): string => `value-${String(n).padStart(5, "0")}-`.padEnd(300, "x");
const key = (n: number): string => `key-${String(n).padStart(5, "0")}`;

/** An intact store, and a copy of it to damage. */
let intact: string;
let copy: string;
let pristine: Buffer;

before(async () => {
  intact = newMemberPath();
  copy = `${newMemberPath()}/member`;
  const engine = openEngine(intact);
  for (let start = 0; start < recordCount; start += 100) {
    const numbers = Array.from({ length: 100 }, (_, i) => start + i);
    await flushed(
      engine,
      numbers.flatMap((n) => [put("key", key(n), value(n)), put("index", key(n), key(n))]),
    );
  }
  await flushed(engine, [put("index", "big", "b".repeat(50_000))]);
  await closed(engine);
  pristine = readFileSync(`${intact}/store-1/data.mdb`);
});

after(() => {
  rmSync(intact, { recursive: true });
  rmSync(copy, { recursive: true });
});

function dataFile(): string {
  return `${copy}/store-1/data.mdb`;
}

/** Resets the copy to the intact store, with `data` as its data file. */
function restore(data: Uint8Array): void {
  cpSync(intact, copy, { recursive: true });
  writeFileSync(dataFile(), data);
}

function fatalOf(work: () => unknown): FatalError {
  try {
    work();
  } catch (error) {
    assert.ok(error instanceof FatalError, String(error));
    return error;
  }
  throw new assert.AssertionError({ message: "it did not fail" });
}

test("a truncated file is rejected with file and offset, before LMDB maps it", () => {
  const sizes = [0, 1, 23, 24, 160, pageBytes - 1, pageBytes, pageBytes + 100, 2 * pageBytes, 3 * pageBytes];
  sizes.push(Math.floor(pristine.length / 2), pristine.length - 3 * pageBytes);
  for (const size of sizes) {
    restore(pristine);
    truncateSync(dataFile(), size);
    const error = fatalOf(() => openEngine(copy));
    assert.equal(error.reason, "STORE_DAMAGED", `${size}: ${error.message}`);
    assert.equal(error.details.file, dataFile());
    assert.ok((error.details.offset ?? Number.NaN) <= size, `${size}: offset ${error.details.offset}`);
    assert.equal(statSync(dataFile()).size, size, "a rejected file is left unchanged");
  }
});

test("an empty or missing data file is reported as damage, not treated as a new store", () => {
  restore(new Uint8Array(0));
  assert.equal(fatalOf(() => openEngine(copy)).reason, "STORE_DAMAGED");
  rmSync(dataFile());
  const error = fatalOf(() => openEngine(copy));
  assert.equal(error.reason, "STORE_DAMAGED");
  assert.match(error.message, /data\.mdb is missing/);
});

test("damage in either meta page is rejected with its offset", () => {
  const fields: [string, number, number][] = [
    ["page flags", 18, 0x01],
    ["magic", 24, 0xff],
    ["data version", 28, 0x01],
    ["page size", 49, 0x10],
    ["root page of the free list", 94, 0x01],
    ["root page of the main database", 142, 0x01],
    ["last page", 150, 0x01],
    ["transaction, by one", 152, 0x01],
    ["transaction, by many", 153, 0x10],
  ];
  for (const page of [0, 1]) {
    for (const [field, at, mask] of fields) {
      const damaged = Buffer.from(pristine);
      const offset = page * pageBytes + at;
      damaged[offset] = (damaged[offset] as number) ^ mask;
      restore(damaged);
      const error = fatalOf(() => openEngine(copy));
      assert.equal(error.reason, "STORE_DAMAGED", `${field} of meta page ${page}: ${error.message}`);
      assert.equal(error.details.file, dataFile());
    }
  }
});

test("ignores a meta page left by a failed LMDB write, but only if it is the older of the two", async () => {
  const transactionAt = (page: number): bigint => pristine.readBigUInt64LE(page * pageBytes + 152);
  const newest = transactionAt(0) > transactionAt(1) ? 0 : 1;
  const withRoot = (page: number): Buffer => {
    const bytes = Buffer.from(pristine);
    const lastPage = bytes.readBigUInt64LE(page * pageBytes + 144);
    for (const at of [88, 136]) bytes.writeBigUInt64LE(lastPage + 9n, page * pageBytes + at);
    return bytes;
  };
  restore(withRoot(newest));
  assert.match(fatalOf(() => openEngine(copy)).message, /meta page . has root page/);
  restore(pristine);
  const intact = openEngine(copy);
  const records = recordsOf(intact, "key", { start: new Uint8Array(0) });
  await closed(intact);
  restore(withRoot(1 - newest));
  const engine = openEngine(copy);
  assert.ok(records.length > 0);
  assert.deepEqual(recordsOf(engine, "key", { start: new Uint8Array(0) }), records);
  await closed(engine);
});

test("rejects a data file that is filled with zeros or another constant byte", () => {
  for (const fill of [0x00, 0xff, 0x5a]) {
    restore(Buffer.alloc(pristine.length, fill));
    assert.equal(fatalOf(() => openEngine(copy)).reason, "STORE_DAMAGED");
  }
});

test("a flipped bit in a record makes get and cursor reads throw STORE_DAMAGED instead of returning the record", async () => {
  const n = 123;
  const at = pristine.lastIndexOf(value(n));
  assert.ok(at > 0);
  const stored = value(n).length;
  // In the value's first and last byte, in its middle, and in every byte of the trailer.
  const offsets = [0, 150, stored - 1, ...Array.from({ length: 6 }, (_, i) => stored + i)];
  for (const offset of offsets) {
    const damaged = Buffer.from(pristine);
    damaged[at + offset] = (damaged[at + offset] as number) ^ 0x10;
    restore(damaged);
    const reports: FatalError[] = [];
    const engine = openEngine(copy, (error) => reports.push(error));
    assert.equal(Buffer.from(engine.get("key", utf8(key(n - 1))) ?? []).toString(), value(n - 1));
    const error = fatalOf(() => engine.get("key", utf8(key(n))));
    assert.equal(error.reason, "STORE_DAMAGED");
    assert.match(error.message, /bucket key, key 6b65792d3030313233: /);
    const cursor = engine.cursor("key", { start: utf8(key(n - 1)) });
    assert.equal(cursor.next(), true);
    assert.equal(fatalOf(() => cursor.next()).reason, "STORE_DAMAGED");
    cursor.close();
    assert.deepEqual(reports, [error], "the first damage is reported, once");
    await closed(engine);
  }
});

test("a record with a corrupted key fails its checksum", async () => {
  const damaged = Buffer.from(pristine);
  const at = pristine.lastIndexOf(key(123) + value(123));
  assert.ok(at > 0);
  damaged[at + key(123).length - 1] = "4".charCodeAt(0);
  restore(damaged);
  const engine = openEngine(copy, () => {});
  assert.equal(fatalOf(() => recordsOf(engine, "key", { start: utf8("key") })).reason, "STORE_DAMAGED");
  await closed(engine);
});

test("detects corruption in a value that spans several pages", async () => {
  const at = pristine.lastIndexOf("b".repeat(50_000));
  assert.ok(at > 0);
  const damaged = Buffer.from(pristine);
  damaged[at + 33_333] = 0;
  restore(damaged);
  const engine = openEngine(copy, () => {});
  assert.equal(fatalOf(() => engine.get("index", utf8("big"))).reason, "STORE_DAMAGED");
  await closed(engine);
});

test("the checker names the page of a damaged record, and accepts an intact store", async () => {
  restore(pristine);
  const intact = openEngine(copy);
  Array.from(intact.checkPages());
  assert.equal(intact.isChecked, true);
  await closed(intact);
  const damaged = Buffer.from(pristine);
  const at = pristine.lastIndexOf(value(7));
  damaged[at] = 0;
  restore(damaged);
  const engine = openEngine(copy, () => {});
  const error = fatalOf(() => Array.from(engine.checkPages()));
  assert.match(error.message, /damaged record of the bucket key: the checksum is/);
  assert.equal(error.details.offset, at - (at % pageBytes));
  await closed(engine);
});

/** Returns the offset of the node that holds a key, and that of its leaf. */
function nodeOf(bucket: Bucket, name: string): { readonly leaf: number; readonly node: number } {
  return withTreeFile(nodeDisk, `${intact}/store-1/data.mdb`, (file) => {
    const tree = new BucketTree(file, bucket);
    const leaf = (tree.find(utf8(name))?.leaf.number ?? 0) * pageBytes;
    return { leaf, node: leaf + (tree.node ?? assert.fail(name)) };
  });
}

test("a key is not reported as absent when its record is damaged after the store was checked", async () => {
  const name = key(100);
  const { leaf, node } = nodeOf("index", name);
  const damages: Record<string, (bytes: Buffer) => void> = {
    "a larger key": (bytes) => bytes.write("x", node + 8 + name.length - 1),
    "a smaller key": (bytes) => bytes.write("!", node + 8 + name.length - 1),
    "a zeroed block": (bytes) => bytes.fill(0, node & ~4095, (node & ~4095) + 4096),
    "a lower count": (bytes) => bytes.writeUInt16LE(2, leaf + 20),
  };
  for (const [what, damage] of Object.entries(damages)) {
    const range = { start: utf8(name), end: utf8(`${name}\0`) };
    for (const read of [
      (engine: LmdbEngine) => engine.get("index", range.start),
      (engine: LmdbEngine) => recordsOf(engine, "index", range),
      (engine: LmdbEngine) => recordsOf(engine, "index", { ...range, reverse: true }),
    ]) {
      restore(pristine);
      const engine = openEngine(copy, () => {});
      Array.from(engine.checkPages());
      // After this, the next key that is far away is looked up by the `lmdb` package.
      engine.get("index", utf8(key(recordCount - 1)));
      const damaged = Buffer.from(pristine);
      damage(damaged);
      writeFileSync(dataFile(), damaged, { flag: "r+" });
      assert.equal(fatalOf(() => read(engine)).reason, "STORE_DAMAGED", what);
      await closed(engine);
    }
  }
});

test("a flush does not free the pages that a damaged header of a large value names", async () => {
  const damaged = Buffer.from(pristine);
  const first = damaged.readUInt32LE(nodeOf("index", "big").node + 8 + "big".length);
  damaged.writeUInt32LE(damaged.readUInt32LE(first * pageBytes + 20) + 1, first * pageBytes + 20);
  restore(damaged);
  const environment = new Environment(`${copy}/store-1`);
  assert.throws(
    () => new StoreWriter(environment).write(packArena([remove("index", "big")])),
    /begins 8 pages, expected 7/,
  );
  await new Promise<void>((done) => environment.close(done));
  assert.ok(readFileSync(dataFile()).equals(damaged), "nothing was written");
});

test("a flush that fails on a free list that was damaged after the start reports damage", async () => {
  restore(pristine);
  const environment = new Environment(`${copy}/store-1`);
  const writer = new StoreWriter(environment);
  const root = readDataFile(nodeDisk, dataFile()).newest.freeListRoot ?? 0;
  writeFileSync(dataFile(), Buffer.from(pristine).fill(0, root * pageBytes, (root + 1) * pageBytes), {
    flag: "r+",
  });
  const arena = packArena([remove("key", key(1)), put("index", key(1), "v")]);
  assert.throws(() => writer.write(arena), new RegExp(`page ${root} has the number 0`));
  await new Promise<void>((done) => environment.close(done));
});

test("a store whose free list names a page that is in use is rejected before the first write", () => {
  const { leaf, node } = nodeOf("index", "big");
  for (const page of [leaf / pageBytes, pristine.readUInt32LE(node + 8 + "big".length) + 3]) {
    const damaged = Buffer.from(pristine);
    const root = readDataFile(nodeDisk, `${intact}/store-1/data.mdb`).newest.freeListRoot ?? 0;
    const list = new Page(root, pristine, root * pageBytes);
    damaged.writeUInt32LE(page, root * pageBytes + list.keyEnd(list.node(0)) + 8);
    restore(damaged);
    assert.match(
      fatalOf(() => openEngine(copy)).message,
      new RegExp(`page ${page} is in use, but also free`),
    );
  }
});

test("accepts a file that lacks only free pages at its end", async () => {
  // The meta page claims one more page than the file has, and nothing refers to that page.
  const longer = Buffer.from(pristine);
  const newest = longer.readBigUInt64LE(152) > longer.readBigUInt64LE(pageBytes + 152) ? 0 : pageBytes;
  const lastPage = longer.readBigUInt64LE(newest + 144);
  longer.writeBigUInt64LE(lastPage + 1n, newest + 144);
  restore(longer);
  const engine = openEngine(copy);
  assert.equal(recordsOf(engine, "key", { start: utf8("key") }).length, recordCount);
  assert.equal(statSync(dataFile()).size, pristine.length + pageBytes);
  await closed(engine);
});

test("maps LMDB and file system errors to fatal reasons, and rethrows other errors", () => {
  const cases: [number | string, string][] = [
    [28, "DISK_FULL"],
    [122, "DISK_FULL"],
    [5, "IO_ERROR"],
    [12, "IO_ERROR"],
    [-30796, "STORE_DAMAGED"],
    [-30795, "IO_ERROR"],
    [-30782, "IO_ERROR"],
    ["ENOSPC", "DISK_FULL"],
    ["EIO", "IO_ERROR"],
  ];
  for (const [code, reason] of cases) {
    const error = Object.assign(new Error("failed"), { code, syscall: "write" });
    assert.equal(fatalOfStoreError(error, "data.mdb").reason, reason, String(code));
  }
  const bug = new TypeError("a bug");
  assert.throws(() => fatalOfStoreError(bug, "data.mdb"), bug);
});

test("an I/O error is reported as DISK_FULL when the flush needed more than the free disk space", () => {
  const error = Object.assign(new Error("failed"), { code: 5 });
  const reason = (availableBytes: number): string =>
    fatalOfFailedWrite(error, "data.mdb", { flushBytes: 5_000_000, availableBytes }).reason;
  assert.deepEqual(
    [reason(0), reason(5_000_000), reason(50_000_000)],
    ["DISK_FULL", "DISK_FULL", "IO_ERROR"],
  );
  const damage = Object.assign(new Error("failed"), { code: -30796 });
  const space = { flushBytes: 1, availableBytes: 0 };
  assert.equal(fatalOfFailedWrite(damage, "data.mdb", space).reason, "STORE_DAMAGED");
});
