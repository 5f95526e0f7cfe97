// Finds the objects that the garbage collector will delete after an undo, above all the PVCs. This file is pure.

import { type Decision, writesOld } from "./decision.ts";
import { nameOf, type Pair } from "./selection.ts";
import type { Situation } from "./spare.ts";
import type { OwnerReference, Summary } from "./summary.ts";

export interface Outlook extends Pick<Situation, "pairs" | "surroundings"> {
  readonly decisions: ReadonlyMap<string, Decision>;
}

/** Whether an owner exists after the undo. An owner of an unknown kind is assumed to. */
export function willExist(
  owner: OwnerReference,
  dependent: Summary,
  { pairs, surroundings, decisions }: Outlook,
): boolean {
  const id = surroundings.idOfOwner(owner, dependent.id);
  if (id === undefined) return true;
  const [pair, decision] = [pairs.get(nameOf(id)), decisions.get(nameOf(id))];
  if (decision?.action === "delete") return false;
  const result = writesOld(decision) ? pair?.old : (pair?.now ?? surroundings.owners.get(nameOf(id)));
  return result !== undefined && !result.isTerminating && (!result.isReadable || result.uid === owner.uid);
}

/** Returns why a PVC that is not reverted will be deleted. It outlasts its owner while the controller manager is stopped. */
export function dangerOf({ id, old, now }: Pair, outlook: Outlook): string | undefined {
  if (id.path !== "persistentvolumeclaims" || now === undefined) return undefined;
  if (now.isTerminating) {
    if (old?.uid !== now.uid || old.isTerminating) return undefined;
    return `it is being deleted: to keep it, put it back with --object pvc/${id.name} before kube-controller-manager runs`;
  }
  const { pairs, surroundings } = outlook;
  const isSelected = (owner: OwnerReference) => pairs.has(nameOf(surroundings.idOfOwner(owner, id) ?? id));
  const isLost = (owner: OwnerReference) => isSelected(owner) && !willExist(owner, now, outlook);
  if (now.owners.length === 0 || !now.owners.every(isLost)) return undefined;
  return "its current owner is deleted, so the garbage collector will delete it too: to keep it, remove its ownerReferences with kubectl before kube-controller-manager runs";
}
