// Lets a PVC with a new UID bind to its old PersistentVolume, whose claimRef still names the old UID.

import { isTerminating, textAt } from "../../kubernetes/stored-object.ts";
import type { ObjectApi, ObjectRef } from "./api.ts";
import type { Pair } from "./pairs.ts";

/** "released" is a volume that still names the old PVC. */
export type VolumeState = "ready" | "released" | "gone" | "taken";

function refOf({ old }: Pair): ObjectRef {
  return {
    apiVersion: "v1",
    kind: "PersistentVolume",
    namespace: undefined,
    name: old?.summary?.volumeName ?? "",
  };
}

export async function volumeStateOf(pvc: Pair, api: ObjectApi): Promise<VolumeState> {
  return refOf(pvc).name === "" ? "ready" : stateOf(pvc, await api.get(refOf(pvc)));
}

function stateOf({ id, old, now }: Pair, volume: unknown): VolumeState {
  const claim = (field: string) => textAt(volume, "spec", "claimRef", field);
  if (volume === undefined) return "gone";
  if (claim("uid") === now?.summary?.uid) return "ready";
  if (claim("uid") === "")
    return claim("name") === "" || (claim("name") === id.name && claim("namespace") === id.namespace)
      ? "ready"
      : "taken";
  if (claim("name") !== id.name || claim("namespace") !== id.namespace) return "taken";
  // The provisioner may be deleting the storage right now.
  const isReclaimed = textAt(volume, "spec", "persistentVolumeReclaimPolicy") !== "Retain";
  if (isTerminating(volume) || (isReclaimed && textAt(volume, "status", "phase") !== "Bound")) return "gone";
  return claim("uid") === old?.summary?.uid || textAt(volume, "status", "phase") === "Released"
    ? "released"
    : "taken";
}

/** Removes the old UID from the claimRef. The volume stays reserved for a PVC with that name. */
export async function reserveVolume(pvc: Pair, api: ObjectApi): Promise<void> {
  if (refOf(pvc).name === "") return;
  await api.update(refOf(pvc), async (volume) => {
    if (volume === undefined || stateOf(pvc, volume) !== "released") return;
    const { resourceVersion } = volume.metadata;
    await api.patch(refOf(pvc), {
      metadata: { resourceVersion },
      spec: { claimRef: { uid: null, resourceVersion: null } },
    });
  });
}
