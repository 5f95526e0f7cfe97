import type { KubeClient } from "../../kube/client.ts";
import { kinds } from "../../kube/objects.ts";
import { lastWarningOf } from "../../kube/warnings.ts";
import type { VolumeFact } from "../../model/observation.ts";
import { type ClusterState, volumeFactOf } from "../state.ts";

export async function volumesOf(
  client: KubeClient,
  state: ClusterState,
  namespace: string,
): Promise<readonly VolumeFact[]> {
  const pvcs = state.volumes.filter((pvc) => volumeFactOf(pvc).member !== undefined);
  return Promise.all(
    pvcs.map(async (pvc) => {
      const volume = volumeFactOf(pvc);
      if (volume.bound !== undefined || volume.isTerminating || volume.isLost) return volume;
      // The UID excludes the Events of an earlier PVC with the same name.
      const { name, uid = "" } = pvc.metadata;
      const message = await lastWarningOf(client, kinds.pvc, { namespace, name, uid });
      return message === undefined ? volume : { ...volume, problem: { reason: "VolumeNotBound", message } };
    }),
  );
}
