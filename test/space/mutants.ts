// Bugs that the seeds must find. Each is injected into a copy of the bundle, by inserting a statement.

import assert from "node:assert/strict";
import { cpSync, globSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { bundledProgram } from "../tools/bundle.ts";

interface Mutant {
  readonly after: string;
  readonly insert: string;
  readonly symptom: RegExp;
  /** Seeds whose workload reaches the bug. One of them must find it. */
  readonly seeds: readonly number[];
}

const failedWrite = /space exceeded|too many requests/;

export const mutants: Readonly<Record<string, Mutant>> = {
  "compaction-in-one-flush": {
    after: "get isReached() {",
    insert: "return false;",
    symptom: /grew the file/,
    seeds: [43, 31, 10],
  },
  "readers-stay": {
    after: "const giveWay = (demand) => {",
    insert: "return;",
    symptom: failedWrite,
    seeds: [1, 40],
  },
  "snapshot-stays": {
    after: "const spool = () => {",
    insert: "return;",
    symptom: /the snapshot ended/,
    seeds: [30, 14],
  },
  "sparse-pages-unseen": {
    after: "function sparseBytesOf(file) {",
    insert: "return 0;",
    symptom: failedWrite,
    seeds: [4, 14],
  },
  "absent-alarm-stays": {
    after: "\tisAbsent(id) {",
    insert: "return false;",
    symptom: /alarm is disarmed/,
    seeds: [3],
  },
  "futile-defragmentation-repeats": {
    after: "function withDefragmentation(trend, before) {",
    insert: "return { ...trend, growthBytes: 0 };",
    symptom: /trickleDeletions/,
    seeds: [2, 12],
  },
  "full-store-without-alarm": {
    after: "function verdictOf(state, isWorkComing) {",
    insert: "isWorkComing = true; state.requestTimeoutMs = Infinity;",
    symptom: /too many requests/,
    seeds: [2],
  },
};

/** Returns the `bin.mjs` of a bundle with the bug, which is removed when the process exits. */
export function mutatedProgram(name: string): string {
  const { after, insert } =
    mutants[name] ?? assert.fail(`unknown mutant ${name}; known: ${Object.keys(mutants)}`);
  const original = dirname(bundledProgram());
  const copy = mkdtempSync(`${original}-mutant-`);
  process.once("exit", () => rmSync(copy, { recursive: true }));
  cpSync(original, copy, { recursive: true });
  const files = globSync(join(copy, "*.js")).filter((file) => readFileSync(file, "utf8").includes(after));
  assert.notEqual(files.length, 0, `the bundle does not contain ${after}`);
  for (const file of files) writeFileSync(file, readFileSync(file, "utf8").replace(after, after + insert));
  return join(copy, "bin.mjs");
}
