import assert from "node:assert/strict";
import { test } from "node:test";
import { utf8 } from "../../../lib/bytes.ts";
import { decodeHead, decodeRange, NewerFormatError } from "./format.ts";

const range = {
  number: 1,
  id: "a1",
  timeline: 2,
  clusterId: "c1",
  reason: "restore",
  startedMs: 5,
  lastIndex: 4,
  anchor: null,
  parent: { timeline: 1, rangeId: "a0", coveredMs: 3 },
  members: ["1:d1"],
};
const fileOf = (fields: object) => utf8(JSON.stringify({ format: 1, ...fields }));

test("drops a record's unknown fields, and keeps those of the objects in it", () => {
  const parent = { ...range.parent, future: 1 };
  assert.deepEqual(decodeRange(fileOf({ ...range, parent, future: 1 }), "r"), { ...range, parent });
});

test("gives a record of 0.2.0 the defaults of its own kind", () => {
  const head = { rangeId: "a1", sequence: 1, completeMs: 2 };
  const defaults = { coveredMs: 0, endIndex: null, base: null, intervalMs: null };
  assert.deepEqual(decodeHead(fileOf(head), "h"), { ...head, ...defaults });
});

test("an error names the file, the field and its value", () => {
  for (const [fields, problem] of [
    [{ number: -1 }, "has an invalid number: -1"],
    [{ startedMs: 9e15 }, "has an invalid startedMs: 9000000000000000"],
    [{ id: undefined }, "has an invalid id: undefined"],
    [{ members: ["x"] }, 'has an invalid members: ["x"]'],
    [{ parent: { timeline: 1 } }, 'has an invalid parent: {"timeline":1}'],
    [{ anchor: [] }, "has an invalid anchor: []"],
    [{ format: 0 }, "has format 0, expected 1"],
  ] as const) {
    const expected = { name: "ArchiveError", message: `r.json ${problem}` };
    assert.throws(() => decodeRange(fileOf({ ...range, ...fields }), "r.json"), expected);
  }
  assert.throws(() => decodeRange(fileOf({ format: 2 }), "r.json"), NewerFormatError);
});
