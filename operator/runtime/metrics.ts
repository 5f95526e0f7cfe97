// The operator's metrics. They have the names that controllers on Kubernetes commonly use.
import { Counter, Gauge, Histogram, Registry } from "prom-client";
import { addProcessMetrics } from "../../node/common/process-metrics.ts";
import { registerGauge, type Series } from "./gauge.ts";

export interface OperatorMetrics {
  readonly registry: Registry;
  request(method: string, code: number): void;
  reconcile(result: string, durationMs: number): void;
  action(kind: string, result: "success" | "error"): void;
}

/** Callbacks that supply the current values on every scrape. */
export interface MetricSources {
  readonly queueDepth: () => number;
  readonly queueAdds: () => number;
  readonly queueRetries: () => number;
  readonly isLeader: () => boolean;
  /** Returns for every watched kind how many seconds ago the API server last sent anything. */
  readonly watchSilenceSeconds: () => Readonly<Record<string, number>>;
  /** Returns the namespaces of --namespaces, and whether the operator may read each. */
  readonly namespaces: () => readonly { readonly namespace: string; readonly isAccessible: boolean }[];
  /** Returns all clusters, and whether the condition Ready of each is True. */
  readonly readyClusters: () => readonly Series<"namespace" | "cluster">[];
  /** Returns the earliest expiry of each cluster's peer certificates and of its client certificates, in Unix time. */
  readonly certificates: () => readonly Series<"namespace" | "cluster" | "plane">[];
}

export function createMetrics(sources: MetricSources): OperatorMetrics {
  const registry = new Registry();
  addProcessMetrics(registry);
  const registers = [registry];
  registerSources(registry, sources);
  const requests = new Counter({
    name: "rest_client_requests_total",
    help:
      "Total number of requests to the API server, by method and status code. Code 0 means that " +
      "there was no response.",
    labelNames: ["method", "code"],
    registers,
  });
  const reconciles = new Counter({
    name: "controller_runtime_reconcile_total",
    help: "Total number of reconciles, by controller and result.",
    labelNames: ["controller", "result"],
    registers,
  });
  const reconcileSeconds = new Histogram({
    name: "controller_runtime_reconcile_time_seconds",
    help: "Duration of reconciles in seconds, by controller.",
    labelNames: ["controller"],
    buckets: [0.01, 0.05, 0.1, 0.5, 1, 5, 10, 30],
    registers,
  });
  const actions = new Counter({
    name: "etcdlike_operator_actions_total",
    help: "Total number of actions that the operator performed, by action and result.",
    labelNames: ["action", "result"],
    registers,
  });
  const controller = "etcdlikecluster";
  return {
    registry,
    request: (method, code) => requests.inc({ method, code: String(code) }),
    reconcile(result, durationMs) {
      reconciles.inc({ controller, result });
      reconcileSeconds.observe({ controller }, durationMs / 1000);
    },
    action: (action, result) => actions.inc({ action, result }),
  };
}

function registerSources(registry: Registry, sources: MetricSources): void {
  const gauge = (name: string, help: string, read: () => number | boolean) =>
    registerGauge(registry, { name, help, labelNames: [] }, () => [[{}, read()]]);
  gauge("workqueue_depth", "Current number of keys in the work queue.", sources.queueDepth);
  gauge(
    "leader_election_master_status",
    "1 while this operator instance is the leader, otherwise 0.",
    sources.isLeader,
  );
  const counter = (name: string, help: string, read: () => number) =>
    new Counter({
      name,
      help,
      registers: [registry],
      collect() {
        this.reset();
        this.inc(read());
      },
    });
  counter("workqueue_adds_total", "Total number of keys added to the work queue.", sources.queueAdds);
  counter(
    "workqueue_retries_total",
    "Total number of keys requeued after a failed reconcile.",
    sources.queueRetries,
  );
  new Gauge({
    name: "etcdlike_operator_watch_silence_seconds",
    help: "Seconds since a watch last received data from the API server, by resource kind.",
    labelNames: ["kind"],
    registers: [registry],
    collect() {
      for (const [kind, seconds] of Object.entries(sources.watchSilenceSeconds()))
        this.set({ kind }, seconds);
    },
  });
  new Gauge({
    name: "etcdlike_operator_namespace_accessible",
    help:
      "0 while a namespace in the operator's scope is missing or forbidden, which leaves its " +
      "clusters unmanaged.",
    labelNames: ["namespace"],
    registers: [registry],
    collect() {
      for (const { namespace, isAccessible } of sources.namespaces())
        this.set({ namespace }, Number(isAccessible));
    },
  });
  registerGauge(
    registry,
    {
      name: "etcdlike_cluster_ready",
      help: "1 while the cluster's Ready condition is True.",
      labelNames: ["namespace", "cluster"],
    },
    sources.readyClusters,
  );
  registerGauge(
    registry,
    {
      name: "etcdlike_operator_certificate_expiry_timestamp_seconds",
      help: "Earliest expiry time of the cluster's peer or client certificates, as a Unix timestamp.",
      labelNames: ["namespace", "cluster", "plane"],
    },
    sources.certificates,
  );
}
