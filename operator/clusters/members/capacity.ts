// Reads the Nodes, ResourceQuotas and LimitRanges that decide where a member's Pod fits, and its zone. The operator may lack the permission for
// each of them, and a failed read must not stop a repair, so every failure means "unknown".

import { isStatus, type KubeClient } from "../../kube/client.ts";
import { kinds, type Resource, resourcePath } from "../../kube/objects.ts";
import { listObjects } from "../../kube/requests.ts";
import type * as k8s from "../../lib/manifests.ts";
import { peerServiceName } from "../../model/names.ts";
import type { Cluster, Member } from "../../model/objects.ts";
import type { NodeFact, Observation } from "../../model/observation.ts";

/** The maximum age of a Node's zone, and of its state while a member's Pod is unschedulable or may be stopped. */
const ageMsMax = { zone: 600_000, state: 5_000 };
const nodesMax = 5_000;

/** Reads Nodes by name. It keeps a few fields of those that have members, so its size does not depend on the number of Nodes. */
export class NodeReader {
  readonly #cache = new Map<
    string,
    { readonly atMs: number; readonly node: NodeFact | "Gone" | undefined }
  >();

  /** Returns the Nodes that the members are on, or were on last. */
  async read(client: KubeClient, { cluster, pods, nowMs }: Pick<Observation, "cluster" | "pods" | "nowMs">) {
    const { observedGeneration, replicas, updatedReplicas, operation } = cluster.status ?? {};
    const mayStopPods =
      observedGeneration !== cluster.metadata.generation ||
      updatedReplicas !== replicas ||
      operation !== undefined;
    const needsState = mayStopPods || pods.some((pod) => pod.unschedulable !== undefined);
    const limitMs = needsState ? ageMsMax.state : ageMsMax.zone;
    const names = new Set(
      [...pods, ...(cluster.status?.members ?? [])].flatMap(({ nodeName }) => nodeName ?? []),
    );
    const nodes = new Map<string, NodeFact | "Gone">();
    for (const name of names) {
      let entry = this.#cache.get(name);
      if (entry === undefined || Math.abs(nowMs - entry.atMs) >= limitMs) {
        entry = { atMs: nowMs, node: await readNode(client, name) };
        if (this.#cache.size >= nodesMax) this.#cache.clear();
        this.#cache.set(name, entry);
      }
      if (entry.node !== undefined) nodes.set(name, entry.node);
    }
    return nodes;
  }

  /** Makes the next read ask the API server for the Nodes of these Pods. */
  forget(pods: Observation["pods"]): void {
    for (const { nodeName = "" } of pods) this.#cache.delete(nodeName);
  }
}

async function readNode(client: KubeClient, name: string): Promise<NodeFact | "Gone" | undefined> {
  try {
    const { metadata, spec } = (await client.request({
      method: "GET",
      path: resourcePath(kinds.node, { name }),
    })) as k8s.StoredNode;
    const taints = spec?.taints?.filter(({ effect }) => effect !== "PreferNoSchedule") ?? [];
    return { name, isCordoned: spec?.unschedulable === true, labels: metadata.labels ?? {}, taints };
  } catch (error) {
    return isStatus(error, 404) ? "Gone" : undefined;
  }
}

/** Lists objects in the cluster's namespace. Resolves to undefined if the request fails. */
export function listIfAllowed<T>(
  client: KubeClient,
  resource: Resource,
  { metadata: { namespace } }: Cluster,
  selector = {},
) {
  return listObjects<T>(client, resource, { namespace, ...selector }).catch(() => undefined);
}

/** Whether any Pod in any namespace waits for a node. Resolves to undefined if the request fails. */
export function hasUnscheduledPods(client: KubeClient): Promise<boolean | undefined> {
  const query = { fieldSelector: "spec.nodeName=,status.phase=Pending", limit: "1" };
  return client.request({ method: "GET", path: resourcePath(kinds.pod, {}), query }).then(
    (list) => (list as { readonly items: readonly unknown[] }).items.length > 0,
    () => undefined,
  );
}

/** Returns the zones of the Pods by name, from the EndpointSlices of the peer Service, which needs no access to Nodes. */
export async function readZones(
  client: KubeClient,
  cluster: Cluster,
  members: readonly Member[],
): Promise<Observation["zones"]> {
  const { leadership, replicas } = cluster.spec;
  const isScalingIn = replicas > 0 && members.length > replicas;
  if ((leadership?.preferredZones ?? []).length === 0 && !isScalingIn) return {};
  const labelSelector = `kubernetes.io/service-name=${peerServiceName(cluster)}`;
  const slices = await listIfAllowed<k8s.StoredEndpointSlice>(client, kinds.endpointSlice, cluster, {
    labelSelector,
  });
  const endpoints = slices?.flatMap((slice) => slice.endpoints ?? []);
  return (
    endpoints &&
    Object.fromEntries(endpoints.map(({ zone = "", targetRef }) => [targetRef?.name ?? "", zone]))
  );
}
