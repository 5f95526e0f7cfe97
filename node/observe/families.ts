// The factory through which each group of metrics registers its Prometheus metric families.

import {
  CounterValue,
  type Family,
  HistogramValue,
  histogramFamily,
  type Labels,
  valueFamily,
} from "./instruments.ts";

export type MetricFactory = ReturnType<typeof createFactory>;

/** Returns an empty list of families, and functions that each append one family to it. */
export function createFactory() {
  const families: Family[] = [];
  return {
    families,
    counter(name: string, help: string, type: "counter" | "gauge" = "counter"): CounterValue {
      const counter = new CounterValue();
      families.push(valueFamily(type, name, help, () => counter.value));
      return counter;
    },
    gauge(name: string, help: string, read: () => number): void {
      families.push(valueFamily("gauge", name, help, read));
    },
    histogram(name: string, help: string, bounds: readonly number[]): HistogramValue {
      const value = new HistogramValue(bounds);
      families.push(histogramFamily(name, help, () => [[{}, value]]));
      return value;
    },
    /** Adds a histogram for each operation and outcome on first use. Returns the function that records a duration. */
    outcomes(name: string, help: string, bounds: readonly number[], labelsOf: (operation: string) => Labels) {
      const children = new Map<string, readonly [Labels, HistogramValue]>();
      families.push(histogramFamily(name, help, () => children.values()));
      return (operation: string, isSuccess: boolean, seconds: number): void => {
        const key = isSuccess ? operation : `${operation} failed`;
        let child = children.get(key);
        if (child === undefined) {
          child = [{ ...labelsOf(operation), success: String(isSuccess) }, new HistogramValue(bounds)];
          children.set(key, child);
        }
        child[1].observe(seconds);
      };
    },
  };
}
