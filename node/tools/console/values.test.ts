import assert from "node:assert/strict";
import { test } from "node:test";
import { SeededRandom } from "../../lib/random.ts";
import { keyOfText, keyText } from "../../lib/text/key-text.ts";
import { codecs } from "../../wire/codecs.ts";
import { compressed, frameOf } from "../kubernetes/testing/frames.ts";
import type { Format, MemberRow } from "./calls.ts";
import { bytesOfEdited, editableOf } from "./editable.ts";
import { problemsOf } from "./problems.ts";
import { renderValue } from "./values.ts";

const formats = ["auto", "text", "json", "yaml", "hex"] as const;
const unsafe = /(?![\n\t])[\p{Cc}\p{Cs}\p{Bidi_Control}]/u;

function shown(value: string | Uint8Array, format: Format | "auto" = "auto", key = "/registry/x") {
  return renderValue(codecs.KeyValue.create({ key: Buffer.from(key), value: Buffer.from(value) }), {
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

test("numbers keep their digits between JSON and YAML, and mappings keep their order", () => {
  const numbers = ["9223372036854775807", "-0", "1.10", "0.12345678901234567890123", "1e400", "1E3"];
  const yaml = numbers.map((digits, i) => `"${9 - i}": ${digits}\n`).join("");
  const json = `{\n${numbers.map((digits, i) => `  "${9 - i}": ${digits}`).join(",\n")}\n}`;
  assert.equal(shown(json, "yaml").text, yaml);
  assert.equal(shown(yaml, "json").text, json);
  assert.equal(
    shown('{"a":"1.10","b":"1e3","c":"no","d":"x\\r\\n"}', "yaml").text,
    'a: "1.10"\nb: "1e3"\nc: "no"\nd: "x\\r\\n"\n',
  );
  assert.equal(
    shown("mode: 0755\nmax: .inf\na: &x [1, true, ~]\na: *x\n7: |\n  text\n", "json").text.replace(/\s/g, ""),
    '{"mode":"0755","max":".inf","a":[1,true,null],"a":[1,true,null],"7":"text\\n"}',
  );
});

test("64-bit integers stay exact in a Kubernetes object's embedded JSON, and in a masked Secret's metadata", () => {
  const revision = Buffer.concat([
    Buffer.from("k8s\0"),
    field(1, field(1, "apps/v1"), field(2, "ControllerRevision")),
    field(2, field(2, field(1, '{"id":9007199254740993}'))),
  ]);
  const masked = '{"apiVersion":"v1","kind":"Secret","metadata":{"generation":9007199254740993}}';
  for (const value of [revision, masked])
    for (const format of ["json", "yaml"] as const)
      assert.match(shown(value, format).text, /: 9007199254740993$/m);
});

test("the editor keeps line endings and control characters, and uses hex only for binary values", () => {
  const rows = [
    ["a\n\tb\\x41 ", "text", "a\n\tb\\x41 "],
    ["a\r\nb\r\n", "crlf", "a\nb\n"],
    ["a\r\nb\n\\u0041", "escaped", "a\\u000d\nb\n\\\\u0041"],
    ["a\r\r\n", "escaped", "a\\u000d\\u000d\n"],
    ["a\0", "hex", "61 00 "],
  ] as const;
  for (const [stored, format, text] of rows) {
    const value = Buffer.from(stored);
    assert.deepEqual(editableOf(codecs.KeyValue.create({ value, modRevision: 7 })), {
      revision: 7,
      text,
      format,
    });
    assert.deepEqual(Buffer.from(bytesOfEdited(text, format)), value);
  }
  assert.equal(shown("a\r\nb\r\n").text, "a\nb\n");
  assert.equal(shown("a\r\nb\n").text, "a\\u000d\nb\n");
});

test("the problem list says that a CORRUPT alarm still allows reads, and does not conclude from one leaderless member that quorum is lost", () => {
  const unchecked: MemberRow = {
    id: "b",
    name: "b",
    url: "",
    role: "unknown",
    status: undefined,
    error: "",
    reachedBy: [],
    missedBy: [],
  };
  const status = {
    version: "",
    hasLeader: false,
    leader: "",
    term: 2,
    lag: 0,
    sizeBytes: 0,
    sizeInUseBytes: 0,
    quotaBytes: 0,
    isNearQuota: false,
    errors: [],
  };
  const members = [{ ...unchecked, id: "a", name: "a", status }, unchecked];
  const problems = problemsOf({
    members,
    alarms: [{ member: "a", alarm: "CORRUPT" }],
    checks: [],
    revisionGaps: [],
    walSyncMs: new Map(),
  });
  assert.deepEqual(
    problems.map(({ text }) => text),
    [
      "a has raised the CORRUPT alarm, so the cluster rejects writes and deletes, but still serves reads.",
      "a has no leader. It is partitioned from its peers, or the cluster has lost quorum.",
    ],
  );
});

test("a Secret stored as protobuf, JSON or YAML is masked in every format, even if it is truncated or compressed", () => {
  const json =
    '{"apiVersion":"v1","kind":"Secret","metadata":{"annotations":{"a":"hunter2"}},"data":{"p":"aHVudGVyMg=="}}';
  const yaml = "apiVersion: v1\nkind: Secret\nstringData:\n  p: hunter2\n";
  const tooLargeToParse = `${yaml}  padding: ${"x".repeat(300_000)}\n`;
  const withoutKind = ["apiVersion: v1\ndata:\n  p: aHVudGVyMg==\n", json.replace("Secret", "Secrxt")];
  const damaged = [secret.subarray(0, -1), json.slice(0, -1), ...withoutKind];
  const plain = [secret, json, yaml, tooLargeToParse, ...damaged];
  const unreadable = [frameOf(0, secret).subarray(0, -1), frameOf(2, secret)];
  for (const value of [...plain, ...plain.map((one) => compressed(one)), frameOf(0, secret), ...unreadable]) {
    for (const format of formats) {
      const { text, secret } = shown(value, format, "/registry/secrets/default/login");
      assert.equal(secret, "masked");
      assert.doesNotMatch(text, /hunter|aHVudGVy|68 75 6e/);
    }
  }
  assert.match(shown(secret).text, /name: login\ndata:\n {2}password: \(masked\)/);
});

test("below /secrets/, a value that is no Kubernetes object is masked as a whole, and an encrypted one is not", () => {
  for (const value of ["hunter2", '{"metadata":"hunter2"}', '["hunter2"]', "type: hunter2\nb: c\n"])
    assert.equal(shown(value, "json", "/app/secrets/db").text, '"(masked)"');
  assert.equal(shown("k8s:enc:aescbc:v1:key:x", "text", "/registry/secrets/default/login").secret, "none");
});

test("a compressed object is decoded, and its description says so or why it cannot be read", () => {
  const resource = compressed('{"apiVersion":"shop.example/v1","kind":"Order"}');
  const { text, description, editFormat } = shown(resource);
  assert.deepEqual(
    [text, description, editFormat],
    ["apiVersion: shop.example/v1\nkind: Order\n", "shop.example/v1 Order, compressed", "hex"],
  );
  assert.equal(shown(compressed(secret)).secret, "masked");
  assert.equal(
    shown(resource.subarray(0, -1)).description,
    "Compressed by kube-apiserver, but its checksum is wrong",
  );
});

test("arbitrary bytes are displayed without control characters, and keys and edited values round-trip", () => {
  const random = new SeededRandom(30);
  const chunks = [
    "\\",
    "x41",
    "u001b",
    "\x1b",
    "\n",
    "\r\n",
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
      Array.from({ length: random.below(8) }, () => Buffer.from(chunks[random.below(chunks.length)] ?? "")),
    );
    assert.deepEqual(Buffer.from(keyOfText(keyText(text))), text);
    assert.doesNotMatch(keyText(text), unsafe);
    const edited = editableOf(codecs.KeyValue.create({ value: text }));
    assert.deepEqual(Buffer.from(bytesOfEdited(edited.text, edited.format)), text);
    assert.doesNotMatch(edited.text, unsafe);
    const damaged = Buffer.from(secret);
    damaged[4 + random.below(secret.length - 4)] = random.below(256);
    for (const value of [text, damaged])
      assert.doesNotMatch(shown(value, formats[round % formats.length]).text, unsafe);
  }
});
