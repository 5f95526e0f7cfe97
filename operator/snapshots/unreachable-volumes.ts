// Finds the volumes of unreachable members, before a restore chooses the survivor.

import { labels } from "../api/group.ts";
import type { KubeClient } from "../kube/client.ts";
import { kinds } from "../kube/objects.ts";
import { listObjects } from "../kube/requests.ts";
import type { Cluster } from "../model/objects.ts";
import { isOwnedBy } from "../model/owner.ts";
import type { Stored } from "../model/stored.ts";
import type { UnreachableVolume } from "./decide/log-positions.ts";

export async function findUnreachableVolumes(
  client: KubeClient,
  { metadata, status }: Cluster,
): Promise<readonly UnreachableVolume[]> {
  const unreachable = (status?.members ?? []).filter(({ raftIndex }) => raftIndex === undefined);
  if (unreachable.length === 0) return [];
  const selector = { namespace: metadata.namespace, labelSelector: `${labels.cluster}=${metadata.name}` };
  const [members, pvcs] = await Promise.all([
    listObjects<Stored<typeof kinds.member>>(client, kinds.member, selector),
    listObjects<Stored<typeof kinds.pvc>>(client, kinds.pvc, selector),
  ]);
  const usable = new Set(pvcs.filter(isUsable).map((pvc) => pvc.metadata.name));
  return members
    .filter((member) => isOwnedBy(member, metadata.uid))
    .filter(
      ({ metadata: own, spec }) =>
        unreachable.some(({ name }) => name === own.name) && usable.has(spec.volumeName),
    )
    .map(({ metadata: own, spec }) => ({ member: own.name, volumeName: spec.volumeName }));
}

function isUsable({ metadata, status }: Stored<typeof kinds.pvc>): boolean {
  const isQuarantined = metadata.labels?.[labels.quarantined] === "true";
  return metadata.deletionTimestamp === undefined && !isQuarantined && status?.phase !== "Lost";
}
