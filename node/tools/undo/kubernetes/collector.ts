// The garbage collector caches the UIDs of deleted owners until kube-controller-manager exits. Whenever it examines a
// dependent of such an owner, it deletes it, even if an undo has brought back the owner long ago. A restart before the undo
// is not enough, because one dependent that is left puts the UID into the new cache. So where data is at stake, the
// controller manager must not run until the owners are back.

import { setTimeout as sleep } from "node:timers/promises";
import { keyOfObject } from "../../kubernetes/keys.ts";
import type { KeySource } from "../key-source.ts";
import type { Decided } from "./decision.ts";
import { objectsBelow } from "./find-objects.ts";
import { isUsualOwner, mayHoldData, mayOwnPvcs } from "./kinds.ts";
import { nameOf, type SelectionInput } from "./selection.ts";
import { isRevived } from "./spare.ts";
import { type Summary, summaryOf } from "./summary.ts";

const leaseId = { path: "leases", namespace: "kube-system", name: "kube-controller-manager" };
/** By default, the active controller manager renews its Lease every 2 s. */
const renewalWaitMs = 5_000;

export interface CollectorRisk {
  /** The key of a dependent that may hold data. */
  readonly endangeredKey: string | undefined;
}

/** Returns undefined if the undo brings back no owner. */
export async function collectorRiskOf(
  decided: Decided,
  input: SelectionInput,
): Promise<CollectorRisk | undefined> {
  const pairs = [...decided.pairs.values()];
  const revived = pairs.flatMap((pair) => (pair.old && isRevived(pair, decided.decisions) ? [pair.old] : []));
  if (revived.length === 0) return undefined;
  const endangeredKey = await findDependentWithData(revived, decided, input);
  const ownerUids = new Set(pairs.flatMap(({ old }) => old?.owners.map(({ uid }) => uid) ?? []));
  // The dependents may be encrypted, or not selected.
  const hasOwner = revived.some(({ id, uid }) => ownerUids.has(uid) || isUsualOwner(id.path));
  return endangeredKey !== undefined || hasOwner ? { endangeredKey } : undefined;
}

/** Returns a line for the preview, or the reason why the undo must not run. */
export function collectorAdviceOf(
  { endangeredKey }: CollectorRisk,
  { isCollectorStopped }: { readonly isCollectorStopped: boolean },
): { readonly note?: string; readonly blocker?: string } {
  const cause =
    "the garbage collector remembers deleted owners, and can delete what they own at any later time";
  if (isCollectorStopped)
    return {
      note: "kube-controller-manager must be stopped before you confirm, and until the command has ended. Start it again before you delete or scale anything with kubectl.",
    };
  if (endangeredKey === undefined)
    return { note: `Warning: ${cause}. Restart kube-controller-manager after the undo.` };
  const advice =
    "Stop kube-controller-manager on all control plane nodes, run the undo with --controller-manager-stopped, and start it again";
  return { blocker: `${cause}, such as ${endangeredKey} with its data. ${advice}` };
}

/** Throws an Error if the controller manager renews its Lease. Without leader election, nothing shows that it runs. */
export async function rejectRunningControllerManager(root: string, present: KeySource): Promise<void> {
  const revisionOfLease = async () => (await present.get(keyOfObject(root, leaseId)))?.modRevision;
  const before = await revisionOfLease();
  if (before === undefined) return;
  await sleep(renewalWaitMs);
  if ((await revisionOfLease()) !== before)
    throw new Error(
      "kube-controller-manager is still running: it has just renewed its Lease. Nothing was changed: stop it on all control plane nodes, and run the command again",
    );
}

/** Looks beyond the selection, because the controller of a single object creates its dependents again. */
async function findDependentWithData(
  owners: readonly Summary[],
  { selector: { root, namespace }, surroundings }: Decided,
  { past, resources }: SelectionInput,
): Promise<string | undefined> {
  const uids = new Set(owners.map(({ uid }) => uid));
  const unreadable = new Set(owners.flatMap(({ id, isReadable }) => (isReadable ? [] : [nameOf(id)])));
  const likelyOwners = owners.filter(({ id }) => mayOwnPvcs(id.path));
  const isDependent = ({ id, isReadable, owners: references }: Summary) => {
    const mayOwn = ({ id: owner }: Summary) =>
      nameOf(owner) !== nameOf(id) && (owner.namespace ?? id.namespace) === id.namespace;
    if (!isReadable) return likelyOwners.some(mayOwn);
    return references.some((reference) => {
      const ownerId = surroundings.idOfOwner(reference, id);
      return uids.has(reference.uid) || (ownerId !== undefined && unreadable.has(nameOf(ownerId)));
    });
  };
  const hasClusterScopedOwner = owners.some(({ id }) => id.namespace === undefined);
  for (const { path, isNamespaced } of resources.filter((one) => mayHoldData(one.path))) {
    // A namespaced object cannot own a cluster-scoped one.
    if (isNamespaced === false && !hasClusterScopedOwner) continue;
    const below = namespace === undefined || isNamespaced === false ? path : `${path}/${namespace}`;
    for await (const { id, kv } of objectsBelow(past.reader, { root, path: below }))
      if (isDependent(summaryOf(id, kv))) return `${root}${nameOf(id)}`;
  }
  return undefined;
}
