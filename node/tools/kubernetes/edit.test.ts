import assert from "node:assert/strict";
import { test } from "node:test";
import { concatBytes, textOf, utf8 } from "../../lib/bytes.ts";
import { magic } from "./decode.ts";
import { encodeField, withApiVersion, withoutFields } from "./edit.ts";
import { fitsVersion } from "./schema.ts";
import { mayBeTerminating, objectOf } from "./stored-object.ts";

const field = (number: number, ...parts: readonly (string | Uint8Array)[]) =>
  encodeField(number, concatBytes(parts.map((part) => (typeof part === "string" ? utf8(part) : part))));
const stored = (...fields: readonly Uint8Array[]) =>
  concatBytes([magic, field(1, field(1, "v1"), field(2, "Service")), field(2, ...fields)]);
const label = (key: string) => field(11, field(1, key), field(2, "x"));
const port = (name: string, nodePort?: number) =>
  field(1, field(1, name), ...(nodePort ? [Uint8Array.of(5 << 3, nodePort)] : []));
const unknown = field(99, "newer");
const paths = [
  ["metadata", "uid"],
  ["metadata", "labels", "a"],
  ["spec", "ports", 1, "nodePort"],
  ["status", "none"],
];

test("fields, entries of maps and fields of list items are removed from protobuf, and unknown fields stay", () => {
  const before = stored(
    field(1, field(5, "uid"), label("a"), label("b"), unknown),
    field(2, port("p", 1), port("q", 2), unknown),
  );
  assert.deepEqual(
    withoutFields(before, paths),
    stored(field(1, label("b"), unknown), field(2, port("p", 1), port("q"), unknown)),
  );
});

test("the same paths apply to JSON, whose numbers keep their digits", () => {
  const before =
    '{"metadata":{"uid":"u","labels":{"a":"x"}},"spec":{"ports":[{"nodePort":1},{"nodePort":2}],"id":9007199254740993}}';
  assert.equal(
    textOf(withoutFields(utf8(before), paths)),
    '{"metadata":{"labels":{}},"spec":{"ports":[{"nodePort":1},{}],"id":9007199254740993}}',
  );
});

test("a kind fits another version only if its fields have the same numbers and types there", () => {
  assert.ok(
    fitsVersion(
      { apiVersion: "resource.k8s.io/v1beta2", kind: "ResourceClaimTemplate" },
      "resource.k8s.io/v1",
    ),
  );
  assert.ok(
    !fitsVersion(
      { apiVersion: "resource.k8s.io/v1beta1", kind: "ResourceClaimTemplate" },
      "resource.k8s.io/v1",
    ),
  );
  assert.deepEqual(objectOf(withApiVersion(stored(field(1, field(1, "a"))), "v2")), {
    apiVersion: "v2",
    kind: "Service",
    metadata: { name: "a" },
  });
});

test("a deletionTimestamp is found without decoding, and malformed protobuf has none", () => {
  const values = [
    stored(field(1, field(9, Uint8Array.of(8, 1)))),
    stored(field(1, label("a"))),
    concatBytes([magic, Uint8Array.of(18, 99)]),
  ];
  assert.deepEqual(values.map(mayBeTerminating), [true, false, false]);
});
