// The kinds that an undo treats differently from others, by the paths of their keys.

import { crdNameOf, crdPath } from "../../kubernetes/resources.ts";

export const paths = {
  crd: crdPath,
  endpoints: "services/endpoints",
  endpointSlice: "endpointslices",
  job: "jobs",
  namespace: "namespaces",
  node: "minions",
  pod: "pods",
  pvc: "persistentvolumeclaims",
  secret: "secrets",
  service: "services/specs",
  serviceAccount: "serviceaccounts",
  statefulSet: "statefulsets",
  volume: "persistentvolumes",
} as const;

/** These record a moment, and are never read. kube-apiserver creates and deletes the IPAddresses of Services. */
export const transientPaths = ["events", "leases", "masterleases", "ipaddresses", "ranges"];

export function isCustom(path: string): boolean {
  return crdNameOf(path) !== undefined;
}

/** A controller replaces a missing object of these kinds with one that has other content: a new password, or an empty volume. */
export function holdsData(path: string): boolean {
  return path === paths.secret || path === paths.pvc;
}

/** An object is created after everything that it may need or would replace. "" stands for all other built-in kinds. */
const creationOrder: readonly (readonly string[])[] = [
  [paths.crd, paths.namespace],
  [paths.serviceAccount, paths.volume, "roles", "clusterroles", "priorityclasses", "storageclasses"],
  [
    paths.secret,
    "configmaps",
    paths.pvc,
    "rolebindings",
    "clusterrolebindings",
    "networkpolicies",
    paths.service,
  ],
  ["limitranges", "controllerrevisions"],
  [""],
  ["custom"],
  // The old objects may exceed a quota, or fail a webhook whose server does not run yet.
  ["resourcequotas", "mutatingwebhookconfigurations", "validatingwebhookconfigurations"],
];

export function creationRankOf(path: string): number {
  const rankOf = (name: string) => creationOrder.findIndex((names) => names.includes(name));
  return rankOf(path) >= 0 ? rankOf(path) : rankOf(isCustom(path) ? "custom" : "");
}
