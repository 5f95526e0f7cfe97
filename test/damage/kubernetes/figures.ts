// Summarizes the outcomes of trials as Markdown tables. If a salvage has several candidates, the worst one counts.
import { damageKinds } from "./damages.ts";
import type { Verdict } from "./judge.ts";
import type { Outcome } from "./trial.ts";

type Outcomes = readonly Outcome[];
type Row = readonly [name: string, outcomes: Outcomes];

const columns: Readonly<Record<string, (outcomes: Outcomes) => string | number>> = {
  trials: (all) => all.length,
  exact: (all) => shareOf(all, (one) => !one.hasCandidates && holds(one, ({ isExact }) => isExact)),
  "all keys right": (all) => shareOf(all, (one) => holds(one, ({ hasAllKeysRight }) => hasAllKeysRight)),
  "keys right, mean": (all) => percent(sum(all.map(rightShareOf)) / all.length),
  worst: (all) => percent(Math.min(...all.map(rightShareOf))),
  "listed but right, median": (all) => median(largest(all, (verdict) => verdict.listedRightCount)),
  max: (all) => Math.max(...largest(all, (verdict) => verdict.listedRightCount)),
  "intact but only listed": (all) => sum(largest(all, (verdict) => verdict.listedIntactCount)),
  "damaged but only noted": (all) => sum(largest(all, (verdict) => verdict.notedDamageCount)),
  "unreported keys": (all) => sum(largest(all, (verdict) => verdict.unreported.length)),
  "wrong with no loss": (all) => all.filter((one) => one.verdicts.some((v) => v.isSilentlyWrong)).length,
  undecided: (all) => all.filter((one) => one.hasCandidates).length,
  "root lost": (all) => all.filter((one) => one.needsRootPassword).length,
  errors: (all) => all.filter((one) => one.hasError).length,
};

export function figuresOf(outcomes: Outcomes): string {
  const withWal = outcomes.filter(({ source }) => source === "with the WAL");
  const withoutWal = outcomes.filter(({ source }) => source !== "with the WAL");
  return [
    table("with the WAL", [...rowsByKind(withWal), ...staleRows(withWal)]),
    table("without a WAL, or as a bare file", rowsByKind(withoutWal)),
    etcdStarts(outcomes),
  ].join("\n\n");
}

function rowsByKind(outcomes: Outcomes): Row[] {
  return damageKinds.map(({ name }) => [name, outcomes.filter(({ kind }) => kind === name)]);
}

function staleRows(outcomes: Outcomes): Row[] {
  const stale = outcomes.filter(({ staleness }) => staleness !== undefined);
  const inWal = stale.filter(({ staleness }) => staleness?.isInWal);
  return [
    ["stale: all", stale],
    ["stale: the WAL has the commits", inWal],
    ["stale: also no compaction or defragmentation", inWal.filter(({ staleness }) => !staleness?.hasRewrite)],
  ];
}

function etcdStarts(outcomes: Outcomes): string {
  const starts = outcomes.flatMap(({ etcdStart }) => etcdStart ?? []);
  const countOf = (start: string) => starts.filter((one) => one === start).length;
  return [...new Set(starts)]
    .sort()
    .map((start) => `On stale pages, etcd itself ${start} in ${countOf(start)} of ${starts.length} trials.`)
    .join("\n");
}

function table(title: string, rows: readonly Row[]): string {
  const header = [title, ...Object.keys(columns)];
  const body = rows
    .filter(([, outcomes]) => outcomes.length > 0)
    .map(([name, outcomes]) => [name, ...Object.values(columns).map((column) => String(column(outcomes)))]);
  const widths = header.map((name, i) =>
    Math.max(name.length, ...body.map((cells) => cells[i]?.length ?? 0)),
  );
  const line = (cells: readonly string[]) =>
    `| ${cells.map((cell, i) => cell.padEnd(widths[i] ?? 0)).join(" | ")} |`;
  return [header, widths.map((width) => "-".repeat(width)), ...body].map(line).join("\n");
}

function holds({ verdicts, hasError }: Outcome, property: (verdict: Verdict) => boolean): boolean {
  return !hasError && verdicts.every(property);
}

function rightShareOf({ verdicts, hasError }: Outcome): number {
  return hasError ? 0 : Math.min(...verdicts.map(({ rightShare }) => rightShare));
}

/** Returns, for each trial, the largest count among its verdicts. */
function largest(outcomes: Outcomes, countOf: (verdict: Verdict) => number): number[] {
  return outcomes.map(({ verdicts }) => Math.max(0, ...verdicts.map(countOf)));
}

function shareOf(outcomes: Outcomes, isCounted: (outcome: Outcome) => boolean): string {
  return percent(outcomes.filter(isCounted).length / outcomes.length);
}

/** Rounds down, so that only the whole is 100%. */
function percent(share: number): string {
  return `${(Math.floor(share * 1000 + 1e-9) / 10).toFixed(1)}%`;
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}

function median(values: readonly number[]): number {
  return values.toSorted((a, b) => a - b)[Math.floor(values.length / 2)] ?? 0;
}
