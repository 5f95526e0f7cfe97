import assert from "node:assert/strict";
import { test } from "node:test";
import { textOf, utf8 } from "../lib/bytes.ts";
import { parsePrefixQuotas } from "./prefix-quotas.ts";

function parsed(text: string, warnings: string[] = []): unknown[] {
  return parsePrefixQuotas(utf8(text), (problem) => warnings.push(problem)).map(
    ({ prefix, suffix, bytesMax, keysMax }) => [
      ...[textOf(prefix), suffix && textOf(suffix), bytesMax, keysMax],
    ],
  );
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

const [a, b] = ["- {prefix: /a/, keys: 1}\n", "- {prefix: /b/, keys: 2}\n"];
const [quotaA, quotaB] = [
  ["/a/", undefined, Infinity, 1],
  ["/b/", undefined, Infinity, 2],
];

test("an error names the line of its value", () => {
  assert.throws(() => parsed(`${a}\n- prefix: /b/\n  keys: x`), /line 4, entry 2: invalid keys "x"/);
  for (const text of [
    `  ${a}${b}`,
    `${a}  ${b}`,
    "[]\n[{prefix: /a/, keys: 1}]",
    `[]\n${a}`,
    `${a}- {prefix: /b/, keys: 2`,
  ])
    assert.throws(() => parsed(text), /line 2/, text);
});

test("reads all documents and merged fields without a warning", () => {
  for (const text of [
    `---\n${a}---\n${b}---\n`,
    `---\n# none\n---\n${a}...\n${b}`,
    `\ufeff---\r\n${a}\ufeff---\r\n- {prefix: /b/,\nkeys: 2}`,
    "- &a {prefix: /a/, keys: 1}\n- {<<: *a, prefix: /b/, keys: 2}",
  ]) {
    const warnings: string[] = [];
    assert.deepEqual([parsed(text, warnings), warnings], [[quotaA, quotaB], []], text);
  }
  assert.equal(parsed(`${a}---\n${a}`).length, 2);
});

test("accepts the doubtful files that 0.3.0 accepted, and names the line", () => {
  const cases: readonly (readonly [string, unknown[], RegExp])[] = [
    ["- {prefix: /s/*, keys: 1}", [["/s/", "/", Infinity, 1]], /^line 1.*"\/s\/\*".*expected "\/s\/"/],
    ["- prefix: /a/\n  keys: 1\n  prefix: /b/\n  keys: 2", [quotaB], /^line 3.*"prefix" is repeated/],
    [
      "- &a {prefix: /a/, keys: 1}\n- {keys: 2, <<: *a, prefix: /b/}",
      [quotaA, ["/b/", undefined, Infinity, 1]],
      /^line 2.*"keys" is repeated/,
    ],
    ["- {prefix: “/a/”, keys: 1}\n- {prefix: ‚/b/‘, keys: 2}", [quotaA, quotaB], /^line 1.*straight quotes/],
    [`${a}- {prefix: “/a/”, keys: 1}`, [quotaA, quotaA], /^line 2.*straight quotes/],
    ["- {prefix: /a/, bytes: 1.000}", [["/a/", undefined, 1, Infinity]], /^line 1.*"1.000"/],
    [`${a}---\n- {prefix: /c/}\n${b}`, [quotaA, quotaB], /^line 3.*expected a limit.*ignored/],
    [`${a}---\nnotes\n---\n${b}`, [quotaA, quotaB], /^line 3: expected a list.*ignored/],
    [`${a}---\n- *x\n---\n${b}`, [quotaA, quotaB], /^line 3: unknown anchor.*ignored/],
    [`${a}---\n- {prefix: /b`, [quotaA], /^line 3: .*ignored/],
    ["# none\n---\n", [], /no quotas apply/],
  ];
  for (const [text, quotas, warning] of cases) {
    const warnings: string[] = [];
    assert.deepEqual(parsed(text, warnings), quotas, text);
    assert.match(warnings.join("\n"), warning, text);
  }
});

test("warns of a prefix that is probably not meant literally, unless the character is escaped", () => {
  const warningsOf = (prefix: string): string => {
    const warnings: string[] = [];
    assert.equal(parsed(`- keys: 1\n  prefix: ${prefix}\n`, warnings).length, 1);
    return warnings.join();
  };
  for (const prefix of [
    "/a/,",
    '/a/"',
    "“/a/",
    "/`a`/",
    "/a/\u00a0",
    "\u200b/a/",
    "|\n    /a/",
    "/$NAME/",
    "/{a,b}/",
    "/a?/",
    "^/a/",
    "/.*/",
    "null",
  ])
    assert.match(warningsOf(prefix), /^line 2.*literally/, prefix);
  for (const prefix of ["/a\\x20b/", "/bücher/名/", "app:v1.2_x-y@z=", "/team-*/"])
    assert.equal(warningsOf(prefix), "");
});

test("the bounds on entries and patterns hold for all documents together", () => {
  for (const [tail, max] of [
    ["", 1_000],
    ["*/", 16],
  ] as const) {
    const entries = Array.from({ length: max + 1 }, (_, i) => `- {prefix: /${i}/${tail}, keys: 1}\n`);
    const warnings: string[] = [];
    assert.equal(parsed(entries.join("---\n"), warnings).length, max);
    assert.match(warnings.join(), new RegExp(`^line ${2 * max + 1}.*at most ${max}`));
  }
});
