import assert from "node:assert/strict";
import { test } from "node:test";
import { utf8 } from "./bytes.ts";
import { joinCrc32c, updateCrc32c, updateCrc32cWith } from "./crc32c.ts";
import { SeededRandom } from "./random.ts";

function bitByBit(crc: number, bytes: Uint8Array): number {
  let c = ~crc >>> 0;
  for (const byte of bytes) {
    c ^= byte;
    for (let bit = 0; bit < 8; bit++) c = c & 1 ? (c >>> 1) ^ 0x82f63b78 : c >>> 1;
  }
  return ~c >>> 0;
}

test("matches the check values of RFC 3720 and of the CRC catalogue", () => {
  const ascending = Uint8Array.from({ length: 32 }, (_, i) => i);
  assert.equal(updateCrc32c(0, utf8("123456789")), 0xe3069283);
  assert.equal(updateCrc32c(0, new Uint8Array(32)), 0x8a9136aa);
  assert.equal(updateCrc32c(0, new Uint8Array(32).fill(0xff)), 0x62a8ab43);
  assert.equal(updateCrc32c(0, ascending), 0x46dd794e);
  assert.equal(updateCrc32c(0, ascending.toReversed()), 0x113fdb5c);
});

test("matches a bitwise implementation for random input that is split at any point", () => {
  const random = new SeededRandom(7);
  for (let round = 0; round < 500; round++) {
    const bytes = Uint8Array.from({ length: random.below(100) }, () => random.below(256));
    const seed = random.bits32();
    const cut = random.below(bytes.length + 1);
    const expected = bitByBit(seed, bytes);
    assert.equal(updateCrc32c(seed, bytes), expected);
    assert.equal(updateCrc32c(updateCrc32c(seed, bytes.subarray(0, cut)), bytes, cut), expected);
  }
});

test("matches a bitwise implementation for long inputs, also in shared memory", () => {
  const random = new SeededRandom(10);
  for (const memory of [new ArrayBuffer(5_000), new SharedArrayBuffer(5_000)]) {
    const bytes = new Uint8Array(memory);
    for (let i = 0; i < bytes.length; i++) bytes[i] = random.below(256);
    for (let round = 0; round < 100; round++) {
      const [start, seed] = [random.below(100), random.bits32()];
      const end = start + random.below(4_900);
      assert.equal(updateCrc32c(seed, bytes, start, end), bitByBit(seed, bytes.subarray(start, end)));
    }
  }
});

test("empty input leaves the checksum unchanged", () => {
  assert.equal(updateCrc32c(0xdeadbeef, new Uint8Array(0)), 0xdeadbeef);
});

test("joinCrc32c combines the checksums of two parts into that of the whole", () => {
  const random = new SeededRandom(8);
  for (const length of [0, 1, 2, 9, 1000, 70_001]) {
    const bytes = Uint8Array.from({ length }, () => random.below(256));
    const cut = random.below(length + 1);
    const joined = joinCrc32c(updateCrc32c(0, bytes, 0, cut), updateCrc32c(0, bytes, cut), length - cut);
    assert.equal(joined, updateCrc32c(0, bytes));
  }
});

test("updateCrc32cWith returns the checksum of the concatenated parts, for any part size", () => {
  const random = new SeededRandom(1);
  const source = new Uint8Array(200_000).map(() => random.below(256));
  for (let round = 0; round < 50; round++) {
    const parts = Array.from({ length: random.below(40) }, () => {
      const start = random.below(100);
      return source.subarray(start, start + random.below([2, 20, 3_000, 150_000][random.below(4)] as number));
    });
    const first = random.below(2 ** 32);
    assert.equal(
      updateCrc32cWith(first, (add) => parts.forEach(add)),
      parts.reduce((crc, part) => updateCrc32c(crc, part), first),
    );
  }
});
