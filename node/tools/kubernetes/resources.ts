// The resource types of Kubernetes: where kube-apiserver stores each of them, and the names that kubectl accepts for it.

import { fieldAt, listAt, objectOf, textAt } from "./stored-object.ts";

export interface Resource {
  /** The API group; empty for the core group. */
  readonly group: string;
  readonly plural: string;
  readonly kind: string;
  /** The singular name and the short names. */
  readonly aliases: readonly string[];
  /** Undefined for a custom resource whose CRD is encrypted. */
  readonly isNamespaced: boolean | undefined;
  /** The part of a key between the storage prefix and the namespace or name, such as "services/specs". */
  readonly path: string;
}

export const crdPath = "apiextensions.k8s.io/customresourcedefinitions";

/** For each group, the kinds with their short names after a colon. */
const namespacedKinds = {
  "":
    "ConfigMap:cm Endpoints:ep Event:ev LimitRange:limits PersistentVolumeClaim:pvc Pod:po PodTemplate " +
    "ReplicationController:rc ResourceQuota:quota Secret Service:svc ServiceAccount:sa",
  apps: "ControllerRevision DaemonSet:ds Deployment:deploy ReplicaSet:rs StatefulSet:sts",
  autoscaling: "HorizontalPodAutoscaler:hpa",
  batch: "CronJob:cj Job",
  "certificates.k8s.io": "PodCertificateRequest",
  "coordination.k8s.io": "Lease LeaseCandidate",
  "discovery.k8s.io": "EndpointSlice",
  "lifecycle.k8s.io": "Eviction EvictionRequest",
  "networking.k8s.io": "Ingress:ing NetworkPolicy:netpol",
  policy: "PodDisruptionBudget:pdb",
  "rbac.authorization.k8s.io": "Role RoleBinding",
  "resource.k8s.io": "ResourceClaim ResourceClaimTemplate",
  "scheduling.k8s.io": "CompositePodGroup PodGroup Workload",
  "storage.k8s.io": "CSIStorageCapacity",
};

const clusterScopedKinds = {
  "": "Namespace:ns Node:no PersistentVolume:pv",
  "admissionregistration.k8s.io":
    "MutatingAdmissionPolicy MutatingAdmissionPolicyBinding MutatingWebhookConfiguration " +
    "ValidatingAdmissionPolicy ValidatingAdmissionPolicyBinding ValidatingWebhookConfiguration",
  "apiextensions.k8s.io": "CustomResourceDefinition:crd:crds",
  "apiregistration.k8s.io": "APIService",
  "certificates.k8s.io": "CertificateSigningRequest:csr ClusterTrustBundle",
  "flowcontrol.apiserver.k8s.io": "FlowSchema PriorityLevelConfiguration",
  "internal.apiserver.k8s.io": "StorageVersion",
  "networking.k8s.io": "IPAddress:ip IngressClass ServiceCIDR",
  "node.k8s.io": "RuntimeClass",
  "rbac.authorization.k8s.io": "ClusterRole ClusterRoleBinding",
  "resource.k8s.io": "DeviceClass DeviceTaintRule ResourcePoolStatusRequest ResourceSlice",
  "scheduling.k8s.io": "PriorityClass:pc",
  "storage.k8s.io": "CSIDriver CSINode StorageClass:sc VolumeAttachment VolumeAttributesClass:vac",
  "storagemigration.k8s.io": "StorageVersionMigration",
};

/** The path of every other built-in kind is its plural. */
const specialPaths = new Map([
  ["APIService", "apiregistration.k8s.io/apiservices"],
  ["CustomResourceDefinition", crdPath],
  ["Endpoints", "services/endpoints"],
  ["Ingress", "ingress"],
  ["Node", "minions"],
  ["ReplicationController", "controllers"],
  ["Service", "services/specs"],
]);

export const builtInResources: readonly Resource[] = [
  ...resourcesOf(namespacedKinds, true),
  ...resourcesOf(clusterScopedKinds, false),
];

function resourcesOf(table: Readonly<Record<string, string>>, isNamespaced: boolean): readonly Resource[] {
  return Object.entries(table).flatMap(([group, entries]) =>
    entries.split(" ").map((entry) => {
      const [kind = "", ...aliases] = entry.split(":");
      const plural = pluralOf(kind.toLowerCase());
      return { group, plural, kind, aliases, isNamespaced, path: specialPaths.get(kind) ?? plural };
    }),
  );
}

function pluralOf(singular: string): string {
  if (singular === "endpoints") return singular;
  return singular.endsWith("s") ? `${singular}es` : `${singular.replace(/y$/, "ie")}s`;
}

/** Returns the resource that a stored CRD defines. The CRD's `name` is PLURAL.GROUP. */
export function resourceOfCrd(name: string, value: Uint8Array): Resource {
  const [plural = "", ...labels] = name.split(".");
  const group = labels.join(".");
  const spec = fieldAt(objectOf(value), "spec");
  const aliases = [fieldAt(spec, "names", "singular"), ...listAt(spec, "names", "shortNames")];
  return {
    group,
    plural,
    kind: textAt(spec, "names", "kind") || plural,
    aliases: aliases.filter((alias) => typeof alias === "string"),
    isNamespaced: spec === undefined ? undefined : textAt(spec, "scope") === "Namespaced",
    path: `${group}/${plural}`,
  };
}

/** Returns the name of the CRD of a custom resource's path, or undefined for the path of a built-in resource. */
export function crdNameOf(path: string): string | undefined {
  const [group = "", plural] = path.split("/");
  const isCustom = group.includes(".") && !builtInResources.some((one) => one.path === path);
  return isCustom ? `${plural}.${group}` : undefined;
}

/** Returns PLURAL.GROUP, which `resourceNamed` never finds ambiguous. */
export function qualifiedNameOf(path: string): string {
  const builtIn = builtInResources.find((one) => one.path === path);
  return builtIn === undefined ? (crdNameOf(path) ?? path) : `${builtIn.plural}.${builtIn.group || "core"}`;
}

/**
 * Returns the resource that `typed` names, as NAME, NAME.GROUP or NAME.VERSION.GROUP. The core group is "core" or empty.
 * Throws an Error with the choices if it names several.
 */
export function resourceNamed(typed: string, resources: readonly Resource[]): Resource | undefined {
  const [name = "", ...labels] = typed.toLowerCase().split(".");
  const groups = [labels.join(".")];
  if (/^v\d+((alpha|beta)\d+)?$/.test(labels[0] ?? "")) groups.push(labels.slice(1).join("."));
  const matches = resources.filter(
    ({ group, plural, kind, aliases }) =>
      [plural, kind.toLowerCase(), ...aliases].includes(name) &&
      (labels.length === 0 || groups.includes(group) || (group === "" && groups.includes("core"))),
  );
  if (matches.length <= 1) return matches[0];
  const choices = matches.map(({ plural, group }) => `${plural}.${group || "core"}`);
  throw new Error(`the kind "${typed}" is ambiguous: use one of ${choices.join(", ")}`);
}
