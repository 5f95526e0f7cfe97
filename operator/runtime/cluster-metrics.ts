// Reports the state of the clusters as gauges. When a cluster is gone, its series are gone, too.
import { Gauge, type Registry } from "prom-client";

export interface ClusterMetricValues {
  readonly namespace: string;
  readonly name: string;
  readonly desiredMembers: number;
  readonly healthyMembers: number;
  readonly conditions: readonly {
    readonly type: string;
    readonly reason: string;
    readonly isTrue: boolean;
  }[];
}

export function registerClusterMetrics(registry: Registry, read: () => readonly ClusterMetricValues[]): void {
  const registers = [registry];
  const labelNames = ["namespace", "cluster"] as const;
  const perCluster = (name: string, help: string, select: (values: ClusterMetricValues) => number) =>
    new Gauge({
      name,
      help,
      labelNames,
      registers,
      collect() {
        this.reset();
        for (const values of read()) {
          this.set({ namespace: values.namespace, cluster: values.name }, select(values));
        }
      },
    });
  perCluster(
    "etcdlike_cluster_desired_members",
    "Desired number of members (spec.replicas).",
    (one) => one.desiredMembers,
  );
  perCluster("etcdlike_cluster_healthy_members", "Number of healthy members.", (one) => one.healthyMembers);
  new Gauge({
    name: "etcdlike_cluster_condition",
    help: "1 while a condition of the cluster is True, labeled with the condition and its reason.",
    labelNames: [...labelNames, "condition", "reason"],
    registers,
    collect() {
      this.reset();
      for (const { namespace, name, conditions } of read()) {
        for (const { type, reason, isTrue } of conditions) {
          this.set({ namespace, cluster: name, condition: type, reason }, isTrue ? 1 : 0);
        }
      }
    },
  });
}
