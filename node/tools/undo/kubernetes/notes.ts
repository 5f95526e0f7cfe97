// Writes the lines of the preview that say what an undo of Kubernetes objects does not bring back.

import { keyOfObject, type Selector } from "../../kubernetes/keys.ts";
import { crdPath } from "../../kubernetes/resources.ts";
import { isTerminating, objectOf, textAt } from "../../kubernetes/stored-object.ts";
import type { KeySource } from "../key-source.ts";
import { type Decided, writesOld } from "./decision.ts";
import { mayBeRecreated } from "./spare.ts";
import type { Summary } from "./summary.ts";

export async function notesOf(
  { selector, pairs, decisions }: Decided,
  present: KeySource,
): Promise<readonly string[]> {
  const written: Summary[] = [];
  const warnings: (string | undefined)[] = [];
  const deleted: Summary[] = [];
  for (const [name, pair] of pairs) {
    const { id, old, now } = pair;
    const decision = decisions.get(name);
    if (now !== undefined && decision?.action === "delete") deleted.push(now);
    if (old === undefined || !writesOld(decision)) continue;
    written.push(old);
    if (id.path === "cronjobs")
      warnings.push(
        `the CronJob ${id.name} forgets its runs since the target. It repeats the last one if that Job is gone.`,
      );
    if (id.path === "namespaces" && decision?.action === "replace" && selector.object === undefined)
      warnings.push(
        `the namespace ${id.name} was created again after the target. The undo replaces or deletes its new objects.`,
      );
    if ((decision?.action === "replace" || mayBeRecreated(pair)) && selector.object !== undefined)
      warnings.push(
        `${id.name} was created again after the target. Replacing it also deletes the objects that it owns${id.namespace === undefined ? ", PVCs included" : ""}.`,
      );
    if (old.volumeName !== "") warnings.push(await volumeWarningOf(old, selector.root, present));
    if (decision?.action !== "change") warnings.push(objectWarningOf(old, selector));
  }
  warnings.push(...encryptionWarningsOf(written, deleted));
  const regenerated = [...pairs].filter(([name]) => decisions.get(name)?.action === "regenerate");
  const counts = [...Map.groupBy(regenerated, ([, { id }]) => id.path.split("/").at(-1))].map(
    ([plural, all]) => `${plural} (${all.length})`,
  );
  return [
    ...(counts.length === 0 ? [] : [`Their controllers create these again: ${counts.join(", ")}.`]),
    "Only objects come back: not the data in volumes, nor anything outside the cluster, such as load balancers and DNS records.",
    ...warnings.filter((text) => text !== undefined).map((text) => `Warning: ${text}`),
  ];
}

function objectWarningOf(
  { id, isUnfinishedJob, isGenerated }: Summary,
  { object }: Selector,
): string | undefined {
  if (isUnfinishedJob) return `the Job ${id.name} had not finished at the target, so it runs again.`;
  if (object === undefined) return undefined;
  if (isGenerated)
    return `a controller maintains ${id.name}, and may delete it again if it has a replacement.`;
  if (id.path === "namespaces")
    return `the objects in the namespace come back only with --namespace ${id.name}.`;
  if (id.path === crdPath) return "the custom resources of this CRD do not come back with it.";
  if (id.path === "persistentvolumes") return "this PersistentVolume works only if its storage still exists.";
  return undefined;
}

/** A retained volume still names the PVC's UID, so Kubernetes binds the two again. */
async function volumeWarningOf(
  { id, uid, volumeName }: Summary,
  root: string,
  present: KeySource,
): Promise<string | undefined> {
  const kv = await present.get(
    keyOfObject(root, { path: "persistentvolumes", namespace: undefined, name: volumeName }),
  );
  const volume = kv && objectOf(kv.value);
  const subject = `the PersistentVolume ${volumeName} of the PVC ${id.name}`;
  const result =
    "The PVC will be Lost, and its Pods will not start until you restore the volume under that name, or replace the PVC.";
  if (kv === undefined) return `${subject} was deleted. ${result}`;
  const claimUid = textAt(volume, "spec", "claimRef", "uid");
  if (claimUid !== "" && claimUid !== uid) return `${subject} now belongs to another PVC. ${result}`;
  const isReclaimed =
    ["Released", "Failed"].includes(textAt(volume, "status", "phase")) &&
    textAt(volume, "spec", "persistentVolumeReclaimPolicy") !== "Retain";
  if (isReclaimed || isTerminating(volume)) return `${subject} is being deleted, so its data may be gone.`;
  return undefined;
}

function encryptionWarningsOf(written: readonly Summary[], deleted: readonly Summary[]): readonly string[] {
  const keys = [...new Set(written.flatMap(({ encryptionKey }) => encryptionKey ?? []))];
  // Secrets are the usual case, and the order of the writes covers their owners.
  const unchecked = [...written, ...deleted].filter(
    ({ id, isReadable }) => !isReadable && id.path !== "secrets",
  ).length;
  const warnings: string[] = [];
  if (keys.length > 0)
    warnings.push(
      `some objects are encrypted with ${keys.join(", ")}. If kube-apiserver no longer has that key, it will fail to list their resource types in all namespaces.`,
    );
  if (unchecked > 0)
    warnings.push(
      `${unchecked} objects cannot be decoded, so their owners, addresses and volumes, and whether they were being deleted, are not checked.`,
    );
  return warnings;
}
