// The interface through which each group of metrics registers its Prometheus metric families.

import type { CounterValue, Family, HistogramValue, Labels } from "./instruments.ts";

export interface MetricFactory {
  readonly families: Family[];
  readonly counter: (name: string, help: string) => CounterValue;
  readonly histogram: (
    name: string,
    help: string,
    bounds: readonly number[],
    labels?: Labels,
  ) => HistogramValue;
}
