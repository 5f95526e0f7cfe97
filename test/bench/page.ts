// Writes the results of `npm run bench -- --write` into docs/benchmarks.md and the README, between their markers.
import { readFileSync, writeFileSync } from "node:fs";
import { cpus, totalmem } from "node:os";
import { join } from "node:path";
import { buildVersion, compatibleVersion } from "../../node/lib/version.ts";
import { headline, measureLabels, type Row, sections } from "./page-rows.ts";
import { median, type Table } from "./table.ts";

const root = join(import.meta.dirname, "..", "..");
const block =
  /(?<=<!-- Written by "npm run bench -- --write"\. -->\n)[\s\S]*?(?=<!-- End of the results\. -->)/;

/** `table` must have every row of the page for `etcd` and `built`. Otherwise this throws, and writes nothing. */
export function writePages(table: Table, rounds: number): void {
  const machine = `${cpus().length} cores (${cpus()[0]?.model}), ${Math.round(totalmem() / 1024 ** 3)} GiB of memory`;
  const page = [
    `These results are for etcdlike ${buildVersion} and etcd ${compatibleVersion}, from ${rounds} rounds on one machine with ${machine}.\n`,
    ...sections.map(({ title, text, rows }) => `## ${title}\n${text}\n\n${resultsOf(table, rows)}`),
  ].join("\n");
  const ratios = headline.flatMap(({ workload, label, measures }) =>
    measures.map((measure, i) => [
      i === 0 ? label : "",
      measureLabels[measure].replace(/, .*/, ""),
      cellsOf(table, workload, measure).ratio,
    ]),
  );
  const readme = markdownTable(["three members", "measure", `etcdlike / etcd ${compatibleVersion}`], ratios);
  replaceBlock("docs/benchmarks.md", page);
  replaceBlock("README.md", readme);
}

function resultsOf(table: Table, rows: readonly Row[]): string {
  const lines = rows.flatMap(({ workload, label, measures }) =>
    measures.map((measure, i) => {
      const { etcd, ours, ratio } = cellsOf(table, workload, measure);
      return [i === 0 ? label : "", measureLabels[measure], etcd, ours, ratio];
    }),
  );
  return markdownTable(["workload", "measure", "etcd", "etcdlike", "ratio"], lines);
}

function cellsOf(table: Table, workload: string, measure: string) {
  const valuesOf = (name: string): readonly number[] => {
    const values = table.valuesOf(workload, measure, name);
    if (values.length === 0) throw new Error(`there is no result of ${name} for "${workload}", "${measure}"`);
    return values;
  };
  const [etcd, ours] = [valuesOf("etcd"), valuesOf("built")];
  return {
    etcd: withSpread(etcd),
    ours: withSpread(ours),
    ratio: (median(ours) / median(etcd)).toPrecision(2),
  };
}

function withSpread(values: readonly number[]): string {
  const text = (value: number): string => value.toLocaleString("en", { maximumSignificantDigits: 3 });
  return `${text(median(values))} (${text(Math.min(...values))}–${text(Math.max(...values))})`;
}

function markdownTable(head: readonly string[], lines: readonly (readonly string[])[]): string {
  return [head, head.map(() => "---"), ...lines].map((cells) => `| ${cells.join(" | ")} |\n`).join("");
}

function replaceBlock(path: string, text: string): void {
  const before = readFileSync(join(root, path), "utf8");
  if (!block.test(before)) throw new Error(`${path} has no markers for the results`);
  writeFileSync(
    join(root, path),
    before.replace(block, () => `\n${text}\n`),
  );
}
