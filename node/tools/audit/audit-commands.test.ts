import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { gzipSync } from "node:zlib";
import { scratchDir } from "../../lib/testing/scratch.ts";
import { runInProcess } from "../testing/run.ts";

function lineOf(fields: object, second = 0): string {
  const ts = `2027-01-05T09:00:${String(second).padStart(2, "0")}.000Z`;
  const common = {
    method: "KV.Txn",
    member: "m1",
    user: "alice",
    remote: "10.0.0.7:1",
    succeeded: true,
    keys: [],
    outcome: "ok",
    revision: 5,
  };
  return JSON.stringify({ ts, audit: "write", ...common, ...fields });
}

/** The name of the file is LOG in the result. */
async function search(
  t: TestContext,
  words: readonly string[],
  lines: readonly string[],
  ...more: readonly string[]
) {
  const path = join(scratchDir(t), "audit.log");
  writeFileSync(path, `${lines.join("\n")}\n`);
  const result = await runInProcess(["audit", ...words, path, ...more]);
  return { ...result, stderr: result.stderr.replaceAll(path, "LOG") };
}

function run(t: TestContext, key: string, lines: readonly string[], ...more: readonly string[]) {
  return search(t, ["who-deleted", key], lines, ...more);
}

function exitCodeOf(effect: string | undefined): number {
  if (effect === undefined) return 3;
  return effect.startsWith("maybe") ? 4 : 0;
}

const skipped = (where: string) =>
  `Warning: LOG: skipped text that is incomplete or not an audit line in JSON ${where}, so a change may be missing.`;

const deletes = (fields: object, more: object = {}) => ({ keys: [{ op: "delete", ...fields }], ...more });
const expired = { method: "Lease.Expired", lease: "7" };
const putWith = (lease?: string) => ({ keys: [{ op: "put", key: "/a/b", lease }] });
const unlisted = "maybe: lease 7 expired, and the line does not list all its keys";

const cases: readonly (readonly [name: string, lines: readonly object[], effect: string | undefined])[] = [
  ["a delete of the key", [deletes({ key: "/a/b", deleted: 1 })], "deleted the key"],
  ["a put", [putWith()], undefined],
  ["a delete that found nothing", [deletes({ key: "/a/b", deleted: 0 })], undefined],
  ["a delete of a shorter key", [deletes({ key: "/a", deleted: 1 })], undefined],
  ["a rejected delete", [deletes({ key: "/a/b" }, { outcome: "rejected" })], undefined],
  ["a prefix", [deletes({ key: "/a/", rangeEnd: "/a0", deleted: 2 })], "deleted 2 keys in [/a/, /a0)"],
  ["a range that ends at the key", [deletes({ key: "/a", rangeEnd: "/a/b", deleted: 2 })], undefined],
  [
    "a range that ends with a byte above ASCII",
    [deletes({ key: "/", rangeEnd: "/\\xff", deleted: 1 })],
    "deleted 1 key in [/, /\\xff)",
  ],
  [
    "a range without an end",
    [deletes({ key: "\\u0000", rangeEnd: "\\u0000", deleted: 9 })],
    "deleted 9 keys from \\u0000 on",
  ],
  [
    "a timeout",
    [deletes({ key: "/a/b" }, { outcome: "unknown" })],
    "maybe: deleted the key if it existed, but the outcome is unknown",
  ],
  [
    "a key that was cut",
    [deletes({ key: "/a\\...", deleted: 1 })],
    "maybe: deleted the key, but the line has only the start of a long key",
  ],
  ["a key that ends like the mark of a cut", [deletes({ key: "/a\\\\...", deleted: 1 })], undefined],
  [
    "omitted deletes",
    [deletes({ key: "/x", deleted: 1 }, { omittedKeys: 3 })],
    "maybe: the line does not list all its deletes",
  ],
  ["omitted puts", [{ keys: [{ op: "put", key: "/x" }], omittedKeys: 3 }], undefined],
  ["an expiry", [deletes({ key: "/a/b" }, expired)], "lease 7 expired"],
  ["an expiry of other keys", [putWith("7"), deletes({ key: "/x" }, expired)], undefined],
  ["a large lease that the key was put with", [putWith("7"), { ...expired, omittedKeys: 3 }], unlisted],
  // The put that attached the key may be missing from the input, and a put with ignore_lease names no lease.
  ["a large lease after a put without a lease", [putWith(), { ...expired, omittedKeys: 3 }], unlisted],
  ["a large lease after a put with another lease", [putWith("8"), { ...expired, omittedKeys: 3 }], unlisted],
  [
    "a large lease whose listed keys are all above the key",
    [deletes({ key: "/x" }, { ...expired, omittedKeys: 3 })],
    unlisted,
  ],
  [
    "a transaction whose branch is unknown",
    [deletes({ key: "/a/b" }, { succeeded: undefined })],
    "maybe: deleted the key if it existed, but the line does not say which branch ran",
  ],
  ["a large lease, without any put of the key", [{ ...expired, omittedKeys: 3 }], unlisted],
  ["an expiry with an unknown outcome", [putWith("7"), { ...expired, outcome: "unknown" }], unlisted],
];

