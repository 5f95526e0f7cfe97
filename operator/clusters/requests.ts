// Idempotent writes to Kubernetes objects: repeating one, or sending it late, has no further effect.

import type { ClusterStatus } from "../api/cluster-status.ts";
import { annotations, labels } from "../api/group.ts";
import { isStatus, type KubeClient } from "../kube/client.ts";
import { type KubeObject, type Resource, resourcePath } from "../kube/objects.ts";
import { nameTaken, rejectionOf } from "../kube/rejection.ts";
import {
  createIfAbsent,
  deleteObject,
  ignoreStatuses,
  isApplied,
  listByName,
  mergePatch,
} from "../kube/requests.ts";
import { amountOf } from "../lib/quantity.ts";
import type { Members } from "../member/port.ts";
import type { Cluster } from "../model/objects.ts";
import { isOwnedBy } from "../model/owner.ts";
import type { Pvc } from "./state.ts";

/**
 * The result of an action. `warning` becomes an Event. `NotYet` means that the action must be retried later, and
 * `Unhealthy` that the cluster accepts no new member while a voter is down.
 */
export type Outcome =
  | {
      readonly kind: "Done";
      readonly warning?: { readonly reason: string; readonly message: string };
      readonly statusChange?: StatusChange;
    }
  | { readonly kind: "NotYet" | "Unhealthy"; readonly message: string };

/** The fields of the cluster's status to set. Undefined removes a field. */
type StatusChange = { readonly [Field in keyof ClusterStatus]?: ClusterStatus[Field] | undefined };

export const done: Outcome = { kind: "Done" };

export interface MemberPorts {
  readonly client: KubeClient;
  readonly members: Members;
}

/** Returns functions that address objects in the cluster's namespace by name. */
export function inNamespaceOf(client: KubeClient, { metadata: { namespace } }: Cluster) {
  const at = (resource: Resource, name: string) => resourcePath(resource, { namespace, name });
  const patchIfPresent = (resource: Resource, name: string, body: object) =>
    ignoreGone(patch(client, at(resource, name), body));
  return { namespace, at, patchIfPresent };
}

/** Creates the object. Throws a NameTaken error if another owner's object has the name. */
export async function create(
  client: KubeClient,
  resource: Resource,
  namespace: string,
  body: KubeObject,
  query: Readonly<Record<string, string>> = {},
): Promise<Outcome> {
  const isCreated = await createIfAbsent(client, resource, namespace, body, query).catch(
    async (error: unknown) => {
      // A quota is checked before the name, so it also rejects an object that exists but is not in the cache yet.
      if (
        rejectionOf(error)?.reason === "QuotaExceeded" &&
        (await findAndRelabel(client, resource, namespace, body))
      )
        return true;
      throw error;
    },
  );
  if (isCreated) return done;
  // The operator never reuses a name, so this is usually an earlier attempt whose response was lost.
  await findAndRelabel(client, resource, namespace, body);
  return done;
}

/**
 * Returns whether the object exists, with or without its labels, and restores missing labels. Throws a NameTaken error if another
 * owner's object has the name.
 */
export async function findAndRelabel(
  client: KubeClient,
  resource: Resource,
  namespace: string,
  wanted: KubeObject,
): Promise<boolean> {
  const { name, labels: labelSet } = wanted.metadata;
  const items = await listByName<KubeObject>(client, resource, { namespace, name });
  if (items.some((found) => !hasSameOwner(found, wanted))) throw nameTaken(resource.kind, name);
  if (items.some((found) => isUnlabelled(found, wanted))) {
    await patch(client, resourcePath(resource, { namespace, name }), { metadata: { labels: labelSet } });
  }
  return items.length > 0;
}

/** Whether the object lost its cluster label. Lists then miss it, and the operator would try to create it forever. */
export function isUnlabelled({ metadata: found }: KubeObject, { metadata: wanted }: KubeObject): boolean {
  return wanted.labels?.[labels.cluster] !== found.labels?.[labels.cluster];
}

function hasSameOwner(found: KubeObject, { metadata: wanted }: KubeObject): boolean {
  const owners = wanted.ownerReferences ?? [];
  if (owners.length > 0) return owners.every(({ uid }) => isOwnedBy(found, uid));
  const uidAnnotation = annotations.clusterUid;
  return found.metadata.annotations?.[uidAnnotation] === wanted.annotations?.[uidAnnotation];
}

export async function patch(client: KubeClient, path: string, body: unknown): Promise<Outcome> {
  await mergePatch(client, path, body);
  return done;
}

/** Merges fields into the status of an object. An object that is gone is skipped. */
export async function patchStatus(
  client: KubeClient,
  resource: Resource,
  { metadata }: KubeObject,
  status: object,
): Promise<void> {
  const path = resourcePath(resource, { ...metadata, subresource: "status" });
  await ignoreStatuses([404], mergePatch(client, path, { status }));
}

export async function remove(client: KubeClient, path: string, uid?: string): Promise<Outcome> {
  await deleteObject(client, path, uid);
  return done;
}

/** Treats the attempt as done if the object is gone or has been replaced by one with another UID. */
export async function ignoreGone(attempt: Promise<Outcome>): Promise<Outcome> {
  try {
    return await attempt;
  } catch (error) {
    if (isStatus(error, 404, 409)) return done;
    throw error;
  }
}

/**
 * Requests a new size. A rejection is recorded on the PVC, because retrying in every reconcile would block everything else. A
 * webhook that reverts the size counts as a rejection.
 */
export async function resize(
  client: KubeClient,
  path: string,
  size: string | number,
  nowMs: number,
): Promise<Outcome> {
  const annotated = (annotation: string | null) => ({
    annotations: { [annotations.resizeRejection]: annotation },
  });
  const recordRejection = (text: string) => {
    const rejection = { size: String(size), atMs: nowMs, message: text.slice(0, 1_024) };
    return patch(client, path, { metadata: annotated(JSON.stringify(rejection)) });
  };
  try {
    const body = { spec: { resources: { requests: { storage: size } } }, metadata: annotated(null) };
    const { spec } = (await mergePatch(client, path, body)) as Pvc;
    const { storage = size } = spec?.resources?.requests ?? {};
    if (amountOf(storage) === amountOf(size)) return done;
    return await recordRejection(`an admission webhook changed the requested size to ${storage}`);
  } catch (error) {
    if (!isStatus(error, 403, 422)) throw error;
    return recordRejection(error.message);
  }
}

/** For a write that carries a UID or a resourceVersion, which the API server rejects if the object is no longer that one. */
export async function retryIfReplaced(write: Promise<unknown>): Promise<Outcome> {
  return (await isApplied(write)) ? done : { kind: "NotYet", message: "the object was deleted or replaced" };
}
