// `etcdlike-operator remove-all` deletes all custom resources and waits until the operator has finalized them. The chart runs it
// before it deletes the CRDs and the operator, after which nothing would remove the finalizers.

import { archiveFinalizer, memberFinalizer, migrationFinalizer, snapshotFinalizer } from "./api/group.ts";
import { isStatus, type KubeClient } from "./kube/client.ts";
import { type KubeObject, kinds, type Resource, resourcePath } from "./kube/objects.ts";
import { deleteObject, isApplied, listObjects, mergePatch } from "./kube/requests.ts";
import { type Clock, pause } from "./lib/clock.ts";
import type { Logger } from "./lib/log.ts";

export interface RemoveAllPorts {
  readonly client: KubeClient;
  readonly clock: Clock;
  readonly log: Logger;
  /** Empty means all namespaces. */
  readonly namespaces: readonly string[];
}

interface DeletionPhase {
  readonly declared: readonly Resource[];
  readonly owned: readonly Resource[];
  /** If no object disappears for this long, the operator is presumed down and its finalizers are removed. */
  readonly timeoutMs: number;
}

/** The deletion order. Backups go first, while their clusters exist. Members are garbage-collected with their cluster. */
const phases: readonly DeletionPhase[] = [
  // A Job deletes each snapshot's file, and may have to pull its image first.
  { declared: [kinds.schedule, kinds.restore, kinds.defrag, kinds.snapshot], owned: [], timeoutMs: 180_000 },
  { declared: [kinds.cluster], owned: [kinds.member], timeoutMs: 60_000 },
];
const pollMs = 1_000;
const ownFinalizers: readonly string[] = [
  archiveFinalizer,
  memberFinalizer,
  migrationFinalizer,
  snapshotFinalizer,
];

interface Listed {
  readonly resource: Resource;
  readonly object: KubeObject;
}

/** Resolves when nothing is left, or when the signal is aborted. */
export async function removeAll(ports: RemoveAllPorts, signal: AbortSignal): Promise<void> {
  for (const { declared, owned, timeoutMs } of phases) {
    let count = Number.POSITIVE_INFINITY;
    let progressAtMs = ports.clock.nowMs();
    while (!signal.aborted) {
      const found = await findAll(ports, [...declared, ...owned]);
      if (found.length === 0) break;
      if (found.length < count) progressAtMs = ports.clock.nowMs();
      count = found.length;
      for (const { resource, object } of found) {
        const needsDelete = object.metadata.deletionTimestamp === undefined;
        if (needsDelete && declared.includes(resource)) await remove(ports, resource, object);
      }
      if (ports.clock.nowMs() - progressAtMs >= timeoutMs) {
        for (const one of found) await dropFinalizers(ports, one, "no operator has removed it");
        // Owned objects are garbage-collected whenever their owners are finally deleted.
        const left = found.filter(({ resource }) => declared.includes(resource));
        if (left.length > 0 && left.every(hasOnlyForeignFinalizers)) break;
      }
      await pause(ports.clock, pollMs, signal);
    }
  }
}

/** Whether the object's deletion is blocked only by other controllers' finalizers, which do not need this operator. */
function hasOnlyForeignFinalizers({ object: { metadata } }: Listed): boolean {
  const { deletionTimestamp, finalizers = [] } = metadata;
  const isOurs = finalizers.some((one) => ownFinalizers.includes(one));
  return deletionTimestamp !== undefined && finalizers.length > 0 && !isOurs;
}

async function findAll(
  { client, namespaces }: RemoveAllPorts,
  resources: readonly Resource[],
): Promise<readonly Listed[]> {
  const found: Listed[] = [];
  for (const namespace of namespaces.length === 0 ? [undefined] : namespaces) {
    for (const resource of resources) {
      try {
        const items = await listObjects(client, resource, { namespace });
        found.push(...items.map((object) => ({ resource, object })));
      } catch (error) {
        // 404: the CRD is gone with its objects. 403: a namespace in the scope is gone, and its RBAC role with it.
        const isGone = isStatus(error, 404) || (namespace !== undefined && isStatus(error, 403));
        if (!isGone) throw error;
      }
    }
  }
  return found;
}

async function remove(
  { client, log }: RemoveAllPorts,
  resource: Resource,
  object: KubeObject,
): Promise<void> {
  const { namespace, name, uid } = object.metadata;
  log.info("deleting", { kind: resource.kind, namespace, name });
  const path = resourcePath(resource, { namespace, name });
  await deleteObject(client, path, uid);
}

/** Removes the operator's finalizers from an object, without the work that they stand for. */
export async function dropFinalizers(
  { client, log }: Pick<RemoveAllPorts, "client" | "log">,
  { resource, object }: Listed,
  why: string,
): Promise<void> {
  const { namespace, name, uid, finalizers = [] } = object.metadata;
  const others = finalizers.filter((one) => !ownFinalizers.includes(one));
  if (others.length === finalizers.length) return;
  log.warn(`removing a finalizer because ${why}`, { kind: resource.kind, namespace, name });
  const path = resourcePath(resource, { namespace, name });
  const body = { metadata: { uid, finalizers: others } };
  await isApplied(mergePatch(client, path, body));
}
