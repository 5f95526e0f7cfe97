import assert from "node:assert/strict";
import { test } from "node:test";
import { readYaml, type YamlValue } from "./document.ts";
import { YamlError } from "./encoding.ts";

/** Formats a value as the JSON that etcd's parser produces, with sorted keys. */
function jsonOf(value: YamlValue): string {
  if (value.kind === "list") return `[${value.items.map(jsonOf).join()}]`;
  if (value.kind === "mapping") {
    const entries = [...value.entries].sort(([a], [b]) => (a < b ? -1 : 1));
    return `{${entries.map(([key, inner]) => `${JSON.stringify(key)}:${jsonOf(inner)}`).join()}}`;
  }
  return typeof value.value === "string" ? JSON.stringify(value.value) : String(value.value);
}

const read = (text: string): string => jsonOf(readYaml(Buffer.from(text)));

test("plain values have the types of YAML 1.1", () => {
  const cases: [string, string][] = [
    ["yes", "true"],
    ["On", "true"],
    ["y", "true"],
    ["NO", "false"],
    ["off", "false"],
    ["oN", '"oN"'],
    ["~", "null"],
    ["", "null"],
    ["Null", "null"],
    ["nUll", '"nUll"'],
    ["0", "0"],
    ["+12", "12"],
    ["012", "10"],
    ["08", "8"],
    ["0x1F", "31"],
    ["-0b11", "-3"],
    ["0o17", "15"],
    ["1_000", "1000"],
    ["18446744073709551615", "18446744073709551615"],
    ["18446744073709551616", "18446744073709552000"],
    ["1e4", "10000"],
    [".5", "0.5"],
    ["5.", "5"],
    ["1.2.3", '"1.2.3"'],
    ["12e4567", '"12e4567"'],
    ["1:30", '"1:30"'],
    ["2001-01-01", '"2001-01-01"'],
    ["5s", '"5s"'],
    ["'5'", '"5"'],
    ['"yes"', '"yes"'],
    ["!!str 5", '"5"'],
    ['!!int "5"', "5"],
    ["!!float 5", "5"],
    ["!mine 5", '"5"'],
    ["a#b", '"a#b"'],
    ["a #b", '"a"'],
    ["'a'#b", '"a"'],
    ["http://[::1]:2379", '"http://[::1]:2379"'],
    ["[a, 1, yes]", '["a",1,true]'],
    ["{ a: 1, b }", '{"a":1,"b":null}'],
  ];
  for (const [text, expected] of cases) assert.equal(read(`k: ${text}`), `{"k":${expected}}`, text);
});

test("parses repeated keys, merge keys, aliases and unindented continuation lines as etcd does", () => {
  const cases: [string, string][] = [
    ["a: 1\na: 2", '{"a":2}'],
    ["x: &x { a: 1, b: 2 }\nz: { <<: *x, b: 3 }", '{"x":{"a":1,"b":2},"z":{"a":1,"b":3}}'],
    ["x: &x { a: 1 }\nz: { a: 2, <<: *x }", '{"x":{"a":1},"z":{"a":1}}'],
    [
      "w: &w { a: 1 }\nx: &x { a: 2, b: 2 }\nz: { <<: [*w, *x] }",
      '{"w":{"a":1},"x":{"a":2,"b":2},"z":{"a":1,"b":2}}',
    ],
    ['x: { "<<": 1 }', '{"x":{"<<":1}}'],
    ["a: &x 1\nb: *x\nc: &x 2\nd: *x", '{"a":1,"b":1,"c":2,"d":2}'],
    ["1: a\nyes: b", '{"1":"a","true":"b"}'],
    ["a: 1\n---\na: 2", '{"a":1}'],
    ["# nothing", "null"],
    ["a: 'b\nc\n\nd'\ne: 1", '{"a":"b c\\nd","e":1}'],
    ['x:\n  a: "b,\n  c"\ne: 1', '{"e":1,"x":{"a":"b, c"}}'],
    ["x:\n  a: [\nb,\n  'c\nd'\n]\ne: 1", '{"e":1,"x":{"a":["b","c d"]}}'],
    ["a: {\nb: 1,\nc: 2\n}\ne: 1", '{"a":{"b":1,"c":2},"e":1}'],
  ];
  for (const [text, expected] of cases) assert.equal(read(text), expected, text);
});

test("reads UTF-8 and UTF-16 with a byte-order mark, with any line endings", () => {
  const text = "a: é\nb: 名";
  const expected = '{"a":"é","b":"名"}';
  const littleEndian = Buffer.from(`\ufeff${text}`, "utf16le");
  const cases: [string, Uint8Array][] = [
    ["UTF-8", Buffer.from(text)],
    ["UTF-8 with a BOM", Buffer.from(`\ufeff${text}`)],
    ["UTF-16LE", littleEndian],
    ["UTF-16BE", Buffer.from(littleEndian).swap16()],
    ["concatenated files", Buffer.from(`\ufeff${text.replace("\n", "\n\ufeff")}`)],
    ["CRLF line endings", Buffer.from(`${text}\n`.replaceAll("\n", "\r\n"))],
    ["CR line endings", Buffer.from(`${text}\n`.replaceAll("\n", "\r"))],
  ];
  for (const [name, bytes] of cases) assert.equal(jsonOf(readYaml(bytes)), expected, name);
});

test("rejects invalid encodings and invalid YAML, and names the line", () => {
  const cases: [string | Uint8Array, RegExp][] = [
    [Buffer.from("a: 1\nb: caf\xe9\n", "latin1"), /^line 2: the bytes are not valid UTF-8 or UTF-16$/],
    [
      Buffer.from("a: 1", "utf16le"),
      /^line 1: control characters are not allowed \(U\+0000\); use UTF-8, or UTF-16 with a byte-order mark$/,
    ],
    ["a: 1\nb: \u0007", /^line 2: control characters are not allowed \(U\+0007\)$/],
    ["a: 1\nb: [", /^line 2: /],
    ["a: 1\nb: [c\nd: 1\n", /^line [2-4]: /],
    ["a: 1\nb: 'c\nd: 1\n", /^line [2-4]: /],
    ["a: 1\n\tb: 2", /^line 2: /],
    ["a: 1\nb: *x", /^line 2: unknown anchor/],
    [
      [
        "a: &a ['', '']",
        ..."bcdefghijklmnopqrstuvwxyz".split("").map((key, i) => {
          const last = String.fromCharCode(97 + i);
          return `${key}: &${key} [*${last}, *${last}]`;
        }),
      ].join("\n"),
      /^line 1[5-9]: document contains excessive aliasing$/,
    ],
    ["a: &x [*x]", /^line 1: anchor value contains itself$/],
    ["a: 1\n<<: 2", /^line 2: map merge requires map or sequence of maps as the value$/],
    ["a: !!int x", /^line 1: cannot decode the value as a !!int$/],
    ["? [a]\n: 1", /^line 1: a key must not be a list or a mapping$/],
    ["~: 1", /^line 1: a key is missing$/],
  ];
  for (const [given, expected] of cases) {
    const bytes = typeof given === "string" ? Buffer.from(given) : given;
    assert.throws(
      () => readYaml(bytes),
      (error) => error instanceof YamlError && expected.test(error.message),
      String(expected),
    );
  }
});
