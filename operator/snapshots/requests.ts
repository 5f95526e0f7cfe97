// Idempotent writes to Kubernetes objects for snapshots and restores.

import { annotations } from "../api/group.ts";
import type { KubeClient } from "../kube/client.ts";
import { type KubeObject, kinds, type Resource, resourcePath } from "../kube/objects.ts";
import { nameTaken } from "../kube/rejection.ts";
import { createIfAbsent, ignoreStatuses, listByName, mergePatch } from "../kube/requests.ts";
import type * as k8s from "../lib/manifests.ts";
import { isOwnedBy } from "../model/owner.ts";
import type { Restore, Snapshot, StoredMeta } from "../model/snapshot-objects.ts";

/** Writes the annotation etcdlike.io/origin, unless `text` is undefined, and returns the current object. */
export async function withOrigin<T extends Snapshot | Restore>(
  client: KubeClient,
  resource: Resource,
  object: T,
  text: string | undefined,
): Promise<T> {
  const { namespace, name, resourceVersion, deletionTimestamp } = object.metadata;
  if (text === undefined || deletionTimestamp !== undefined) return object;
  const metadata = { resourceVersion, annotations: { [annotations.origin]: text } };
  const patched = mergePatch(client, resourcePath(resource, { namespace, name }), { metadata });
  return (await ignoreStatuses<T>([404, 409], patched)) ?? object;
}

/** Creates a Job for a snapshot, a restore or an archive. Rejects if another owner's Job has the name. */
export async function createJob(
  client: KubeClient,
  body: k8s.Job,
  { metadata: owner }: { readonly metadata: StoredMeta },
): Promise<void> {
  const { namespace } = owner;
  if (await createIfAbsent(client, kinds.job, namespace, body)) return;
  const { name } = body.metadata;
  const items = await listByName<KubeObject>(client, kinds.job, { namespace, name });
  // The Job may be ours, from an attempt whose response was lost.
  if (!items.every((job) => isOwnedBy(job, owner.uid))) throw nameTaken(kinds.job.kind, name, "object");
}
