// Decides what an undo does with each selected Kubernetes object. This file is pure.

import { type Decision, writesOld } from "./decision.ts";
import { dangerOf, willExist } from "./endangered.ts";
import { isUsualOwner } from "./kinds.ts";
import { nameOf, type Pair, type Pairs } from "./selection.ts";
import { mayBeRecreated, ownersToSpare, type Situation } from "./spare.ts";
import type { Summary } from "./summary.ts";
import type { Surroundings } from "./surroundings.ts";

/** Ownership is three or four levels deep in practice. The limit also ends a cycle. */
export const ownerDepthMax = 16;

/** These objects stand for something that goes on: a process, a binding or a lock. Their past is wrong while they exist. */
const livePaths = ["pods", "jobs", "persistentvolumeclaims", "leases"];

const keep = { action: "keep" } as const;
const skip = (reason: string) => ({ action: "skip", reason }) as const;
const finalizerText =
  "a newer object with finalizers has this name: delete it with kubectl, and run the undo again";
const newerPvcText =
  "a newer PVC has this name: delete it with kubectl, after any StatefulSet that would create it again, and run the undo again";
const terminatingText =
  "it is being deleted: wait until it is gone, which needs kube-controller-manager, and run the undo again";

/** `isExplicit` says that the user has named the one object, which is then put back even if a controller maintains it. */
export function decide(
  pairs: Pairs,
  surroundings: Surroundings,
  { isExplicit }: { readonly isExplicit: boolean },
): ReadonlyMap<string, Decision> {
  const generated = isExplicit ? new Set<string>() : generatedObjects(pairs, surroundings);
  const decisions = new Map<string, Decision>();
  for (const [name, pair] of pairs) {
    const regenerated = pair.now === undefined ? { action: "regenerate" as const } : keep;
    const decision = generated.has(name) ? regenerated : compare(pair, isExplicit);
    const obstacle = writesOld(decision) ? surroundings.obstacles.get(name) : undefined;
    decisions.set(name, obstacle === undefined ? decision : skip(obstacle));
  }
  // An object that is skipped is a missing owner of the next level, and keeps its newer owners.
  for (let depth = 0; depth < ownerDepthMax; depth++) {
    const spared = ownersToSpare(decisions, { pairs, surroundings, generated });
    for (const [name, reason] of spared) decisions.set(name, skip(reason));
    if (!skipOrphans(decisions, { pairs, surroundings, generated }) && spared.size === 0) break;
  }
  return decisions;
}

/** Returns a skip for each PVC of the namespace that will be deleted, when only one other object has been decided on. */
export function endangeredNeighbours(
  decisions: ReadonlyMap<string, Decision>,
  namespace: Pick<Situation, "pairs" | "surroundings">,
): ReadonlyMap<string, Decision> {
  const generated = generatedObjects(namespace.pairs, namespace.surroundings);
  const skips = new Map<string, Decision>();
  for (const [name, pair] of namespace.pairs) {
    const isOpen = !decisions.has(name) && !generated.has(name);
    const reason = isOpen ? dangerOf(pair, { ...namespace, decisions }) : undefined;
    if (reason !== undefined) skips.set(name, skip(reason));
  }
  return skips;
}

/** Skips the removals that would take other objects with them. `namespace` may have more or newer objects than were decided on. */
export function spareNeighbours(
  decisions: ReadonlyMap<string, Decision>,
  namespace: { readonly pairs: Pairs; readonly surroundings: Surroundings },
): ReadonlyMap<string, Decision> {
  const generated = generatedObjects(namespace.pairs, namespace.surroundings);
  const spared = [...ownersToSpare(decisions, { ...namespace, generated })];
  return new Map([...decisions, ...spared.map(([name, reason]) => [name, skip(reason)] as const)]);
}

/** Says whether the old and the current object belong to one owner, which has then created the current one. */
export function hasSameOwner({ old, now }: Pair): boolean {
  return old?.owners.some(({ uid }) => now?.owners.some((owner) => owner.uid === uid)) ?? false;
}

function compare(pair: Pair, isExplicit: boolean): Decision {
  const { id, old, now } = pair;
  if (old?.isTerminating) return keep;
  if (now === undefined) return { action: "create" };
  if (old === undefined) return decideNewer(now);
  if (old.isReadable && now.isReadable && old.uid !== now.uid) {
    if (!isExplicit && (id.path === "leases" || isSameRevisionOfOwner(pair))) return keep;
    if (now.isTerminating) return skip(terminatingText);
    if (id.path === "persistentvolumeclaims") return skip(newerPvcText);
    return needsFinalizing(now) ? skip(finalizerText) : { action: "replace" };
  }
  if (old.valueHash === now.valueHash) return keep;
  if (now.isTerminating) {
    // A terminating PVC only waits for its Pods. For other objects, a controller has begun to clean up.
    if (id.path === "persistentvolumeclaims") return { action: "change" };
    return skip(terminatingText);
  }
  if (scalesAwayPvcs(old, now))
    return skip("it had fewer Pods, and deletes the PVCs of the others: scale it with kubectl first");
  if (isExplicit) return { action: "change" };
  return livePaths.includes(id.path) || old.intentHash === now.intentHash ? keep : { action: "change" };
}

