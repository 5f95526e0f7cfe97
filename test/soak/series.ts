// Records the time series of a soak test, and decides whether they drift.
import type { LiveMemory } from "../e2e/support/live-memory.ts";
import type { Resources } from "./process.ts";

/** A chart of one measured quantity, with one line for each process. */
export interface Panel {
  /** The title includes the unit. */
  readonly title: string;
  /**
   * The growth that counts as noise: a fraction of the early level plus an absolute amount. If unset, the panel is
   * drawn but not checked.
   */
  readonly tolerance?: { readonly share: number; readonly amount: number };
  /** The quantile of the samples that represents a period. The default is the median. */
  readonly quantile?: number;
}

/** The quantities that are measured for every process. */
export const processPanels = {
  heap: { title: "Live heap without code, MiB", tolerance: { share: 0.05, amount: 0 } },
  // V8 keeps optimizing rarely used functions for most of an hour.
  code: { title: "Compiled code, MiB" },
  buffers: { title: "Live buffers, MiB", tolerance: { share: 0.1, amount: 0 } },
  rss: { title: "Anonymous RSS, MiB", tolerance: { share: 0.05, amount: 0 } },
  descriptors: { title: "File descriptors", tolerance: { share: 0.05, amount: 2 } },
  threads: { title: "Threads", tolerance: { share: 0, amount: 0 } },
  timers: { title: "Timers", tolerance: { share: 0.05, amount: 2 } },
  cpu: { title: "CPU, % of a core" },
} satisfies Record<string, Panel>;

export type Point = readonly [minute: number, value: number];

export interface Line {
  readonly panel: Panel;
  readonly name: string;
  readonly points: Point[];
}

export interface Period {
  readonly fromMinute: number;
  readonly toMinute: number;
}

export interface Drift {
  /** The levels in the first and the last third of the period. They are NaN if there are too few samples. */
  readonly early: number;
  readonly late: number;
  readonly isFlat: boolean;
}

const samplesMin = 3;

export class Recording {
  readonly lines: Line[] = [];
  readonly #totals = new Map<string, Point>();
  readonly #startedMs = performance.now();

  get minute(): number {
    return (performance.now() - this.#startedMs) / 60_000;
  }

  /** Ignores a value that could not be measured. */
  add(panel: Panel, name: string, value: number | undefined): void {
    if (value === undefined || Number.isNaN(value)) return;
    const point = [this.minute, value] as const;
    const line = this.lines.find((one) => one.panel === panel && one.name === name);
    if (line === undefined) this.lines.push({ panel, name, points: [point] });
    else line.points.push(point);
  }

  addLiveMemory(name: string, { heapBytes, codeBytes, arrayBufferBytes }: LiveMemory): void {
    this.add(processPanels.heap, name, (heapBytes - codeBytes) / 2 ** 20);
    this.add(processPanels.code, name, codeBytes / 2 ** 20);
    this.add(processPanels.buffers, name, arrayBufferBytes / 2 ** 20);
  }

  addResources(name: string, resources: Resources | undefined): void {
    if (resources === undefined) return;
    this.add(processPanels.rss, name, resources.anonymousMib);
    this.add(processPanels.descriptors, name, resources.descriptors);
    this.add(processPanels.threads, name, resources.threads);
    this.addRate(processPanels.cpu, name, resources.cpuMs / 10);
  }

  /** Adds a counter's growth per second since the last call, unless the counter was reset. */
  addRate(panel: Panel, name: string, total: number | undefined): void {
    if (total === undefined) return;
    const key = `${panel.title} ${name}`;
    const [minute, before] = this.#totals.get(key) ?? [0, Number.POSITIVE_INFINITY];
    if (total >= before) this.add(panel, name, (total - before) / (this.minute - minute) / 60);
    this.#totals.set(key, [this.minute, total]);
  }

  /**
   * Prints a verdict, and returns true if the line is flat. A line that was never recorded is not. `panel` may be a copy
   * with another tolerance.
   */
  checkDrift(panel: Panel, name: string, period: Period): boolean {
    const points =
      this.lines.find((one) => one.panel.title === panel.title && one.name === name)?.points ?? [];
    const { early, late, isFlat } = driftOf({ panel, name, points }, period);
    const minutes = `minutes ${period.fromMinute.toFixed(0)} to ${period.toMinute.toFixed(0)}`;
    const levels = `${early.toFixed(1)}, then ${late.toFixed(1)}`;
    console.log(`${isFlat ? "ok  " : "FAIL"} ${panel.title}, ${name}, ${minutes}: ${levels}`);
    return isFlat;
  }
}

/** Compares the last third of the period with its first third. */
export function driftOf({ panel, points }: Line, { fromMinute, toMinute }: Period): Drift {
  const third = (toMinute - fromMinute) / 3;
  const levelFrom = (start: number): number => {
    const values = points
      .filter(([minute]) => minute >= start && minute <= start + third)
      .map(([, value]) => value);
    if (values.length < samplesMin) return Number.NaN;
    return values.sort((a, b) => a - b)[Math.floor(values.length * (panel.quantile ?? 0.5))] ?? Number.NaN;
  };
  const [early, late] = [levelFrom(fromMinute), levelFrom(toMinute - third)];
  const { share = 0, amount = 0 } = panel.tolerance ?? {};
  return { early, late, isFlat: late <= early * (1 + share) + amount };
}
