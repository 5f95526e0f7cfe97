// The types of the Kubernetes objects that the operator creates and reads, derived from the models of client-node.
import type * as models from "@kubernetes/client-node";

/**
 * Converts a model to its read-only JSON form. The operator does not use client-node's serializer, so times are strings,
 * `_from` is spelled `from`, and a quantity may be a number.
 */
type Wire<T> = T extends Date
  ? string
  : T extends (infer Item)[]
    ? readonly Wire<Item>[]
    : T extends object
      ? {
          readonly [K in keyof T as K extends "_from" ? "from" : K]: K extends "requests" | "limits"
            ? Readonly<Record<string, string | number>>
            : Wire<T[K]>;
        }
      : T;

export type ObjectMeta = Wire<models.V1ObjectMeta> & { readonly name: string };

/** The models make every top-level field optional. A manifest needs its kind, its name and its spec, if the kind has one. */
type Manifest<T, Kind> = Wire<Omit<T, "metadata" | "status"> & Required<Pick<T, keyof T & "spec">>> & {
  readonly apiVersion: string;
  readonly kind: Kind;
  readonly metadata: ObjectMeta;
};

export type Pod = Manifest<models.V1Pod, "Pod">;
export type Service = Manifest<models.V1Service, "Service">;
export type PersistentVolumeClaim = Manifest<models.V1PersistentVolumeClaim, "PersistentVolumeClaim">;
export type Secret = Manifest<models.V1Secret, "Secret">;
export type Event = Manifest<models.CoreV1Event, "Event">;
export type Job = Manifest<models.V1Job, "Job">;
export type Deployment = Manifest<models.V1Deployment, "Deployment">;
export type PodDisruptionBudget = Manifest<models.V1PodDisruptionBudget, "PodDisruptionBudget">;
export type NetworkPolicy = Manifest<models.V1NetworkPolicy, "NetworkPolicy">;
export type EndpointSlice = Manifest<models.V1EndpointSlice, "EndpointSlice">;

/** The objects that the operator maintains with server-side apply. */
export type AppliedObject = Service | PodDisruptionBudget | NetworkPolicy | EndpointSlice;

export type PodSpec = Pod["spec"];
export type ServiceSpec = Service["spec"];
export type Affinity = Wire<models.V1Affinity>;
export type Container = Wire<models.V1Container>;
export type EnvVar = Wire<models.V1EnvVar>;
export type LabelSelector = Wire<models.V1LabelSelector>;
export type NetworkPolicyPeer = Wire<models.V1NetworkPolicyPeer>;
export type OwnerReference = Wire<models.V1OwnerReference>;
export type Toleration = Wire<models.V1Toleration>;
export type Volume = Wire<models.V1Volume>;
export type VolumeMount = Wire<models.V1VolumeMount>;

/** Makes a model's fields optional at every level, except the mandatory ones that identify a list item or its result. */
type Sparse<T> = T extends readonly (infer Item)[]
  ? readonly Sparse<Item>[]
  : string extends keyof T
    ? T
    : T extends object
      ? { readonly [K in keyof T as K extends KeptKey ? K : never]: Sparse<T[K]> } & {
          readonly [K in keyof T as K extends KeptKey ? never : K]?: Sparse<T[K]>;
        }
      : T;
type KeptKey = "name" | "type" | "status" | "exitCode";

/** An object that was read from the API server. Items of lists lack their kind. */
type Stored<T> = Sparse<Wire<Omit<T, "metadata">>> & { readonly metadata: ObjectMeta };

export type StoredPod = Stored<models.V1Pod>;
export type StoredPvc = Stored<models.V1PersistentVolumeClaim>;
export type StoredNode = Stored<models.V1Node>;
export type StoredQuota = Stored<models.V1ResourceQuota>;
export type StoredSecret = Stored<models.V1Secret>;
export type StoredEvent = Stored<models.CoreV1Event>;
export type StoredStatefulSet = Stored<models.V1StatefulSet>;
export type StoredLease = Stored<models.V1Lease>;
export type StoredJob = Stored<models.V1Job>;
export type StoredDeployment = Stored<models.V1Deployment>;
export type StoredEndpointSlice = Stored<models.V1EndpointSlice>;
export type ContainerStatus = Sparse<Wire<models.V1ContainerStatus>>;
export type PodCondition = Wire<models.V1PodCondition>;