for (const [name, lines, effect] of cases) {
  test(`${effect === undefined ? "does not report" : "reports"} ${name}`, async (t) => {
    const { stdout, exitCode } = await run(
      t,
      "/a/b",
      lines.map((line) => lineOf(line)),
      "-w",
      "json",
    );
    assert.deepEqual(
      [exitCode, stdout === "" ? undefined : JSON.parse(stdout).effect],
      [exitCodeOf(effect), effect],
    );
  });
}

test("sorts the lines of several members, skips other output, and says what it has searched", async (t) => {
  const deletion = deletes({ key: "/a\\xff", deleted: 1 });
  const { stdout, stderr } = await run(t, "/a\\xff", [
    `[pod/m2/etcdlike] ${lineOf({ ...deletion, member: "m2", user: "" }, 30)}`,
    '{"level":"warn","msg":"dropped audit log lines","lines":3}',
    lineOf(deletion, 20).slice(0, 80),
    lineOf(deletion, 10),
    lineOf({}, 40),
  ]);
  assert.deepEqual(stdout.split("\n"), [
    "TIME                      REVISION  USER   CLIENT      MEMBER  METHOD  EFFECT",
    "2027-01-05T09:00:10.000Z  5         alice  10.0.0.7:1  m1      KV.Txn  deleted the key",
    "2027-01-05T09:00:30.000Z  5         -      10.0.0.7:1  m2      KV.Txn  deleted the key",
    "",
  ]);
  assert.deepEqual(stderr.split("\n"), [
    "Searched m1 from 2027-01-05T09:00:10.000Z to 2027-01-05T09:00:40.000Z.",
    "Searched m2 from 2027-01-05T09:00:30.000Z to 2027-01-05T09:00:30.000Z.",
    skipped("at or after line 3"),
    "Warning: a member has dropped audit log lines, so a change may be missing.",
    "",
  ]);
});

test("fails if the input is no audit log, or cannot be read", async (t) => {
  const noLines = await run(t, "/a", ['{"level":"info","msg":"ready"}']);
  assert.equal(noLines.exitCode, 1);
  assert.match(noLines.stderr, /^Error: found no audit log lines in the input: check --audit-log-output /);
  const csv = await run(t, "/a", ["time,line", `1,"${lineOf({}).replaceAll('"', '""')}"`]);
  assert.equal(csv.exitCode, 1);
  assert.match(csv.stderr, /^Error: LOG: skipped text .* at or after line 2\n$/);
  const missing = await runInProcess(["audit", "who-deleted", "/a", join(scratchDir(t), "none")]);
  assert.equal(missing.exitCode, 1);
  assert.match(missing.stderr, /^Error: cannot read .*none: no such file or directory/);
});

