import assert from "node:assert/strict";
import { test } from "node:test";
import { utf8 } from "../bytes.ts";
import { SeededRandom } from "../random.ts";
import { bytesOfString, stringOfBytes } from "./go-string.ts";

test("decodes valid UTF-8 unchanged, including a BOM, even next to invalid bytes", () => {
  const text = "\ufeffa\u00e9\u20ac\u{1f480}";
  assert.equal(stringOfBytes(utf8(text)), text);
  assert.equal(stringOfBytes(Uint8Array.of(0xff, ...utf8(text), 0xc3)), `\udcff${text}\udcc3`);
});

test("arbitrary bytes survive a round trip through a string", () => {
  const random = new SeededRandom(1);
  const borders = [
    0, 0x7f, 0x80, 0x8f, 0x90, 0x9f, 0xa0, 0xb2, 0xbf, 0xc0, 0xc2, 0xe0, 0xed, 0xf0, 0xf4, 0xff,
  ];
  for (let round = 0; round < 5000; round++) {
    const bytes = Uint8Array.from(
      { length: random.below(9) },
      () => borders[random.below(borders.length)] ?? 0,
    );
    assert.deepEqual(bytesOfString(stringOfBytes(bytes)), bytes);
  }
});
