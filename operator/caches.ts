// Creates the caches of every namespace in scope. A change to a cached object enqueues the cluster that it belongs to.

import { labels } from "./api/group.ts";
import { AuthCaches } from "./auth-caches.ts";
import { accountKinds } from "./clusters/crds.ts";
import { clusterKeyOf, isFoundByLabel, ownedKinds } from "./clusters/readers.ts";
import type { KubeClient } from "./kube/client.ts";
import { type KubeObject, kinds, type Resource, resourcePath } from "./kube/objects.ts";
import type { Logger } from "./lib/log.ts";
import { realClock as clock } from "./lib/real-clock.ts";
import { objectsOf } from "./model/stored.ts";
import { Reflector } from "./runtime/reflector.ts";
import type { Watched } from "./runtime/watched.ts";
import type { WorkQueue } from "./runtime/work-queue.ts";
import { type NamespaceCaches, Scope } from "./scope.ts";
import { SnapshotController } from "./snapshots/controller.ts";

interface Ports {
  readonly client: KubeClient;
  readonly queue: WorkQueue;
  readonly log: Logger;
}

export interface Caches {
  readonly scope: Scope;
  /** The controller of backups. It has its own queue, and its caches are part of the scope. */
  readonly snapshots: SnapshotController;
}

/** An empty list of namespaces means all. Nothing is read until the scope runs. */
export function createCaches(ports: Ports, namespaces: readonly string[]): Caches {
  const { client, log } = ports;
  const snapshots: SnapshotController = new SnapshotController({
    client,
    namespaces,
    clock,
    random: Math.random,
    log,
    clusters: () => objectsOf(scope.accessible, kinds.cluster),
    mayReconcile: (namespace) => scope.mayReconcile(namespace),
  });
  const cachesIn = (namespace: string | undefined): NamespaceCaches => {
    const cachesFor = (resources: readonly Resource[]) =>
      resources.map((resource) => createCache(ports, namespace, resource, snapshots));
    const snapshotCaches = snapshots.watched.filter((one) => one.namespace === namespace);
    const paths = accountKinds.map((kind) => resourcePath(kind, { namespace }));
    return {
      namespace,
      watched: [...cachesFor([kinds.cluster, ...ownedKinds, kinds.defrag]), ...snapshotCaches],
      accounts: new AuthCaches({ client, clock, log, paths, createCaches: () => cachesFor(accountKinds) }),
      self: namespace === undefined ? undefined : namespaceCacheOf(client, log, namespace),
    };
  };
  const scope: Scope = new Scope((namespaces.length === 0 ? [undefined] : namespaces).map(cachesIn));
  return { scope, snapshots };
}

function createCache(
  { client, queue, log }: Ports,
  namespace: string | undefined,
  resource: Resource,
  snapshots: SnapshotController,
): Watched {
  const reflector = new Reflector<KubeObject>({
    client,
    path: resourcePath(resource, { namespace }),
    ...(isFoundByLabel(resource) ? { labelSelector: labels.cluster } : {}),
    clock,
    random: Math.random,
    log,
    onChange: ({ before, now }) => {
      const object = now ?? before;
      const key = object === undefined ? undefined : clusterKeyOf(resource, object);
      if (key !== undefined) queue.add(key);
      const isNewSpec =
        before?.metadata.generation !== now?.metadata.generation ||
        before?.metadata.uid !== now?.metadata.uid;
      if (object === undefined || resource.kind !== kinds.cluster.kind) return;
      if (isNewSpec) snapshots.onClusterChanged(object);
      snapshots.onClusterStatus(before, now);
    },
  });
  return {
    resource,
    namespace,
    name: `${resource.plural}${namespace === undefined ? "" : ` in ${namespace}`}`,
    reflector,
    all: () => reflector.all(),
  };
}

/** The field selector lets an RBAC rule with resourceNames allow the watch. */
function namespaceCacheOf(client: KubeClient, log: Logger, name: string): Reflector<KubeObject> {
  const selected = { path: resourcePath(kinds.namespace), fieldSelector: `metadata.name=${name}` };
  return new Reflector({ client, log, ...selected, clock, random: Math.random, onChange() {} });
}
