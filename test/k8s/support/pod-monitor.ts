// The series that Prometheus stores when the Prometheus Operator has turned a PodMonitor into a scrape configuration.
import assert from "node:assert/strict";
import type { Series } from "./alerts.ts";

type Labels = Readonly<Record<string, string>>;

interface Relabeling {
  readonly action?: string;
  readonly sourceLabels?: readonly string[];
  readonly regex?: string;
  readonly targetLabel?: string;
  readonly replacement?: string;
}

export interface PodMonitor {
  readonly metadata: { readonly name: string; readonly namespace: string };
  readonly spec: {
    readonly podMetricsEndpoints: readonly {
      readonly relabelings?: readonly Relabeling[];
      readonly metricRelabelings?: readonly Relabeling[];
    }[];
  };
}

export interface Target {
  readonly namespace: string;
  readonly pod: string;
  readonly cluster?: string;
  readonly node?: string;
  /** The default is Running. */
  readonly phase?: string;
}

/** Adds the target's labels to its series, and leaves out those that the PodMonitor drops. */
export function scraped({ metadata, spec }: PodMonitor, target: Target, series: Series): Series {
  const { namespace, pod, cluster = "", node = "", phase = "Running" } = target;
  const { relabelings, metricRelabelings } = spec.podMetricsEndpoints[0] ?? {};
  const discovered = {
    job: `${metadata.namespace}/${metadata.name}`,
    namespace,
    pod,
    instance: `address of ${pod}`,
    __meta_kubernetes_pod_label_etcdlike_io_cluster: cluster,
    __meta_kubernetes_pod_node_name: node,
    __meta_kubernetes_pod_phase: phase,
  };
  const ofTarget = relabeled(discovered, relabelings);
  if (ofTarget === undefined) return {};
  const stored = Object.entries(series).flatMap(([text, values]) => {
    const [name = ""] = text.split("{");
    const own = Object.fromEntries([...text.matchAll(/(\w+)="([^"]*)"/g)].map((match) => match.slice(1)));
    const labels = relabeled({ ...ofTarget, ...own, __name__: name }, metricRelabelings);
    if (labels === undefined) return [];
    const pairs = Object.entries(labels).filter(([label, value]) => value !== "" && !label.startsWith("__"));
    return [[`${name}{${pairs.map(([label, value]) => `${label}="${value}"`).join()}}`, values]];
  });
  return Object.fromEntries(stored);
}

function relabeled(given: Labels, rules: readonly Relabeling[] = []): Labels | undefined {
  let labels = given;
  for (const { action = "replace", sourceLabels = [], regex = "(.*)", ...rule } of rules) {
    assert.ok(action === "replace" || action === "drop", `the action ${action} is not implemented here`);
    const source = sourceLabels.map((label) => labels[label] ?? "").join(";");
    const pattern = new RegExp(`^(?:${regex})$`);
    if (!pattern.test(source)) continue;
    if (action === "drop") return undefined;
    labels = { ...labels, [rule.targetLabel ?? ""]: source.replace(pattern, rule.replacement ?? "$1") };
  }
  return labels;
}
