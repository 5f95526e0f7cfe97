import assert from "node:assert/strict";
import { test } from "node:test";
import { judge } from "./judge.ts";
import { encodeKeyValue } from "./records.ts";
import { parseReport } from "./report.ts";
import type { KeyState } from "./served-state.ts";

const current: KeyState = { value: btoa("new"), createRevision: 5, modRevision: 20, version: 2, lease: "0" };
const older: KeyState = { ...current, value: btoa("old"), modRevision: 5, version: 1 };
const damaged: KeyState = { ...current, value: btoa("n\0w") };
const truth = {
  keys: new Map([["a", current]]),
  leases: new Map([["7", 60]]),
  deletions: new Map([["b", 15]]),
};
const record = Buffer.concat([
  Buffer.from("00000000000000145f0000000000000000", "hex"),
  encodeKeyValue("a", current),
]);

interface Case {
  readonly keys: Readonly<Record<string, KeyState>>;
  readonly findings?: readonly object[];
  readonly hasWal?: boolean;
  readonly store?: Buffer;
  readonly leases?: ReadonlyMap<string, number>;
}

function verdictOf({ keys, findings = [], hasWal = true, store = Buffer.alloc(0), leases }: Case) {
  const report = parseReport(0, findings.map((finding) => JSON.stringify(finding)).join("\n"));
  const result = { keys: new Map(Object.entries(keys)), leases: leases ?? truth.leases };
  return judge({ truth, damagedStore: store, hasWal, result, report });
}

const revisions = (revision: number, lastRevision?: number) => [
  { kind: "revisions", revision, lastRevision },
];
const noted = [{ kind: "unverified", key: "a" }];
const withoutWal = { hasWal: false, findings: revisions(10) };

const cases: readonly (readonly [string, Case, string])[] = [
  ["accepts the truth", { keys: { a: current } }, ""],
  ["rejects a missing key", { keys: {} }, "c"],
  ["accepts a missing key that is listed", { keys: {}, findings: [{ kind: "key", key: "\\x61" }] }, ""],
  ["accepts a missing key in a reported range", { keys: {}, findings: revisions(20, 20) }, ""],
  ["rejects a missing key outside the reported range", { keys: {}, findings: revisions(1, 19) }, "c"],
  ["rejects a range for an intact record", { keys: {}, findings: revisions(1), store: record }, "d"],
  [
    "accepts a range for a cut record",
    { keys: {}, findings: revisions(1), store: record.subarray(0, -1) },
    "",
  ],
  [
    "rejects a range for an older version if there is a WAL",
    { keys: { a: older }, findings: revisions(10) },
    "b",
  ],
  ["accepts an open range for an older version without a WAL", { keys: { a: older }, ...withoutWal }, ""],
  ["rejects a closed range for it", { keys: { a: older }, hasWal: false, findings: revisions(10, 30) }, "b"],
  ["rejects an open range for a damaged value", { keys: { a: damaged }, ...withoutWal }, "b"],
  [
    "accepts a deleted key if the range covers the deletion",
    { keys: { a: current, b: older }, ...withoutWal },
    "",
  ],
  ["rejects a key that never existed", { keys: { a: current, c: older }, ...withoutWal }, "b"],
  [
    "accepts a damaged value with a warning",
    { keys: { a: damaged }, findings: [{ kind: "value", key: "a" }] },
    "",
  ],
  [
    "rejects an older version that is only noted as unverifiable",
    { keys: { a: older }, findings: noted },
    "b",
  ],
];

for (const [name, given, rules] of cases)
  test(`the judge ${name}`, () => {
    const { unreported } = verdictOf(given);
    assert.equal(unreported.map(({ rule }) => rule).join(), rules);
  });

test("the judge rejects a lost lease if no loss is reported", () => {
  const { isExact, isSilentlyWrong } = verdictOf({ keys: { a: current }, leases: new Map() });
  assert.deepEqual({ isExact, isSilentlyWrong }, { isExact: false, isSilentlyWrong: true });
});

test("the judge counts a listed key that is right, and one that is intact but was not returned", () => {
  const findings = [{ kind: "outdated", key: "a" }];
  assert.equal(verdictOf({ keys: { a: current }, findings }).listedRightCount, 1);
  assert.equal(verdictOf({ keys: { a: older }, findings, store: record }).listedIntactCount, 1);
});

test("the judge counts a damaged value that is only noted as unverifiable, and does not call the result exact", () => {
  const { notedDamageCount, isExact, unreported } = verdictOf({ keys: { a: damaged }, findings: noted });
  assert.deepEqual([notedDamageCount, isExact, unreported], [1, false, []]);
});
