import assert from "node:assert/strict";
import { test } from "node:test";
import { SeededRandom } from "../../../lib/random.ts";
import { codecs } from "../../../wire/codecs.ts";
import { compressed } from "../../kubernetes/testing/frames.ts";
import { damageOf, visibleDamageOf } from "./values.ts";

/** The value's first unchecked block begins here. */
const edge = 1000;
const block = 4096;
const random = new SeededRandom(1);
const text = (length: number) => Buffer.alloc(length, "name: value\n");
const zeros = (length: number) => Buffer.alloc(length);
const noise = (length: number) => Buffer.from(Array.from({ length }, () => 1 + random.below(255)));

const table: readonly (readonly [what: string, parts: readonly Buffer[], reason: RegExp | undefined])[] = [
  ["text", [text(20_000)], undefined],
  ["binary data", [noise(20_000)], undefined],
  [
    "an object of Kubernetes whose last byte is alone in its block",
    [text(edge + block), zeros(1)],
    undefined,
  ],
  ["zeros that begin and end inside blocks", [text(edge - 100), zeros(3 * block), text(100)], undefined],
  ["zeros up to the end", [text(edge - 100), zeros(3 * block)], undefined],
  ["binary data after a header that ends with its block", [text(edge), noise(2 * block)], undefined],
  ["a zeroed block", [text(edge), zeros(block), text(100)], /only zeros/],
  ["a zeroed block after zeros", [zeros(edge + block), noise(100)], /only zeros/],
  ["a zeroed last block", [noise(edge + block), zeros(2)], /only zeros/],
  ["two blocks of noise in text", [text(edge), noise(2 * block), text(100)], /binary data/],
];

for (const [what, parts, reason] of table) {
  test(`${what} ${reason ? "is" : "is not"} a sign of damage`, () => {
    const found = visibleDamageOf(Buffer.concat(parts), edge);
    if (reason === undefined) assert.equal(found, undefined);
    else assert.match(found ?? "", reason);
  });
}

test("a block of noise in a value that kube-apiserver has compressed is a sign of damage", () => {
  const record = codecs.KeyValue.encode(codecs.KeyValue.create({ value: compressed(noise(20_000)) }));
  assert.equal(damageOf(record, edge), undefined);
  record.set(noise(block), edge);
  assert.match(damageOf(record, edge) ?? "", /wrong checksum/);
});
