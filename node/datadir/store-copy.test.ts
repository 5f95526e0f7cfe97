import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { type BackendReader, etcdBucketsByName } from "../lib/backend.ts";
import { emptyBytes, utf8 } from "../lib/bytes.ts";
import { SeededRandom } from "../lib/random.ts";
import { scratchDir } from "../lib/testing/scratch.ts";
import { openRange } from "../storage/bbolt/snapshot-file.ts";
import { nodeDisk } from "../storage/disk.ts";
import { put, type Step, writeMember } from "../tools/salvage/testing/member-files.ts";
import { readStoreCopy } from "./store-copy.ts";

function recordsOf(reader: BackendReader): string {
  const records: string[] = [];
  for (const bucket of etcdBucketsByName) {
    const cursor = reader.cursor(bucket, { start: emptyBytes });
    while (cursor.next()) records.push(bucket, cursor.key.toHex(), cursor.value.toHex());
    cursor.close();
  }
  return records.join();
}

test("a copy that spans several flushes has the records of its first state, or is rejected", async (t) => {
  const dir = scratchDir(t);
  const steps = Array.from({ length: 24 }, (_, i): Step[] => [
    put(`key${i % 5}`, `${i}`.padEnd(300)),
    "flush",
  ]);
  const versions: Buffer[] = [];
  await writeMember(dir, steps.flat(), 0, ({ store }) => versions.push(readFileSync(store)));
  const read = (bytes: Uint8Array): string => {
    // The store is inside another file, as in a tar file.
    writeFileSync(`${dir}/copy`, Buffer.concat([utf8("head"), bytes, utf8("tail")]));
    const { file } = openRange(`${dir}/copy`);
    try {
      return readStoreCopy({ file, start: 4, bytes: bytes.length }, "the copy", recordsOf);
    } finally {
      nodeDisk.close(file);
    }
  };
  const expected = versions.map(read);
  const random = new SeededRandom(1);
  const outcomes = new Set<string>();
  for (let trial = 0; trial < 60; trial++) {
    const first = random.below(versions.length - 8);
    const [before, after] = [versions[first], versions[first + 1 + random.below(8)]] as [Buffer, Buffer];
    // The copy pauses once, anywhere after the meta pages, and usually within a page.
    const cut = 16_384 + 512 * random.below((before.length - 16_384) / 512);
    let records: string;
    try {
      records = read(Buffer.concat([before.subarray(0, cut), after.subarray(cut, before.length)]));
    } catch (error) {
      assert.match(
        (error as Error).message,
        /^the copy is damaged, or its member changed it while it was copied/,
      );
      outcomes.add("rejected");
      continue;
    }
    assert.equal(records, expected[first], `trial ${trial}`);
    outcomes.add("read");
  }
  assert.equal(outcomes.size, 2);

  // All pages of the first state are intact here, but one of a much later state shows that they need not be.
  const [early, late] = [versions[0], versions.at(-1)] as [Buffer, Buffer];
  assert.throws(
    () => read(Buffer.concat([early, late.subarray(early.length)])),
    /is of transaction \d+, newer than/,
  );
});

test("the store of a member that has applied nothing is rejected", async (t) => {
  const { store } = await writeMember(scratchDir(t), []);
  const range = openRange(store);
  t.after(() => nodeDisk.close(range.file));
  assert.throws(() => readStoreCopy(range, store, recordsOf), /had not received its cluster's data/);
});
