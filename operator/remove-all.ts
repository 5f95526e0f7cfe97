// `etcdlike-operator remove-all`: deletes everything that is declared, and waits until the operator has let it go. The
// chart runs it before it deletes the definitions and the operator itself, after which nobody would take finalizers off.
import { archiveFinalizer, memberFinalizer, migrationFinalizer, snapshotFinalizer } from "./api/group.ts";
import { isGoneOrReplaced, isStatus, type KubeClient, patchTypes } from "./kube/client.ts";
import { deleteOptionsOf, type KubeObject, kinds, type Resource, resourcePath } from "./kube/objects.ts";
import { type Clock, pause } from "./lib/clock.ts";
import type { Logger } from "./lib/log.ts";

export interface RemoveAllPorts {
  readonly client: KubeClient;
  readonly clock: Clock;
  readonly log: Logger;
  /** All of them when empty. */
  readonly namespaces: readonly string[];
}

interface Round {
  readonly declared: readonly Resource[];
  readonly owned: readonly Resource[];
  /** Without any object gone for so long, no operator works on them. */
  readonly timeoutMs: number;
}

/** Snapshots go while their clusters are there, and after the schedules that make more. Members go with their cluster. */
const rounds: readonly Round[] = [
  // A Job deletes the file of a snapshot, and its image may have to be fetched.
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

interface Found {
  readonly resource: Resource;
  readonly object: KubeObject;
}

/** Resolves when nothing is left, or when the signal is aborted. */
export async function removeAll(ports: RemoveAllPorts, signal: AbortSignal): Promise<void> {
  for (const { declared, owned, timeoutMs } of rounds) {
    let count = Number.POSITIVE_INFINITY;
    let movedAtMs = ports.clock.nowMs();
    while (!signal.aborted) {
      const found = await findAll(ports, [...declared, ...owned]);
      if (found.length === 0) break;
      if (found.length < count) movedAtMs = ports.clock.nowMs();
      count = found.length;
      for (const { resource, object } of found) {
        const isLeft = object.metadata.deletionTimestamp === undefined;
        if (isLeft && declared.includes(resource)) await remove(ports, resource, object);
      }
      if (ports.clock.nowMs() - movedAtMs >= timeoutMs) {
        for (const one of found) await release(ports, one);
        // What was made for them goes with them, whenever that is.
        const left = found.filter(({ resource }) => declared.includes(resource));
        if (left.length > 0 && left.every(isHeldByOthers)) break;
      }
      await pause(ports.clock, pollMs, signal);
    }
  }
}

/** Whoever put these finalizers there takes them off, with or without this release. */
function isHeldByOthers({ object: { metadata } }: Found): boolean {
  const { deletionTimestamp, finalizers = [] } = metadata;
  const isOurs = finalizers.some((one) => ownFinalizers.includes(one));
  return deletionTimestamp !== undefined && finalizers.length > 0 && !isOurs;
}

async function findAll(
  { client, namespaces }: RemoveAllPorts,
  resources: readonly Resource[],
): Promise<readonly Found[]> {
  const found: Found[] = [];
  for (const namespace of namespaces.length === 0 ? [undefined] : namespaces) {
    for (const resource of resources) {
      try {
        const path = resourcePath(resource, { namespace });
        const { items } = (await client.request({ method: "GET", path })) as { items: KubeObject[] };
        found.push(...items.map((object) => ({ resource, object })));
      } catch (error) {
        // Its CRD is gone, and its objects with it. So is a namespace of the scope, whose role has gone with it.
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
  await ignoreGoneOrReplaced(() => client.request({ method: "DELETE", path, body: deleteOptionsOf(uid) }));
}

async function release({ client, log }: RemoveAllPorts, { resource, object }: Found): Promise<void> {
  const { namespace, name, uid, finalizers = [] } = object.metadata;
  const others = finalizers.filter((one) => !ownFinalizers.includes(one));
  if (others.length === finalizers.length) return;
  log.warn("removing a finalizer because no operator has removed it", {
    kind: resource.kind,
    namespace,
    name,
  });
  const path = resourcePath(resource, { namespace, name });
  const body = { metadata: { uid, finalizers: others } };
  await ignoreGoneOrReplaced(() =>
    client.request({ method: "PATCH", path, contentType: patchTypes.merge, body }),
  );
}

/** Ignores an object that is gone or was created again: the next list shows it. */
async function ignoreGoneOrReplaced(request: () => Promise<unknown>): Promise<void> {
  try {
    await request();
  } catch (error) {
    if (!isGoneOrReplaced(error)) throw error;
  }
}
