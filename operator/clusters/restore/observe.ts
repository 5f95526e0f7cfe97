import type { KubeClient } from "../../kube/client.ts";
import { findBrokenReference } from "../../kube/references.ts";
import type { Observation } from "../../model/observation.ts";
import type { BrokenReference } from "../../model/references.ts";
import { referencesOf } from "../../render/artifact.ts";

/** Returns the missing Secret or PVC that keeps the first member from restoring its snapshot. */
export async function brokenReferenceOf(
  client: KubeClient,
  { cluster, members, pods }: Observation,
): Promise<BrokenReference | undefined> {
  const seed = members.find(({ metadata, spec }) => {
    const isStarted = pods.some(({ name }) => name === metadata.name);
    return spec.restoreFrom?.source !== undefined && spec.clusterId === undefined && !isStarted;
  });
  const { source, identitySecretRef } = seed?.spec.restoreFrom ?? {};
  if (source === undefined) return undefined;
  return findBrokenReference(client, cluster.metadata.namespace, referencesOf(source, identitySecretRef));
}
