import assert from "node:assert/strict";
import { test } from "node:test";
import { crc32 } from "node:zlib";
import { SeededRandom } from "../../lib/random.ts";
import { faultOf, faultOfRecord, seal, seedOf, trailerBytes } from "./envelope.ts";

test("a record of any length has zlib's checksum, and a changed bit is found", () => {
  const random = new SeededRandom(1);
  const seed = seedOf("key");
  for (const length of [17, 128, 129, 511, 512, 529, 1_553, 3_000, 70_000]) {
    const bytes = Buffer.alloc(length + trailerBytes).map(() => random.below(256));
    seal(bytes, 0, length, seed);
    assert.equal(new DataView(bytes.buffer).getUint32(length, true), crc32(bytes.subarray(0, length), seed));
    const isIntact = (): boolean[] => [
      faultOf(bytes.subarray(0, 17), bytes.subarray(17), bytes.length - 17, seed) === undefined,
      faultOfRecord(bytes, { keyStart: 0, valueStart: 17, valueEnd: bytes.length }, seed) === undefined,
    ];
    assert.deepEqual(isIntact(), [true, true]);
    const at = random.below(length);
    bytes[at] = (bytes[at] as number) ^ (1 << random.below(8));
    assert.deepEqual(isIntact(), [false, false]);
  }
});
