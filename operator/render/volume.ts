import { must } from "../../node/common/lib.ts";
import { annotations, apiVersion, instanceLabel, labels, resources } from "../api/group.ts";
import type * as k8s from "../lib/manifests.ts";
import { amountOf } from "../lib/quantity.ts";
import type { Cluster } from "../model/objects.ts";
import type { Observation } from "../model/observation.ts";
import { podLabels } from "./pod.ts";

/** Renders a member's PVC. Until the cluster is formed it holds no data worth keeping, so the member owns it. */
export function pvcOf({ cluster, members }: Observation, name: string): k8s.PersistentVolumeClaim {
  const { metadata: of, spec } = must(
    members.find((one) => one.metadata.name === name),
    "a volume is made for a member that exists",
    { name },
  );
  const { metadata } = cluster;
  const uid = must(of.uid, "a stored object has a uid");
  const member = { apiVersion, kind: resources.member.kind, name, uid };
  return {
    apiVersion: "v1",
    kind: "PersistentVolumeClaim",
    metadata: {
      name: spec.volumeName,
      namespace: metadata.namespace,
      labels: volumeLabelsOf(cluster, { name, slot: spec.slot }),
      annotations: {
        [annotations.clusterUid]: metadata.uid,
        [annotations.clusterToken]: spec.clusterToken,
        [annotations.requestedBytes]: String(amountOf(spec.storage.size)),
        ...(spec.clusterId === undefined ? {} : { [annotations.clusterId]: spec.clusterId }),
      },
      ownerReferences: spec.clusterId === undefined ? [member] : volumeOwnersOf(cluster),
    },
    spec: {
      accessModes: [cluster.spec.storage.accessMode],
      resources: { requests: { storage: spec.storage.size } },
      ...(spec.storage.storageClassName === undefined
        ? {}
        : { storageClassName: spec.storage.storageClassName }),
    },
  };
}

/** PVCs can outlive their cluster without an owner, so they lack the instance label by which Argo CD would prune them. */
export function volumeLabelsOf(
  { metadata, spec }: Cluster,
  member: { readonly name: string; readonly slot: number },
): Labels {
  const { [instanceLabel]: _, ...others }: Labels = {
    ...spec.objectLabels,
    ...podLabels(metadata.name, member.name),
    [labels.slot]: String(member.slot),
  };
  return others;
}

type Labels = Readonly<Record<string, string>>;

/** Returns the owners of a PVC that holds cluster data. Only with reclaimPolicy Delete does the cluster own it. */
export function volumeOwnersOf({ metadata, spec }: Cluster): readonly k8s.OwnerReference[] {
  if (spec.storage.reclaimPolicy !== "Delete") return [];
  return [{ apiVersion, kind: resources.cluster.kind, name: metadata.name, uid: metadata.uid }];
}
