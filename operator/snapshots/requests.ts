// Idempotent writes to Kubernetes objects for snapshots and restores.

import { annotations } from "../api/group.ts";
import { fieldManager, isStatus, type KubeClient, patchTypes } from "../kube/client.ts";
import {
  deleteOptionsOf,
  type KubeObject,
  kinds,
  listByName,
  type Resource,
  resourcePath,
} from "../kube/objects.ts";
import { nameTaken } from "../kube/rejection.ts";
import type * as k8s from "../lib/manifests.ts";
import { isOwnedBy } from "../model/owner.ts";
import type { Restore, Snapshot, StoredMeta } from "../model/snapshot-objects.ts";

/**
 * Writes the annotation etcdlike.io/origin, unless `text` is undefined, and returns the current object. A 403 under an
 * older RBAC role is ignored: the etcdlike.io/record annotation on the PVCs still keeps a restore from running twice.
 */
export async function withOrigin<T extends Snapshot | Restore>(
  client: KubeClient,
  resource: Resource,
  object: T,
  text: string | undefined,
): Promise<T> {
  const { namespace, name, resourceVersion, deletionTimestamp } = object.metadata;
  if (text === undefined || deletionTimestamp !== undefined) return object;
  const metadata = { resourceVersion, annotations: { [annotations.origin]: text } };
  const patched = patchMetadata(client, resourcePath(resource, { namespace, name }), metadata);
  return (await ignoreStatuses<T>([403, 404, 409], patched)) ?? object;
}

export async function list<T = KubeObject>(
  client: KubeClient,
  resource: Resource,
  { namespace, ...query }: { readonly namespace: string; readonly labelSelector?: string },
): Promise<readonly T[]> {
  const path = resourcePath(resource, { namespace });
  return ((await client.request({ method: "GET", path, query })) as { readonly items: readonly T[] }).items;
}

export function patchMetadata(client: KubeClient, path: string, metadata: object): Promise<unknown> {
  const body = { metadata };
  return client.request({
    method: "PATCH",
    path,
    query: { fieldManager },
    contentType: patchTypes.merge,
    body,
  });
}

/** Creates a Job for a snapshot, a restore or an archive. Rejects if another owner's Job has the name. */
export async function createJob(
  client: KubeClient,
  body: k8s.Job,
  { metadata: owner }: { readonly metadata: StoredMeta },
): Promise<void> {
  const { namespace } = owner;
  if (await create(client, kinds.job, namespace, body)) return;
  const { name } = body.metadata;
  const items = await listByName<KubeObject>(client, kinds.job, { namespace, name });
  // The Job may be ours, from an attempt whose response was lost.
  if (!items.every((job) => isOwnedBy(job, owner.uid))) throw nameTaken(kinds.job.kind, name, "object");
}

/** Returns false when the name is taken already. */
export async function create(
  client: KubeClient,
  resource: Resource,
  namespace: string,
  body: unknown,
): Promise<boolean> {
  const path = resourcePath(resource, { namespace });
  try {
    await client.request({ method: "POST", path, query: { fieldManager }, body });
    return true;
  } catch (error) {
    if (isStatus(error, 409)) return false;
    throw error;
  }
}

export async function remove(
  client: KubeClient,
  path: string,
  uid: string,
  options: { readonly gracePeriodSeconds?: number } = {},
): Promise<void> {
  const body = { ...options, ...deleteOptionsOf(uid) };
  await ignoreStatuses([404, 409], client.request({ method: "DELETE", path, body }));
}

/** Resolves to the response of a request, or to undefined if it fails with one of these status codes. */
export async function ignoreStatuses<T>(
  statuses: readonly number[],
  request: Promise<unknown>,
): Promise<T | undefined> {
  try {
    return (await request) as T;
  } catch (error) {
    if (isStatus(error, ...statuses)) return undefined;
    throw error;
  }
}
