// Copies a store's pages during concurrent writes, transfers them in chunks of any size, and rebuilds the store.

import assert from "node:assert/strict";
import { closeSync, openSync, readFileSync, statSync, writeSync } from "node:fs";
import { tmpdir } from "node:os";
import { type TestContext, test } from "node:test";
import { crc32 } from "node:zlib";
import { type BackendReader, buckets, type EngineOperation } from "../../lib/backend.ts";
import { concatBytes, emptyBytes } from "../../lib/bytes.ts";
import type { FatalError } from "../../lib/fatal.ts";
import { SeededRandom } from "../../lib/random.ts";
import { scratchDir } from "../../lib/testing/scratch.ts";
import { nodeDisk } from "../disk.ts";
import { LmdbEngine } from "../lmdb/engine.ts";
import { readStoreFile } from "../lmdb/pages/file-reader.ts";
import { pageBytes } from "../lmdb/pages/page-size.ts";
import { closed, newMemberPath, openEngine, walkAndRemove } from "../lmdb/testing/test-store.ts";
import { defragmented, flushed, put, remove } from "../testing/engine-contract.ts";
import { ReceivedPages } from "./received-pages.ts";
import { StoreFiles } from "./store-file.ts";

const pieceBytes = 16 * pageBytes;

/** Splits bytes into chunks of random size, from empty to several pages. */
function chunksOf(random: SeededRandom, bytes: Uint8Array): Uint8Array[] {
  const chunks: Uint8Array[] = [];
  for (let at = 0; at < bytes.length; at += chunks.at(-1)?.length ?? 0)
    chunks.push(bytes.subarray(at, at + random.below(2 ** random.below(18))));
  return chunks;
}

function startStore(t: TestContext): LmdbEngine {
  const memberPath = newMemberPath();
  const engine = new LmdbEngine({ memberPath, syncs: false, onFatal: (error) => assert.fail(error) });
  t.after(async () => {
    await closed(engine);
    await walkAndRemove(memberPath);
  });
  return engine;
}

function contentOf(reader: BackendReader): unknown {
  return buckets.map((bucket) => {
    const cursor = reader.cursor(bucket, { start: emptyBytes });
    const checksums: number[] = [];
    while (cursor.next()) checksums.push(crc32(cursor.value, crc32(cursor.key)));
    cursor.close();
    return checksums;
  });
}

/** Long keys make deep trees. Runs of deletions merge pages, and some values need overflow pages. */
function changes(random: SeededRandom, count: number): EngineOperation[] {
  const operations = new Map<string, EngineOperation>();
  while (operations.size < count) {
    const bucket = (["key", "index", "lease"] as const)[random.below(3)] ?? "key";
    const first = random.below(600);
    const keyOf = (n: number): string => `${n}`.padStart(8, "0").padEnd(bucket === "index" ? 1500 : 8, "k");
    if (random.below(40) === 0) {
      for (let n = first; n < first + 20; n++) operations.set(bucket + n, remove(bucket, keyOf(n)));
    } else {
      const bytes = [10, 900, 900, 5_000, 5_000, 20_000][random.below(6)] as number;
      const value = `${random.below(1e9)}`.padEnd(random.below(300) === 0 ? 200_000 : bytes, "v");
      operations.set(bucket + first, put(bucket, keyOf(first), value));
    }
  }
  return [...operations.values()];
}

async function allPages(engine: LmdbEngine): Promise<Uint8Array> {
  const onCaughtUp = async (keep: () => void): Promise<void> => keep();
  const file = new StoreFiles(() => engine.pages, tmpdir()).openPages({
    estimatedBytes: 0,
    pieceBytes,
    onCaughtUp,
  });
  const pieces: Uint8Array[] = [];
  try {
    for (let piece = await file.next(); piece !== undefined; piece = await file.next()) pieces.push(piece);
  } finally {
    file.close();
  }
  return concatBytes(pieces);
}

test("the received store is writable and equals the sender's store at the end of the copy, despite concurrent writes", async (t) => {
  for (const [seed, count] of [1, 800, 800].entries()) {
    const random = new SeededRandom(seed);
    const [source, target] = [startStore(t), startStore(t)];
    await flushed(source, changes(random, count));
    // Defragmentation writes pages without LMDB.
    if (seed === 2) assert.deepEqual(await defragmented(source), { ok: true });
    let expected: unknown;
    const file = new StoreFiles(() => source.pages, tmpdir()).openPages({
      estimatedBytes: 0,
      pieceBytes,
      async onCaughtUp(keep) {
        await flushed(source, changes(random, 50));
        keep();
        expected = contentOf(source);
      },
    });
    t.after(() => file.close());
    const dir = await target.beginGeneration();
    const pages = await ReceivedPages.create(dir, 0);
    for (let piece = await file.next(); piece !== undefined; piece = await file.next(true)) {
      const cut = random.below(piece.length);
      for (const part of [piece.slice(0, cut), piece.slice(cut)]) await pages.write(chunksOf(random, part));
      for (let i = random.below(3); i > 0; i--) await flushed(source, changes(random, 4));
    }
    file.close();
    await pages.finish();
    assert.deepEqual(readStoreFile(nodeDisk, pages.path, contentOf), expected);
    target.install(await target.announceGeneration(dir, 1));
    assert.deepEqual(contentOf(target), expected);
    // With a wrong list of free pages, these writes would overwrite records.
    const more = Array.from({ length: 300 }, (_, i) => put("alarm", `${i}`, "v".repeat(30 * i)));
    for (let i = 0; i < 4; i++) await flushed(target, more);
    await flushed(
      target,
      more.map((_, i) => remove("alarm", `${i}`)),
    );
    assert.deepEqual(contentOf(target), expected);
  }
});

