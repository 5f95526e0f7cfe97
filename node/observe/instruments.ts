// Counters and histograms whose updates cost a few nanoseconds. prom-client's own instruments hash their labels at
// every update, so prom-client is used only for its registry, which prints the instruments defined here.

import type { Metric } from "prom-client";
import type { Counter, Histogram } from "../lib/metrics.ts";

export class CounterValue implements Counter {
  value = 0;

  increment(by = 1): void {
    this.value += by;
  }
}

export class HistogramValue implements Histogram {
  readonly bounds: readonly number[];
  /** The number of observations in each bucket, not cumulative. The last bucket is for values above all bounds. */
  readonly counts: Float64Array;
  sum = 0;

  constructor(bounds: readonly number[]) {
    this.bounds = bounds;
    this.counts = new Float64Array(bounds.length + 1);
  }

  /** True once the histogram has at least one observation. */
  get hasSamples(): boolean {
    return this.counts.some((count) => count > 0);
  }

  observe(value: number): void {
    const { bounds, counts } = this;
    let i = 0;
    while (i < bounds.length && value > (bounds[i] as number)) i++;
    counts[i] = (counts[i] as number) + 1;
    this.sum += value;
  }
}

/** Returns `count` histogram bucket bounds, each twice the previous bound. */
export function expBuckets(first: number, count: number): readonly number[] {
  // Rounding removes floating-point error, so that 0.0001 * 2^3 prints as 0.0008.
  return Array.from({ length: count }, (_, i) => Number((first * 2 ** i).toPrecision(12)));
}

export type Labels = Readonly<Record<string, string>>;

export interface Sample {
  readonly labels: Labels;
  readonly value: number;
}

/** A sample with a name other than the family's, for the parts of a histogram or summary. */
export interface NamedSample extends Sample {
  readonly metricName: string;
}

export interface Family {
  readonly name: string;
  readonly help: string;
  readonly type: "counter" | "gauge" | "histogram" | "summary";
  /** Returns the current samples; called at every scrape. */
  readonly samples: () => readonly (Sample | NamedSample)[];
}

/** Returns a family with one sample that has no labels. */
export function valueFamily(
  type: "counter" | "gauge",
  name: string,
  help: string,
  read: () => number,
): Family {
  return { name, help, type, samples: () => [{ labels: {}, value: read() }] };
}

/** Returns a gauge that is always 1, and whose labels carry the information. */
export function labelGauge(name: string, help: string, labels: Labels): Family {
  return gaugeFamily(name, help, () => [{ labels, value: 1 }]);
}

export function gaugeFamily(name: string, help: string, samples: () => readonly Sample[]): Family {
  return { name, help, type: "gauge", samples };
}

export function histogramFamily(
  name: string,
  help: string,
  children: () => Iterable<readonly [Labels, HistogramValue]>,
): Family {
  return {
    name,
    help,
    type: "histogram",
    samples: () =>
      [...children()].flatMap(([labels, histogram]) => histogramSamples(name, labels, histogram)),
  };
}

function histogramSamples(
  name: string,
  labels: Labels,
  { bounds, counts, sum }: HistogramValue,
): NamedSample[] {
  const samples: NamedSample[] = [];
  let total = 0;
  for (const [i, count] of counts.entries()) {
    total += count;
    const bound = bounds[i];
    const le = bound === undefined ? "+Inf" : formatBound(bound);
    samples.push({ metricName: `${name}_bucket`, labels: { ...labels, le }, value: total });
  }
  samples.push({ metricName: `${name}_sum`, labels, value: sum });
  samples.push({ metricName: `${name}_count`, labels, value: total });
  return samples;
}

/** Formats a bucket bound as Go does (1048576 is 1.048576e+06), because queries match the `le` label as text. */
function formatBound(bound: number): string {
  if (bound < 1e6) return String(bound);
  const [mantissa = "", exponent = ""] = bound.toExponential().split("e+");
  return `${mantissa}e+${exponent.padStart(2, "0")}`;
}

/** Returns a family as an object for prom-client's registry, which only uses `name` and `get`. */
export function promMetric(family: Family): Metric {
  const { name, help, type } = family;
  const metric = {
    name,
    help,
    type,
    aggregator: "sum",
    get: async () => ({ name, help, type, aggregator: "sum", values: family.samples() }),
    reset() {},
  };
  return metric as unknown as Metric;
}
