import assert from "node:assert/strict";
import { test } from "node:test";
import { decide } from "./command-line.ts";

function decisionOf(argv: readonly string[], file = "") {
  return decide({ argv, environment: {}, readFile: () => Buffer.from(file) });
}

function auditOf(argv: readonly string[], file?: string) {
  const decision = decisionOf(argv, file);
  assert.ok(decision.kind === "run", JSON.stringify(decision));
  return decision.config.audit;
}

test("the audit log is off by default, and its other flags alone cause a warning", () => {
  assert.equal(auditOf([]), undefined);
  const decision = decisionOf(["--audit-log-reads"]);
  assert.ok(decision.kind === "run");
  assert.equal(decision.config.audit, undefined);
  const notice = decision.notices.find(({ message }) => message.startsWith("the audit log is off"));
  assert.deepEqual(notice?.fields, { "ignored-flags": ["audit-log-reads"] });
});

test("other names of the standard streams are not treated as files", () => {
  const outputs = ["-", "/dev/stdout", "/dev/stderr", "a.log"];
  assert.deepEqual(
    outputs.map((output) => auditOf([`--audit-log-output=${output}`])?.output),
    ["stdout", "stdout", "stderr", "a.log"],
  );
});

test("prefixes accept escapes, and a list in the configuration file", () => {
  const latin1 = (prefixes: readonly Uint8Array[] = []) =>
    prefixes.map((one) => Buffer.from(one).toString("latin1"));
  const flags = ["--audit-log-output=stdout", "--audit-log-prefixes=/a/,/b\\x2cc,\\xff"];
  assert.deepEqual(latin1(auditOf(flags)?.prefixes), ["/a/", "/b,c", "\xff"]);
  const file = 'audit-log-output: stdout\naudit-log-prefixes: ["/a/", "/b,c"]';
  assert.deepEqual(latin1(auditOf(["--config-file=f"], file)?.prefixes), ["/a/", "/b,c"]);
});

const manyPrefixes = Array.from({ length: 101 }, (_, i) => `/${i}/`).join();

for (const [name, flags, expected] of [
  [
    "a boolean as the output",
    ["--audit-log-output=true"],
    /"true" for --audit-log-output: expected stdout, stderr or/,
  ],
  [
    "two outputs",
    ["--audit-log-output=stdout,a.log"],
    /"stdout,a.log" for --audit-log-output: expected stdout/,
  ],
  [
    "the log's own file",
    ["--audit-log-output=./a.log", "--log-outputs=a.log"],
    /a file that --log-outputs does not/,
  ],
  [
    "a size of zero",
    ["--audit-log-output=a", "--audit-log-max-size=0"],
    /"0" for --audit-log-max-size: expected 1 to/,
  ],
  [
    "a glob",
    ["--audit-log-output=a", "--audit-log-prefixes=/a/*"],
    /"\/a\/\*" for --audit-log-prefixes: expected a/,
  ],
  [
    "a space after a comma",
    ["--audit-log-output=a", "--audit-log-prefixes=/a, /b"],
    /" \/b" for --audit-log-prefixes/,
  ],
  [
    "101 prefixes",
    ["--audit-log-output=a", `--audit-log-prefixes=${manyPrefixes}`],
    /101 prefixes, expected at most/,
  ],
] as const) {
  test(`rejects ${name}`, () => {
    const decision = decisionOf(flags);
    assert.ok(decision.kind === "invalid");
    assert.match(decision.error, expected);
  });
}
