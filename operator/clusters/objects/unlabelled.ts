// Finds objects that the operator created but whose labels were removed. They are read by name, and only count if they still
// belong to this cluster.

import { annotations, labels } from "../../api/group.ts";
import type { KubeClient } from "../../kube/client.ts";
import { appliedResourceOf, type KubeObject, kinds } from "../../kube/objects.ts";
import { listByName } from "../../kube/requests.ts";
import type { Cluster, Member, User } from "../../model/objects.ts";
import type { ObjectFact, Observation, PodFact, VolumeFact } from "../../model/observation.ts";
import { isOwnedBy } from "../../model/owner.ts";
import type { Pod } from "../../model/pod-problems.ts";
import { objectRefsOf } from "../../render/objects.ts";
import { type ClusterState, objectFactOf, type Pvc, podFactOf, volumeFactOf } from "../state.ts";

/** Finds Pods that lost their labels, because the operator must see every member that it has to stop. */
export async function unlabelledPods(
  client: KubeClient,
  { pods }: ClusterState,
  members: readonly Member[],
): Promise<readonly PodFact[]> {
  const known = new Set(pods.map(nameOf));
  const missing = members.filter(({ metadata }) => !known.has(metadata.name));
  const found = await Promise.all(
    missing.map(async (member) => {
      const items = await listByName<Pod>(client, kinds.pod, member.metadata);
      return items.filter((pod) => hasLostLabel(pod, member));
    }),
  );
  return found.flat().map((pod) => ({ ...podFactOf(pod), isUnlabelled: true }));
}

/** Finds PVCs that lost their labels, so that a missing label does not get a member replaced. */
export async function unlabelledVolumes(
  client: KubeClient,
  { volumes }: ClusterState,
  members: readonly Member[],
): Promise<readonly VolumeFact[]> {
  const known = new Set(volumes.filter((one) => volumeFactOf(one).member !== undefined).map(nameOf));
  const missing = members.filter(({ spec }) => spec.clusterId !== undefined && !known.has(spec.volumeName));
  const found = await Promise.all(
    missing.map(async ({ metadata, spec }) => {
      const at = { ...metadata, name: spec.volumeName };
      const items = await listByName<Pvc>(client, kinds.pvc, at);
      const pvc = items.find((one) => one.metadata.annotations?.[annotations.clusterUid] !== undefined);
      if (pvc === undefined) return [];
      const { name: member } = metadata;
      return [{ ...volumeFactOf(pvc), member, slot: spec.slot, isUnlabelled: true as const }];
    }),
  );
  return found.flat();
}

/** Reads by name the Services and policies that label selectors did not find. They may have another owner. */
export async function unlabelledObjects(
  client: KubeClient,
  observation: Observation,
): Promise<Observation["objects"]> {
  const { cluster, objects } = observation;
  const found: Record<string, ObjectFact> = {};
  for (const { kind, name } of objectRefsOf(observation)) {
    if (objects[`${kind}/${name}`] !== undefined) continue;
    const resource = appliedResourceOf(kind);
    const [object] = await listByName<KubeObject>(client, resource, { ...cluster.metadata, name });
    if (object === undefined) continue;
    // EndpointSlices are never listed by label, so a slice that a previous cluster orphaned is recognized here.
    const { ownerReferences = [], labels: labelSet } = object.metadata;
    const isOrphaned =
      resource === kinds.endpointSlice &&
      ownerReferences.length === 0 &&
      labelSet?.[labels.cluster] === cluster.metadata.name;
    found[`${kind}/${name}`] = {
      ...objectFactOf({ ...object, kind }, cluster),
      ...(isOrphaned && { owner: "Ours" }),
    };
  }
  return found;
}

/** Whether the object has an owner reference to the given owner, but lacks the cluster label. */
export function hasLostLabel(object: KubeObject, owner: Cluster | Member | User): boolean {
  return isOwnedBy(object, owner.metadata.uid) && object.metadata.labels?.[labels.cluster] === undefined;
}

function nameOf({ metadata }: KubeObject): string {
  return metadata.name;
}
