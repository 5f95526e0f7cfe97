// Decides which clients may connect to a cluster's client port.

import type { ClientAccess } from "../api/cluster-spec.ts";
import type * as k8s from "../lib/manifests.ts";
import { clientPort } from "./names.ts";
import type { Observation } from "./observation.ts";
import { recordsOf } from "./volume-record.ts";

type Observed = Pick<Observation, "cluster" | "members" | "objects" | "volumes">;

/**
 * Returns which clients may connect. Without spec.access, a cluster is open to all clients if it predates that field,
 * was migrated from etcd, or has a Service for external clients. Otherwise it is only open to its namespace.
 */
export function clientAccessOf(observed: Observed): ClientAccess {
  const { spec, status } = observed.cluster;
  if (spec.access !== undefined) return spec.access;
  const isFormed = status?.clusterId !== undefined;
  const isLegacy = status?.accessFrom === undefined && (isFormed || wasOpenBeforeAdoption(observed));
  const { client, aliases = [] } = spec.services;
  const isExposed = [client, ...aliases].some(({ type = "ClusterIP" }) => type !== "ClusterIP");
  const isOpen = isLegacy || isExposed || spec.bootstrap?.migrateFrom !== undefined;
  return { from: isOpen ? "Anywhere" : "OwnNamespace" };
}

/** Whether a previous cluster with this name left members or PVCs behind that were open to all clients. */
export function wasOpenBeforeAdoption({ members, objects, volumes }: Observed): boolean {
  const [record] = recordsOf(volumes);
  if (record !== undefined) return record.isOpen;
  if (!members.some(({ spec }) => spec.clusterId !== undefined)) return false;
  return Object.entries(objects).some(
    ([key, { owner, content }]) =>
      owner === "Ours" && key.startsWith("NetworkPolicy/") && allowsAllClients(content.spec?.ingress),
  );
}

/** Whether a rule opens the client port to all sources. Operators before 0.4.0 wrote the port's name. */
function allowsAllClients(ingress: k8s.NetworkPolicy["spec"]["ingress"] = []): boolean {
  return ingress.some(
    ({ from = [], ports = [] }) =>
      from.length === 0 && ports.some(({ port }) => port === clientPort || port === "client"),
  );
}
