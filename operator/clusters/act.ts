// Performs the action of a decision. An action that an earlier attempt completed, but whose response was lost, counts as done.

import {
  annotations,
  apiVersion,
  instanceLabel,
  labels,
  memberFinalizer,
  operatorUser,
  resources,
} from "../api/group.ts";
import { appliedKinds, type KubeObject, kinds, type Resource, resourcePath } from "../kube/objects.ts";
import { must, never } from "../lib/assert.ts";
import { canonical } from "../lib/canonical.ts";
import { type Endpoint, MemberError, type Members } from "../member/port.ts";
import { type AuthChange, passwordKeyOf, rootUser } from "../model/accounts.ts";
import { definedOf } from "../model/defined.ts";
import type { Member } from "../model/objects.ts";
import type { Observation } from "../model/observation.ts";
import { memberLabelsOf, ownerOf } from "../model/owner.ts";
import { copyNameOf } from "../model/secret-copies.ts";
import { pvcOf, volumeOwnersOf } from "../render/volume.ts";
import { deleteBinding, writeBinding } from "./accounts/bindings.ts";
import { createPasswordSecret } from "./accounts/passwords.ts";
import { type Action, isCertificateAction } from "./decide/action.ts";
import { endpointOf } from "./endpoint.ts";
import { updateFinalizers } from "./finalizers.ts";
import { createPod, dryRunPod } from "./members/pods.ts";
import { actOnMigration } from "./migration/act.ts";
import { writeCopy } from "./migration/secret-copies.ts";
import { applyObject, createObject, deleteAlias } from "./objects/act.ts";
import { create, done, ignoreGone, type Outcome, patch, remove, resize } from "./requests.ts";
import { type LastWritePorts, stopMembers } from "./restore/last-writes.ts";
import { defragment, defragObject, writeDefrag } from "./storage/defragment.ts";
import { actOnCertificates, type CertificatePorts } from "./tls/act.ts";

export interface ActPorts extends CertificatePorts, LastWritePorts {
  /** Returns a random password. */
  readonly generatePassword: () => string;
}

export async function perform(ports: ActPorts, observation: Observation, action: Action): Promise<Outcome> {
  if (isCertificateAction(action)) {
    const isDone = await actOnCertificates(ports, observation, action);
    return isDone ? done : { kind: "NotYet", message: "the Secret has changed" };
  }
  const { client } = ports;
  const { namespace } = observation.cluster.metadata;
  const at = (resource: Resource, name: string) => resourcePath(resource, { namespace, name });
  const patchIfPresent = (resource: Resource, name: string, body: object) =>
    ignoreGone(patch(client, at(resource, name), body));
  switch (action.kind) {
    case "CreateObject":
      return createObject(ports, observation, action.object);
    case "ApplyObject":
      return applyObject(client, observation, action.object, action.uid);
    case "DeleteAlias":
      return deleteAlias(client, observation, action);
    case "TakeOverService":
    case "ScaleStatefulSet":
    case "CreateCheckPod":
    case "CreateSnapshot":
      return actOnMigration(client, observation, action);
    case "ReleaseCluster":
      await updateFinalizers(ports, observation.cluster, []);
      return done;
    case "OwnObject": {
      const { name, uid, owner = ownerOf(observation.cluster) } = action.object;
      // The patch carries the UID, so it fails if the object has been replaced.
      return patchIfPresent(resourceOf(action.object), name, { metadata: { uid, ownerReferences: [owner] } });
    }
    case "LabelObject": {
      const { object, labels: labelSet } = action;
      return patchIfPresent(resourceOf(object), object.name, { metadata: { labels: labelSet } });
    }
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
      return ignoreGone(remove(client, at(kinds.member, action.name)));
    }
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
          annotations: { [annotations.clusterId]: action.clusterId },
          ownerReferences: volumeOwnersOf(observation.cluster),
        },
      });
    case "RecordOnVolume": {
      const body = { metadata: { annotations: { [annotations.record]: canonical(action.record) } } };
      return patchIfPresent(kinds.pvc, action.name, body);
    }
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
      return ignoreGone(remove(client, at(kinds.pvc, action.name)));
    case "CreatePod":
      return createPod(client, observation, action.member, action.initialClusterState);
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
      if (action.isReplaced === true) await dryRunPod(client, observation, action.name, [action.name]);
      return ignoreGone(remove(client, at(kinds.pod, action.name), action.uid));
    case "DeletePods": {
      const { member } = must(observation.cluster.status?.operation, "only a restore stops all members");
      await dryRunPod(
        client,
        observation,
        member,
        action.pods.map(({ name }) => name),
        "new",
      );
      await stopMembers(ports, observation, action.pods);
      return done;
    }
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
    case "CreateDefrag":
      return create(client, kinds.defrag, namespace, defragObject(observation, action));
    case "WriteDefrag":
      for (const id of action.disarm) {
        await ports.members.disarm(quorumEndpoint(observation), id, "NOSPACE");
      }
      return ignoreGone(writeDefrag(client, at(kinds.defrag, action.name), action.status));
    case "DeleteDefrag":
      return ignoreGone(remove(client, at(kinds.defrag, action.name)));
    case "Defragment":
      return defragment(ports, observation, action);
    case "DisarmCorrupt":
      await ports.members.disarm(quorumEndpoint(observation), action.id, "CORRUPT");
      return done;
    case "MakePassword":
      return createPasswordSecret(client, observation.cluster, action.ref, ports.generatePassword());
    case "CopySecret": {
      const { cluster, outdatedCopies = [] } = observation;
      const copy = outdatedCopies.find(({ purpose }) => copyNameOf(cluster, purpose) === action.name);
      return writeCopy(client, cluster, must(copy, "a Secret that is copied was read"));
    }
    case "KeepPassword":
      return patchIfPresent(kinds.secret, action.name, {
        metadata: {
          resourceVersion: action.resourceVersion,
          labels: { [instanceLabel]: null },
          ownerReferences: [],
        },
      });
    case "WriteBinding":
      return writeBinding(client, observation, action.ref);
    case "DeleteBinding":
      return deleteBinding(client, action.ref, action.uid);
    case "ChangeAccounts":
      await changeAccounts(ports.members, observation, action.changes);
      return done;
    default:
      return never(action);
  }
}

