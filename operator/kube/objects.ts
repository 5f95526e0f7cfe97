// Kubernetes objects as plain data, with the parts that the operator reads or writes.

import { must } from "../../node/common/lib.ts";
import type { ObjectMeta, OwnerReference } from "../lib/manifests.ts";

export type { ObjectMeta, OwnerReference };

export interface KubeObject {
  readonly apiVersion?: string;
  readonly kind?: string;
  readonly metadata: ObjectMeta;
}

/** Identifies a kind of object in the Kubernetes API. */
export interface Resource {
  readonly apiVersion: string;
  readonly kind: string;
  readonly plural: string;
}

/** Returns the path of one object, of all objects in a namespace, or of all objects of the kind. */
export function resourcePath(
  resource: Resource,
  at: { readonly namespace?: string | undefined; readonly name?: string; readonly subresource?: string } = {},
): string {
  const root = resource.apiVersion.includes("/")
    ? `/apis/${resource.apiVersion}`
    : `/api/${resource.apiVersion}`;
  const parts = [root];
  if (at.namespace !== undefined) parts.push("namespaces", encodeURIComponent(at.namespace));
  parts.push(resource.plural);
  if (at.name !== undefined) parts.push(encodeURIComponent(at.name));
  if (at.subresource !== undefined) parts.push(at.subresource);
  return parts.join("/");
}

export const kinds = {
  pod: { apiVersion: "v1", kind: "Pod", plural: "pods" },
  pvc: { apiVersion: "v1", kind: "PersistentVolumeClaim", plural: "persistentvolumeclaims" },
  secret: { apiVersion: "v1", kind: "Secret", plural: "secrets" },
  service: { apiVersion: "v1", kind: "Service", plural: "services" },
  namespace: { apiVersion: "v1", kind: "Namespace", plural: "namespaces" },
  node: { apiVersion: "v1", kind: "Node", plural: "nodes" },
  quota: { apiVersion: "v1", kind: "ResourceQuota", plural: "resourcequotas" },
  limitRange: { apiVersion: "v1", kind: "LimitRange", plural: "limitranges" },
  event: { apiVersion: "v1", kind: "Event", plural: "events" },
  disruptionBudget: { apiVersion: "policy/v1", kind: "PodDisruptionBudget", plural: "poddisruptionbudgets" },
  networkPolicy: { apiVersion: "networking.k8s.io/v1", kind: "NetworkPolicy", plural: "networkpolicies" },
  endpointSlice: { apiVersion: "discovery.k8s.io/v1", kind: "EndpointSlice", plural: "endpointslices" },
  deployment: { apiVersion: "apps/v1", kind: "Deployment", plural: "deployments" },
  statefulSet: { apiVersion: "apps/v1", kind: "StatefulSet", plural: "statefulsets" },
  lease: { apiVersion: "coordination.k8s.io/v1", kind: "Lease", plural: "leases" },
  cluster: { apiVersion: "etcdlike.io/v1alpha1", kind: "EtcdLikeCluster", plural: "etcdlikeclusters" },
  member: { apiVersion: "etcdlike.io/v1alpha1", kind: "EtcdLikeMember", plural: "etcdlikemembers" },
  snapshot: { apiVersion: "etcdlike.io/v1alpha1", kind: "EtcdLikeSnapshot", plural: "etcdlikesnapshots" },
  schedule: {
    apiVersion: "etcdlike.io/v1alpha1",
    kind: "EtcdLikeSnapshotSchedule",
    plural: "etcdlikesnapshotschedules",
  },
  restore: { apiVersion: "etcdlike.io/v1alpha1", kind: "EtcdLikeRestore", plural: "etcdlikerestores" },
  job: { apiVersion: "batch/v1", kind: "Job", plural: "jobs" },
  defrag: { apiVersion: "etcdlike.io/v1alpha1", kind: "EtcdLikeDefrag", plural: "etcdlikedefrags" },
  user: { apiVersion: "etcdlike.io/v1alpha1", kind: "EtcdLikeUser", plural: "etcdlikeusers" },
  role: { apiVersion: "etcdlike.io/v1alpha1", kind: "EtcdLikeRole", plural: "etcdlikeroles" },
  definition: {
    apiVersion: "apiextensions.k8s.io/v1",
    kind: "CustomResourceDefinition",
    plural: "customresourcedefinitions",
  },
} as const satisfies Record<string, Resource>;

/** The kinds that the operator maintains for a cluster with server-side apply. */
export const appliedKinds = [kinds.service, kinds.disruptionBudget, kinds.networkPolicy] as const;

/** Looks up a kind that the operator writes with server-side apply, including EndpointSlice, which is not watched. */
export function appliedResourceOf(kind: string | undefined): Resource {
  const found = [...appliedKinds, kinds.endpointSlice].find((one) => one.kind === kind);
  return must(found, "objects of this kind are applied", { kind });
}
