// Reads the Nodes, ResourceQuotas and LimitRanges that decide where a member's Pod fits. The operator may lack the permission for
// each of them, and a failed read must not stop a repair, so every failure means "unknown".

import { ApiError, isStatus, type KubeClient } from "../../kube/client.ts";
import type { Resource } from "../../kube/objects.ts";
import { kinds, resourcePath } from "../../kube/objects.ts";
import type * as k8s from "../../lib/manifests.ts";
import type { Cluster } from "../../model/objects.ts";
import type { NodeFact, Observation } from "../../model/observation.ts";

/** The maximum age of a Node's zone, and of its state while a member's Pod is unschedulable. */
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
    const limitMs = pods.some((pod) => pod.unschedulable !== undefined) ? ageMsMax.state : ageMsMax.zone;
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
}

async function readNode(client: KubeClient, name: string): Promise<NodeFact | "Gone" | undefined> {
  try {
    const { metadata, spec } = (await client.request({
      method: "GET",
      path: resourcePath(kinds.node, { name }),
    })) as k8s.StoredNode;
    const taints = spec?.taints?.filter(({ effect }) => effect !== "PreferNoSchedule") ?? [];
    return { isCordoned: spec?.unschedulable === true, labels: metadata.labels ?? {}, taints };
  } catch (error) {
    if (!(error instanceof ApiError)) throw error;
    return isStatus(error, 404) ? "Gone" : undefined;
  }
}

/** Lists the objects of a kind in the cluster's namespace. Resolves to undefined if the request fails. */
export async function listIfAllowed<T>(
  client: KubeClient,
  resource: Resource,
  { metadata: { namespace } }: Cluster,
): Promise<readonly T[] | undefined> {
  try {
    return (
      (await client.request({ method: "GET", path: resourcePath(resource, { namespace }) })) as {
        readonly items: readonly T[];
      }
    ).items;
  } catch (error) {
    if (!(error instanceof ApiError)) throw error;
    return undefined;
  }
}