const deletionLine = lineOf(deletes({ key: "/a", deleted: 1 }));
const sorted = Object.fromEntries(Object.entries(JSON.parse(deletionLine)).sort());
const utf16Log = Buffer.from(`\ufeff${deletionLine}\r\n`, "utf16le");
const exported: readonly (readonly [name: string, content: string | Uint8Array])[] = [
  ["a gzip file", gzipSync(`${deletionLine}\n`)],
  ["UTF-8 with a byte-order mark", `\ufeff${deletionLine}\r\n`],
  ["UTF-16LE", utf16Log],
  ["UTF-16BE", Buffer.from(utf16Log).swap16()],
  ["UTF-16 in a gzip file", gzipSync(utf16Log)],
  ["a line beside other output in Latin-1", Buffer.from(`café\n${deletionLine}\n`, "latin1")],
  ["Docker's json-file format", JSON.stringify({ log: `${deletionLine}\n`, stream: "stdout" })],
  ["a line in a message", JSON.stringify({ level: "info", message: `stdout F ${deletionLine}` })],
  ["the journal's JSON format", JSON.stringify({ MESSAGE: deletionLine })],
  ["JSON with sorted fields", JSON.stringify(sorted)],
  ["JSON with spaces", JSON.stringify(sorted, undefined, 1).replaceAll("\n", "")],
  ["JSON with an agent's fields first", JSON.stringify({ date: 1, ...sorted })],
  ["a line after labels in braces", `2027-01-05 {pod="m1"} ${deletionLine}`],
];

for (const [name, content] of exported) {
  test(`reads ${name}`, async (t) => {
    const path = join(scratchDir(t), "export");
    writeFileSync(path, content);
    const { stdout, stderr } = await runInProcess(["audit", "who-deleted", "/a", path, "-w", "json"]);
    assert.match(stdout, /"effect":"deleted the key"/);
    assert.doesNotMatch(stderr, /Warning/);
  });
}

test("does not rule out a deletion if a part of the input is compressed or zeroed", async (t) => {
  const path = join(scratchDir(t), "audit.log");
  const other = Buffer.from(`${lineOf(putWith())}\n`);
  for (const part of [gzipSync(`${deletionLine}\n`), Buffer.alloc(4096)]) {
    writeFileSync(path, Buffer.concat([other, part, other]));
    const { exitCode, stderr } = await runInProcess(["audit", "who-deleted", "/a/b", path]);
    assert.equal(exitCode, 4);
    assert.match(stderr, /line 2 has data that is not text/);
  }
});

test("fails if a gzip file is incomplete", async (t) => {
  const path = join(scratchDir(t), "audit.log.gz");
  writeFileSync(path, gzipSync(`${deletionLine}\n`).subarray(0, -12));
  const { exitCode, stderr } = await runInProcess(["audit", "who-deleted", "/a", path]);
  assert.deepEqual([exitCode, stderr], [1, `Error: cannot read ${path}: unexpected end of file\n`]);
});

test("names an input whose audit lines are not valid text", async (t) => {
  const path = join(scratchDir(t), "audit.log");
  const line = `\n${lineOf(deletes({ key: "/café", deleted: 1 }))}\n`;
  for (const [bytes, exitCode] of [
    [Buffer.from(line, "latin1"), 4],
    [Buffer.from(line, "utf16le"), 1],
    [Buffer.concat([Buffer.from(`${deletionLine}\n`), Buffer.from(`\ufeff${line.trim()}`, "utf16le")]), 4],
    [Buffer.concat([Buffer.from(`\ufeff${deletionLine}\n`, "utf16le"), Buffer.from(line)]), 4],
  ] as const) {
    writeFileSync(path, bytes);
    const result = await runInProcess(["audit", "who-deleted", "/café", path]);
    assert.equal(result.exitCode, exitCode);
    assert.ok(result.stderr.includes(`${path}: line 2 is not valid UTF-8 or UTF-16`), result.stderr);
  }
});

test("names each input that has no audit line", async (t) => {
  const dir = scratchDir(t);
  const [empty, other] = [join(dir, "empty"), join(dir, "other")];
  writeFileSync(empty, "");
  writeFileSync(other, '{"level":"info","msg":"ready"}\n');
  const { stderr } = await run(t, "/a", [deletionLine], empty, other);
  assert.deepEqual(stderr.match(/^Warning.*/gm), [
    `Warning: ${empty} is empty.`,
    `Warning: ${other} has no audit log lines, so a change may be missing.`,
  ]);
  assert.equal((await run(t, "/b", [deletionLine], empty)).exitCode, 3);
  assert.equal((await run(t, "/b", [deletionLine], other)).exitCode, 4);
});

const dropped = "dropped audit log lines";
const droppedWarning = "Warning: a member has dropped audit log lines, so a change may be missing.";
const gapOf = (droppedLines: number, rateLimitedLines: number): string =>
  JSON.stringify({
    ts: "2027-01-05T09:00:07.000Z",
    audit: "gap",
    member: "m1",
    droppedLines,
    rateLimitedLines,
  });
