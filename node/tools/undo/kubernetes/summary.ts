// Reduces a stored Kubernetes object to what an undo needs to know, so that a whole namespace fits into memory.

import { createHash } from "node:crypto";
import type { LeaseId } from "../../../lib/ids.ts";
import type { KeyValue } from "../../../wire/rpc.ts";
import type { ObjectId } from "../../kubernetes/keys.ts";
import {
  encryptionKeyOf,
  fieldAt,
  isTerminating,
  listAt,
  objectOf,
  textAt,
} from "../../kubernetes/stored-object.ts";

export interface OwnerReference {
  readonly group: string;
  readonly kind: string;
  readonly name: string;
  readonly uid: string;
}

/** For a value that cannot be read, such as an encrypted one, the fields that come from the object are empty or false. */
export interface Summary {
  readonly id: ObjectId;
  readonly createRevision: number;
  readonly modRevision: number;
  readonly lease: LeaseId;
  readonly valueBytes: number;
  readonly isReadable: boolean;
  readonly encryptionKey: string | undefined;
  /** A hash of the stored value. */
  readonly valueHash: string;
  /** A hash of the object without its status, generation and managedFields, which controllers change all the time. */
  readonly intentHash: string;
  readonly uid: string;
  /** The version of the API group in which the object is stored. */
  readonly version: string;
  readonly owners: readonly OwnerReference[];
  readonly isTerminating: boolean;
  readonly hasFinalizers: boolean;
  /** True for a Pod or an EndpointSlice that Kubernetes itself creates from another object. */
  readonly isGenerated: boolean;
  /** True for a Service whose Endpoints object Kubernetes maintains. */
  readonly hasSelector: boolean;
  /** What a Service needs for itself, such as "cluster IP 10.96.0.7" and "node port 30080". */
  readonly addresses: readonly string[];
  /** The PersistentVolume of a PVC. */
  readonly volumeName: string;
  readonly isUnfinishedJob: boolean;
  /** The ordinals of a StatefulSet's Pods, `[start, end)`, and whether it deletes the PVCs of all others. */
  readonly ordinals:
    | { readonly start: number; readonly end: number; readonly deletesPvcs: boolean }
    | undefined;
}

/** The owners, as GROUP/KIND, that create a missing Pod again. The kubelet does so for the mirror Pods of a Node. */
const podCreators = [
  "/Node",
  "/ReplicationController",
  "apps/DaemonSet",
  "apps/ReplicaSet",
  "apps/StatefulSet",
  "batch/Job",
];
const sliceControllers = ["endpointslice-controller.k8s.io", "endpointslicemirroring-controller.k8s.io"];

export function summaryOf(id: ObjectId, { value, createRevision, modRevision, lease }: KeyValue): Summary {
  const object = objectOf(value);
  const metadata = fieldAt(object, "metadata");
  const isService = id.path === "services/specs";
  return {
    id,
    createRevision,
    modRevision,
    lease,
    valueBytes: value.length,
    isReadable: object !== undefined,
    encryptionKey: encryptionKeyOf(value),
    valueHash: hashOf(value),
    intentHash: hashOf(object === undefined ? value : intentOf(object)),
    uid: textAt(metadata, "uid"),
    version: textAt(object, "apiVersion").split("/").at(-1) ?? "",
    owners: listAt(metadata, "ownerReferences").map(ownerOf),
    isTerminating: isTerminating(object),
    hasFinalizers: listAt(metadata, "finalizers").length > 0,
    isGenerated: isGenerated(id, metadata),
    hasSelector: isService && fieldAt(object, "spec", "selector") !== undefined,
    addresses: isService ? addressesOf(fieldAt(object, "spec")) : [],
    volumeName: id.path === "persistentvolumeclaims" ? textAt(object, "spec", "volumeName") : "",
    isUnfinishedJob: id.path === "jobs" && object !== undefined && !hasFinished(object),
    ordinals: id.path === "statefulsets" ? ordinalsOf(fieldAt(object, "spec")) : undefined,
  };
}

function hashOf(data: Uint8Array | string): string {
  return createHash("sha256").update(data).digest("base64");
}

function intentOf(object: object): string {
  const metadata = {
    ...Object(fieldAt(object, "metadata")),
    managedFields: undefined,
    generation: undefined,
  };
  return JSON.stringify({ ...object, metadata, status: undefined });
}

function ownerOf(reference: unknown): OwnerReference {
  return {
    group: textAt(reference, "apiVersion").split("/").at(-2) ?? "",
    kind: textAt(reference, "kind"),
    name: textAt(reference, "name"),
    uid: textAt(reference, "uid"),
  };
}

function isGenerated({ path }: ObjectId, metadata: unknown): boolean {
  if (path === "endpointslices")
    return sliceControllers.includes(textAt(metadata, "labels", "endpointslice.kubernetes.io/managed-by"));
  if (path !== "pods") return false;
  const controller = listAt(metadata, "ownerReferences").find((one) => fieldAt(one, "controller") === true);
  const { group, kind } = ownerOf(controller);
  return podCreators.includes(`${group}/${kind}`);
}

function addressesOf(spec: unknown): readonly string[] {
  const ips = new Set([fieldAt(spec, "clusterIP"), ...listAt(spec, "clusterIPs")]);
  const ports = new Set([
    fieldAt(spec, "healthCheckNodePort"),
    ...listAt(spec, "ports").map((port) => fieldAt(port, "nodePort")),
  ]);
  return [
    ...[...ips].filter((ip) => ip && ip !== "None").map((ip) => `cluster IP ${ip}`),
    ...[...ports].filter(Boolean).map((port) => `node port ${port}`),
  ];
}

function ordinalsOf(spec: unknown): Summary["ordinals"] {
  const start = Number(fieldAt(spec, "ordinals", "start") ?? 0);
  const deletesPvcs = textAt(spec, "persistentVolumeClaimRetentionPolicy", "whenScaled") === "Delete";
  return { start, end: start + Number(fieldAt(spec, "replicas") ?? 1), deletesPvcs };
}

function hasFinished(job: object): boolean {
  return listAt(job, "status", "conditions").some(
    (one) => ["Complete", "Failed"].includes(textAt(one, "type")) && textAt(one, "status") === "True",
  );
}
