// Finds the copies of a cluster's binding Secrets in other namespaces, also after another writer has removed their metadata.

import { annotations, labels } from "../../api/group.ts";
import type { KubeClient } from "../../kube/client.ts";
import { kinds, resourcePath } from "../../kube/objects.ts";
import { readSecret } from "../../kube/references.ts";
import { ignoreStatuses } from "../../kube/requests.ts";
import { copyNameOf } from "../../model/bindings.ts";
import type { DisownedSecret } from "../../model/certificates.ts";
import type { Cluster, Member } from "../../model/objects.ts";
import { remove } from "../requests.ts";
import type { Secret } from "../tls/secrets.ts";

/**
 * `listed` are the copies that the cache has found by their label and annotation. Another Secret counts only if it has the UID
 * of a recorded copy, because the operator must not write credentials into a Secret that another team has created.
 */
export async function findCopies(
  client: KubeClient,
  { cluster, members }: { readonly cluster: Cluster; readonly members: readonly Member[] },
  listed: readonly Secret[],
): Promise<{ readonly secrets: readonly Secret[]; readonly disowned: readonly DisownedSecret[] }> {
  const listedUids = new Set(listed.map(({ metadata }) => metadata.uid));
  const recorded = recordedCopiesOf(cluster.status?.deliveries === undefined ? members : [cluster]);
  const missing = recorded.filter(({ uid }) => !listedUids.has(uid));
  const read = await Promise.all(
    missing.map(async ({ namespace, name, uid }) => {
      // Deleting a namespace also deletes the operator's RoleBinding in it.
      const secret = await ignoreStatuses<Secret | undefined>([403], readSecret(client, namespace, name));
      return secret !== undefined && secret.metadata.uid === uid ? [secret] : [];
    }),
  );
  const unlisted = read.flat();
  // A Secret that has its metadata was missing from a stale cache, and appears there soon.
  const disowned = unlisted
    .filter((secret) => !hasCopyMetadata(secret, cluster))
    .map(({ metadata: { namespace = "", name, resourceVersion = "" } }) => ({
      namespace,
      name,
      resourceVersion,
    }));
  return { secrets: [...listed, ...unlisted], disowned };
}

/**
 * Returns the copies that the statuses name. The members are still there when the cluster object is gone or new. Only a name with
 * the object's namespace counts, so that nobody who may write a status can point the operator at another team's Secret.
 */
function recordedCopiesOf(holders: readonly (Cluster | Member)[]) {
  const all = holders.flatMap((holder) =>
    (holder.status?.deliveries ?? []).filter(({ name }) => name.startsWith(copyNameOf(holder, ""))),
  );
  return [...new Map(all.map((copy) => [copy.uid, copy])).values()];
}

/** Deletes the copies of a cluster that is gone. */
export async function deleteCopies(
  client: KubeClient,
  listed: readonly Secret[],
  members: readonly Member[],
): Promise<void> {
  const labelled = listed.map(({ metadata: { namespace = "", name, uid = "" } }) => ({
    namespace,
    name,
    uid,
  }));
  // The members of a cluster that was deleted with --cascade=orphan stay, and their record would be read again and again.
  const recorded = recordedCopiesOf(
    members.filter(({ metadata }) => (metadata.ownerReferences ?? []).length > 0),
  );
  for (const { uid, ...ref } of new Map([...recorded, ...labelled].map((copy) => [copy.uid, copy])).values())
    await ignoreStatuses([403], remove(client, resourcePath(kinds.secret, ref), uid));
}

/** A copy has no owner, so it must not have the instance label, or Argo CD would prune it. */
export function copyMetadataOf({ metadata: { namespace, name, uid }, spec }: Cluster) {
  return {
    labels: { ...spec.objectLabels, [labels.cluster]: name },
    annotations: { [annotations.deliveredFrom]: namespace, [annotations.clusterUid]: uid },
  };
}

function hasCopyMetadata({ metadata }: Secret, { metadata: { namespace, name } }: Cluster): boolean {
  return (
    metadata.labels?.[labels.cluster] === name &&
    metadata.annotations?.[annotations.deliveredFrom] === namespace
  );
}
