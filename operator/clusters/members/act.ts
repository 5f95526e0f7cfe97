// Performs the actions on EtcdLikeMembers, their Pods and the member list.

import { never } from "../../../node/common/lib.ts";
import { annotations, apiVersion, labels, memberFinalizer, resources } from "../../api/group.ts";
import { type KubeObject, kinds } from "../../kube/objects.ts";
import { MemberError } from "../../member/port.ts";
import { definedOf } from "../../model/defined.ts";
import type { Member } from "../../model/objects.ts";
import type { Observation } from "../../model/observation.ts";
import { memberLabelsOf, ownerOf } from "../../model/owner.ts";
import type { Action } from "../base/action.ts";
import type { ActionOn } from "../base/action-table.ts";
import { endpointOf, quorumEndpoint } from "../endpoint.ts";
import { create, done, inNamespaceOf, type MemberPorts, type Outcome, patch, remove } from "../requests.ts";
import { createPod, dryRunPod, restorePod } from "./pods.ts";

export async function actOnMembers(
  ports: MemberPorts,
  observation: Observation,
  action: ActionOn<"members">,
): Promise<Outcome> {
  const { client } = ports;
  const { at, patchIfPresent, namespace } = inNamespaceOf(client, observation.cluster);
  switch (action.kind) {
    case "CreateMember":
      return create(client, kinds.member, namespace, memberObject(observation, action));
    case "UpdateMember": {
      const { initialCluster, clusterId, storageSize } = action;
      const storage = storageSize === undefined ? undefined : { size: storageSize };
      const spec = definedOf({ initialCluster, clusterId, storage });
      return patch(client, at(kinds.member, action.name), { spec });
    }
    case "DeleteMember": {
      const member = observation.members.find(({ metadata }) => metadata.name === action.name);
      // Other controllers' finalizers stay. Even if they keep the object, the operator treats it as deleted.
      const finalizers = member?.metadata.finalizers?.filter((one) => one !== memberFinalizer) ?? [];
      await patchIfPresent(kinds.member, action.name, { metadata: { finalizers } });
      return remove(client, at(kinds.member, action.name));
    }
    case "CreatePod":
      return createPod(client, observation, action);
    case "RestorePod":
      return restorePod(client, observation, action);
    case "UpdatePod": {
      const { role, clusterUid, initialCluster, initialClusterState } = action;
      const labelSet = definedOf({ [labels.role]: role, [labels.clusterUid]: clusterUid });
      const annotationSet = definedOf({
        [annotations.initialCluster]: initialCluster,
        [annotations.initialClusterState]: initialClusterState,
        ...action.liveSettings,
      });
      return patchIfPresent(kinds.pod, action.name, {
        metadata: {
          ...(Object.keys(labelSet).length === 0 ? {} : { labels: labelSet }),
          ...(Object.keys(annotationSet).length === 0 ? {} : { annotations: annotationSet }),
        },
      });
    }
    case "DeletePod":
      if (action.isReplaced === true)
        await dryRunPod(client, observation, action.successor ?? action.name, [action.name]);
      return remove(client, at(kinds.pod, action.name), action.uid);
    case "AddLearner":
      return requestChange(() => ports.members.addLearner(quorumEndpoint(observation), action.peerUrl));
    case "PromoteMember":
      return requestChange(() => ports.members.promote(quorumEndpoint(observation), action.id));
    case "RemoveMember":
      return requestChange(() => ports.members.remove(quorumEndpoint(observation, action.member), action.id));
    case "UpdatePeerUrl":
      return requestChange(() =>
        ports.members.updatePeerUrl(quorumEndpoint(observation), action.id, action.peerUrl),
      );
    case "MoveLeader":
      return requestChange(() => ports.members.moveLeader(endpointOf(observation, action.from), action.toId));
    case "DisarmCorrupt":
      await ports.members.disarm(quorumEndpoint(observation), action.id, "CORRUPT");
      return done;
    default:
      return never(action);
  }
}

function memberObject(
  { cluster }: Observation,
  { name, spec }: Action & { kind: "CreateMember" },
): Member & KubeObject {
  const { namespace } = cluster.metadata;
  const isFounder = spec.role === "Seed" && spec.clusterId === undefined;
  return {
    apiVersion,
    kind: resources.member.kind,
    metadata: {
      name,
      namespace,
      labels: memberLabelsOf(spec),
      ...(isFounder && { annotations: { [annotations.awaitsFirstPod]: "true" } }),
      finalizers: [memberFinalizer],
      ownerReferences: [ownerOf(cluster)],
    },
    spec,
  };
}

async function requestChange(call: () => Promise<void>): Promise<Outcome> {
  try {
    await call();
    return done;
  } catch (error) {
    if (!(error instanceof MemberError)) throw error;
    if (error.isDoneAlready) return done;
    if (error.isNotInSync) return { kind: "NotYet", message: error.text };
    if (error.isUnhealthyCluster) return { kind: "Unhealthy", message: error.text };
    throw error;
  }
}
