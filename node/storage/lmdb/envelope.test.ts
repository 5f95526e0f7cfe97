import assert from "node:assert/strict";
import { test } from "node:test";
import { crc32 } from "node:zlib";
import { SeededRandom } from "../../lib/random.ts";
import { checkNode, checkRecord, seedOf, trailerBytes, writeTrailer } from "./envelope.ts";
import { headerBytes, leafFlag, nodeBytesMax, nodeHeadBytes, Page } from "./pages/page.ts";
import { pageBytes } from "./pages/page-size.ts";

const keyBytes = 17;

/** Places a record in a leaf page and returns its corruption message, if any. */
function checkInLeaf(record: Uint8Array, seed: number): string | undefined {
  const bytes = Buffer.alloc(pageBytes);
  bytes.writeUInt16LE(leafFlag, 18);
  bytes.writeUInt32LE(record.length - keyBytes, headerBytes);
  bytes.writeUInt16LE(keyBytes, headerBytes + 6);
  bytes.set(record, headerBytes + nodeHeadBytes);
  return checkNode(new Page(0, bytes, 0), headerBytes, seed);
}

test("the checksum matches zlib's at any record length, and detects a flipped bit", () => {
  const random = new SeededRandom(1);
  const seed = seedOf("key");
  for (const length of [17, 128, 129, 511, 512, 529, 1_553, 3_000, 70_000]) {
    const bytes = Buffer.alloc(length + trailerBytes).map(() => random.below(256));
    writeTrailer(bytes, 0, length, seed);
    assert.equal(new DataView(bytes.buffer).getUint32(length, true), crc32(bytes.subarray(0, length), seed));
    const problems = (): (string | undefined)[] => [
      checkRecord(bytes.subarray(0, keyBytes), bytes.subarray(keyBytes), bytes.length - keyBytes, seed),
      ...(length < nodeBytesMax ? [checkInLeaf(bytes, seed)] : []),
    ];
    for (const problem of problems()) assert.equal(problem, undefined);
    const at = random.below(length);
    bytes[at] = (bytes[at] as number) ^ (1 << random.below(8));
    for (const problem of problems()) assert.match(problem ?? "", /^the checksum is/);
  }
});
