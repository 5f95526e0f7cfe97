// The finalizers of a cluster: one keeps its archiver running during a deletion, the other lets a migration be aborted first.
import { archiveFinalizer, migrationFinalizer } from "../api/group.ts";
import { ApiError } from "../kube/client.ts";
import { kinds, resourcePath } from "../kube/objects.ts";
import { blocksDeletion, migrationOf } from "../model/migration.ts";
import type { Cluster } from "../model/objects.ts";
import { ignoreGone, patch } from "./requests.ts";
import type { LastWritePorts } from "./restore/last-writes.ts";

const ownFinalizers: readonly string[] = [archiveFinalizer, migrationFinalizer];

export function hasOwnFinalizer(cluster: Cluster | undefined): cluster is Cluster {
  return cluster?.metadata.finalizers?.some((one) => ownFinalizers.includes(one)) === true;
}

function desiredFinalizersOf(cluster: Cluster): readonly string[] {
  const { spec, metadata } = cluster;
  if (metadata.deletionTimestamp !== undefined)
    return blocksDeletion(cluster) ? (metadata.finalizers ?? []) : [];
  return [
    ...(spec.backup?.continuous === undefined ? [] : [archiveFinalizer]),
    ...(migrationOf(cluster) === undefined ? [] : [migrationFinalizer]),
  ];
}

/**
 * Adds or removes the finalizers, and resolves to true if it has changed the cluster. A rejection, for example by an admission
 * policy, only causes a warning.
 */
export async function updateFinalizers(
  ports: Pick<LastWritePorts, "client" | "recordEvent">,
  cluster: Cluster,
  wanted = desiredFinalizersOf(cluster),
): Promise<boolean> {
  const { namespace, name, resourceVersion, deletionTimestamp, finalizers = [] } = cluster.metadata;
  const changed = ownFinalizers.filter((one) => wanted.includes(one) !== finalizers.includes(one));
  if (changed.length === 0) return false;
  const all = [
    ...finalizers.filter((one) => !ownFinalizers.includes(one)),
    ...ownFinalizers.filter((one) => wanted.includes(one)),
  ];
  const body = { metadata: { resourceVersion, finalizers: all } };
  try {
    await ignoreGone(patch(ports.client, resourcePath(kinds.cluster, { namespace, name }), body));
    return true;
  } catch (error) {
    if (!(error instanceof ApiError) || deletionTimestamp !== undefined) throw error;
    const message = `cannot update the finalizer ${changed.join(" and ")}: ${error.message}`;
    ports.recordEvent(cluster, { type: "Warning", reason: "FinalizerNotUpdated", message });
    return false;
  }
}