/** Whether the old version of a StatefulSet would remove Pods together with their data. */
function scalesAwayPvcs({ ordinals: old }: Summary, { ordinals: now }: Summary): boolean {
  if (old?.deletesPvcs !== true || now === undefined) return false;
  return now.start < now.end && (now.start < old.start || now.end > old.end);
}

/** These names end in a hash of the Pod template, so the owner has created an equal copy. Replacing it would restart Pods. */
function isSameRevisionOfOwner(pair: Pair): boolean {
  return ["replicasets", "controllerrevisions"].includes(pair.id.path) && hasSameOwner(pair);
}

/** Decides about an object that was created after the target. An encrypted Pod probably has a controller. */
function decideNewer(now: Summary): Decision {
  const { path } = now.id;
  if (now.isTerminating || path === "leases" || (path === "pods" && !now.isReadable)) return keep;
  // Without its Job, a reverted CronJob would run that schedule again.
  if (path === "jobs" && now.owners.some(({ group, kind }) => group === "batch" && kind === "CronJob"))
    return keep;
  if (needsFinalizing(now))
    return skip("it is newer than the target, but has finalizers: delete it with kubectl");
  return { action: "delete" };
}

/** Removing the key of such an object would bypass the cleanup of a volume, a load balancer or the like. */
function needsFinalizing({ id, hasFinalizers }: Summary): boolean {
  return hasFinalizers || id.path === "persistentvolumeclaims";
}

/**
 * Returns the Pods and endpoints that Kubernetes generates, and the objects that only those own. Their old versions would
 * report containers as ready that no longer run, at IP addresses that other Pods may have by now.
 */
function generatedObjects(pairs: Pairs, { idOfOwner }: Surroundings): ReadonlySet<string> {
  const generated = new Set<string>();
  const isGenerated = ({ id, old, now }: Pair): boolean => {
    if (id.path === "services/endpoints") {
      const service = pairs.get(nameOf({ ...id, path: "services/specs" }));
      if ((service?.old ?? service?.now)?.hasSelector) return true;
    }
    const { isGenerated, owners = [] } = old ?? now ?? {};
    const ownerIds = owners.map((owner) => idOfOwner(owner, id));
    return isGenerated || (owners.length > 0 && ownerIds.every((one) => one && generated.has(nameOf(one))));
  };
  for (let depth = 0, size = -1; depth < ownerDepthMax && size < generated.size; depth++) {
    size = generated.size;
    for (const [name, pair] of pairs) if (isGenerated(pair)) generated.add(name);
  }
  return generated;
}

/** Skips the objects that the garbage collector would delete, because none of their owners will exist. Says if there were any. */
function skipOrphans(
  decisions: Map<string, Decision>,
  { pairs, surroundings, generated }: Situation,
): boolean {
  const outlook = { pairs, surroundings, decisions };
  const [, likelyOwner] =
    [...pairs].find(([name, pair]) => decisions.get(name)?.action === "skip" && isLostOwner(pair)) ?? [];
  const reasonOf = ({ old, now }: Pair): string | undefined => {
    // The loss of an object that exists is worse than that of one which has just come back.
    if (old?.isReadable === false && now !== undefined && likelyOwner !== undefined)
      return `it cannot be decoded, and may have belonged to ${likelyOwner.id.name}, which is skipped`;
    const first = old?.owners[0];
    if (
      old === undefined ||
      first === undefined ||
      old.owners.some((owner) => willExist(owner, old, outlook))
    )
      return undefined;
    return `its owner ${first.kind}/${first.name} is gone, so the garbage collector would delete it again`;
  };
  let hasSkipped = false;
  for (const [name, pair] of pairs) {
    const decision = decisions.get(name);
    let reason: string | undefined;
    if (writesOld(decision)) reason = reasonOf(pair);
    else if (decision?.action === "keep" && !generated.has(name)) reason = dangerOf(pair, outlook);
    if (reason === undefined) continue;
    decisions.set(name, skip(reason));
    hasSkipped = true;
  }
  return hasSkipped;
}

/** Whether an object of a kind that usually owns others has been deleted since the target. */
function isLostOwner(pair: Pair): boolean {
  const { id, old, now } = pair;
  if (old === undefined || !isUsualOwner(id.path)) return false;
  return (
    now === undefined || mayBeRecreated(pair) || (old.isReadable && now.isReadable && old.uid !== now.uid)
  );
}
