import assert from "node:assert/strict";
import { test } from "node:test";
import { textOf, utf8 } from "../lib/bytes.ts";
import { parsePrefixQuotas } from "./prefix-quotas.ts";

function parsed(text: string): unknown[] {
  return parsePrefixQuotas(utf8(text)).map(({ prefix, suffix, bytesMax, keysMax }) => [
    ...[textOf(prefix), suffix && textOf(suffix), bytesMax, keysMax],
  ]);
}

test("reads prefixes, patterns and sizes from YAML or JSON", () => {
  const text = `\ufeff- {prefix: /a/, bytes: 10MiB}\r
- prefix: /t/*\r
  keys: 0\r
- {prefix: "/*/events/", bytes: 1.5 kB, keys: 7}\r
- {prefix: /k/, bytes: 2Gi}`;
  assert.deepEqual(parsed(text), [
    ["/a/", undefined, 10 << 20, Infinity],
    ["/t/", "/", Infinity, 0],
    ["/", "/events/", 1_500, 7],
    ["/k/", undefined, 2 ** 31, Infinity],
  ]);
  assert.deepEqual(parsed('[{"prefix":"/a/","bytes":999999999999999}]'), [
    ["/a/", undefined, 1e15 - 1, Infinity],
  ]);
  assert.deepEqual([parsed(""), parsed("# none\n"), parsed("[]")], [[], [], []]);
});

test("rejects an invalid list, and names the entry and the value", () => {
  const patterns = Array.from({ length: 17 }, (_, i) => `- {prefix: /${i}/*/, keys: 1}`).join("\n");
  const cases: readonly (readonly [string, RegExp])[] = [
    ["prefix: /a/", /expected a list/],
    ["- /a/", /entry 1: expected a mapping/],
    ["- {prefix: /a/, byte: 1}", /unknown field "byte"/],
    ["- {bytes: 1}", /prefix is missing/],
    ["- {prefix: /a/}", /expected a limit/],
    ["- {prefix: /a/, bytes: }", /invalid bytes ""/],
    ["- {prefix: /a/, bytes: 10mb}", /invalid bytes "10mb"/],
    ["- {prefix: /a/, bytes: -1}", /invalid bytes "-1"/],
    ["- {prefix: /a/, keys: 1.5}", /invalid keys "1.5"/],
    ["- {prefix: /a/, keys: [1]}", /keys must be a single value/],
    ["- {prefix: /*/*/, keys: 1}", /invalid prefix "\/\*\/\*\/"/],
    ["- {prefix: /*a/, keys: 1}", /followed by a slash/],
    ["- {prefix: /a/*, keys: 1}\n- {prefix: /a/*/, keys: 2}", /entry 2: .* listed twice/],
    [`- {prefix: ${"a".repeat(257)}, keys: 1}`, /at most 256 bytes/],
    [patterns, /17 prefixes/],
  ];
  for (const [text, error] of cases) assert.throws(() => parsed(text), error, text);
});
