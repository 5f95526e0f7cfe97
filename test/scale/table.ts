// The result table: the cost of each step at both sizes, with marks for superlinear growth.
import type { MemberKind } from "../tools/member.ts";
import type { Figures } from "./meter.ts";

export interface Run {
  readonly kind: MemberKind;
  readonly size: number;
  readonly figures: ReadonlyMap<string, Figures>;
}

/** Shorter times mostly reflect noise on the machine. */
const noiseSeconds = 0.3;
const allowed = 2;

/** Returns a Markdown table with one line per step, member kind and size. */
export function tableOf(unit: string, runs: readonly Run[]): string {
  const works = new Set(runs.flatMap(({ figures }) => [...figures.keys()]));
  const lines = [
    `| ${unit} | member | size | s | CPU s | private MiB | longest gap, ms | p99 of a request, ms |`,
    "|---|---|---|---|---|---|---|---|",
  ];
  for (const work of works)
    for (const run of runs) {
      const figures = run.figures.get(work);
      if (figures === undefined) continue;
      const smaller = runs.find(({ kind, size }) => kind === run.kind && size < run.size);
      const cells = [
        ...[work, run.kind, run.size.toLocaleString("en")],
        ...[seconds(figures.tookMs / 1_000), `${seconds(figures.cpuSeconds)}${markOf(run, smaller, work)}`],
        ...[figures.peakMib.toFixed(0), figures.gapMs?.toFixed(0) ?? "", figures.p99Ms?.toFixed(0) ?? ""],
      ];
      lines.push(`| ${cells.join(" | ")} |`);
    }
  return lines.join("\n");
}

/**
 * Marks a step whose CPU time grew more than twice as fast as the size. The mark is only for the reader: times never
 * fail a run, because they depend on other load on the machine.
 */
function markOf(run: Run, smaller: Run | undefined, work: string): string {
  const [before, after] = [smaller?.figures.get(work), run.figures.get(work)];
  if (smaller === undefined || before === undefined || after === undefined) return "";
  const growth = after.cpuSeconds / Math.max(before.cpuSeconds, noiseSeconds);
  return growth > (allowed * run.size) / smaller.size ? ` (x${growth.toFixed(0)})` : "";
}

function seconds(value: number): string {
  return value >= 100 ? value.toFixed(0) : value.toFixed(value >= 10 ? 1 : 2);
}
