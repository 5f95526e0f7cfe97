import assert from "node:assert/strict";
import { test } from "node:test";
import { scratchFolder } from "../../../lib/testing/scratch.ts";
import { Environment } from "../environment.ts";
import { OverflowWaste, overflowPagesOf } from "./overflow-waste.ts";
import { pageBytes } from "./page-size.ts";

function revisionKey(revision: number): Uint8Array {
  const key = new Uint8Array(17);
  new DataView(key.buffer).setBigUint64(0, BigInt(revision));
  key[8] = 0x5f;
  return key;
}

test("the pages that LMDB gives to values of any size are known, and so is the room in them", async (t) => {
  const folder = scratchFolder(t);
  const environment = new Environment(folder, { syncs: false });
  const database = environment.database("key");
  let count = 0;
  let roomBytes = 0;
  let revision = 0;
  for (const length of [10, 4057, 4058, 8000, 8168, 8169, 10_000, 16_360, 16_361, 100_000]) {
    const key = revisionKey(++revision);
    let overflowPages = 0;
    environment.write(() => {
      database.putSync(key, new Uint8Array(length));
      ({ overflowPages } = environment.pageUse());
    });
    const pages = overflowPagesOf(key.length, length);
    count += pages.count;
    roomBytes += pages.roomBytes;
    assert.equal(overflowPages, count, `${length} bytes`);
  }
  const fileBytes = environment.readPageUse().pages * pageBytes;
  const counted = new OverflowWaste(environment, 0);
  counted.wrote({ count, roomBytes }, fileBytes);
  assert.equal(Math.round(counted.share * fileBytes), roomBytes);
  // Every one of them is among the samples.
  const estimated = new OverflowWaste(environment, fileBytes);
  assert.ok(Math.abs(estimated.share / counted.share - 1) < 0.2, `${estimated.share} ${counted.share}`);
  await new Promise<void>((done) => environment.close(done));
});
