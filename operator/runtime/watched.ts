// The cache type and the requeue delay that the cluster and snapshot controllers share.
import type { KubeObject, Resource } from "../kube/objects.ts";
import type { Reflector } from "./reflector.ts";

/** An object is requeued after this time if the caches of its namespace have not synced. */
export const unsyncedRetryMs = 2_000;

/** The cache of one kind. `namespace` is undefined if it covers all namespaces. */
export interface Watched {
  readonly resource: Resource;
  readonly namespace: string | undefined;
  readonly name: string;
  readonly reflector: Reflector<KubeObject>;
  all(): Iterable<KubeObject>;
}