const warnings: readonly (readonly [name: string, lines: readonly string[], warning: string | undefined])[] =
  [
    [
      "a member's warning in the console format",
      [`2027\twarn\ta.ts:1\t${dropped}\t{"lines": 3}`],
      droppedWarning,
    ],
    [
      "a member's warning in Docker's format",
      [JSON.stringify({ log: JSON.stringify({ msg: dropped }) })],
      droppedWarning,
    ],
    [
      "a login that is named like the warning",
      [JSON.stringify({ msg: "invalid password", user: dropped })],
      undefined,
    ],
    [
      "such a login in the console format",
      [`2027\twarn\ta.ts:1\tinvalid password\t{"user": "${dropped}"}`],
      undefined,
    ],
    [
      "a login that is named like a gap line",
      [JSON.stringify({ msg: "invalid password", user: gapOf(1, 0) })],
      undefined,
    ],
    [
      "a line that Docker has split",
      [
        JSON.stringify({ log: deletionLine.slice(0, 80) }),
        JSON.stringify({ log: `${deletionLine.slice(80)}\n` }),
      ],
      skipped("in 2 places, from line 2 on"),
    ],
    ["a line with malformed keys", [lineOf({ keys: [null] })], skipped("at or after line 2")],
    [
      "gap lines",
      [gapOf(3, 0), gapOf(4, 0), gapOf(3, 0)],
      "Warning: m1 has dropped audit log lines (7, the last before 2027-01-05T09:00:07.000Z), so a change may be missing.",
    ],
    [
      "a gap line of rejections",
      [gapOf(3, 3)],
      "Warning: m1 has dropped lines of rejected or failed requests, which changed nothing: 3.",
    ],
  ];

for (const [name, lines, warning] of warnings) {
  test(`${warning === undefined ? "does not warn" : "warns"} about ${name}`, async (t) => {
    const { stderr } = await run(t, "/a", [deletionLine, ...lines]);
    assert.deepEqual(stderr.match(/^Warning.*/gm) ?? [], warning === undefined ? [] : [warning]);
    const other = await run(t, "/b", [deletionLine, ...lines]);
    assert.deepEqual(
      [other.exitCode, other.stderr.split("\n").at(-2)],
      warning?.includes("may be missing")
        ? [4, "The input neither proves nor rules out a deletion of /b."]
        : [3, "No line records a deletion of /b."],
    );
  });
}

const put = (key: string) => ({ op: "put", key });
const changeCases: readonly (readonly [
  name: string,
  key: string,
  line: object,
  effects: readonly string[],
])[] = [
  ["a put", "/a/b", putWith(), ["put the key"]],
  ["a put with a lease", "/a/b", putWith("7"), ["put the key with lease 7"]],
  ["a put of a longer key", "/a", putWith(), []],
  ["a rejected put", "/a/b", { ...putWith(), outcome: "rejected" }, []],
  ["a read in a transaction", "/a/b", { keys: [{ op: "get", key: "/a/b" }, put("/x")] }, []],
  ["an expiry", "/a/b", deletes({ key: "/a/b" }, expired), ["lease 7 expired"]],
  ["an expiry without its keys", "/a/b", { ...expired, audit: "lease", keys: undefined }, [unlisted]],
  [
    "omitted puts",
    "/a/b",
    { keys: [put("/x")], omittedKeys: 3 },
    ["maybe: the line does not list all its writes"],
  ],
  ["omitted reads", "/a/b", { keys: [{ op: "get", key: "/x" }], omittedKeys: 3 }, []],
  ["a listed put among omitted ones", "/a/b", { ...putWith(), omittedKeys: 3 }, ["put the key"]],
  [
    "a lock whose key is not known",
    "/a/b",
    { keys: [{ ...put("/a/"), rangeEnd: "/a0" }], outcome: "unknown" },
    ["maybe: put a key in [/a/, /a0), but the outcome is unknown"],
  ],
  ["the keys next to a prefix", "/a/ --prefix", { keys: [put("/a"), put("/a0")] }, []],
  ["a long key within a prefix", "/a/ --prefix", { keys: [put("/a/b\\...")] }, ["put the key"]],
  [
    "a range around a prefix",
    "/a/ --prefix",
    deletes({ key: "/", rangeEnd: "0", deleted: 2 }),
    ["deleted 2 keys in [/, 0)"],
  ],
  ["a range that ends at a prefix", "/a/ --prefix", deletes({ key: "/", rangeEnd: "/a/", deleted: 2 }), []],
  [
    "further keys of a prefix that may be omitted",
    "/a/ --prefix",
    { ...putWith(), omittedKeys: 3 },
    ["put the key", "maybe: the line does not list all its writes"],
  ],
];

