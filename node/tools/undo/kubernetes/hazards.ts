// Finds the old objects that would make Kubernetes destroy or hide data that exists now.

import { keyOfObject } from "../../kubernetes/keys.ts";
import { crdPath } from "../../kubernetes/resources.ts";
import { fieldAt, isTerminating, listAt, objectOf, textAt } from "../../kubernetes/stored-object.ts";
import type { KeySource } from "../key-source.ts";
import { objectsBelow } from "./find-objects.ts";
import type { Pairs, PresentInput } from "./selection.ts";
import type { Summary } from "./summary.ts";

interface Cluster {
  readonly root: string;
  readonly present: KeySource;
}

/** An object at the target and now. A version is undefined if it does not exist, or cannot be decoded. */
interface Versions {
  readonly old: object | undefined;
  readonly now: object | undefined;
}

/** The names of the Pods and PVCs in a namespace. */
interface Workloads {
  readonly pods: ReadonlySet<string>;
  readonly pvcs: readonly string[];
}

const pvcPath = "persistentvolumeclaims";

/** Returns why each of these objects must not be written, by `nameOf`. */
export async function readHazards(
  pairs: Pairs,
  root: string,
  { file, present }: PresentInput,
): Promise<ReadonlyMap<string, string>> {
  const cluster = { root, present };
  const hazards = new Map<string, string>();
  // The selected objects are all in one namespace.
  let workloads: Workloads | undefined;
  for (const [name, { id, old, now, position }] of pairs) {
    if (old === undefined || position === undefined) continue;
    const versions = async (): Promise<Versions> => {
      const kv = await present.get(keyOfObject(root, id));
      return { old: objectOf(file.stepAt(position).kv.value), now: kv && objectOf(kv.value) };
    };
    let hazard: string | undefined;
    if (id.path === "persistentvolumes") hazard = await volumeHazardOf(await versions(), cluster);
    else if (id.path === crdPath && now !== undefined) hazard = crdHazardOf(await versions());
    else if (id.path === "statefulsets" && (!old.isReadable || old.ordinals?.deletesPvcs)) {
      workloads ??= await workloadsIn(id.namespace ?? "", cluster);
      hazard = scalingHazardOf(old, workloads, { exists: now !== undefined });
    }
    if (hazard !== undefined) hazards.set(name, hazard);
  }
  return hazards;
}

/** Kubernetes reclaims a PersistentVolume as soon as it does not find the PVC that the volume names. */
async function volumeHazardOf({ old, now }: Versions, cluster: Cluster): Promise<string | undefined> {
  if (old === undefined) return "it cannot be decoded, and its reclaim policy could delete its data";
  const [claim, current] = [claimOf(old), claimOf(now)];
  if (current !== undefined && current.uid !== claim?.uid)
    return `it was bound to the PVC ${current.namespace}/${current.name} after the target, and may hold its data`;
  if (claim === undefined || textAt(old, "spec", "persistentVolumeReclaimPolicy") === "Retain")
    return undefined;
  const state = await stateOf(claim, cluster);
  const subject = `its PVC ${claim.namespace}/${claim.name}`;
  if (state === "unknown")
    return `${subject} cannot be decoded, and the reclaim policy could delete the data`;
  if (state === "gone")
    return `${subject} is gone, so Kubernetes would delete the data: put back the PVC first`;
  return undefined;
}

type Claim = Readonly<Record<"namespace" | "name" | "uid", string>>;

function claimOf(volume: object | undefined): Claim | undefined {
  const reference = fieldAt(volume, "spec", "claimRef");
  const uid = textAt(reference, "uid");
  if (uid === "") return undefined;
  return { namespace: textAt(reference, "namespace"), name: textAt(reference, "name"), uid };
}

async function stateOf(
  { namespace, name, uid }: Claim,
  { root, present }: Cluster,
): Promise<"present" | "gone" | "unknown"> {
  const kv = await present.get(keyOfObject(root, { path: pvcPath, namespace, name }));
  if (kv === undefined) return "gone";
  const pvc = objectOf(kv.value);
  if (pvc === undefined) return "unknown";
  return textAt(pvc, "metadata", "uid") === uid && !isTerminating(pvc) ? "present" : "gone";
}

/** kube-apiserver fails every list of a resource if one object is stored in a version that the CRD does not have. */
function crdHazardOf({ old, now }: Versions): string | undefined {
  if (old === undefined || now === undefined)
    return "it cannot be decoded, and may lack a version in which objects are stored";
  const known = listAt(old, "status", "storedVersions");
  const missing = listAt(now, "status", "storedVersions").filter((version) => !known.includes(version));
  if (missing.length === 0) return undefined;
  return `objects may be stored as ${missing.join(", ")}, which was not a stored version at the target`;
}

/** A StatefulSet adopts the Pods that have its name, whoever has created them, and then removes those that it does not need. */
function scalingHazardOf(
  { id, ordinals, isReadable }: Summary,
  { pods, pvcs }: Workloads,
  { exists }: { readonly exists: boolean },
): string | undefined {
  for (const pvc of pvcs) {
    const ordinal = Number(/-(\d+)$/.exec(pvc)?.[1]);
    const pod = `${id.name}-${ordinal}`;
    if (!pvc.endsWith(`-${pod}`) || !pods.has(pod)) continue;
    if (!isReadable || ordinals === undefined) return `it cannot be decoded, and could delete the PVC ${pvc}`;
    if (ordinal < ordinals.start || ordinal >= ordinals.end)
      return `it had fewer Pods, and would delete the PVC ${pvc}: ${exists ? "scale it with kubectl" : `delete the Pod ${pod}`} first`;
  }
  return undefined;
}

async function workloadsIn(namespace: string, { root, present }: Cluster): Promise<Workloads> {
  const namesOf = async (path: string) => {
    const names: string[] = [];
    for await (const { id } of objectsBelow(present, { root, path: `${path}/${namespace}` }))
      names.push(id.name);
    return names;
  };
  return { pods: new Set(await namesOf("pods")), pvcs: await namesOf(pvcPath) };
}
