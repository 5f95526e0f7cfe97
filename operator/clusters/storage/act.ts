// Performs the actions on PVCs, and those of a defragmentation.

import { never } from "../../../node/common/lib.ts";
import { annotations, instanceLabel, labels } from "../../api/group.ts";
import { kinds } from "../../kube/objects.ts";
import { canonical } from "../../lib/canonical.ts";
import type { Observation } from "../../model/observation.ts";
import { pvcOf, volumeOwnersOf } from "../../render/volume.ts";
import type { ActionOn } from "../base/action-table.ts";
import { quorumEndpoint } from "../endpoint.ts";
import {
  create,
  ignoreGone,
  inNamespaceOf,
  type MemberPorts,
  type Outcome,
  patch,
  remove,
  resize,
} from "../requests.ts";
import { defragment, defragObject, writeDefrag } from "./defragment.ts";

export async function actOnStorage(
  ports: MemberPorts,
  observation: Observation,
  action: ActionOn<"storage">,
): Promise<Outcome> {
  const { client } = ports;
  const { at, patchIfPresent, namespace } = inNamespaceOf(client, observation.cluster);
  switch (action.kind) {
    case "CreateVolume":
      return create(client, kinds.pvc, namespace, pvcOf(observation, action.member));
    case "ResizeVolume":
      return resize(client, at(kinds.pvc, action.name), action.size, observation.nowMs);
    case "UnlabelVolume":
      return patchIfPresent(kinds.pvc, action.name, { metadata: { labels: { [instanceLabel]: null } } });
    case "ClaimVolume":
      return patch(client, at(kinds.pvc, action.name), {
        metadata: {
          annotations: { [annotations.clusterUid]: observation.cluster.metadata.uid },
          ownerReferences: volumeOwnersOf(observation.cluster),
        },
      });
    case "LatchVolume":
      return patch(client, at(kinds.pvc, action.name), {
        metadata: {
          annotations: {
            [annotations.clusterId]: action.clusterId,
            [annotations.record]: canonical(action.record),
          },
          ownerReferences: volumeOwnersOf(observation.cluster),
        },
      });
    case "RecordOnVolume": {
      const body = { metadata: { annotations: { [annotations.record]: canonical(action.record) } } };
      return patchIfPresent(kinds.pvc, action.name, body);
    }
    case "RecordPod":
      return patchIfPresent(kinds.pvc, action.name, {
        metadata: { annotations: { [annotations.previousPod]: action.text } },
      });
    case "QuarantineVolume":
      // Without an owner, the PVC outlives the cluster. Its name and labels still identify the member.
      return patchIfPresent(kinds.pvc, action.name, {
        metadata: {
          labels: { [labels.quarantined]: "true" },
          annotations: { [annotations.quarantineReason]: action.reason },
          ownerReferences: [],
        },
      });
    case "DeleteVolume":
      return remove(client, at(kinds.pvc, action.name));
    case "CreateDefrag":
      return create(client, kinds.defrag, namespace, defragObject(observation, action));
    case "WriteDefrag":
      for (const id of action.disarm) {
        await ports.members.disarm(quorumEndpoint(observation), id, "NOSPACE");
      }
      return ignoreGone(writeDefrag(client, at(kinds.defrag, action.name), action.status));
    case "DeleteDefrag":
      return remove(client, at(kinds.defrag, action.name));
    case "Defragment":
      return defragment(ports, observation, action);
    default:
      return never(action);
  }
}
