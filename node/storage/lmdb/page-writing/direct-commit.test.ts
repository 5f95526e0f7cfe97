import assert from "node:assert/strict";
import { readFileSync, statSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import type { Bucket, EngineOperation } from "../../../lib/backend.ts";
import { packArena } from "../../../lib/collections/arena.ts";
import { type Random, SeededRandom } from "../../../lib/random.ts";
import { isFull } from "../../../lib/testing/mode.ts";
import { scratchDir } from "../../../lib/testing/scratch.ts";
import { type Disk, nodeDisk } from "../../disk.ts";
import { seedOf, trailerBytes, writeTrailer } from "../envelope.ts";
import { type Environment, keyBytesMax } from "../environment.ts";
import { readStoreFile } from "../pages/file-reader.ts";
import {
  applyTo,
  assertHolds,
  assertIntact,
  keysOf,
  newEnvironment,
  type Records,
} from "../testing/modelled-store.ts";
import { PackageReader } from "../testing/package-reader.ts";
import { assertPagesAccounted } from "../testing/page-accounts.ts";
import { StoreWriter } from "../writer.ts";
import { commitDirectly } from "./direct-commit.ts";
import type { Change } from "./tree-update.ts";

function changesOf(operations: readonly EngineOperation[]): Map<Bucket, Change[]> {
  const stored = ({ bucket, key, value }: EngineOperation): Change => {
    if (value === undefined) return { key, value };
    const record = Buffer.concat([key, value, new Uint8Array(trailerBytes)]);
    writeTrailer(record, 0, key.length + value.length, seedOf(bucket));
    return { key, value: record.subarray(key.length) };
  };
  const used = new Set(operations.map(({ bucket }) => bucket));
  return new Map(
    [...used].map((name) => [name, operations.filter(({ bucket }) => bucket === name).map(stored)]),
  );
}

function commit(environment: Environment, operations: readonly EngineOperation[]): void {
  const changes = changesOf(operations);
  environment.writeDirectly((disk, oldestRead) =>
    commitDirectly(disk, { path: environment.file, oldestRead, changes }),
  );
}

/** Long keys give deep trees. Deleting most of a range of keys leaves pages with one child, at any level. */
function randomFlush(random: Random, records: Records): EngineOperation[] {
  const pick = <T>(choices: readonly T[]) => choices[random.below(choices.length)] as T;
  const bucket = pick(["index", "index", "lease_keys"] as const);
  const keys = keysOf(records, bucket);
  const start = pick([0, random.below(keys.length + 1)]);
  const range = keys.slice(start, start + pick([0, 1, 5, 40, 40, Infinity]));
  const keptShare = pick([5, 30, 1000]);
  const operations: EngineOperation[] = range
    .filter(() => random.below(keptShare) > 0)
    .map((key) => ({ bucket, key, value: undefined }));
  const keyLengths = pick([[2], [2, 480], [keyBytesMax], [keyBytesMax], [2, 2000, keyBytesMax]]);
  for (let count = pick([0, 1, 10, 80]); count > 0; count--) {
    const key = Buffer.alloc(pick(keyLengths)).fill(Uint8Array.of(random.below(256), random.below(4)), 0, 2);
    const valueBytes = pick([0, 0, 40, 41, 42, 43, 4_066, 4_067, 8_162, 8_163, 30_000]);
    operations.push({
      bucket,
      key,
      value: random.below(10) === 0 ? undefined : Buffer.alloc(valueBytes, count),
    });
  }
  return operations;
}

test("takes turns with LMDB on one store, and changes nothing that a reader still sees [long]", async (t) => {
  for (let seed = 1; seed <= (isFull ? 200 : 3); seed++) {
    const random = new SeededRandom(seed);
    const environment = await newEnvironment(t);
    const writer = new StoreWriter(environment);
    const records: Records = new Map();
    let held: { reader: PackageReader; records: Records } | undefined;
    for (let flush = 0; flush < 40; flush++) {
      const label = `seed ${seed}, flush ${flush}`;
      const operations = randomFlush(random, records);
      if (random.below(3) === 0) writer.write(packArena(operations));
      else commit(environment, operations);
      applyTo(records, operations);
      assertIntact(environment, records, label);
      if (random.below(6) > 0) continue;
      if (held !== undefined) assertHolds(held.reader, held.records, `${label}, earlier reader`);
      held?.reader.close();
      held =
        held === undefined
          ? { reader: new PackageReader(environment), records: new Map(records) }
          : undefined;
    }
    held?.reader.close();
  }
});

const numbered = (i: number, value: Uint8Array | undefined): EngineOperation => ({
  bucket: "index",
  key: Buffer.from(String(i).padStart(8, "0")),
  value,
});

test("reuses free pages, so the file stops growing although LMDB commits nothing", async (t) => {
  const environment = await newEnvironment(t);
  const random = new SeededRandom(1);
  const valueAt = (i: number) => new Uint8Array(i % 50 === 0 ? 20_000 : 100);
  commit(
    environment,
    Array.from({ length: 5_000 }, (_, i) => numbered(i, valueAt(i))),
  );
  const sizeAfterFlushes = () => {
    for (let flush = 0; flush < 100; flush++)
      commit(
        environment,
        Array.from({ length: 50 }, () => random.below(5_000)).map((i) => numbered(i, valueAt(i))),
      );
    return statSync(environment.file).size;
  };
  const settled = sizeAfterFlushes();
  const later = sizeAfterFlushes();
  assert.ok(later < 1.05 * settled, `the file grew from ${settled} to ${later} bytes`);
  assertPagesAccounted(environment.file);
});

test("writes the pages on the way to a changed key, and not the rest of a large tree", async (t) => {
  const environment = await newEnvironment(t);
  commit(
    environment,
    Array.from({ length: 4_000 }, (_, i) => numbered(2 * i, new Uint8Array(1_500))),
  );
  let writeCount = 0;
  const pwrite: Disk["pwrite"] = (...args) => {
    writeCount++;
    nodeDisk.pwrite(...args);
  };
  const changes = changesOf([numbered(4_001, new Uint8Array(1_500))]);
  commitDirectly({ ...nodeDisk, pwrite }, { path: environment.file, oldestRead: Infinity, changes });
  // Two leaves, a page for each of the two levels above them, the main database, the free list and the meta page.
  assert.equal(writeCount, 7);
});

test("a power failure leaves the old or the new records, whichever unsynced writes reach the disk", async (t) => {
  const environment = await newEnvironment(t);
  const random = new SeededRandom(2);
  const copy = `${scratchDir(t)}/data.mdb`;
  const records: Records = new Map();
  for (let flush = 0; flush < 12; flush++) {
    const operations = randomFlush(random, records);
    const before = new Map(records);
    applyTo(records, operations);
    let synced = readFileSync(environment.file);
    const unsynced: { bytes: Uint8Array; position: number }[] = [];
    const assertAfterFailure = (isWritten: (position: number) => boolean, expected: Records) => {
      writeFileSync(copy, synced);
      const file = nodeDisk.open(copy, "readWrite");
      for (const { bytes, position } of unsynced)
        if (isWritten(position)) nodeDisk.pwrite(file, bytes, position);
      nodeDisk.close(file);
      readStoreFile(nodeDisk, copy, (reader) => assertHolds(reader, expected, `flush ${flush}`));
      if (flush > 0) assertPagesAccounted(copy);
    };
    const isMeta = (position: number) => position < 2 * 8192;
    const disk: Disk = {
      ...nodeDisk,
      pwrite(file, bytes, position) {
        unsynced.push({ bytes: Uint8Array.from(bytes), position });
        nodeDisk.pwrite(file, bytes, position);
      },
      fdatasync() {
        assertAfterFailure((position) => !isMeta(position), before);
        if (unsynced.some(({ position }) => isMeta(position))) assertAfterFailure(isMeta, records);
        synced = readFileSync(environment.file);
        unsynced.length = 0;
      },
    };
    const changes = changesOf(operations);
    environment.writeDirectly((_, oldestRead) =>
      commitDirectly(disk, { path: environment.file, oldestRead, changes }),
    );
    assertAfterFailure(() => false, records);
  }
});
