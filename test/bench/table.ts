// Collects results by workload, measure and member, and prints the medians, the spread and the ratio.

export interface Figure {
  readonly workload: string;
  readonly measure: string;
  readonly value: number;
}

export function figuresOf(workload: string, values: Readonly<Record<string, number>>): Figure[] {
  return Object.entries(values).map(([measure, value]) => ({ workload, measure, value }));
}

export class Table {
  readonly #names: readonly string[];
  readonly #values = new Map<string, Map<string, Map<string, number[]>>>();

  constructor(names: readonly string[]) {
    this.#names = names;
  }

  add(workload: string, measure: string, name: string, value: number): void {
    const measures = entry(this.#values, workload, () => new Map<string, Map<string, number[]>>());
    const byName = entry(measures, measure, () => new Map<string, number[]>());
    entry(byName, name, () => []).push(value);
  }

  valuesOf(workload: string, measure: string, name: string): readonly number[] {
    return this.#values.get(workload)?.get(measure)?.get(name) ?? [];
  }

  print(): void {
    for (const [workload, measures] of this.#values) {
      console.log(`\n${workload}`);
      for (const [measure, byName] of measures) {
        const cells = this.#names.map((name) => `${name} ${summary(byName.get(name) ?? [])}`.padEnd(38));
        console.log(`  ${measure.padEnd(24)} ${cells.join("")} ${this.#ratio(byName)}`);
      }
    }
    console.log("");
  }

  /** For each member after the first, the median of the rounds' ratios to the first. That cancels a change in the machine's speed. */
  #ratio(byName: ReadonlyMap<string, readonly number[]>): string {
    const [first = [], ...others] = this.#names.map((name) => byName.get(name) ?? []);
    const ratios = others.map((values) => median(values.map((value, round) => value / Number(first[round]))));
    return ratios.some(Number.isFinite) ? `ratio ${ratios.map((ratio) => ratio.toFixed(2)).join(", ")}` : "";
  }
}

/** Formats the median, and in parentheses the lowest and the highest value. */
export function summary(values: readonly number[], format = short): string {
  if (values.length === 0) return "-";
  const spread =
    values.length === 1 ? "" : ` (${format(Math.min(...values))}..${format(Math.max(...values))})`;
  return `${format(median(values))}${spread}`;
}

function short(value: number): string {
  return value >= 100 ? value.toFixed(0) : value.toPrecision(3);
}

export function median(values: readonly number[]): number {
  const sorted = [...values].sort((a, b) => a - b);
  const middle = Math.floor(sorted.length / 2);
  if (sorted.length % 2 === 1) return sorted[middle] ?? Number.NaN;
  return ((sorted[middle - 1] ?? Number.NaN) + (sorted[middle] ?? Number.NaN)) / 2;
}

function entry<K, V>(map: Map<K, V>, key: K, make: () => V): V {
  const found = map.get(key);
  if (found !== undefined) return found;
  const made = make();
  map.set(key, made);
  return made;
}
