// Reduces a Kubernetes object to what the decisions of an undo need, so that a whole namespace fits into memory.

import { hash } from "node:crypto";
import { helmReleaseOf } from "../../kubernetes/helm.ts";
import type { ObjectId } from "../../kubernetes/keys.ts";
import { fieldAt, isTerminating, listAt, textAt } from "../../kubernetes/stored-object.ts";
import { isCustom, paths } from "./kinds.ts";

/** kube-apiserver records this name in the managedFields of what the undo writes. It stays until the object is finished. */
export const undoManager = "etcdlike-undo";

export interface OwnerReference {
  readonly apiVersion: string;
  readonly kind: string;
  readonly name: string;
  readonly uid: string;
  readonly controller?: boolean;
}

export interface Summary {
  readonly apiVersion: string;
  readonly kind: string;
  readonly uid: string;
  readonly owners: readonly OwnerReference[];
  readonly isTerminating: boolean;
  readonly finalizers: readonly string[];
  /** A hash of the object without its metadata and status, which controllers change all the time. */
  readonly contentHash: string;
  /** NAMESPACE/NAME of its Helm release. */
  readonly release: string | undefined;
  /** True if Kubernetes creates the object from others, or if it only records a run that has ended. */
  readonly isGenerated: boolean;
  /** True if a controller that saw it without its status would start its work again. */
  readonly needsStatus: boolean;
  /** True if an undo has written it, and has not put back its owners and managedFields yet. */
  readonly isUnfinished: boolean;
  /** True for the ServiceAccount that Kubernetes gives to a new namespace, until someone changes it. */
  readonly isDefaultAccount: boolean;
  /** True for a Service whose Endpoints object Kubernetes maintains. */
  readonly hasSelector: boolean;
  /** The PersistentVolume of a PVC. */
  readonly volumeName: string;
  /** For a StatefulSet, the names of its PVCs without the ordinal. */
  readonly claimPrefixes: readonly string[];
  /** For a StatefulSet that deletes the PVCs of all other ordinals, the range `[start, end)`. */
  readonly keptOrdinals: readonly [start: number, end: number] | undefined;
}

const sliceControllers = ["endpointslice-controller.k8s.io", "endpointslicemirroring-controller.k8s.io"];

export function summaryOf(id: ObjectId, object: object): Summary {
  const { apiVersion: _, kind: __, metadata, status, ...content } = Object(object);
  const owners = listAt(metadata, "ownerReferences") as readonly OwnerReference[];
  const hasStatus = Object.keys(status ?? {}).length > 0;
  const isSet = id.path === paths.statefulSet;
  return {
    apiVersion: textAt(object, "apiVersion"),
    kind: textAt(object, "kind"),
    uid: textAt(metadata, "uid"),
    owners,
    isTerminating: isTerminating(object),
    finalizers: listAt(metadata, "finalizers").map(String),
    contentHash: hash("sha256", JSON.stringify(content, withSortedKeys), "base64"),
    release: helmReleaseOf(id, object),
    isGenerated: isGenerated(id, object, owners),
    needsStatus: hasStatus && (isSet || isCustom(id.path) || (id.path === paths.job && hasFinished(object))),
    isUnfinished: isUnfinished(metadata),
    isDefaultAccount: isDefaultAccount(id, object),
    hasSelector: id.path === paths.service && fieldAt(object, "spec", "selector") !== undefined,
    volumeName: id.path === paths.pvc ? textAt(object, "spec", "volumeName") : "",
    claimPrefixes: (isSet ? listAt(object, "spec", "volumeClaimTemplates") : []).map(
      (template) => `${textAt(template, "metadata", "name")}-${id.name}-`,
    ),
    keptOrdinals: isSet ? keptOrdinalsOf(fieldAt(object, "spec")) : undefined,
  };
}

/** An object from the API has its fields in another order than a decoded one. */
function withSortedKeys(_: string, value: unknown): unknown {
  if (typeof value !== "object" || value === null || Array.isArray(value)) return value;
  return Object.fromEntries(Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1)));
}

/** An object without any content gets no managedFields. */
export function isUnfinished(metadata: unknown): boolean {
  const entries = listAt(metadata, "managedFields");
  return entries.length === 0 || entries.some((one) => textAt(one, "manager") === undoManager);
}

export function isDefaultAccount({ path, name }: ObjectId, object: unknown): boolean {
  if (path !== paths.serviceAccount || name !== "default") return false;
  const { apiVersion: _, kind: __, metadata, ...content } = Object(object);
  return Object.keys({ ...content, ...metadata?.labels, ...metadata?.annotations }).length === 0;
}

function isGenerated({ path, name }: ObjectId, object: object, owners: readonly OwnerReference[]): boolean {
  const labels = fieldAt(object, "metadata", "labels");
  if (path === paths.endpointSlice)
    return sliceControllers.includes(textAt(labels, "endpointslice.kubernetes.io/managed-by"));
  if (path === "configmaps") return name === "kube-root-ca.crt";
  const hasEnded = ["Succeeded", "Failed"].includes(textAt(object, "status", "phase"));
  return path === paths.pod && (hasEnded || owners.some(({ controller }) => controller === true));
}

function keptOrdinalsOf(spec: unknown): Summary["keptOrdinals"] {
  if (textAt(spec, "persistentVolumeClaimRetentionPolicy", "whenScaled") !== "Delete") return undefined;
  const start = Number(fieldAt(spec, "ordinals", "start") ?? 0);
  return [start, start + Number(fieldAt(spec, "replicas") ?? 1)];
}

function hasFinished(job: object): boolean {
  return listAt(job, "status", "conditions").some(
    (one) => ["Complete", "Failed"].includes(textAt(one, "type")) && textAt(one, "status") === "True",
  );
}
