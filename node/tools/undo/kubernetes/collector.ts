// The garbage collector caches the UIDs of deleted owners until kube-controller-manager restarts. Whenever it examines a
// dependent of such an owner, it deletes it, even if an undo has brought back the owner long ago. This file finds out whether
// an undo is exposed to that, and whether data is at stake.

import type { ObjectId } from "../../kubernetes/keys.ts";
import { type Decided, writesOld } from "./decision.ts";
import { objectsBelow } from "./find-objects.ts";
import { isUsualOwner, mayHoldData, mayOwnPvcs } from "./kinds.ts";
import { nameOf, type SelectionInput } from "./selection.ts";
import { mayBeRecreated } from "./spare.ts";
import { type Summary, summaryOf } from "./summary.ts";

export interface CollectorRisk {
  readonly text: string;
  /** Whether the undo must not run. Otherwise the dependents hold no data, and their owners create them again. */
  readonly isBlocking: boolean;
}

const cause =
  "the garbage collector remembers deleted owners, and can delete what they own at any later time";

export async function collectorRiskOf(
  decided: Decided,
  input: SelectionInput,
): Promise<CollectorRisk | undefined> {
  const revived = revivedOf(decided);
  if (revived.length === 0) return undefined;
  const dependent = await findDependentWithData(revived, decided, input);
  if (dependent !== undefined) {
    const advice =
      "Restart kube-controller-manager, and run the undo again with --controller-manager-restarted";
    const text = `${cause}, such as ${decided.selector.root}${nameOf(dependent)} with its data. ${advice}`;
    return { text, isBlocking: true };
  }
  const ownerUids = new Set(
    [...decided.pairs.values()].flatMap(({ old }) => old?.owners.map(({ uid }) => uid) ?? []),
  );
  // The dependents may be encrypted, or not selected.
  if (!revived.some(({ id, uid }) => ownerUids.has(uid) || isUsualOwner(id.path))) return undefined;
  return { text: `${cause}. Restart kube-controller-manager before you confirm`, isBlocking: false };
}

/** Returns the objects that were deleted, and come back with their UIDs. */
function revivedOf({ pairs, decisions }: Decided): readonly Summary[] {
  return [...pairs].flatMap(([name, pair]) => {
    const decision = decisions.get(name);
    const isRevived = writesOld(decision) && (decision?.action !== "change" || mayBeRecreated(pair));
    return isRevived && pair.old !== undefined ? [pair.old] : [];
  });
}

/** Looks beyond the selection, because the controller of a single object creates its dependents again. */
async function findDependentWithData(
  owners: readonly Summary[],
  { selector: { root, namespace } }: Decided,
  { past, resources }: SelectionInput,
): Promise<ObjectId | undefined> {
  const uids = new Set(owners.map(({ uid }) => uid));
  const unreadableNames = new Set(owners.flatMap(({ id, isReadable }) => (isReadable ? [] : [id.name])));
  const likelyOwners = owners.filter(({ id }) => mayOwnPvcs(id.path));
  const isDependent = ({ id, isReadable, owners: references }: Summary) =>
    isReadable
      ? references.some(({ uid, name }) => uids.has(uid) || unreadableNames.has(name))
      : likelyOwners.some((owner) => nameOf(owner.id) !== nameOf(id));
  for (const { path } of (await resources()).filter((one) => mayHoldData(one.path))) {
    const below = namespace === undefined ? path : `${path}/${namespace}`;
    for await (const { id, kv } of objectsBelow(past.reader, { root, path: below }))
      if (isDependent(summaryOf(id, kv))) return id;
  }
  return undefined;
}