function resourceOf({ kind }: { readonly kind: string }): Resource {
  const created = [kinds.member, kinds.pod, kinds.pvc, kinds.secret, ...appliedKinds];
  return must(
    created.find((one) => one.kind === kind),
    "objects of this kind are made for clusters",
    { kind },
  );
}

/** Applies auth changes, continuing past failures. Enable is skipped if a change to root or the operator's user failed. */
async function changeAccounts(
  members: Members,
  observation: Observation,
  changes: readonly AuthChange[],
): Promise<void> {
  const at = quorumEndpoint(observation);
  let rejection: MemberError | undefined;
  let hasAdminUsers = true;
  for (const change of changes) {
    if (change.kind === "Enable" && !hasAdminUsers) continue;
    try {
      await members.changeAuth(at, change, passwordFor(observation, change));
    } catch (error) {
      if (!(error instanceof MemberError)) throw error;
      rejection ??= error;
      hasAdminUsers &&= !("user" in change && (change.user === rootUser || change.user === operatorUser));
    }
  }
  if (rejection !== undefined) throw rejection;
}

function passwordFor({ passwords }: Observation, change: AuthChange): string | undefined {
  if (!("secret" in change) || change.secret === undefined) return undefined;
  const { user, secret } = change;
  const fact = passwords.get(passwordKeyOf({ user, secret }));
  return must(fact, "a password is only set from a Secret that was read", { user, secret }).password;
}

function memberObject(
  { cluster }: Observation,
  { name, spec }: Action & { kind: "CreateMember" },
): Member & KubeObject {
  const { namespace } = cluster.metadata;
  return {
    apiVersion,
    kind: resources.member.kind,
    metadata: {
      name,
      namespace,
      labels: memberLabelsOf(spec),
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

/** Returns the endpoint of a member that has quorum, preferably the leader. It skips the member named `except`. */
function quorumEndpoint(observation: Observation, except?: string): Endpoint {
  const participating = Object.entries(observation.probes)
    .map(([name, probe]) => ({ name, probe }))
    .filter(({ name, probe }) => probe.hasResponded && probe.isParticipating && name !== except)
    .toSorted((a, b) => leaderRank(b.probe) - leaderRank(a.probe));
  const best = must(participating[0], "a change of members is decided with a quorum in reach");
  return endpointOf(observation, best.name);
}

function leaderRank(probe: Observation["probes"][string] | undefined): number {
  return probe?.hasResponded === true && probe.leaderId === probe.memberId ? 1 : 0;
}
