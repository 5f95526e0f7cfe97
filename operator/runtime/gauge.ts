// Gauges whose series are computed at every scrape. When an object is gone, its series are gone, too.
import { Gauge, type Registry } from "prom-client";

/** The labels and the value of one series. A series whose value is undefined is not exported. */
export type Series<Label extends string> = readonly [
  labels: Readonly<Record<Label, string>>,
  value: number | boolean | undefined,
];

export function registerGauge<Label extends string>(
  registry: Registry,
  declaration: { readonly name: string; readonly help: string; readonly labelNames: readonly Label[] },
  read: () => readonly Series<NoInfer<Label>>[],
): void {
  new Gauge<string>({
    ...declaration,
    registers: [registry],
    collect() {
      this.reset();
      for (const [labels, value] of read()) if (value !== undefined) this.set(labels, Number(value));
    },
  });
}
