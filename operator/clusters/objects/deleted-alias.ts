// Recreates a deleted alias Service with the addresses that status.aliases has recorded.

import type { AliasStatus } from "../../api/cluster-status.ts";
import { isStatus } from "../../kube/client.ts";
import { type Clock, pause } from "../../lib/clock.ts";
import type * as k8s from "../../lib/manifests.ts";

const retriesMax = 6;
const retryMs = 250;

/** Creates the Service with as many of its old addresses as are free. `create` creates it with additional spec fields. */
export async function recreateAlias(
  clock: Clock,
  object: k8s.Service,
  before: AliasStatus,
  create: (spec?: k8s.ServiceSpec) => Promise<k8s.Service>,
): Promise<k8s.Service> {
  const specs = recreationSpecsOf(object, before);
  // The addresses of a deleted Service become free a moment after the Service is gone.
  const retries = specs.slice(0, 1).flatMap((best) => Array<k8s.ServiceSpec>(retriesMax).fill(best));
  for (const spec of [...retries, ...specs]) {
    try {
      return await create(spec);
    } catch (error) {
      if (!isStatus(error, 422)) throw error;
      await pause(clock, retryMs, new AbortController().signal);
    }
  }
  return create();
}

/**
 * Returns Service specs that restore a deleted alias's addresses, in order of preference. A load balancer is only
 * created if the cluster's spec asks for one, because the annotations and source ranges that restricted it are gone.
 */
function recreationSpecsOf(
  object: k8s.Service,
  { clusterIPs, nodePort }: AliasStatus,
): readonly k8s.ServiceSpec[] {
  const { type, clusterIP, ports = [] } = object.spec;
  if (clusterIP === "None" || clusterIPs[0] === "None") return [];
  const ipFamilyPolicy = clusterIPs.length > 1 ? "PreferDualStack" : "SingleStack";
  const address = { clusterIP: clusterIPs[0] ?? "", clusterIPs, ipFamilyPolicy };
  if (nodePort === undefined || type === "ClusterIP") return [address];
  const exposed = { type: "NodePort", ports: ports.map((one) => ({ ...one, nodePort })) };
  return [{ ...address, ...exposed }, { ...address, type: "NodePort" }, exposed, { type: "NodePort" }];
}

/** Returns the Event message that says which addresses the new Service has kept. */
export function recreationTextOf(object: k8s.Service, before: AliasStatus, { spec }: k8s.Service): string {
  const changeOf = (what: string, old: unknown, now: unknown = "none") => {
    if (old === undefined) return [];
    return [`${old}` === `${now}` ? `kept its ${what} ${old}` : `changed its ${what} from ${old} to ${now}`];
  };
  const isLost = before.type === "LoadBalancer" && object.spec.type === undefined;
  const changes = [
    ...changeOf("cluster IP", before.clusterIPs, spec.clusterIPs),
    ...changeOf("node port", before.nodePort, spec.ports?.[0]?.nodePort),
    ...(isLost
      ? ["lost its load balancer: set type and annotations in spec.services.aliases to get a new one"]
      : []),
  ];
  const text = `Service ${before.name} was deleted and has been recreated`;
  return before.clusterIPs[0] === "None" ? text : `${text}. It ${changes.join(", and ")}`;
}
