// Writes the results of `npm run bench -- --write` into docs/benchmarks.md and the README, between their markers.
import { readFileSync, writeFileSync } from "node:fs";
import { cpus, totalmem } from "node:os";
import { join } from "node:path";
import { assert, must } from "../../node/lib/assert.ts";
import { buildVersion, compatibleVersion, compatibleVersions } from "../../node/lib/version.ts";
import { headline, measureLabels, type Row, sections } from "./page-rows.ts";
import { median, type Table } from "./table.ts";

const root = join(import.meta.dirname, "..", "..");
const pagePath = "docs/benchmarks.md";
const block =
  /(?<=<!-- Written by "npm run bench -- --write"\. -->\n)[\s\S]*?(?=<!-- End of the results\. -->)/;

/** The line that says how a section was measured. */
const originLine = /^Measured with .*\n/m;

export interface Blocks {
  /** The text between the markers of docs/benchmarks.md. */
  readonly page: string;
  /** The text between the markers of the README. */
  readonly readme: string;
}

export function readBlocks(): Blocks {
  return { page: blockOf(pagePath), readme: blockOf("README.md") };
}

/** Writes the results for `etcd` and `built`. Writes nothing if `updatedBlocks` throws. */
export function writePages(table: Table, rounds: number): void {
  const machine = `${cpus().length} cores (${cpus()[0]?.model}) with ${Math.round(totalmem() / 1024 ** 3)} GiB of memory`;
  const origin =
    `Measured with etcdlike ${buildVersion} and etcd ${compatibleVersion}, in ${rounds} ${rounds === 1 ? "round" : "rounds"} ` +
    `on ${machine}. etcdlike had the operator's default settings.\n`;
  const { page, readme } = updatedBlocks(readBlocks(), table, origin);
  replaceBlock(pagePath, page);
  replaceBlock("README.md", readme);
}

/**
 * Replaces the sections for which `table` has every row, and keeps the others. The most common origin stands once before
 * all sections, and a section with another origin ends with its own. Throws when `table` has only some rows of a section.
 */
export function updatedBlocks(before: Blocks, table: Table, origin: string): Blocks {
  const [lead = "", ...oldSections] = before.page.split(/^(?=## )/m);
  const parts = sections.map(({ title, text, rows }) => {
    if (rows.some((row) => isMeasured(table, row)))
      return { body: `## ${title}\n${text}\n\n${resultsOf(table, rows)}`, origin };
    const old = must(
      oldSections.find((one) => one.startsWith(`## ${title}\n`)),
      "a new section was not measured",
      { title },
    );
    const oldOrigin = must((originLine.exec(old) ?? originLine.exec(lead))?.[0], "a section has an origin", {
      title,
    });
    return { body: `${old.replace(originLine, "").trimEnd()}\n`, origin: oldOrigin };
  });
  const origins = parts.map((part) => part.origin);
  const countOf = (line: string) => origins.filter((one) => one === line).length;
  const usual = origins.reduce((most, line) => (countOf(line) > countOf(most) ? line : most));
  const texts = parts.flatMap((part) => (part.origin === usual ? [part.body] : [part.body, part.origin]));
  return { page: `\n${[usual, ...texts].join("\n")}\n`, readme: `\n${headlineOf(table, before.readme)}\n` };
}

function isMeasured(table: Table, { workload, measures }: Row): boolean {
  return measures.some((measure) => table.valuesOf(workload, measure, "built").length > 0);
}

/** Returns the README's table. Rows that were not measured keep their old values. */
function headlineOf(table: Table, oldBlock: string): string {
  const before = oldBlock.split("\n").map((line) => line.slice(2, -2).split(" | "));
  const ratios = headline.flatMap((row) => {
    const { workload, label, measures } = row;
    if (!isMeasured(table, row)) {
      const first = before.findIndex(([text]) => text === label);
      assert(first >= 0, "a new row of the README was not measured", { label });
      return before.slice(first, first + measures.length);
    }
    return measures.map((measure, i) => [
      i === 0 ? label : "",
      measureLabels[measure].replace(/, .*/, ""),
      cellsOf(table, workload, measure).ratio,
    ]);
  });
  return markdownTable(["three members", "measure", "etcdlike / etcd 3.6"], ratios);
}

function resultsOf(table: Table, rows: readonly Row[]): string {
  const hasSecondPeer = rows.some(({ workload, measures }) =>
    measures.some((measure) => table.valuesOf(workload, measure, "etcd-3.7").length > 0),
  );
  const lines = rows.flatMap(({ workload, label, measures }) =>
    measures.map((measure, i) => {
      const { etcd, ours, ratio } = cellsOf(table, workload, measure);
      const second = hasSecondPeer ? cellsOf(table, workload, measure, "etcd-3.7") : undefined;
      const more = second === undefined ? [] : [second.etcd, second.ratio];
      return [i === 0 ? label : "", measureLabels[measure], etcd, ours, ratio, ...more];
    }),
  );
  const more = hasSecondPeer
    ? [`etcd ${compatibleVersions["3.7.0"]}`, `ratio to ${compatibleVersions["3.7.0"]}`]
    : [];
  return markdownTable(["workload", "measure", "etcd", "etcdlike", "ratio", ...more], lines);
}

function cellsOf(table: Table, workload: string, measure: string, peer = "etcd") {
  const valuesOf = (name: string): readonly number[] => {
    const values = table.valuesOf(workload, measure, name);
    if (values.length === 0) throw new Error(`there is no result of ${name} for "${workload}", "${measure}"`);
    return values;
  };
  const [etcd, ours] = [valuesOf(peer), valuesOf("built")];
  return {
    etcd: withSpread(etcd),
    ours: withSpread(ours),
    ratio: (median(ours) / median(etcd)).toPrecision(2),
  };
}

function withSpread(values: readonly number[]): string {
  const text = (value: number): string => value.toLocaleString("en", { maximumSignificantDigits: 3 });
  if (values.length === 1) return text(median(values));
  return `${text(median(values))} (${text(Math.min(...values))}–${text(Math.max(...values))})`;
}

function markdownTable(head: readonly string[], lines: readonly (readonly string[])[]): string {
  return [head, head.map(() => "---"), ...lines].map((cells) => `| ${cells.join(" | ")} |\n`).join("");
}

function blockOf(path: string): string {
  return block.exec(readFileSync(join(root, path), "utf8"))?.[0] ?? "";
}

function replaceBlock(path: string, text: string): void {
  const before = readFileSync(join(root, path), "utf8");
  if (!block.test(before)) throw new Error(`${path} has no markers for the results`);
  writeFileSync(
    join(root, path),
    before.replace(block, () => text),
  );
}
