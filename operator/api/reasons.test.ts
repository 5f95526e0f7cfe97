// Checks that the troubleshooting page explains exactly the condition reasons that exist.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { accountReasons, clusterReasons, snapshotReasons } from "./reasons.ts";

const path = join(import.meta.dirname, "..", "..", "docs", "kubernetes", "troubleshooting.md");
const page = readFileSync(path, "utf8");

/** Returns the cells of the table below a heading, without its header row. */
function rowsOf(heading: string): readonly (readonly string[])[] {
  const [, after = ""] = page.split(`## ${heading}\n`);
  const [table = ""] = after.split("\n\n");
  const lines = table.split("\n").slice(2);
  return lines.map((line) => line.split("|").map((cell) => cell.trim()));
}

const words = (cell = ""): readonly string[] => cell.split(", ");

test("the troubleshooting page lists exactly the condition reasons of clusters", () => {
  const explained = new Map<string, string[]>();
  let current = "";
  for (const [, type = "", reasons] of rowsOf("Conditions of a cluster")) {
    current = type === "" ? current : type;
    // Ready takes its reasons from the other conditions.
    if (current === "Ready") continue;
    explained.set(current, [...(explained.get(current) ?? []), ...words(reasons)]);
  }
  const sorted = (all: Iterable<readonly [string, readonly string[]]>) =>
    Object.fromEntries([...all].map(([type, reasons]) => [type, reasons.toSorted()]));
  assert.deepEqual(sorted(explained), sorted(Object.entries(clusterReasons)));
});

for (const [kinds, reasons] of [
  ["snapshots, schedules and restores", snapshotReasons],
  ["users and roles", accountReasons],
] as const) {
  test(`the troubleshooting page lists exactly the condition reasons of ${kinds}`, () => {
    const explained = rowsOf(`Conditions of ${kinds}`).flatMap(([, cell]) => words(cell));
    assert.deepEqual(explained.toSorted(), reasons.toSorted());
  });
}
