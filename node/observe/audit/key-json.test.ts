import assert from "node:assert/strict";
import { test } from "node:test";
import { textOf, utf8 } from "../../lib/bytes.ts";
import { SeededRandom } from "../../lib/random.ts";
import { cutKeyText } from "../../lib/text/key-text.ts";
import { writeKeyJson } from "./key-json.ts";

function check(key: Uint8Array, bytesMax = key.length): void {
  const target = new Uint8Array(1 + 7 * key.length + 7);
  const end = writeKeyJson(target, 1, key, bytesMax);
  assert.equal(textOf(target.subarray(1, end)), JSON.stringify(cutKeyText(key, bytesMax)));
}

test("writes every character as the text of a key has it", () => {
  for (const first of [...Array.from({ length: 65 }, (_, i) => i * 1024), 0x10_fc00])
    check(utf8(String.fromCodePoint(...Array.from({ length: 1024 }, (_, i) => first + i))));
});

test("writes invalid, overlong and cut sequences as the text of a key has them", () => {
  check(Uint8Array.from({ length: 256 }, (_, byte) => byte));
  const firsts = [0x7f, 0x80, 0xc0, 0xc1, 0xc2, 0xdf, 0xe0, 0xe2, 0xed, 0xef, 0xf0, 0xf4, 0xf5, 0xff];
  const others = [0x22, 0x7f, 0x80, 0x8f, 0x90, 0x9f, 0xa0, 0xa8, 0xbf, 0xc2];
  const random = new SeededRandom(1);
  for (const first of firsts) {
    for (const second of others) {
      const sequences = others.flatMap((third) => others.flatMap((fourth) => [first, second, third, fourth]));
      check(Uint8Array.from(sequences));
      check(Uint8Array.of(first, second, 0x80, 0x80), random.below(4));
    }
  }
});
