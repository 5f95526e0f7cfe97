import assert from "node:assert/strict";
import { test } from "node:test";
import { type Bucket, etcdBuckets } from "../../lib/backend.ts";
import { textOf, utf8 } from "../../lib/bytes.ts";
import { SeededRandom } from "../../lib/random.ts";
import { RecordStreamReader, streamBytesOf, writeRecord } from "./record-stream.ts";

type Row = readonly [bucket: Bucket, key: string, value: string];

function encoded(rows: readonly Row[]): Buffer {
  return Buffer.concat(
    rows.map(([bucket, keyText, valueText]) => {
      const [key, value] = [utf8(keyText), utf8(valueText)];
      const bytes = Buffer.alloc(streamBytesOf(key, value));
      writeRecord(bytes, 0, { bucket, key, value });
      return bytes;
    }),
  );
}

function decoded(pieces: readonly Uint8Array[]): Row[] {
  const reader = new RecordStreamReader();
  const rows: Row[] = [];
  for (const piece of pieces) {
    reader.push(piece);
    while (reader.next()) rows.push([reader.bucket, textOf(reader.key), textOf(reader.value)]);
  }
  reader.end();
  return rows;
}

test("version 1 of the format does not change", () => {
  assert.equal(encoded([["lease", "k", "va"]]).toString("hex"), "020001000000026b7661");
  assert.equal(
    etcdBuckets.join(),
    "key,meta,lease,alarm,auth,authUsers,authRoles,cluster,members,members_removed",
  );
});

test("records arrive the same wherever the stream is cut", () => {
  for (let seed = 1; seed <= 200; seed++) {
    const random = new SeededRandom(seed);
    const rows = Array.from({ length: random.below(12) }, (_, i): Row => {
      return [
        etcdBuckets[random.below(etcdBuckets.length)] as Bucket,
        `k${i}`,
        "v".repeat(random.below(3) * 20),
      ];
    });
    const bytes = encoded(rows);
    const pieces: Uint8Array[] = [];
    for (let at = 0; at < bytes.length; at += (pieces.at(-1) as Uint8Array).length)
      pieces.push(bytes.subarray(at, at + random.below(2 + (seed % 80))));
    assert.deepEqual(decoded(pieces), rows, `seed ${seed}`);
  }
});

test("a stream that ends within a record, or has an impossible record, is rejected", () => {
  const bytes = encoded([["meta", "key", "value"]]);
  for (let length = 1; length < bytes.length; length++)
    assert.throws(() => decoded([bytes.subarray(0, length)]), /ends within a record/);
  for (const [head, text] of [
    ["0a000100000000", /unknown bucket number 10/],
    ["01000000000000", /key of 0 bytes, expected 1 to 4026/],
    ["010fbb00000000", /key of 4027 bytes/],
    ["05800100000000", /key of 32769 bytes, expected 1 to 32768/],
    ["010001ffffffff", /value of 4294967295 bytes/],
  ] as const)
    assert.throws(() => decoded([Buffer.from(head, "hex")]), text);
});
