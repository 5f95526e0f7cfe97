// Generates the reference of the operator's metrics from its registry.

import { realClock } from "../../operator/lib/real-clock.ts";
import {
  registerArchiveMetrics,
  registerClusterMetrics,
  registerSnapshotMetrics,
} from "../../operator/object-metrics.ts";
import { createMetrics } from "../../operator/runtime/metrics.ts";
import { code, prose, table } from "./markdown.ts";
import { type Page, page } from "./page.ts";

const introduction = `The operator serves these Prometheus metrics at \`/metrics\`, along with the standard \`process_*\` and \`nodejs_*\` metrics
of a Node.js process. Members have [their own metrics](metrics.md).`;

/** A registered metric. prom-client's declarations omit `labelNames`, and give `type` as a number. */
interface Metric {
  readonly name: string;
  readonly type: string;
  readonly help: string;
  readonly labelNames: readonly string[];
}

export function operatorMetricsPage(): Page {
  const metrics = registeredMetrics()
    .filter(({ name }) => !/^(process|nodejs)_/.test(name))
    .sort((a, b) => (a.name < b.name ? -1 : 1));
  const isOwn = ({ name }: Metric): boolean => name.startsWith("etcdlike_");
  return page({
    title: "Operator metrics",
    source: "the metrics in operator/runtime and operator/object-metrics.ts",
    blocks: [
      introduction,
      "## etcdlike metrics",
      metricsTable(metrics.filter(isOwn)),
      "## Controller metrics",
      "These have the names that Kubernetes controllers commonly use.",
      metricsTable(metrics.filter((metric) => !isOwn(metric))),
    ],
    items: metrics.map(({ name, help }) => ({ name, description: help })),
  });
}

/** Registers the same metrics as operator/operator.ts. The sources are only read during a scrape, so they can be empty. */
function registeredMetrics(): readonly Metric[] {
  const none = () => [];
  const { registry } = createMetrics({
    queueDepth: () => 0,
    queueAdds: () => 0,
    queueRetries: () => 0,
    isLeader: () => false,
    watchSilenceSeconds: () => ({}),
    namespaces: none,
    readyClusters: none,
    certificates: none,
  });
  registerClusterMetrics(registry, none);
  registerArchiveMetrics(registry, none, realClock);
  registerSnapshotMetrics(registry, none, none);
  return registry.getMetricsAsArray() as unknown as readonly Metric[];
}

function metricsTable(metrics: readonly Metric[]): string {
  const rows = metrics.map(({ name, type, labelNames, help }) => [
    code(name),
    type,
    labelNames.map(code).join(", "),
    prose(help),
  ]);
  return table(["Metric", "Type", "Labels", "Description"], rows);
}