for (const [name, key, line, effects] of changeCases) {
  test(`who-changed ${effects.length === 0 ? "does not report" : "reports"} ${name}`, async (t) => {
    const { stdout, exitCode } = await search(
      t,
      ["who-changed", ...key.split(" "), "-w", "json"],
      [lineOf(line)],
    );
    const rows = stdout.split("\n").slice(0, -1);
    assert.deepEqual(
      [exitCode, rows.map((row) => JSON.parse(row).effect)],
      [exitCodeOf(effects[0]), effects],
    );
  });
}

test("a prefix has a row for each key, also if the input repeats the line", async (t) => {
  const line = lineOf({ keys: [put("/a/1"), put("/b"), { op: "delete", key: "/a/2", deleted: 1 }] });
  const lines = [line, JSON.stringify({ message: line, json: JSON.parse(line) })];
  assert.deepEqual((await search(t, ["who-changed", "--prefix", "/a/"], lines)).stdout.split("\n"), [
    "TIME                      REVISION  USER   CLIENT      MEMBER  METHOD  KEY   EFFECT",
    "2027-01-05T09:00:00.000Z  5         alice  10.0.0.7:1  m1      KV.Txn  /a/1  put the key",
    "2027-01-05T09:00:00.000Z  5         alice  10.0.0.7:1  m1      KV.Txn  /a/2  deleted the key",
    "",
  ]);
  const { stdout } = await run(t, "", lines, "--prefix", "-w", "json");
  assert.deepEqual(JSON.parse(stdout).keys, [{ op: "delete", key: "/a/2", deleted: 1 }]);
});

test("rules out a change only within the prefixes that a member has logged", async (t) => {
  const lines = [lineOf({ prefixes: ["/a/", "/b/"], omittedPrefixes: 1 })];
  for (const words of [["/b/c"], ["/b/", "--prefix"]])
    assert.equal((await search(t, ["who-changed", ...words], lines)).exitCode, 3);
  for (const words of [["/c"], ["/b", "--prefix"]]) {
    const { exitCode, stderr } = await search(t, ["who-changed", ...words], lines);
    assert.equal(exitCode, 4);
    assert.match(
      stderr,
      /m1 has logged only the writes within --audit-log-prefixes \(\/a\/, \/b\/, 1 not listed\)/,
    );
  }
});

type Row = readonly [member: string, second: number, revision: number, outcome?: string];

/** The rows of each case are in the expected order. */
const orders: readonly (readonly [name: string, rows: readonly Row[]])[] = [
  [
    "by revision if a member has logged late",
    [
      ["m2", 5, 3],
      ["m1", 4, 5],
      ["m1", 500, 6],
    ],
  ],
  [
    "by time if a member's revision goes back",
    [
      ["m1", 1, 9],
      ["m1", 2, 4],
      ["m2", 3, 5],
    ],
  ],
  [
    "by time if a restore may lie between two lines",
    [
      ["m1", 1, 9],
      ["m2", 600, 4],
    ],
  ],
  [
    "by time if an outcome is unknown",
    [
      ["m1", 1, 9],
      ["m2", 2, 4, "unknown"],
      ["m1", 3, 10],
    ],
  ],
];

for (const [name, rows] of orders) {
  test(`sorts ${name}`, async (t) => {
    const lines = rows.map(([member, second, revision, outcome = "ok"]) => {
      const ts = new Date(Date.UTC(2027, 0, 5, 9, 0, second)).toISOString();
      return lineOf(deletes({ key: "/a" }, { ts, member, revision, outcome }));
    });
    const { stdout } = await run(t, "/a", lines.toReversed(), "-w", "json");
    assert.deepEqual(
      stdout
        .trimEnd()
        .split("\n")
        .map((line) => JSON.parse(line).revision),
      rows.map(([, , revision]) => revision),
    );
  });
}
