import assert from "node:assert/strict";
import { test } from "node:test";
import { must } from "../assert.ts";
import { decodeResponse, encodeQuery, isResponseTo, pointerRecords } from "./dns-message.ts";

const query = must(encodeQuery(0x1234, { name: "a.test.", kind: pointerRecords }), "the name is valid");

/** The question's name is at offset 0x0c, "test" at 0x0e, and the data of the first record at 0x24. */
function responseWith(...records: readonly (readonly [type: string, data: string])[]): Buffer {
  const word = (value: number) => value.toString(16).padStart(4, "0");
  const parts = [
    `1234 8180 0001 ${word(records.length)} 0000 0000 0161 0474657374 00 000c 0001`,
    ...records.map(([type, data]) => `c00c ${type} 0001 0000003c ${word(data.length / 2)} ${data}`),
  ];
  return Buffer.from(parts.join("").replaceAll(" ", ""), "hex");
}

test("compressed names are expanded, and records of other types are skipped", () => {
  const response = responseWith(["0005", "0162c00e"], ["000c", "0163c024"]);
  assert.deepEqual(decodeResponse(response, pointerRecords), ["c.b.test"]);
});

test("a name that is empty, or has a dot or a comma in a label, is left out", () => {
  const response = responseWith(["000c", "00"], ["000c", "03622e63c00e"], ["000c", "03622c63c00e"]);
  assert.deepEqual(decodeResponse(response, pointerRecords), []);
});

test("a loop of pointers, and a response that is cut anywhere, are errors", () => {
  assert.throws(() => decodeResponse(responseWith(["000c", "0162c024"]), pointerRecords), /does not end/);
  const response = responseWith(["000c", "0162c00e"]);
  for (let length = 0; length < response.length; length++)
    assert.throws(() => decodeResponse(response.subarray(0, length), pointerRecords), `${length} bytes`);
});

test("only a response with the query's ID and question is accepted", () => {
  const changed = (offset: number, value: number) => responseWith().fill(value, offset, offset + 1);
  assert.ok(isResponseTo(query, responseWith()));
  assert.ok(isResponseTo(query, changed(13, "A".charCodeAt(0))));
  for (const other of [query, changed(1, 0), changed(13, "b".charCodeAt(0)), changed(21, 1), Buffer.alloc(1)])
    assert.ok(!isResponseTo(query, other));
});
