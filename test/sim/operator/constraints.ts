// What Kubernetes demands of the members' Pods in the themes `nodes`, `admission` and `zones`, and the events that change it.

import { highPriority } from "../../../operator/clusters/testing/admission.ts";
import type { World } from "./world.ts";

const inPool = {
  nodeSelectorTerms: [{ matchExpressions: [{ key: "pool", operator: "In", values: ["storage"] }] }],
};

const acrossNamespaces = {
  preferredDuringSchedulingIgnoredDuringExecution: [
    { weight: 1, podAffinityTerm: { topologyKey: "kubernetes.io/hostname", namespaces: ["apps"] } },
  ],
};

/** Sets up the theme's nodes and admission, before the operator has seen the cluster. */
export function constrain(world: World): void {
  const { run, sim, theme } = world;
  const { nodes } = sim.pods;
  const { admission } = nodes;
  if (theme === "zones") {
    run.set({ replicas: world.pick([5, 5, 7]) });
    nodes.all = Array.from({ length: 7 }, (_, i) => ({
      name: `node-${i}`,
      zone: world.pick(["a", "b", "c"]),
    }));
    nodes.quota = {};
  } else if (theme === "nodes") {
    const isFull = !world.oneIn(3);
    for (const node of nodes.all)
      Object.assign(
        node,
        { pool: "storage", zone: world.pick(["a", "b", "c"]) },
        isFull && { slots: node.slots ?? 1 },
      );
    const byAffinity = {
      affinity: { nodeAffinity: { requiredDuringSchedulingIgnoredDuringExecution: inPool } },
    };
    run.set({ template: world.oneIn(3) ? { nodeSelector: { pool: "storage" } } : byAffinity });
  } else if (theme === "admission") {
    const { replicas } = world.spec;
    admission.quota.memory = 256 * (replicas + world.pick([0, 0, 1]));
    admission.memoryScope = world.pick([
      undefined,
      "NotBestEffort",
      "PriorityClass",
      "CrossNamespacePodAffinity",
    ]);
    admission.defaultMib = world.pick([undefined, 128, 1_024]);
    run.set({ template: { resources: { requests: { memory: "256Mi" } } } });
  }
}

/** Changes the spec, which the user may take back later. */
type Change = (world: World, patch: object) => object;

export function constraintEventsOf(change: Change): Readonly<Record<string, (world: World) => unknown>> {
  const restart = (world: World) => change(world, { restartedAt: `at ${world.sim.nowMs}` });
  return {
    "user: relabels a node": (world) => {
      const pod = world.pick(world.sim.pods.all);
      const node = pod && world.sim.pods.nodes.nodeOf(pod);
      if (pod === undefined || node?.pool === undefined) return undefined;
      node.pool = "other";
      world.nodeChangedAtMs = world.sim.nowMs;
      if (world.oneIn(2)) world.sim.api.delete("etcdlikemembers", pod.metadata.name);
      return node.name;
    },
    "Kubernetes: gets Pending Pods": (world) => {
      world.sim.pods.nodes.pendingPods += world.pick([1, 3]);
    },
    "user: removes the memory request": (world) => change(world, { template: { resources: null } }),
    "user: moves the Pods into a quota's scope": (world) =>
      change(world, {
        template: world.oneIn(2)
          ? { priorityClassName: highPriority }
          : { affinity: { podAffinity: acrossNamespaces } },
      }),
    "Kubernetes: changes the LimitRange": (world) => {
      world.sim.pods.nodes.admission.defaultMib = world.pick([128, 256, 1_024]);
      return world.oneIn(2) && restart(world);
    },
    "Kubernetes: gets a webhook that raises requests": (world) => {
      const { admission } = world.sim.pods.nodes;
      if (admission.deniedText === undefined) admission.minimumMib = world.pick([300, 512]);
      return world.oneIn(2) && restart(world);
    },
    "Kubernetes: gets a webhook that denies the next Pods": (world) => {
      const { admission } = world.sim.pods.nodes;
      // A webhook without dry runs hides a quota's verdict too, so no member could be brought back from both.
      if (admission.minimumMib !== undefined || admission.deniedText !== undefined) return undefined;
      admission.deniedText = `at ${world.sim.nowMs}`;
      return restart(world);
    },
  };
}
