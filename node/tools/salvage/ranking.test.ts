import assert from "node:assert/strict";
import { test } from "node:test";
import { type Candidate, type Choice, choose, criteria } from "./ranking.ts";

/** The committed state of an etcd that has lost one leaf. */
const usual: Candidate = {
  base: "usual",
  path: "db",
  isCommitted: true,
  isProven: false,
  revision: 900,
  index: 1000,
  hasAppliedWholeWal: true,
  missingRecordsMax: 3,
  lossCount: 600,
  keyCount: 628,
  isPositionVerified: true,
  hasChecksums: false,
  stateIndex: 990,
  transactionId: 50,
  endsWithTree: true,
  digest: "",
};
const found = { isCommitted: false, transactionId: undefined };
const early = { hasAppliedWholeWal: false, index: 950 };

type Row = readonly [
  what: string,
  winner: Partial<Candidate>,
  loser: Partial<Candidate>,
  reason: Choice<Candidate>["reason"],
];
const table: readonly Row[] = [
  [
    "the committed state beats an unproven one that is better in every other way",
    { revision: 800, ...early, missingRecordsMax: 500, isPositionVerified: false },
    { ...found, lossCount: 0, missingRecordsMax: 0, stateIndex: 999 },
    "is committed or proven whole",
  ],
  [
    "a proven state beats the committed one",
    { ...found, isProven: true },
    {},
    "names every key that it lacks",
  ],
  [
    "a damaged newer state beats a whole older one",
    {},
    { isProven: true, revision: 899 },
    "reaches a later revision",
  ],
  [
    "a whole replay beats a store that has lost its index",
    {},
    { ...early, index: undefined },
    "has applied the whole WAL",
  ],
  [
    "a store that has lost its index beats a replay that ends early",
    { ...early, index: undefined },
    early,
    "has applied a later entry",
  ],
  ["the later of two entries wins", { ...early, index: 951 }, early, "has applied a later entry"],
  [
    "many named losses beat one for unknown keys",
    { isProven: true, lossCount: 50 },
    { lossCount: 1 },
    "names every key that it lacks",
  ],
  [
    "fewer named losses win",
    { isProven: true, lossCount: 1 },
    { isProven: true, lossCount: 2 },
    "names fewer losses",
  ],
  [
    "an almost empty state does not win by having fewer keys to list",
    {},
    { lossCount: 1, keyCount: 4, missingRecordsMax: 890, stateIndex: 999 },
    "lacks fewer records",
  ],
  [
    "a verified position beats a later commit",
    {},
    { isPositionVerified: false, stateIndex: 999 },
    "has a verified position in the WAL",
  ],
  [
    "etcdlike's store beats the one that it took over",
    { hasChecksums: true, path: "data.mdb" },
    {},
    "has checksums",
  ],
  ["the higher applied index wins", { stateIndex: 991, transactionId: 1 }, {}, "is from a later commit"],
  ["the later transaction of one file wins", { transactionId: 51 }, {}, "is from a later commit"],
  [
    "a meta page decides between proven states",
    { isProven: true },
    { ...found, isProven: true },
    "is committed",
  ],
  ["the tree beats records from other pages", {}, { endsWithTree: false }, "ends with its tree"],
];

const candidate = (base: string, changes: Partial<Candidate>): Candidate => ({
  ...usual,
  base,
  digest: base,
  ...changes,
});
const basesOf = ({ best }: Choice<Candidate>) => best.map(({ base }) => base);

for (const [what, winner, loser, reason] of table) {
  test(what, () => {
    const both = [candidate("winner", winner), candidate("loser", loser)];
    for (const choice of [choose(both), choose(both.toReversed())])
      assert.deepEqual([basesOf(choice), choice.reason], [["winner"], reason]);
  });
}

test("the table has a row for each criterion", () => {
  assert.deepEqual(new Set(table.map((row) => row[3])), new Set(criteria.map(({ name }) => name)));
});

test("different results that nothing decides between all remain, and equal ones count once", () => {
  const tied = [candidate("a", found), candidate("b", { ...found, keyCount: 4, lossCount: 1 })];
  assert.deepEqual(basesOf(choose(tied)), ["a", "b"]);
  assert.deepEqual(basesOf(choose([...tied, candidate("c", { ...found, digest: "a" })])), ["a", "b"]);
  const ofTwoFiles = [candidate("a", {}), candidate("b", { path: "1.snap.db", transactionId: 51 })];
  assert.deepEqual(basesOf(choose(ofTwoFiles)), ["a", "b"]);
});

test("an unproven state cannot win through a third candidate", () => {
  const stump = candidate("stump", { ...found, revision: 901 });
  const older = candidate("older", { ...found, isProven: true, revision: 800 });
  assert.deepEqual(basesOf(choose([older, stump, candidate("committed", {})])), ["committed"]);
});
