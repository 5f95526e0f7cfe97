// Finds the zones of a cluster's Pods. The EndpointSlices of its peer Service have them, so the operator needs no access to Nodes.

import type { KubeClient } from "../../kube/client.ts";
import { kinds, resourcePath } from "../../kube/objects.ts";
import type * as k8s from "../../lib/manifests.ts";
import { peerServiceName } from "../../model/names.ts";
import type { Cluster } from "../../model/objects.ts";
import type { Observation } from "../../model/observation.ts";

/** Resolves to undefined if the request fails, because that must not keep the operator from repairing members. */
export async function readZones(client: KubeClient, cluster: Cluster): Promise<Observation["zones"]> {
  if ((cluster.spec.leadership?.preferredZones ?? []).length === 0) return {};
  const list = await client
    .request({
      method: "GET",
      path: resourcePath(kinds.endpointSlice, { namespace: cluster.metadata.namespace }),
      query: { labelSelector: `kubernetes.io/service-name=${peerServiceName(cluster)}` },
    })
    .then(
      (found) => found as { readonly items: readonly k8s.StoredEndpointSlice[] },
      () => undefined,
    );
  const endpoints = list?.items.flatMap((slice) => slice.endpoints ?? []);
  return (
    endpoints &&
    Object.fromEntries(endpoints.map(({ zone = "", targetRef }) => [targetRef?.name ?? "", zone]))
  );
}