test("a slow page transfer does not make the sender's data file keep growing, and free pages are not sent", async (t) => {
  const source = startStore(t);
  const records = Array.from({ length: 3000 }, (_, i) => put("key", `${i}`, "v".repeat(3000)));
  const rewrite = (): Promise<void> => flushed(source, [put("lease", "large", "v".repeat(400_000))]);
  await flushed(source, records);
  const onCaughtUp = async (keep: () => void): Promise<void> => keep();
  const file = new StoreFiles(() => source.pages, tmpdir()).openPages({
    estimatedBytes: 0,
    pieceBytes,
    onCaughtUp,
  });
  const bytesBefore = statSync(source.pages.path).size;
  let writtenBytes = 0;
  while ((await file.next()) !== undefined) {
    await rewrite();
    writtenBytes += 400_000;
  }
  file.close();
  const grownBytes = statSync(source.pages.path).size - bytesBefore;
  assert.ok(grownBytes < writtenBytes / 3, `the file grew by ${grownBytes} of ${writtenBytes} bytes`);
  await flushed(
    source,
    records.map((_, i) => remove("key", `${i}`)),
  );
  assert.ok((await allPages(source)).length < 1_000_000);
});

test("a page transfer fails when the sender's store is defragmented during the transfer", async (t) => {
  const source = startStore(t);
  await flushed(source, changes(new SeededRandom(1), 300));
  const onCaughtUp = (): Promise<void> => assert.fail("the copy continued");
  const file = new StoreFiles(() => source.pages, tmpdir()).openPages({
    estimatedBytes: 0,
    pieceBytes,
    onCaughtUp,
  });
  await file.next();
  await defragmented(source);
  await assert.rejects(
    file.next().finally(() => file.close()),
    /the store was defragmented or replaced/,
  );
});

test("a page transfer that has reached its final read view completes even if the sender's store is defragmented", async (t) => {
  const source = startStore(t);
  const random = new SeededRandom(1);
  await flushed(source, changes(random, 300));
  let expected: unknown;
  const file = new StoreFiles(() => source.pages, tmpdir()).openPages({
    estimatedBytes: 0,
    pieceBytes,
    async onCaughtUp(keep) {
      await flushed(source, changes(random, 100));
      keep();
      expected = contentOf(source);
      assert.deepEqual(await defragmented(source), { ok: true });
      await flushed(source, changes(random, 100));
    },
  });
  const pages = await ReceivedPages.create(scratchDir(t), 0);
  for (let piece = await file.next(); piece !== undefined; piece = await file.next())
    await pages.write([piece]);
  file.close();
  await pages.finish();
  assert.deepEqual(readStoreFile(nodeDisk, pages.path, contentOf), expected);
});

test("a damaged record is not copied, and makes the sender fail", async () => {
  for (const bytes of [100, 20_000]) {
    const failures: FatalError[] = [];
    const source = openEngine(newMemberPath(), (error) => void failures.push(error));
    await flushed(source, [put("index", "k", "marker".padEnd(bytes, "v"))]);
    const { path } = source.pages;
    const descriptor = openSync(path, "r+");
    writeSync(descriptor, "M", readFileSync(path).indexOf("marker"));
    closeSync(descriptor);
    await assert.rejects(allPages(source), /has a damaged record of the bucket index/);
    assert.deepEqual(
      failures.map(({ reason }) => reason),
      ["STORE_DAMAGED"],
    );
    await closed(source);
  }
});

test("rejects pages that do not form a complete store", async (t) => {
  const source = startStore(t);
  await flushed(source, [put("key", "00000001", "v".repeat(20_000))]);
  const whole = await allPages(source);
  const receive = async (bytes: Uint8Array): Promise<void> => {
    const pages = await ReceivedPages.create(scratchDir(t), 0);
    try {
      await pages.write([bytes]);
      await pages.finish();
    } finally {
      await pages.close();
    }
    readStoreFile(nodeDisk, pages.path, () => {});
  };
  await receive(whole);
  for (const [bytes, text] of [
    [emptyBytes, /ends within meta page 0/],
    [whole.subarray(0, whole.length - 1), /ends within a record/],
    [whole.subarray(0, 2 * pageBytes), /ends within a record/],
    [whole.subarray(0, whole.length - 2 * pageBytes), /meta page 0 has page flags 0/],
    [whole.subarray(4 * pageBytes), /has the number 0/],
    [new Uint8Array(pageBytes).fill(255), /expected some below page/],
  ] as const)
    await assert.rejects(receive(bytes), text);
});
