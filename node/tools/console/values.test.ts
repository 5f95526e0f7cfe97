import assert from "node:assert/strict";
import { test } from "node:test";
import { SeededRandom } from "../../lib/random.ts";
import { keyOfText, keyText } from "../../lib/text/key-text.ts";
import { codecs } from "../../wire/codecs.ts";
import type { Format } from "./calls.ts";
import { shownValue } from "./values.ts";

const formats = ["auto", "text", "json", "yaml", "hex"] as const;
const unsafe = /(?![\n\t])[\p{Cc}\p{Cs}\p{Bidi_Control}]/u;

function shown(value: string | Uint8Array, format: Format | "auto" = "auto", key = "/registry/x") {
  return shownValue(codecs.KeyValue.create({ key: Buffer.from(key), value: Buffer.from(value) }), {
    format,
    reveal: false,
  });
}

/** A length-delimited protobuf field of less than 128 bytes. */
function field(number: number, ...parts: (string | Buffer)[]): Buffer {
  const bytes = Buffer.concat(parts.map((part) => Buffer.from(part)));
  return Buffer.concat([Buffer.of((number << 3) | 2, bytes.length), bytes]);
}

const secret = Buffer.concat([
  Buffer.from("k8s\0"),
  field(1, field(1, "v1"), field(2, "Secret")),
  field(2, field(1, field(1, "login")), field(2, field(1, "password"), field(2, "hunter2"))),
]);

test("a value is shown in its most readable format", () => {
  const values = ["plain", "a: b", '{"a":[]}', "a: 1\nb: 2\n", "\0", Uint8Array.of(0xff), "{broken", secret];
  assert.deepEqual(
    values.map((value) => shown(value).format),
    ["text", "text", "json", "yaml", "hex", "hex", "text", "yaml"],
  );
  assert.equal(
    shown('{"b":1.0,"2":12345678901234567890}').text,
    '{\n  "b": 1.0,\n  "2": 12345678901234567890\n}',
  );
});

test("a Secret is masked in every format, as protobuf, JSON or YAML, and also when it is cut short", () => {
  const json =
    '{"apiVersion":"v1","kind":"Secret","metadata":{"annotations":{"a":"hunter2"}},"data":{"p":"aHVudGVyMg=="}}';
  const yaml = "apiVersion: v1\nkind: Secret\nstringData:\n  p: hunter2\n";
  for (const value of [secret, secret.subarray(0, -1), json, yaml]) {
    for (const format of formats) {
      const { text, secret } = shown(value, format, "/registry/secrets/default/login");
      assert.equal(secret, "masked");
      assert.doesNotMatch(text, /hunter|aHVudGVy|68 75 6e/);
    }
  }
  assert.match(shown(secret).text, /name: login\ndata:\n {2}password: \(masked\)/);
});

test("any bytes are shown as safe text, and a key is read back from its text", () => {
  const random = new SeededRandom(30);
  const pieces = [
    "\\",
    "x41",
    "u001b",
    "\x1b",
    "\n",
    "\u202e",
    "é",
    "😀",
    "{",
    '"a":',
    "}",
    "a: ",
    [0xff],
    [0xc3],
    [0xed, 0xa0, 0x80],
  ];
  for (let round = 0; round < 300; round++) {
    const text = Buffer.concat(
      Array.from({ length: random.below(8) }, () => Buffer.from(pieces[random.below(pieces.length)] ?? "")),
    );
    assert.deepEqual(Buffer.from(keyOfText(keyText(text))), text);
    assert.doesNotMatch(keyText(text), unsafe);
    const damaged = Buffer.from(secret);
    damaged[4 + random.below(secret.length - 4)] = random.below(256);
    for (const value of [text, damaged])
      assert.doesNotMatch(shown(value, formats[round % formats.length]).text, unsafe);
  }
});
