// The functions with which a group of metrics adds its families to the registry's list.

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
