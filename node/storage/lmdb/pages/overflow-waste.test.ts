import assert from "node:assert/strict";
import { test } from "node:test";
import { scratchDir } from "../../../lib/testing/scratch.ts";
import { nodeDisk } from "../../disk.ts";
import { seedOf, trailerBytes, writeTrailer } from "../envelope.ts";
import { Environment } from "../environment.ts";
import { OverflowWaste, overflowPagesOf } from "./overflow-waste.ts";
import { pageBytes } from "./page-size.ts";
import { withTreeFile } from "./tree.ts";

function revisionKey(revision: number): Uint8Array {
  const key = new Uint8Array(17);
  new DataView(key.buffer).setBigUint64(0, BigInt(revision));
  key[8] = 0x5f;
  return key;
}

test("predicts LMDB's overflow page count and the unused bytes in those pages for values of any size", async (t) => {
  const dir = scratchDir(t);
  const environment = new Environment(dir, { syncs: false });
  const database = environment.database("key");
  let count = 0;
  let unusedBytes = 0;
  let revision = 0;
  for (const length of [10, 4057, 4058, 8000, 8168, 8169, 10_000, 16_360, 16_361, 100_000]) {
    const key = revisionKey(++revision);
    let overflowPages = 0;
    environment.write(() => {
      const record = new Uint8Array(key.length + length);
      record.set(key);
      writeTrailer(record, 0, record.length - trailerBytes, seedOf("key"));
      database.putSync(key, record.subarray(key.length));
      ({ overflowPages } = environment.pageUsage());
    });
    const pages = overflowPagesOf(key.length, length);
    count += pages.count;
    unusedBytes += pages.unusedBytes;
    assert.equal(overflowPages, count, `${length} bytes`);
  }
  const fileBytes = environment.readPageUsage().pages * pageBytes;
  const wasteOf = (bytes: number) =>
    withTreeFile(
      nodeDisk,
      environment.file,
      (file) => new OverflowWaste(file, environment.readPageUsage(), bytes),
    );
  const counted = wasteOf(0);
  counted.wrote({ count, unusedBytes }, fileBytes);
  assert.equal(Math.round(counted.share * fileBytes), unusedBytes);
  // The estimate samples every one of these records.
  const estimated = wasteOf(fileBytes);
  assert.ok(Math.abs(estimated.share / counted.share - 1) < 0.2, `${estimated.share} ${counted.share}`);
  await new Promise<void>((done) => environment.close(done));
});
