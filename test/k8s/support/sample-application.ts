// The manifests of a small application, for the tests that delete objects and put them back.

/** Go escapes the characters of these arguments in JSON, and JavaScript does not. */
const podTemplate = (app: string) => ({
  metadata: { labels: { app } },
  spec: { containers: [{ name: "main", image: "example.com/app", args: ["a && b > c"] }] },
});

/** Has two Pods. */
export function deployment(namespace: string, name: string, ownerReferences: readonly object[] = []): object {
  return {
    apiVersion: "apps/v1",
    kind: "Deployment",
    metadata: { namespace, name, ownerReferences },
    spec: {
      replicas: 2,
      selector: { matchLabels: { app: name } },
      template: podTemplate(name),
      // Without a kubelet no Pod becomes ready, so with the default a rolling update would never finish.
      strategy: { rollingUpdate: { maxUnavailable: "100%" } },
    },
  };
}

export function service(namespace: string, name: string, spec: object = {}): object {
  return {
    apiVersion: "v1",
    kind: "Service",
    metadata: { namespace, name },
    spec: { selector: { app: "web" }, ports: [{ port: 80 }], ...spec },
  };
}

const storage = { accessModes: ["ReadWriteOnce"], storageClassName: "" };

/** A PersistentVolume that is retained when its PVC is deleted. No kubelet ever mounts it. */
export function volume(name: string): object {
  return {
    apiVersion: "v1",
    kind: "PersistentVolume",
    metadata: { name },
    spec: {
      ...storage,
      capacity: { storage: "1Gi" },
      persistentVolumeReclaimPolicy: "Retain",
      csi: { driver: "example.com", volumeHandle: name },
    },
  };
}

export interface StatefulSetFields {
  readonly replicas?: number;
  /** The persistentVolumeClaimRetentionPolicy. */
  readonly policy: { readonly whenDeleted?: "Delete"; readonly whenScaled?: "Delete" };
  readonly ownerReferences?: readonly object[];
}

/** Is called "db", and has a PVC "data-db-N" for each Pod. */
export function statefulSet(
  namespace: string,
  { replicas = 1, policy, ownerReferences = [] }: StatefulSetFields,
): object {
  const claim = {
    metadata: { name: "data" },
    spec: { ...storage, resources: { requests: { storage: "2Gi" } } },
  };
  return {
    apiVersion: "apps/v1",
    kind: "StatefulSet",
    metadata: { namespace, name: "db", ownerReferences },
    spec: {
      replicas,
      serviceName: "db",
      podManagementPolicy: "Parallel",
      persistentVolumeClaimRetentionPolicy: policy,
      selector: { matchLabels: { app: "db" } },
      template: podTemplate("db"),
      volumeClaimTemplates: [claim],
    },
  };
}

export function job(namespace: string, name: string, ownerReferences: readonly object[] = []): object {
  const template = { spec: { ...podTemplate(name).spec, restartPolicy: "Never" } };
  return {
    apiVersion: "batch/v1",
    kind: "Job",
    metadata: { namespace, name, ownerReferences },
    spec: { template },
  };
}

/** `metadata` needs a namespace and a name. */
export function objectOf(
  kind: "Secret" | "ConfigMap" | "Database" | "Widget" | "Pod",
  metadata: object,
  fields: object = {},
): object {
  const apiVersion = kind === "Database" || kind === "Widget" ? "example.com/v1" : "v1";
  return { apiVersion, kind, metadata, ...(kind === "Pod" && { spec: podTemplate("pod").spec }), ...fields };
}

export function crdOf(kind: string, scope: "Namespaced" | "Cluster", { hasStatus = false } = {}): object {
  const plural = `${kind.toLowerCase()}s`;
  const additionalPrinterColumns = [{ name: "Size", type: "integer", jsonPath: ".spec.size" }];
  const schema = { openAPIV3Schema: { type: "object", "x-kubernetes-preserve-unknown-fields": true } };
  return {
    apiVersion: "apiextensions.k8s.io/v1",
    kind: "CustomResourceDefinition",
    metadata: { name: `${plural}.example.com` },
    spec: {
      group: "example.com",
      scope,
      names: { kind, plural, shortNames: [plural.slice(0, 3)] },
      versions: [
        {
          name: "v1",
          served: true,
          storage: true,
          schema,
          additionalPrinterColumns,
          ...(hasStatus && { subresources: { status: {} } }),
        },
      ],
    },
  };
}

/** Has three Pods, and needs the CRD of the kind Widget. */
export function application(
  namespace: string,
  { volumeName }: { readonly volumeName: string },
): readonly object[] {
  const object = (apiVersion: string, kind: string, name: string, fields: object = {}) => ({
    apiVersion,
    kind,
    metadata: { namespace, name },
    ...fields,
  });
  return [
    deployment(namespace, "web"),
    service(namespace, "web"),
    object("apps/v1", "StatefulSet", "db", {
      spec: { serviceName: "db", selector: { matchLabels: { app: "db" } }, template: podTemplate("db") },
    }),
    object("v1", "PersistentVolumeClaim", "data", {
      spec: { ...storage, volumeName, resources: { requests: { storage: "1Gi" } } },
    }),
    object("networking.k8s.io/v1", "Ingress", "web", {
      spec: { defaultBackend: { service: { name: "web", port: { number: 80 } } } },
    }),
    object("rbac.authorization.k8s.io/v1", "Role", "reader"),
    object("v1", "ConfigMap", "settings", { data: { color: "green" } }),
    object("example.com/v1", "Widget", "one", { spec: { size: 1 } }),
  ];
}
