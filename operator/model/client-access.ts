// Decides who may connect to a cluster's client port.

import type { ClientAccess } from "../api/cluster-spec.ts";
import type * as k8s from "../lib/manifests.ts";
import type { Observation } from "./observation.ts";
import { recordsOf } from "./volume-record.ts";

type Observed = Pick<Observation, "cluster" | "members" | "objects" | "volumes">;

/**
 * Clusters made by operators that knew no limit stay open until their spec says something else: their clients may be
 * anywhere. So do those that took over an etcd cluster, and those with a Service that is meant for clients outside.
 */
export function clientAccessOf(observed: Observed): ClientAccess {
  const { spec, status } = observed.cluster;
  if (spec.access !== undefined) return spec.access;
  const isFormed = status?.clusterId !== undefined;
  const isOlder = status?.accessFrom === undefined && (isFormed || wasOpenBeforeAdoption(observed));
  const { client, aliases = [] } = spec.services;
  const isExposed = [client, ...aliases].some(({ type = "ClusterIP" }) => type !== "ClusterIP");
  const isOpen = isOlder || isExposed || spec.bootstrap?.migrateFrom !== undefined;
  return { from: isOpen ? "Anywhere" : "OwnNamespace" };
}

/** Whether a cluster of this name left members or volumes behind that everybody could connect to. */
export function wasOpenBeforeAdoption({ members, objects, volumes }: Observed): boolean {
  const [record] = recordsOf(volumes);
  if (record !== undefined) return record.isOpen;
  if (!members.some(({ spec }) => spec.clusterId !== undefined)) return false;
  return Object.entries(objects).some(
    ([key, { owner, content }]) =>
      owner === "Ours" && key.startsWith("NetworkPolicy/") && allowsAllClients(content.spec?.ingress),
  );
}

/** To the clients' port. */
function allowsAllClients(ingress: k8s.NetworkPolicy["spec"]["ingress"] = []): boolean {
  return ingress.some(
    ({ from = [], ports = [] }) => from.length === 0 && ports.some(({ port }) => port === "client"),
  );
}
